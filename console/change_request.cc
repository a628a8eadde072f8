#include "console/change_request.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/json.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::console {
namespace {

using nlohmann::json;

// These functions return false if the value has the wrong type or size.
bool read_text(const json& value, std::optional<std::string>& into,
               std::size_t bytes_max = INT16_MAX) {
    if (value.is_string()) {
        into = value.get_ref<const std::string&>();
    }
    return value.is_null() || (into && into->size() <= bytes_max);
}

bool read_name(const json& value, std::string& into) {
    std::optional<std::string> text;
    const bool is_valid = read_text(value, text);
    into = text.value_or("");
    return is_valid;
}

bool read_number(const json& value, std::int64_t& into, std::int64_t most) {
    if (value.is_number_unsigned()) {
        into = value.get<std::int64_t>();
    }
    return value.is_null() || (into >= 0 && into <= most);
}

bool read_headers(const json& value, ChangeRequest& change) {
    if (!value.is_array()) {
        return value.is_null();
    }
    return std::all_of(value.begin(), value.end(), [&change](const json& header) {
        auto& [key, text] = change.headers.emplace_back();
        return header.contains("key") && read_name(header["key"], key) &&
               (!header.contains("value") || read_text(header["value"], text, SIZE_MAX));
    });
}

bool read_settings(const json& value, ChangeRequest& change) {
    if (!value.is_object()) {
        return value.is_null();
    }
    for (auto item = value.begin(); item != value.end(); ++item) {
        auto& [name, text] = change.settings.emplace_back();
        if (!read_name(item.key(), name) || item->is_null() || !read_name(*item, text)) {
            return false;
        }
    }
    return true;
}

bool read_offsets(const json& value, std::vector<std::int64_t>& into) {
    return value.is_array() && std::all_of(value.begin(), value.end(), [&into](const json& offset) {
               return !offset.is_null() &&
                      read_number(offset, into.emplace_back(kUnknown), INT64_MAX);
           });
}

bool read_field(const std::string& name, const json& value, ChangeRequest& change) {
    using C = ChangeRequest;
    for (const auto& [known, field] : {std::pair{"topic", &C::topic},
                                       {"group", &C::group},
                                       {"name", &C::name},
                                       {"to", &C::to},
                                       {"subject", &C::subject},
                                       {"message", &C::message},
                                       {"confirm", &C::confirm},
                                       {"topic_id", &C::topic_id}}) {
        if (name == known) {
            return read_name(value, change.*field);
        }
    }
    for (const auto& [known, field] : {std::pair{"broker", &C::broker},
                                       {"partition", &C::partition},
                                       {"partitions", &C::partitions},
                                       {"replication", &C::replication},
                                       {"at", &C::at}}) {
        if (name == known) {
            return read_number(value, change.*field,
                               name == "at"            ? INT64_MAX
                               : name == "replication" ? INT16_MAX
                                                       : INT32_MAX);
        }
    }
    if (name == "key" || name == "value") {
        return read_text(value, name == "key" ? change.key : change.value, SIZE_MAX);
    }
    if (name == "headers") {
        return read_headers(value, change);
    }
    if (name == "settings") {
        return read_settings(value, change);
    }
    if (name == "offsets") {
        return read_offsets(value, change.offsets);
    }
    (name == "plain" ? change.is_plain : change.applies) = value.is_boolean() && value.get<bool>();
    return (name == "apply" || name == "plain") && value.is_boolean();
}

std::int64_t present_target(const ChangeRequest& change, const Extent& extent) {
    return change.to == "earliest" ? extent.start
           : change.to == "latest" ? extent.end
           : change.to == "time"   ? extent.at_time
                                   : std::clamp(change.at, extent.start, extent.end);
}

}  // namespace

SettingsOwner ChangeRequest::owner() const {
    if (broker >= 0) {
        return {SettingsOwner::broker, std::to_string(broker)};
    }
    return group.empty() ? SettingsOwner{SettingsOwner::topic, topic}
                         : SettingsOwner{SettingsOwner::group, group};
}

Result<ChangeRequest> parse_change(std::string_view body, std::string_view fields) {
    const json given = TRY(read_json(body));
    if (!given.is_object()) {
        return fail(Errc::invalid_argument, "it is not a JSON object");
    }
    ChangeRequest change;
    const auto names = split_text(fields, ' ');
    for (auto field = given.begin(); field != given.end(); ++field) {
        if (!read_field(field.key(), *field, change)) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "the field '{}' is unknown, or its value has the wrong type or is out of range",
                    unicode::excerpt(field.key(), 40)));
        }
        const bool is_read =
            field.key() == "apply" || std::ranges::find(names, field.key()) != names.end();
        if (!is_read && !field->is_null()) {
            return fail(Errc::invalid_argument,
                        fmt::format("this route has no field '{}'; its fields are {} and apply",
                                    field.key(), fmt::join(names, ", ")));
        }
    }
    return change;
}

std::expected<std::vector<std::int64_t>, Trouble> reset_targets(
    const ChangeRequest& change, const std::vector<Extent>& extents) {
    const bool is_previewed = !change.offsets.empty();
    if (is_previewed && change.offsets.size() != extents.size()) {
        return std::unexpected(Trouble{
            Trouble::invalid,
            "The number of partitions has changed since the preview. Preview the reset again."});
    }
    std::vector<std::int64_t> targets;
    for (const Extent& extent : extents) {
        if (extent.trouble) {
            return std::unexpected(Trouble{extent.trouble.kind,
                                           fmt::format("Partition {} cannot be reset. {}",
                                                       extent.partition, extent.trouble.message)});
        }
        const std::int64_t target =
            is_previewed ? change.offsets[targets.size()] : present_target(change, extent);
        // A consumer would replace an offset outside the log by that of its auto.offset.reset.
        if (is_previewed && (target < extent.start || target > extent.end)) {
            return std::unexpected(Trouble{
                Trouble::invalid,
                fmt::format("Partition {} no longer has the offset {}. Preview the reset again.",
                            extent.partition, target)});
        }
        targets.push_back(target);
    }
    return targets;
}

}  // namespace millrace::console
