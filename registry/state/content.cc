#include "registry/state/content.h"

#include <algorithm>

#include "lib/base/bytes.h"
#include "lib/base/text.h"
#include "lib/sasl/crypto.h"

namespace millrace::registry {
namespace {

Result<std::vector<Reference>> read_references(const OrderedJson* list) {
    std::vector<Reference> references;
    if (list == nullptr || list->kind == OrderedJson::Kind::null) {
        return references;
    }
    if (!list->is_array()) {
        return fail(Errc::malformed, "references is not an array");
    }
    for (const OrderedJson& one : list->children) {
        const std::string* const name = text_in(one, "name");
        const std::string* const subject = text_in(one, "subject");
        const auto version = number_in(one, "version");
        if (name == nullptr || subject == nullptr || !version) {
            return fail(Errc::malformed, "a reference needs a name, a subject and a version");
        }
        references.push_back({*name, *subject, *version});
    }
    return references;
}

}  // namespace

std::string guid_text(const Guid& guid) {
    std::string text = to_hex(as_bytes(std::string_view(guid.data(), guid.size())));
    for (const std::size_t at : {20U, 16U, 12U, 8U}) {
        text.insert(at, 1, '-');
    }
    return text;
}

std::optional<Guid> parse_guid(std::string_view text) {
    std::string digits(text);
    std::erase(digits, '-');
    Guid guid{};
    if (digits.size() != 2 * guid.size()) {
        return std::nullopt;
    }
    for (std::size_t at = 0; at < guid.size(); ++at) {
        const auto byte = parse_integer<std::uint8_t>(digits.substr(2 * at, 2), 16);
        if (!byte) {
            return std::nullopt;
        }
        guid[at] = static_cast<char>(*byte);
    }
    return guid;
}

Result<Content> Content::read(const OrderedJson& object) {
    const std::string* const text = text_in(object, "schema");
    if (text == nullptr) {
        return fail(Errc::malformed, "the member schema must be a string with the schema's text");
    }
    for (const std::string_view key : {"metadata", "ruleSet"}) {
        const OrderedJson* const member = object.find(key);
        if (member != nullptr && member->kind != OrderedJson::Kind::null && !member->is_object()) {
            return fail(Errc::malformed, std::string(key) + " is not an object");
        }
    }
    const std::string* const type = text_in(object, "schemaType");
    return Content{.type = type == nullptr || type->empty() ? std::string(kAvroType) : *type,
                   .text = *text,
                   .references = TRY(read_references(object.find("references"))),
                   .metadata = json_in(object, "metadata", KeyOrder::sorted),
                   .rules = json_in(object, "ruleSet", KeyOrder::sorted)};
}

void Content::describe(ObjectText& object) const {
    if (type != kAvroType) {
        object.text("schemaType", type);
    }
    ArrayText list;
    for (const Reference& reference : references) {
        list.add(ObjectText()
                     .text("name", reference.name)
                     .text("subject", reference.subject)
                     .number("version", reference.version)
                     .close());
    }
    object.json("references", list.empty() ? "" : list.close());
    object.json("metadata", metadata).json("ruleSet", rules);
}

Guid Content::digest() const {
    std::string bytes = text;
    for (const Reference& reference : references) {
        bytes += reference.name + reference.subject;
        for (const int shift : {24, 16, 8, 0}) {
            bytes += static_cast<char>(static_cast<std::uint32_t>(reference.version) >> shift);
        }
    }
    bytes += metadata + rules;
    Guid guid{};
    std::ranges::copy(sasl::digest(sasl::Hash::md5, bytes), guid.begin());
    return guid;
}

}  // namespace millrace::registry
