#include "cli/container/bitnami_logins.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/sasl/scram.h"

namespace millrace::cli {
namespace {

using Commands = std::vector<std::vector<std::string>>;

// The image takes commas, semicolons and blanks between the elements.
std::vector<std::string> take_list(Variables& variables, const std::string& name) {
    std::string text = take_variable(variables, name);
    std::ranges::replace_if(text, [](char c) { return c == ';' || c == ' '; }, ',');
    return java::list_elements(text);
}

// A quoted string of JAAS, escaped once more as the value of a property.
std::string jaas_string(std::string_view text) {
    std::string result = "\"";
    for (const char c : text) {
        result += c == '"' ? R"(\\")" : c == '\\' ? R"(\\\\)" : std::string(1, c);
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
    const std::string_view map = value_of(variables, "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP");
    for (const std::string_view entry : java::parse_list(map)) {
        if (entry.starts_with(listener + ":")) {
            return entry.contains(":SASL_");
        }
    }
    return listener.starts_with("SASL_");
}

// In the image these two listeners are spelled with one underscore, which elsewhere is a dot.
void respell_listeners(Variables& variables, const std::vector<std::string>& listeners) {
    for (const std::string& listener : listeners) {
        if ((listener != "SASL_PLAINTEXT" && listener != "SASL_SSL") ||
            std::ranges::count(listeners, "SASL") > 0) {
            continue;
        }
        const std::string prefix = fmt::format("KAFKA_LISTENER_NAME_{}_", listener);
        for (const auto& [name, value] : Variables(variables)) {
            if (name.starts_with(prefix)) {
                variables.try_emplace(fmt::format("KAFKA_LISTENER_NAME_{}_{}", spelled(listener),
                                                  name.substr(prefix.size())),
                                      take_variable(variables, name));
            }
        }
    }
}

// False if none is mounted. A file that KAFKA_OPTS names wins over it, except the one that the image would have written.
bool use_jaas_file(Variables& variables, const Container::ReadFile& read_file) {
    for (const char* path :
         {"/bitnami/kafka/config/kafka_jaas.conf", "/opt/bitnami/kafka/config/kafka_jaas.conf"}) {
        if (read_file(path)) {
            variables["KAFKA_OPTS"].insert(
                0, fmt::format("-Djava.security.auth.login.config={} ", path));
            return true;
        }
    }
    constexpr std::string_view kOfWritten =
        "-Djava.security.auth.login.config=/opt/bitnami/kafka/config/kafka_jaas.conf";
    if (const std::size_t at = value_of(variables, "KAFKA_OPTS").find(kOfWritten);
        at != std::string::npos) {
        variables["KAFKA_OPTS"].erase(at, kOfWritten.size());
    }
    return false;
}

struct User {
    std::string name;
    std::string password;
};
using Users = std::vector<User>;

// The image's default user is taken over, its default password is not.
Result<Users> pair_up(std::vector<std::string> names, const std::vector<std::string>& passwords) {
    if (names.empty() && passwords.size() == 1) {
        names.emplace_back("user");
    }
    if (names.size() != passwords.size()) {
        return fail(Errc::invalid_argument,
                    "KAFKA_CLIENT_USERS and KAFKA_INTER_BROKER_USER: each user needs a password in "
                    "KAFKA_CLIENT_PASSWORDS or KAFKA_INTER_BROKER_PASSWORD; there is no default");
    }
    Users users;
    for (std::size_t i = 0; i < names.size(); ++i) {
        users.push_back({names[i], passwords[i]});
    }
    return users;
}

// The value as a list of one element, or of none.
std::vector<std::string> take_single(Variables& variables, const std::string& name) {
    const std::string value = take_variable(variables, name);
    return value.empty() ? std::vector<std::string>() : std::vector{value};
}

// `own` is the broker's login at other brokers; null on listeners that they do not use.
std::string jaas_entry(bool is_scram, const Users& users, const User* own) {
    std::string entry = fmt::format("org.apache.kafka.common.security.{} required",
                                    is_scram ? "scram.ScramLoginModule" : "plain.PlainLoginModule");
    if (own != nullptr) {
        entry += fmt::format(" username={} password={}", jaas_string(own->name),
                             jaas_string(own->password));
    }
    for (const User& user : is_scram ? Users() : users) {
        entry +=
            fmt::format(" {}={}", jaas_string("user_" + user.name), jaas_string(user.password));
    }
    return entry + ";";
}

// Unless the variables have one, with the hyphens of the mechanism in either spelling.
void offer_entry(Variables& variables, const std::string& listener, std::string_view mechanism,
                 const std::string& entry) {
    constexpr std::string_view kName = "KAFKA_LISTENER_NAME_{}_{}_SASL_JAAS_CONFIG";
    if (!variables.contains(fmt::format(kName, spelled(listener), mechanism))) {
        variables.try_emplace(fmt::format(kName, spelled(listener), spelled(mechanism)), entry);
    }
}

}  // namespace

Result<Commands> translate_bitnami_logins(Variables& variables,
                                          const std::vector<std::string>& listeners,
                                          const std::string& coordinators,
                                          const Container::ReadFile& read_file) {
    respell_listeners(variables, listeners);
    const bool has_file = use_jaas_file(variables, read_file);
    const auto clients = pair_up(take_list(variables, "KAFKA_CLIENT_USERS"),
                                 take_list(variables, "KAFKA_CLIENT_PASSWORDS"));
    const auto broker = pair_up(take_single(variables, "KAFKA_INTER_BROKER_USER"),
                                take_single(variables, "KAFKA_INTER_BROKER_PASSWORD"));
    take_variable(variables, "KAFKA_CLIENT_LISTENER_NAME");  // every SASL listener gets the clients
    const auto is_secured = [&](const std::string& name) { return has_sasl(variables, name); };
    if (std::ranges::none_of(listeners, is_secured)) {
        return Commands{};
    }
    if (!clients || !broker) {
        return fail(clients ? broker.error() : clients.error());
    }
    Users all = *clients;
    all.insert(all.end(), broker->begin(), broker->end());
    if (all.empty() && !has_file) {
        return Commands{};
    }
    const std::string mechanisms =
        variables.try_emplace("KAFKA_SASL_ENABLED_MECHANISMS", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
            .first->second;
    std::string inter_broker(value_of(variables, "KAFKA_INTER_BROKER_LISTENER_NAME"));
    if (inter_broker.empty()) {
        inter_broker = value_of(variables, "KAFKA_SECURITY_INTER_BROKER_PROTOCOL");
    }
    // A SCRAM credential counts on every listener, so the brokers get one only if they need it.
    const bool brokers_use_scram =
        is_secured(inter_broker) &&
        value_of(variables, "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL").starts_with("SCRAM");
    Commands commands;
    for (const std::string_view mechanism : java::parse_list(mechanisms)) {
        const bool is_scram = sasl::find_scram(mechanism) != nullptr;
        for (const std::string& listener : listeners) {
            if (has_file || !is_secured(listener) || (!is_scram && mechanism != "PLAIN")) {
                continue;
            }
            // Without a user of their own the brokers log in as the first client.
            const User& own = broker->empty() ? all.front() : broker->front();
            offer_entry(variables, listener, mechanism,
                        listener == inter_broker ? jaas_entry(is_scram, all, &own)
                                                 : jaas_entry(is_scram, *clients, nullptr));
        }
        for (const User& user : !is_scram ? Users() : brokers_use_scram ? all : *clients) {
            commands.push_back({"kafka-configs.sh", "--zookeeper", coordinators, "--alter",
                                "--user", user.name, "--add-config",
                                fmt::format("{}=[password={}]", mechanism, user.password)});
        }
    }
    return commands;
}

}  // namespace millrace::cli
