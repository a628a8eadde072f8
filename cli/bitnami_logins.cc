#include "cli/bitnami_logins.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/sasl/scram.h"

namespace millrace::cli {
namespace {

using Variables = std::map<std::string, std::string>;
using Commands = std::vector<std::vector<std::string>>;

std::string value_of(const Variables& variables, const std::string& name) {
    const auto found = variables.find(name);
    return found == variables.end() ? "" : found->second;
}

std::string take(Variables& variables, const std::string& name) {
    std::string value = value_of(variables, name);
    variables.erase(name);
    return value;
}

// The image takes commas, semicolons and blanks between the elements.
std::vector<std::string> take_list(Variables& variables, const std::string& name) {
    std::string text = take(variables, name);
    std::ranges::replace_if(text, [](char c) { return c == ';' || c == ' '; }, ',');
    std::vector<std::string> elements;
    for (const std::string_view element : java::parse_list(text)) {
        if (!element.empty()) {
            elements.emplace_back(element);
        }
    }
    return elements;
}

std::string jaas_string(std::string_view text) {
    std::string result = "\"";
    for (const char c : text) {
        result.append(c == '"' || c == '\\' ? 1 : 0, '\\').push_back(c);
    }
    return result + '"';
}

// A part of a setting's key as a variable's name spells it.
std::string spelled(std::string_view part) {
    std::string name;
    for (const char c : part) {
        name += c == '_' ? "__" : c == '-' ? "___" : std::string(1, c);
    }
    return name;
}

bool has_sasl(const Variables& variables, const std::string& listener) {
    const std::string map = value_of(variables, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP");
    for (const std::string_view entry : java::parse_list(map)) {
        if (entry.starts_with(listener + ":")) {
            return entry.contains(":SASL_");
        }
    }
    return listener.starts_with("SASL_");
}

}  // namespace

Result<Commands> translate_bitnami_logins(Variables& variables,
                                          const std::vector<std::string>& listeners) {
    std::vector<std::string> users = take_list(variables, "KAFKA_CLIENT_USERS");
    std::vector<std::string> passwords = take_list(variables, "KAFKA_CLIENT_PASSWORDS");
    take(variables, "KAFKA_CLIENT_LISTENER_NAME");  // every SASL listener gets all users
    const std::string own_user = take(variables, "KAFKA_INTER_BROKER_USER");
    const std::string own_password = take(variables, "KAFKA_INTER_BROKER_PASSWORD");
    if (users.size() != passwords.size() || own_user.empty() != own_password.empty()) {
        return fail(Errc::invalid_argument,
                    "KAFKA_CLIENT_USERS and KAFKA_INTER_BROKER_USER: each user needs a password in "
                    "KAFKA_CLIENT_PASSWORDS or KAFKA_INTER_BROKER_PASSWORD; there is no default");
    }
    if (!own_user.empty()) {
        users.push_back(own_user);
        passwords.push_back(own_password);
    }
    const auto is_secured = [&](const std::string& name) { return has_sasl(variables, name); };
    if (users.empty() || std::ranges::none_of(listeners, is_secured)) {
        return Commands{};
    }
    const std::string mechanisms =
        variables.try_emplace("KAFKA_SASL_ENABLED_MECHANISMS", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
            .first->second;
    const std::string own_login =
        own_user.empty() ? ""
                         : fmt::format(" username={} password={}", jaas_string(own_user),
                                       jaas_string(own_password));
    std::string known;
    for (std::size_t i = 0; i < users.size(); ++i) {
        known += fmt::format(" {}={}", jaas_string("user_" + users[i]), jaas_string(passwords[i]));
    }
    Commands commands;
    for (const std::string_view mechanism : java::parse_list(mechanisms)) {
        const bool is_scram = sasl::find_scram(mechanism) != nullptr;
        for (const std::string& listener : listeners) {
            if (is_secured(listener) && (is_scram || mechanism == "PLAIN")) {
                variables.try_emplace(
                    fmt::format("KAFKA_LISTENER_NAME_{}_{}_SASL_JAAS_CONFIG", spelled(listener),
                                spelled(mechanism)),
                    fmt::format("org.apache.kafka.common.security.{} required{}{};",
                                is_scram ? "scram.ScramLoginModule" : "plain.PlainLoginModule",
                                own_login, is_scram ? "" : known));
            }
        }
        for (std::size_t i = 0; is_scram && i < users.size(); ++i) {
            commands.push_back({"kafka-configs.sh", "--zookeeper",
                                value_of(variables, "KAFKA_ZOOKEEPER_CONNECT"), "--alter", "--user",
                                users[i], "--add-config",
                                fmt::format("{}=[password={}]", mechanism, passwords[i])});
        }
    }
    return commands;
}

}  // namespace millrace::cli
