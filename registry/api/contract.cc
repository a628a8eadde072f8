#include "registry/api/contract.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <span>

#include "lib/base/collections.h"
#include "lib/base/unicode.h"
#include "registry/state/json_text.h"

namespace millrace::registry {
namespace {

using JsonKind = OrderedJson::Kind;

// The first of each list is the default.
constexpr auto kRuleKinds = std::to_array<std::string_view>({"TRANSFORM", "CONDITION"});
constexpr auto kRuleModes = std::to_array<std::string_view>(
    {"WRITEREAD", "WRITE", "READ", "UPGRADE", "DOWNGRADE", "UPDOWN"});

std::unexpected<Error> wrong_shape(const OrderedJson& member, std::string_view expected) {
    return fail(Errc::malformed,
                fmt::format("'{}' must be {}", unicode::excerpt(member.key), expected));
}

bool is_null(const OrderedJson& value) {
    return value.kind == JsonKind::null;
}

bool is_scalar(const OrderedJson& value) {
    return !is_null(value) && !value.is_array() && !value.is_object();
}

void drop_members(OrderedJson& object, bool (*is_dropped)(const OrderedJson&)) {
    std::erase_if(object.children, is_dropped);
    object.index_keys();
}

void drop_empty_members(OrderedJson& object) {
    drop_members(object, [](const OrderedJson& member) {
        return is_null(member) || (member.text.empty() && member.children.empty());
    });
}

void add_default(OrderedJson& object, std::string key, JsonKind kind, std::string_view text) {
    if (object.find(key) == nullptr) {
        object.children.push_back({.kind = kind, .key = std::move(key), .text = std::string(text)});
        object.index_keys();
    }
}

Status make_set(OrderedJson& list) {
    if (!list.is_array() || !std::ranges::all_of(list.children, is_scalar)) {
        return wrong_shape(list, "an array of strings");
    }
    const auto texts = to_set<std::string>(list.children, &OrderedJson::text);
    list.children.clear();
    for (const std::string& text : texts) {
        list.children.push_back({.kind = JsonKind::string, .text = text});
    }
    return {};
}

Status make_string(OrderedJson& value) {
    if (!is_scalar(value)) {
        return wrong_shape(value, "a string");
    }
    value.kind = JsonKind::string;
    return {};
}

Status make_map(OrderedJson& object, Status (*make_value)(OrderedJson&)) {
    if (!object.is_object()) {
        return wrong_shape(object, "an object");
    }
    drop_members(object, is_null);
    for (OrderedJson& member : object.children) {
        TRY(make_value(member));
    }
    return {};
}

Status check_choice(const OrderedJson& member, std::span<const std::string_view> choices) {
    if (std::ranges::find(choices, member.text) == choices.end()) {
        return wrong_shape(member, fmt::format("one of {}", fmt::join(choices, ", ")));
    }
    return {};
}

Status make_rule_member(OrderedJson& member) {
    constexpr auto kStrings =
        std::to_array<std::string_view>({"name", "doc", "type", "expr", "onSuccess", "onFailure"});
    constexpr auto kBooleans = std::to_array<std::string_view>({"false", "true"});
    if (member.key == "kind" || member.key == "mode") {
        return member.key == "kind" ? check_choice(member, kRuleKinds)
                                    : check_choice(member, kRuleModes);
    }
    if (member.key == "tags" || member.key == "params") {
        return member.key == "tags" ? make_set(member) : make_map(member, make_string);
    }
    if (member.key == "disabled") {
        member.kind = JsonKind::boolean;
        return check_choice(member, kBooleans);
    }
    return std::ranges::count(kStrings, member.key) > 0 ? make_string(member) : Status();
}

Status make_rules(OrderedJson& list) {
    if (list.key != "domainRules" && list.key != "migrationRules" && list.key != "encodingRules") {
        return {};
    }
    if (!list.is_array() || !std::ranges::all_of(list.children, &OrderedJson::is_object)) {
        return wrong_shape(list, "an array of rules");
    }
    for (OrderedJson& rule : list.children) {
        drop_empty_members(rule);
        TRY(make_map(rule, make_rule_member));
        drop_empty_members(rule);
        add_default(rule, "kind", JsonKind::string, kRuleKinds[0]);
        add_default(rule, "mode", JsonKind::string, kRuleModes[0]);
        add_default(rule, "disabled", JsonKind::boolean, "false");
    }
    return {};
}

Status make_metadata_member(OrderedJson& member) {
    if (member.key == "tags" || member.key == "properties") {
        return make_map(member, member.key == "tags" ? make_set : make_string);
    }
    return member.key == "sensitive" ? make_set(member) : Status();
}

std::string sorted_text(OrderedJson object) {
    drop_empty_members(object);
    std::string text;
    append_json(text, object, KeyOrder::sorted);
    return text;
}

Result<std::string> canonical_object(std::string_view json, Status (*make_member)(OrderedJson&)) {
    if (json.empty()) {
        return "";
    }
    OrderedJson object = TRY(read_object(json));
    TRY(make_map(object, make_member));
    return sorted_text(std::move(object));
}

}  // namespace

Result<std::string> canonical_metadata(std::string_view json) {
    return with_context("in metadata", canonical_object(json, make_metadata_member));
}

Result<std::string> canonical_rules(std::string_view json) {
    return with_context("in ruleSet", canonical_object(json, make_rules));
}

bool is_same_metadata(std::string_view given, std::string_view stored) {
    return given == stored || given == canonical_metadata(stored.empty() ? "{}" : stored);
}

bool are_same_rules(std::string_view given, std::string_view stored) {
    return given == stored || given == canonical_rules(stored.empty() ? "{}" : stored);
}

std::string metadata_property(std::string_view metadata, std::string_view name) {
    const auto object = metadata.empty() ? OrderedJson() : read_object(metadata);
    const OrderedJson* const properties = object ? object->find("properties") : nullptr;
    const OrderedJson* const value = properties != nullptr ? properties->find(name) : nullptr;
    return value != nullptr && is_scalar(*value) ? value->text : "";
}

std::string inherited_metadata(std::string_view metadata) {
    static constexpr std::string_view kVersion = "confluent:version";
    if (metadata_property(metadata, kVersion).empty()) {
        return std::string(metadata);
    }
    OrderedJson object = read_object(metadata).value();
    OrderedJson& properties = *std::ranges::find(object.children, "properties", &OrderedJson::key);
    drop_members(properties, [](const OrderedJson& member) { return member.key == kVersion; });
    const std::string rest = sorted_text(std::move(object));
    return rest == "{}" ? "" : rest;
}

}  // namespace millrace::registry
