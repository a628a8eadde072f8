#include "broker/server/sasl_setup.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "lib/base/java_values.h"
#include "lib/base/log.h"
#include "lib/sasl/jvm_flags.h"

namespace millrace::broker::server {
namespace {

// Kafka's brokers take these only with the prefix of listener and mechanism.
constexpr std::array<std::string_view, 4> kOfOneMechanism{
    "sasl.jaas.config", "sasl.server.callback.handler.class", "sasl.login.callback.handler.class",
    "sasl.login.class"};

std::string lower(std::string text) {
    std::ranges::transform(text, text.begin(),
                           [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    return text;
}

std::string prefix_of(const std::string& listener) {
    return fmt::format("listener.name.{}.", lower(listener));
}

std::optional<std::string> of_listener(const Config& config, const std::string& listener,
                                       std::string_view name) {
    for (const std::string& key : {prefix_of(listener).append(name), std::string(name)}) {
        if (config.has(key)) {
            return config.text(key);
        }
    }
    return std::nullopt;
}

Result<std::int64_t> number_of(const sasl::KafkaProperties& properties, std::string_view name) {
    const auto number = java::parse_int64(properties.find(name).value_or(""));
    if (!number) {
        return fail(Errc::invalid_argument, fmt::format("{} of a listener must be a number", name));
    }
    return std::max<std::int64_t>(*number, 0);
}

sasl::KafkaProperties properties_of(const Config& config, const std::string& listener,
                                    const std::string& mechanism) {
    const auto find = [&config, listener, mechanism](std::string_view name) {
        const std::string key = fmt::format("{}{}.{}", prefix_of(listener), lower(mechanism), name);
        if (config.has(key)) {
            return std::optional(config.text(key));
        }
        std::optional<std::string> value = of_listener(config, listener, name);
        if (value && std::ranges::count(kOfOneMechanism, name) > 0) {
            log_warning("sasl", "{} has no effect on {}, as in Kafka: write it as {}", name,
                        mechanism, key);
            value.reset();
        }
        return value;
    };
    return {.find = find,
            .jvm_flags = sasl::kafka_jvm_flags(),
            .sections = {lower(listener) + ".KafkaServer", "KafkaServer"}};
}

// Whatever has failed, it is the configuration that must be corrected.
std::unexpected<Error> of_mechanism(const Error& error, const std::string& listener,
                                    const std::string& mechanism) {
    return fail(Errc::invalid_argument,
                fmt::format("listener {}, mechanism {} (settings {}{}.sasl.*): {}", listener,
                            mechanism, prefix_of(listener), lower(mechanism), error.message));
}

std::vector<std::string> mechanisms_of(const Config& config, const std::string& listener) {
    const std::string text = of_listener(config, listener, "sasl.enabled.mechanisms").value_or("");
    const std::vector<std::string_view> names = java::parse_list(text);
    return {names.begin(), names.end()};
}

}  // namespace

Result<ListenerLogins> make_listener_logins(runtime::Runtime runtime, const Config& config,
                                            const std::string& listener,
                                            const sasl::ScramDirectory& accounts) {
    ListenerLogins logins;
    logins.failure_delay =
        std::chrono::milliseconds(config.int32("connection.failed.authentication.delay.ms"));
    for (const std::string& name : mechanisms_of(config, listener)) {
        const sasl::KafkaProperties properties = properties_of(config, listener, name);
        auto mechanism =
            sasl::make_kafka_server(runtime.loop, runtime.files, name, properties, accounts);
        if (!mechanism) {
            return of_mechanism(mechanism.error(), listener, name);
        }
        logins.mechanisms[name] = {std::move(*mechanism),
                                   TRY(number_of(properties, "connections.max.reauth.ms"))};
        logins.frame_bytes_max =
            static_cast<std::size_t>(TRY(number_of(properties, "sasl.server.max.receive.size")));
    }
    if (logins.mechanisms.empty()) {
        return fail(
            Errc::invalid_argument,
            fmt::format("sasl.enabled.mechanisms: listener {} needs at least one", listener));
    }
    return logins;
}

Result<std::shared_ptr<sasl::Login>> make_inter_broker_login(runtime::Runtime runtime,
                                                             const Config& config,
                                                             const std::string& listener) {
    constexpr std::string_view kKey = "sasl.mechanism.inter.broker.protocol";
    const std::string name = config.text(kKey);
    if (std::ranges::count(mechanisms_of(config, listener), name) == 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}={}: must be one of sasl.enabled.mechanisms of the inter-broker "
                                "listener {}",
                                kKey, name, listener));
    }
    auto login = sasl::make_kafka_login(runtime.loop, runtime.files, name,
                                        properties_of(config, listener, name));
    if (!login) {
        return of_mechanism(login.error(), listener, name);
    }
    return std::move(*login);
}

Status check_logins(runtime::Runtime runtime, const Config& config, const Listeners& listeners) {
    const auto nobody = [](const auto&...) { return std::optional<sasl::ScramAccount>(); };
    for (const ListenerAddress& listener : listeners.all) {
        if (!listener.has_sasl()) {
            continue;
        }
        TRY(make_listener_logins(runtime, config, listener.name, nobody));
        if (listener.name == listeners.inter_broker) {
            TRY(make_inter_broker_login(runtime, config, listener.name));
        }
    }
    return {};
}

}  // namespace millrace::broker::server
