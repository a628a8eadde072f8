#include "broker/network/sasl_setup.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "broker/settings/table.h"
#include "lib/base/java_values.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/runtime/sealed_file_system.h"
#include "lib/sasl/jvm_flags.h"

namespace millrace::broker::server {
namespace {

// Kafka's brokers take these only with the prefix of listener and mechanism.
constexpr std::array<std::string_view, 4> kOfOneMechanism{
    "sasl.jaas.config", "sasl.server.callback.handler.class", "sasl.login.callback.handler.class",
    "sasl.login.class"};

constexpr std::string_view kEnabled = "sasl.enabled.mechanisms";
constexpr std::string_view kAmongBrokers = "sasl.mechanism.inter.broker.protocol";
constexpr std::string_view kSessionMax = "connections.max.reauth.ms";

std::string prefix_of(const std::string& listener) {
    return fmt::format("listener.name.{}.", lower_case(listener));
}

std::string key_of(const std::string& listener, const std::string& mechanism,
                   std::string_view name) {
    return fmt::format("{}{}.{}", prefix_of(listener), lower_case(mechanism), name);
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
        const std::string key = key_of(listener, mechanism, name);
        if (config.has(key)) {
            return std::optional(config.text(key));
        }
        std::optional<std::string> value = of_listener(config, listener, name);
        if (value && needs_mechanism_prefix(name)) {
            const std::string own = prefix_of(listener).append(name);
            const std::string given = config.has(own) ? own : std::string(name);
            log_warning("sasl", "{}: {} has no effect on {}, as in Kafka: write it as {}",
                        config.values().at(given).origin, given, mechanism, key);
            value.reset();
        }
        return value;
    };
    return {.find = find,
            .jvm_flags = sasl::kafka_jvm_flags(),
            .sections = {lower_case(listener) + ".KafkaServer", "KafkaServer"}};
}

// Whatever has failed, it is the configuration that must be corrected.
std::unexpected<Error> of_mechanism(const Error& error, const std::string& listener,
                                    const std::string& mechanism) {
    return fail(Errc::invalid_argument,
                fmt::format("listener {}, mechanism {} (settings {}{}.sasl.*): {}", listener,
                            mechanism, prefix_of(listener), lower_case(mechanism), error.message));
}

bool is_mechanism(std::string_view name) {
    return name == "PLAIN" || name == "OAUTHBEARER" || name == "GSSAPI" ||
           sasl::find_scram(name) != nullptr;
}

std::vector<std::string> mechanisms_of(const Config& config, const std::string& listener) {
    const std::string text = of_listener(config, listener, kEnabled).value_or("");
    std::vector<std::string_view> names = java::parse_list(text);
    // Kafka starts with names that are no mechanism, such as those of protocols. If there is nothing else, they are reported.
    if (std::ranges::any_of(names, is_mechanism)) {
        std::erase_if(names, std::not_fn(is_mechanism));
    }
    return {names.begin(), names.end()};
}

// All that a mechanism of a listener can be made of, to be compared.
std::string settings_of(const Config& config, const std::string& listener,
                        const std::string& mechanism) {
    std::string all = mechanism;
    for (const ConfigKey& declared : settings::schema().keys) {
        const std::string_view name = declared.name;
        if (name == kSessionMax ||
            (name.starts_with("sasl.") && name != kEnabled && name != kAmongBrokers)) {
            const std::string key = key_of(listener, mechanism, name);
            const std::string value = config.has(key)
                                          ? "own " + config.text(key)
                                          : of_listener(config, listener, name).value_or("");
            all += fmt::format(" {}:{}", value.size(), value);
        }
    }
    return all;
}

Status update_listener(const LoginSources& sources, const std::string& listener,
                       ListenerLogins& logins) {
    const auto& [runtime, config, listeners, accounts] = sources;
    ListenerLogins next = logins;
    next.mechanisms.clear();
    next.failure_delay =
        std::chrono::milliseconds(config.int32("connection.failed.authentication.delay.ms"));
    for (const std::string& name : mechanisms_of(config, listener)) {
        const sasl::KafkaProperties properties = properties_of(config, listener, name);
        next.frame_bytes_max =
            static_cast<std::size_t>(TRY(number_of(properties, "sasl.server.max.receive.size")));
        std::string settings = settings_of(config, listener, name);
        if (const auto known = logins.mechanisms.find(name);
            known != logins.mechanisms.end() && known->second.settings == settings) {
            next.mechanisms.insert(*known);
            continue;
        }
        auto mechanism = sasl::make_kafka_server(runtime.loop, runtime.network, runtime.files, name,
                                                 properties, accounts);
        if (!mechanism && !runtime::is_from_sealed_file_system(mechanism.error())) {
            return of_mechanism(mechanism.error(), listener, name);
        }
        const std::int64_t session_ms_max = TRY(number_of(properties, kSessionMax));
        if (mechanism) {
            next.mechanisms[name] = {std::move(*mechanism), session_ms_max, std::move(settings)};
        }
    }
    const std::string enabled = of_listener(config, listener, kEnabled).value_or("");
    for (const std::string_view name : java::parse_list(enabled)) {
        if (!is_mechanism(name)) {
            log_warning("sasl", "{}: listener {} leaves out '{}', which is no SASL mechanism",
                        kEnabled, listener, name);
        }
    }
    if (mechanisms_of(config, listener).empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: listener {} needs at least one", kEnabled, listener));
    }
    logins = std::move(next);
    return {};
}

}  // namespace

