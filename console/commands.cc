#include "console/commands.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/base/time.h"
#include "lib/base/unicode.h"

namespace millrace::console {
namespace {

constexpr const char* kZeroByte = "a command line cannot hold a zero byte";

bool has_hidden_characters(std::string_view text) {
    return unicode::visible(text) != text;
}

// The quote is escaped in octal too, so that a shell without $'...' still sees one harmless word.
std::string escaped_word(std::string_view text) {
    std::string word = "$'";
    while (!text.empty()) {
        const unicode::Character next = unicode::first_character(text);
        const bool is_kept = next.is_valid && !unicode::is_invisible(next.code) &&
                             next.code != '\'' && next.code != '\\' && next.code != '!';
        for (const char c : text.substr(0, next.length)) {
            word += is_kept ? std::string(1, c)
                            : fmt::format("\\{:03o}", static_cast<unsigned char>(c));
        }
        text.remove_prefix(next.length);
    }
    return word + "'";
}

// A value that begins with a dash, or with a character that may look like one, is joined to its
// option, because the tool might take it for the next option.
std::string option_with(std::string_view option, std::string_view value) {
    const bool is_joined = value.starts_with('-') || !unicode::is_ascii(value.substr(0, 1));
    return fmt::format(" --{}{}{}", option, is_joined ? '=' : ' ', shell_word(value));
}

std::string topic_option(const ChangeRequest& change) {
    return option_with("topic", change.partition < 0
                                    ? change.topic
                                    : change.topic + ":" + std::to_string(change.partition));
}

// Whether a tool reads the text unchanged. Tools trim it, and give a meaning to `special`.
bool survives(std::string_view text, std::string_view special) {
    return java::trim(text) == text && text.find_first_of(special) == std::string_view::npos &&
           !text.contains('\0');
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

}  // namespace

std::string shell_word(std::string_view text) {
    if (has_hidden_characters(text)) {
        return escaped_word(text);
    }
    // zsh replaces a word that begins with an equals sign.
    const bool is_plain = !text.empty() && text[0] != '=' && std::ranges::all_of(text, [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               std::string_view("-_./:,=@%").contains(c);
    });
    std::string word;
    for (const char c : text) {
        word += c == '\'' ? std::string_view("'\\''") : std::string_view(&c, 1);
    }
    return is_plain ? word : "'" + word + "'";
}

Result<std::string> send_command(const ChangeRequest& change, std::string_view connection) {
    const ChangeRequest& typed = change.typed ? *change.typed : change;
    std::string options;
    const auto property = [&options](const char* name, const std::string& value) {
        options += " --property " + shell_word(name + ("=" + value));
        return value;
    };
    for (const auto& [name, value] : change.properties) {
        property(name.c_str(), value);
    }
    const bool has_null = !typed.value || std::ranges::any_of(typed.headers, [](const auto& pair) {
        return !pair.second;
    });
    const std::string null =
        has_null ? property("null.marker", unused_separator(typed, "NULL", 'n')) : "";
    std::string line;
    if (!typed.headers.empty()) {
        property("parse.headers", "true");
        const std::string between =
            property("headers.separator", unused_separator(typed, ",", 's'));
        const std::string within =
            property("headers.key.separator", unused_separator(typed, ":", 'w'));
        for (const auto& [key, value] : typed.headers) {
            line.append(line.empty() ? "" : between)
                .append(key)
                .append(within)
                .append(value.value_or(null));
        }
        line += property("headers.delimiter", unused_separator(typed, ";", 'h'));
    }
    if (typed.key) {
        property("parse.key", "true");
        line += *typed.key + property("key.separator", unused_separator(typed, "|", 'k'));
    }
    line += typed.value.value_or(null);
    if (line.find_first_of("\r\n") != std::string::npos) {
        return fail(Errc::unsupported,
                    "the console producer would split the record at its line breaks");
    }
    if (line.contains('\0')) {
        return fail(Errc::unsupported, kZeroByte);
    }
    return fmt::format("printf '%s\\n' {} | kafka-console-producer.sh {}{}{}", shell_word(line),
                       connection, option_with("topic", typed.topic), options);
}

Result<std::string> create_command(const ChangeRequest& change, std::string_view connection) {
    std::string command =
        fmt::format("kafka-topics.sh {} --create{}", connection, option_with("topic", change.name));
    command += change.partitions < 0 ? "" : " --partitions " + std::to_string(change.partitions);
    command +=
        change.replication < 0 ? "" : " --replication-factor " + std::to_string(change.replication);
    for (const auto& [name, value] : change.settings) {
        if (value.empty() || !survives(name, "=") || !survives(value, "=")) {
            return fail(
                Errc::unsupported,
                "kafka-topics.sh cannot take a setting that is empty, has an equals sign, or begins or ends with a space");
        }
        command += option_with("config", fmt::format("{}={}", name, value));
    }
    return command;
}

Result<std::string> setting_command(const ChangeRequest& change, std::string_view connection,
                                    bool hides_value) {
    const SettingsOwner owner = change.owner();
    const std::string value = change.value.value_or("");
    if (owner.name.contains('\0') || value.contains('\0')) {
        return fail(Errc::unsupported, kZeroByte);
    }
    if (!survives(change.name, ",=[]") || change.name.starts_with('-')) {
        return fail(Errc::unsupported, "kafka-configs.sh would read another name for the setting");
    }
    if (!survives(value, "[]")) {
        return fail(Errc::unsupported,
                    "kafka-configs.sh would drop the value's square brackets or outer spaces");
    }
    const bool needs_brackets = value.find_first_of(",=") != std::string::npos;
    // With ":?" the shell refuses to run the command while the variable is unset or empty.
    const std::string entry =
        hides_value
            ? fmt::format(R"({}"[${{{}:?}}]")", shell_word(change.name + "="), kValueVariable)
            : shell_word(change.name + "=" + (needs_brackets ? "[" + value + "]" : value));
    const std::string action =
        change.value ? "--add-config " + entry : "--delete-config " + shell_word(change.name);
    return fmt::format("kafka-configs.sh {} --alter --entity-type {}s{} {}", connection,
                       owner.kind(), option_with("entity-name", owner.name), action);
}

Result<std::string> reset_command(const ChangeRequest& change, bool is_share_group,
                                  std::string_view connection) {
    if (change.group.contains('\0')) {
        return fail(Errc::unsupported, kZeroByte);
    }
    std::string target = "--to-" + change.to;
    if (change.to == "offset") {
        target += " " + std::to_string(change.at);
    } else if (change.to == "time") {
        const std::string seconds = to_iso8601(WallTime{change.at});
        target = fmt::format("--to-datetime {}.{:03}Z", seconds.substr(0, seconds.size() - 1),
                             change.at % 1000);
    }
    return fmt::format("kafka-{}-groups.sh {}{} --reset-offsets{} {} --execute",
                       is_share_group ? "share" : "consumer", connection,
                       option_with("group", change.group), topic_option(change), target);
}

Result<std::string> delete_command(const ChangeRequest& change, std::string_view group_type,
                                   std::string_view connection) {
    if (change.group.contains('\0') || change.topic.contains('\0')) {
        return fail(Errc::unsupported, kZeroByte);
    }
    if (group_type.empty()) {
        // The tool takes a regular expression, so "a.b" would also delete the topic "a-b".
        std::string pattern;
        for (const char c : change.topic) {
            pattern += c == '.' ? std::string_view("\\.") : std::string_view(&c, 1);
        }
        return fmt::format("kafka-topics.sh {} --delete{}", connection,
                           option_with("topic", pattern));
    }
    if (group_type == "streams") {
        return fail(Errc::unsupported, "only Apache Kafka has the tool for streams groups");
    }
    return fmt::format("kafka-{}-groups.sh {}{} --delete{}",
                       group_type == "share" ? "share" : "consumer", connection,
                       option_with("group", change.group),
                       change.topic.empty() ? "" : "-offsets" + topic_option(change));
}

}  // namespace millrace::console
