#include "registry/json_schema/documents.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "registry/json_schema/bounds.h"
#include "registry/json_schema/uri.h"

namespace millrace::registry::json_schema {
namespace {

// It counts before anything is read, because a value takes far more memory than its text.
Status check_size(std::string_view text, std::span<const Referenced> references) {
    std::size_t bytes = 0;
    std::size_t values = 0;
    for (std::size_t at = 0; at <= references.size() && bytes <= kTextBytesMax; ++at) {
        const std::string_view part = at == 0 ? text : references[at - 1].text;
        bytes += part.size();
        for (const char c : part) {
            values += c == ',' || c == '[' || c == '{' ? 1U : 0U;
        }
    }
    if (bytes <= kTextBytesMax && values <= kValuesMax) {
        return {};
    }
    return fail(Errc::too_large,
                fmt::format("the schema and its references have more than {}; use a smaller schema",
                            bytes > kTextBytesMax
                                ? fmt::format("{} bytes", kTextBytesMax)
                                : fmt::format("{} commas and opening brackets", kValuesMax)));
}

// Puts the path from `from` to `sought` before `path`, if there is one.
bool find_path(const OrderedJson& from, const OrderedJson& sought, std::string& path) {
    for (std::size_t at = 0; at < from.children.size(); ++at) {
        if (find_path(from.children[at], sought, path)) {
            path.insert(0, "/" + (from.is_object() ? unicode::excerpt(from.children[at].key)
                                                   : std::to_string(at)));
            return true;
        }
    }
    return &from == &sought;
}

const OrderedJson* child_at(const OrderedJson& value, const std::string& key) {
    if (!value.is_array()) {
        return value.find(key);
    }
    const auto position = parse_integer<std::size_t>(key);
    return position && *position < value.children.size() ? &value.children[*position] : nullptr;
}

// Empty unless the schema has this keyword with a string.
std::string_view text_at(const OrderedJson& schema, std::string_view keyword) {
    const OrderedJson* value = schema.find(keyword);
    return value != nullptr && value->is_string() ? std::string_view(value->text) : "";
}

std::string_view id_keyword(Draft draft) {
    return draft == Draft::v4 ? "id" : "$id";
}

}  // namespace

Status Documents::load(std::string_view text, std::span<const Referenced> references) {
    TRY(check_size(text, references));
    TRY(add("", text));
    std::map<std::string_view, std::string_view> texts;
    for (const Referenced& reference : references) {
        const std::string_view name = address_of(reference.name);
        if (name.empty() || name.size() > kUriBytesMax) {
            return fail(Errc::malformed,
                        fmt::format("the reference {} needs a name of 1 to {} bytes before any '#'",
                                    in_quotes(reference.name), kUriBytesMax));
        }
        const auto [known, is_new] = texts.emplace(name, reference.text);
        if (is_new) {
            TRY(add(name, reference.text));
        } else if (known->second != reference.text) {
            return fail(Errc::unsupported,
                        fmt::format("two different schemas are referenced as {}; refer to the same "
                                    "version everywhere, or give them different names",
                                    in_quotes(name)));
        }
    }
    return {};
}

Status Documents::add(std::string_view name, std::string_view text) {
    const std::string what = name.empty() ? "the schema" : "the reference " + in_quotes(name);
    OrderedJson value =
        TRY(with_context(what + " is not valid JSON", read_ordered_json(text, Fractions::exact)));
    x_documents.push_back({std::string(name), std::move(value)});
    Resource resource = {.root = &x_documents.back().value};
    if (!name.empty()) {
        resource.address = resolve_address(x_resources.front().address, name);
        resource.draft = x_resources.front().draft;
        resource.is_referenced = true;
    }
    Resource& added = x_resources.emplace_back(std::move(resource));
    x_by_name.emplace(name, &added);
    x_by_address.emplace(added.address, &added);
    x_by_root.emplace(added.root, &added);
    return scan(*added.root, &added);
}

Status Documents::scan(const OrderedJson& schema, Resource* resource) {
    if (!schema.is_object()) {
        return {};
    }
    resource = TRY(identify(schema, resource));
    note_anchors(schema, *resource);
    for (const OrderedJson& member : schema.children) {
        const Applicator* applicator = applicator_of(member, resource->draft);
        if (applicator == nullptr) {
            continue;
        }
        const bool is_one = applicator->form == Applicator::Form::one;
        for (const OrderedJson& child :
             is_one ? std::span(&member, 1) : std::span(member.children)) {
            TRY(scan(child, resource));
        }
    }
    return {};
}

// Returns the resource that the schema belongs to, which it may begin itself.
Result<Resource*> Documents::identify(const OrderedJson& schema, Resource* around) {
    const bool is_document = around->root == &schema;
    Draft draft = around->draft;
    if (is_document || !text_at(schema, id_keyword(draft)).empty()) {
        const Result<std::optional<Draft>> named = draft_named(text_at(schema, "$schema"));
        if (!named) {
            TRY(tolerate(
                fault(*schema.find("$schema"), named.error().message, named.error().code)));
        }
        draft = named ? named->value_or(draft) : draft;
    }
    const std::string_view id = address_of(text_at(schema, id_keyword(draft)));
    const bool is_hidden = draft <= Draft::v7 && schema.find("$ref") != nullptr;
    if (!is_document && (id.empty() || is_hidden)) {
        return around;
    }
    std::string address = resolve_address(around->address, id.substr(0, 2 * kUriBytesMax));
    if (std::max(address.size(), id.size()) > kUriBytesMax) {
        return fault(schema,
                     fmt::format("its URI has more than {} bytes; use a shorter $id", kUriBytesMax),
                     Errc::too_large);
    }
    if (x_resources.size() > kResourcesMax) {
        return fault(
            schema,
            fmt::format("more than {} schemas have a URI; remove each $id that no $ref needs",
                        kResourcesMax),
            Errc::too_large);
    }
    Resource* resource = is_document ? around : &x_resources.emplace_back();
    resource->root = &schema;
    resource->address = std::move(address);
    resource->draft = draft;
    resource->is_referenced = around->is_referenced;
    x_by_address.emplace(resource->address, resource);
    x_by_root.emplace(&schema, resource);
    return resource;
}

void Documents::note_anchors(const OrderedJson& schema, Resource& resource) {
    const auto note = [&](std::string_view name) {
        return !name.empty() && resource.anchors.emplace(name, &schema).second;
    };
    note(fragment_of(text_at(schema, id_keyword(resource.draft))));
    note(text_at(schema, "$anchor"));
    const std::string dynamic(text_at(schema, "$dynamicAnchor"));
    if (resource.draft == Draft::v2020 && !dynamic.empty()) {
        note(dynamic);
        x_dynamic_anchors[dynamic].push_back({&schema, &resource});
    }
    const OrderedJson* recursive = schema.find("$recursiveAnchor");
    if (recursive != nullptr && recursive->text == "true" && resource.root == &schema) {
        x_dynamic_anchors[""].push_back({&schema, &resource});
    }
}

Located Documents::locate(const OrderedJson& value, const Resource& around) const {
    const auto own = x_by_root.find(&value);
    return {&value, own == x_by_root.end() ? &around : own->second};
}

Result<Located> Documents::follow(const OrderedJson& ref, const Resource& around) const {
    if (!ref.is_string() || ref.text.size() > kUriBytesMax) {
        return fault(ref, fmt::format("it must be a string of at most {} bytes", kUriBytesMax));
    }
    const Resource* resource = &around;
    if (const std::string address(address_of(ref.text)); !address.empty()) {
        const auto named = x_by_name.find(address);
        const auto resolved = x_by_address.find(resolve_address(around.address, address));
        if (named == x_by_name.end() && resolved == x_by_address.end()) {
            return fault(ref,
                         in_quotes(address) +
                             " is not among the references, and no URL is fetched; register that "
                             "schema, and list it as a reference with this name");
        }
        resource = named != x_by_name.end() ? named->second : resolved->second;
    }
    const std::string fragment = fragment_of(ref.text);
    if (!fragment.empty() && !fragment.starts_with('/')) {
        const auto anchor = resource->anchors.find(fragment);
        if (anchor == resource->anchors.end()) {
            return fault(ref, fmt::format("{} leads nowhere, because no subschema has this anchor; "
                                          "a path starts with '#/'",
                                          in_quotes(ref.text)));
        }
        return locate(*anchor->second, *resource);
    }
    Located target = {resource->root, resource};
    // The validators of Java and JavaScript clients take "#/" for the whole schema.
    if (fragment == "/" && resource->root->find("") == nullptr) {
        return target;
    }
    for (const std::string& key : keys_of_pointer(fragment)) {
        const OrderedJson* child = child_at(*target.value, key);
        if (child == nullptr && key == "$defs" && x_is_stored) {  // as in Confluent's registry
            child = target.value->find("definitions");
            TRY(tolerate(fault(*target.value, "a $ref names $defs in place of definitions")));
        }
        if (child == nullptr) {
            const bool is_inner = resource->root != root().value;
            return fault(ref, fmt::format("{} leads nowhere, because {} has no {} there",
                                          in_quotes(ref.text),
                                          is_inner ? in_quotes(resource->address) : "the schema",
                                          in_quotes(key)));
        }
        target = locate(*child, *target.resource);
    }
    return target;
}

std::optional<Located> Documents::follow_dynamic(const OrderedJson& ref, Located first) const {
    const std::string name = fragment_of(ref.text);
    const auto anchors = x_dynamic_anchors.find(name);
    const OrderedJson* mark =
        first.value->find(name.empty() ? "$recursiveAnchor" : "$dynamicAnchor");
    if (anchors == x_dynamic_anchors.end() || anchors->second.size() == 1 || mark == nullptr ||
        mark->text != (name.empty() ? "true" : name)) {
        return first;
    }
    // The outermost anchor wins, and every way begins in the schema's own resource.
    const Located outermost = anchors->second.front();
    return outermost.resource == &x_resources.front() ? std::optional(outermost) : std::nullopt;
}

std::string Documents::whole_text() const {
    std::string text;
    for (const Document& document : x_documents) {
        append_json_string(text, document.name);
        append_json(text, document.value, KeyOrder::sorted);
    }
    return text;
}

Status Documents::tolerate(Status status) const {
    // Each fault costs a search for its place, so repeated ones count too.
    if (status || !x_is_stored || status.error().code == Errc::too_large ||
        ++x_tolerated > kFaultsMax) {
        return status;
    }
    x_faults.insert(status.error().message);
    return {};
}

std::unexpected<Error> Documents::fault(const OrderedJson& value, std::string_view message,
                                        Errc code) const {
    std::string place;
    for (const Document& document : x_documents) {
        if (find_path(document.value, value, place)) {
            place.insert(0, unicode::excerpt(document.name) + "#");
            break;
        }
    }
    return fail(code, fmt::format("{}: {}", place, message));
}

}  // namespace millrace::registry::json_schema