bool needs_mechanism_prefix(std::string_view name) {
    return std::ranges::count(kOfOneMechanism, name) > 0;
}

Status PeerLogin::update(runtime::Runtime runtime, const Config& config,
                         const std::string& listener) {
    const std::string name = config.text(kAmongBrokers);
    if (std::ranges::count(mechanisms_of(config, listener), name) == 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}={}: must be one of sasl.enabled.mechanisms of the inter-broker "
                                "listener {}",
                                kAmongBrokers, name, listener));
    }
    std::string settings = settings_of(config, listener, name);
    if (settings == x_settings) {
        return {};
    }
    auto login = sasl::make_kafka_login(runtime.loop, runtime.network, runtime.files, name,
                                        properties_of(config, listener, name));
    if (!login) {
        return runtime::is_from_sealed_file_system(login.error())
                   ? Status()
                   : Status(of_mechanism(login.error(), listener, name));
    }
    x_mechanism = name;
    x_settings = std::move(settings);
    x_login = std::move(*login);
    return {};
}

void PeerLogin::begin(const std::string& host, Callback then) {
    if (x_login == nullptr) {
        then(
            fail(Errc::busy, "the broker's own login has not been read from the coordinators yet"));
        return;
    }
    x_login->begin(host, std::move(then));
}

Status update_logins(const LoginSources& sources, std::map<std::string, ListenerLogins>& logins,
                     PeerLogin& own) {
    for (const ListenerAddress& listener : sources.listeners.all) {
        if (!listener.has_sasl()) {
            continue;
        }
        TRY(update_listener(sources, listener.name, logins[listener.name]));
        if (listener.name == sources.listeners.inter_broker) {
            TRY(own.update(sources.runtime, sources.config, listener.name));
        }
    }
    return {};
}

Status excuse_if_stored(const Config& file, Status updated) {
    if (updated || !file.has("password.encoder.secret")) {
        return updated;
    }
    log_warning("sasl",
                "{}; the broker starts only if its settings in the coordinators make up for that",
                updated.error().message);
    return {};
}

Status check_logins(runtime::Runtime runtime, const Config& config, const Listeners& listeners) {
    const auto nobody = [](const auto&...) { return std::optional<sasl::ScramAccount>(); };
    std::map<std::string, ListenerLogins> logins;
    PeerLogin own;
    return excuse_if_stored(config,
                            update_logins({runtime, config, listeners, nobody}, logins, own));
}

}  // namespace millrace::broker::server
