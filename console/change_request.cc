#include "console/change_request.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/json.h"
#include "lib/base/text.h"
#include "lib/base/time.h"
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
                                       {"to", &C::to}}) {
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
    change.applies = value.is_boolean() && value.get<bool>();
    return name == "apply" && value.is_boolean();
}

// The first of the candidates that occurs nowhere in the record.
std::string unused_separator(const ChangeRequest& change, std::string_view plain, char letter) {
    std::string all = change.key.value_or("") + '\0' + change.value.value_or("");
    for (const auto& [key, value] : change.headers) {
        all += '\0' + key + '\0' + value.value_or("");
    }
    std::string separator(plain);
    for (std::size_t size = 1; all.contains(separator); size *= 2) {
        separator = '@' + std::string(size, letter) + '%';
    }
    return separator;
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

std::string shell_word(std::string_view text) {
    const bool is_plain = !text.empty() && std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               std::string_view("-_./:,=@%").contains(c);
    });
    std::string word;
    for (const char c : text) {
        word += c == '\'' ? std::string_view("'\\''") : std::string_view(&c, 1);
    }
    return is_plain ? word : "'" + word + "'";
}

std::string send_command(const ChangeRequest& change, std::string_view connection) {
    std::string options;
    const auto property = [&options](const char* name, const std::string& value) {
        options += " --property " + shell_word(name + ("=" + value));
        return value;
    };
    const bool has_null =
        !change.value ||
        std::ranges::any_of(change.headers, [](const auto& pair) { return !pair.second; });
    const std::string null =
        has_null ? property("null.marker", unused_separator(change, "NULL", 'n')) : "";
    std::string line;
    if (!change.headers.empty()) {
        property("parse.headers", "true");
        const std::string between =
            property("headers.separator", unused_separator(change, ",", 's'));
        const std::string within =
            property("headers.key.separator", unused_separator(change, ":", 'w'));
        for (const auto& [key, value] : change.headers) {
            line.append(line.empty() ? "" : between)
                .append(key)
                .append(within)
                .append(value.value_or(null));
        }
        line += property("headers.delimiter", unused_separator(change, ";", 'h'));
    }
    if (change.key) {
        property("parse.key", "true");
        line += *change.key + property("key.separator", unused_separator(change, "|", 'k'));
    }
    line += change.value.value_or(null);
    return fmt::format("printf '%s\\n' {} | kafka-console-producer.sh {} --topic {}{}",
                       shell_word(line), connection, shell_word(change.topic), options);
}

std::string create_command(const ChangeRequest& change, std::string_view connection) {
    std::string command =
        fmt::format("kafka-topics.sh {} --create --topic {}", connection, shell_word(change.name));
    command += change.partitions < 0 ? "" : " --partitions " + std::to_string(change.partitions);
    command +=
        change.replication < 0 ? "" : " --replication-factor " + std::to_string(change.replication);
    for (const auto& [name, value] : change.settings) {
        command += " --config " + shell_word(fmt::format("{}={}", name, value));
    }
    return command;
}

std::string setting_command(const ChangeRequest& change, std::string_view connection,
                            bool hides_value) {
    const SettingsOwner owner = change.owner();
    const std::string value = change.value.value_or("");
    // With ":?" the shell refuses to run the command while the variable is unset or empty.
    const std::string entry =
        hides_value
            ? fmt::format(R"({}"[${{{}:?}}]")", shell_word(change.name + "="), kValueVariable)
            : shell_word(change.name + "=" + (value.contains(',') ? "[" + value + "]" : value));
    const std::string action =
        change.value ? "--add-config " + entry : "--delete-config " + shell_word(change.name);
    return fmt::format("kafka-configs.sh {} --alter --entity-type {}s --entity-name {} {}",
                       connection, owner.kind(), shell_word(owner.name), action);
}

std::string reset_command(const ChangeRequest& change, bool is_share_group,
                          std::string_view connection) {
    std::string target = "--to-" + change.to;
    if (change.to == "offset") {
        target += " " + std::to_string(change.at);
    } else if (change.to == "time") {
        const std::string seconds = to_iso8601(WallTime{change.at});
        target = fmt::format("--to-datetime {}.{:03}Z", seconds.substr(0, seconds.size() - 1),
                             change.at % 1000);
    }
    return fmt::format(
        "kafka-{}-groups.sh {} --group {} --reset-offsets --topic {} {} --execute",
        is_share_group ? "share" : "consumer", connection, shell_word(change.group),
        shell_word(change.partition < 0 ? change.topic
                                        : change.topic + ":" + std::to_string(change.partition)),
        target);
}

}  // namespace millrace::console
