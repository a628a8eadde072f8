#include "registry/state/records.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "lib/base/base64.h"
#include "lib/base/bytes.h"
#include "lib/base/check.h"
#include "registry/state/subject.h"

namespace millrace::registry {
namespace {

// In the order of KeyType.
constexpr auto kKeyTypes = std::to_array<std::string_view>(
    {"SCHEMA", "CONFIG", "MODE", "DELETE_SUBJECT", "CLEAR_SUBJECT", "CONTEXT", "NOOP"});

constexpr auto kKnownMembers =
    std::to_array<std::string_view>({"subject", "version", "id", "schema", "deleted", "schemaType",
                                     "references", "metadata", "ruleSet"});

std::optional<Guid> stated_guid(const OrderedJson& value) {
    if (const std::string* const text = text_in(value, "guid")) {
        return parse_guid(*text);
    }
    const std::string* const md5 = text_in(value, "md5");
    const auto bytes = md5 != nullptr ? from_base64(*md5) : std::nullopt;
    return bytes ? parse_guid(to_hex(as_bytes(*bytes))) : std::nullopt;
}

}  // namespace

Result<Key> Key::read(std::string_view text) {
    const OrderedJson object = TRY(with_context("the key", read_object(text)));
    const std::string* const type = text_in(object, "keytype");
    if (type == nullptr) {
        return fail(Errc::malformed, "the key has no keytype");
    }
    const std::string* const subject = text_in(object, "subject");
    Key key{.type = static_cast<KeyType>(std::ranges::find(kKeyTypes, *type) - kKeyTypes.begin()),
            .subject = subject != nullptr ? qualified(kDefaultContext, *subject) : ""};
    if (key.type == KeyType::schema) {
        key.version = number_in(object, "version").value_or(0);
        if (subject == nullptr || key.version <= 0) {
            return fail(Errc::malformed, "the key of a schema has no subject or no version");
        }
    }
    return key;
}

std::string Key::to_string() const {
    CHECK(type != KeyType::context && type != KeyType::other);
    const bool is_schema = type == KeyType::schema;
    ObjectText object;
    object.text("keytype", kKeyTypes[static_cast<std::size_t>(type)]);
    if (is_schema || !subject.empty()) {
        object.text("subject", subject);
    }
    if (is_schema) {
        object.number("version", version);
    }
    return object.number("magic", is_schema ? 1 : 0).close();
}

Result<SchemaValue> SchemaValue::read(std::string_view text) {
    const OrderedJson object = TRY(with_context("the value", read_object(text)));
    const auto id = number_in(object, "id");
    if (!id || *id < 0) {
        return fail(Errc::malformed, "the value of a schema has no id");
    }
    ObjectText others;
    for (const OrderedJson& member : object.children) {
        if (std::ranges::find(kKnownMembers, member.key) == kKnownMembers.end()) {
            std::string json;
            append_json(json, member);
            others.json(member.key, json);
        }
    }
    const OrderedJson* const deleted = object.find("deleted");
    return SchemaValue{.id = *id,
                       .is_deleted = deleted != nullptr && deleted->text == "true",
                       .content = TRY(Content::read(object)),
                       .guid = stated_guid(object),
                       .others = others.empty() ? "" : others.close()};
}

// The quotes inside a string are escaped, so the text of a schema cannot match.
std::int32_t SchemaValue::scan_for_id(std::string_view text) {
    constexpr std::string_view kName = R"("id")";
    const std::size_t name = text.find(kName);
    const std::size_t at = name == std::string_view::npos
                               ? name
                               : text.find_first_not_of(": \t\r\n", name + kName.size());
    std::int32_t id = 0;
    if (at != std::string_view::npos) {
        std::from_chars(text.data() + at, text.data() + text.size(), id);
    }
    return id;
}

Record schema_record(const std::string& subject, std::int32_t version, const SchemaValue& value) {
    ObjectText object;
    object.text("subject", subject).number("version", version).number("id", value.id);
    value.content.describe(object);
    object.text("schema", value.content.text).members_of(value.others);
    return {Key{KeyType::schema, subject, version}.to_string(),
            object.json("deleted", value.is_deleted ? "true" : "false").close()};
}

Record mark_record(std::string_view context, std::int32_t highest) {
    return {Key{KeyType::noop, std::string(kMarkSubject) + std::string(context)}.to_string(),
            ObjectText().number("highestId", highest).close()};
}

}  // namespace millrace::registry
