#include "broker/server/ignored_settings.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "broker/network/sasl_setup.h"
#include "broker/settings/broker_config.h"
#include "broker/settings/listener_limits.h"
#include "broker/settings/table.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/runtime/sealed_file_system.h"
#include "lib/sasl/jvm_flags.h"
#include "lib/zk/bitnami.h"
#include "lib/zk/security.h"

namespace millrace::broker::server {
namespace {

// Why a setting has no effect. It is empty for one that has.
using Reason = std::string;

constexpr std::string_view kListenerPrefix = "listener.name.";
constexpr std::string_view kClientAuth = "ssl.client.auth";
constexpr std::string_view kCoordinatorTls = "zookeeper.ssl.client.enable";
constexpr std::string_view kEnabled = "sasl.enabled.mechanisms";
constexpr std::string_view kAmongBrokers = "sasl.mechanism.inter.broker.protocol";
constexpr std::array<std::string_view, 5> kMechanisms{"GSSAPI", "OAUTHBEARER", "PLAIN",
                                                      "SCRAM-SHA-256", "SCRAM-SHA-512"};
// A listener reads these, although they are not among the broker's settings of TLS and SASL.
constexpr std::array<std::string_view, 3> kFurtherNames{
    "max.connections", "max.connection.creation.rate", "sasl.oauthbearer.header.urlencode"};

bool is_of_tls(std::string_view name) {
    return name.starts_with("ssl.") || name.starts_with("millrace.ssl.");
}

bool is_of_sasl(std::string_view name) {
    return name.starts_with("sasl.") || name == "connections.max.reauth.ms";
}

// Whether the setting, by its name without any prefix, has this value by default.
bool is_default(std::string_view name, std::string_view value) {
    const ConfigKey* key = settings::find_key(name);
    return key != nullptr && java::equals_ignoring_case(key->default_value.value_or(""), value);
}

// The settings as one listener sees them.
class ListenerView {
 public:
    ListenerView(const Config& config, const ListenerAddress& listener, bool is_inter_broker)
        : x_config(config),
          x_listener(listener),
          x_prefix(settings::listener_prefix(listener.name)),
          x_is_inter_broker(is_inter_broker) {}

    const std::string& prefix() const { return x_prefix; }

    // For a setting without a prefix.
    Reason judge_common(std::string_view name) const {
        if (name == kClientAuth && x_listener.has_tls() && x_listener.has_sasl()) {
            return fmt::format("listener {} uses SASL_SSL, and asks for certificates only by {}{}",
                               x_listener.name, x_prefix, name);
        }
        return judge_name(name);
    }

    // For a key that begins with the prefix of this listener, in any case of letters.
    Reason judge_own(const std::string& key, std::string_view value) const {
        const std::string rest = lower_case(key).substr(x_prefix.size());
        const auto* const mechanism = std::ranges::find_if(kMechanisms, [&](std::string_view one) {
            return rest.starts_with(lower_case(one) + ".");
        });
        const bool has_mechanism = mechanism != kMechanisms.end();
        const std::string name = rest.substr(has_mechanism ? mechanism->size() + 1 : 0);
        if (name == kAmongBrokers ||
            (settings::find_key(name) != nullptr && !is_of_listeners(name))) {
            return fmt::format("it is a setting of the whole broker; write it as {}", name);
        }
        if (has_mechanism && is_of_listeners(name) && (!is_of_sasl(name) || name == kEnabled)) {
            return fmt::format("it is a setting of the whole listener; write it as {}{}", x_prefix,
                               name);
        }
        if (!is_of_listeners(name)) {
            return "a listener has no such setting" + suggestion(rest);
        }
        if (key != x_prefix + rest && !settings::is_listener_limit(key)) {
            return fmt::format("it must be written in lower case: {}{}", x_prefix, rest);
        }
        if (const ConfigKey* declared = settings::find_key(name);
            declared != nullptr && declared->effect == KeyEffect::no_effect) {
            return is_default(name, value) ? "" : Reason(declared->note);
        }
        if (has_mechanism && x_listener.has_sasl() && !offers(*mechanism)) {
            return fmt::format("{} is not among the {} of listener {}", *mechanism, kEnabled,
                               x_listener.name);
        }
        return is_default(name, value) ? "" : judge_name(name);
    }

 private:
    static bool is_of_listeners(std::string_view name) {
        return std::ranges::count(kFurtherNames, name) > 0 ||
               ((is_of_tls(name) || is_of_sasl(name)) && settings::find_key(name) != nullptr);
    }

    // "; did you mean KEY?" with the key of this listener that is most like `rest`, if one is.
    std::string suggestion(std::string_view rest) const {
        std::vector<std::string> names(kFurtherNames.begin(), kFurtherNames.end());
        for (const ConfigKey& key : settings::schema().keys) {
            if (is_of_listeners(key.name) && !needs_mechanism_prefix(key.name)) {
                names.emplace_back(key.name);
            }
            for (const std::string_view mechanism : kMechanisms) {
                if (is_of_sasl(key.name) && key.name != kEnabled) {
                    names.push_back(fmt::format("{}.{}", lower_case(mechanism), key.name));
                }
            }
        }
        const auto nearest =
            nearest_name(rest, std::vector<std::string_view>(names.begin(), names.end()));
        return nearest ? fmt::format("; did you mean {}{}?", x_prefix, *nearest) : "";
    }

    std::string value_of(std::string_view name) const {
        const std::string own = x_prefix + std::string(name);
        return x_config.text(x_config.has(own) ? own : name);
    }

    bool offers(std::string_view mechanism) const {
        const std::string enabled = value_of(kEnabled);
        return std::ranges::count(java::parse_list(enabled), mechanism) > 0;
    }

    bool asks_for_certificates() const {
        return (!x_listener.has_sasl() || x_config.has(x_prefix + std::string(kClientAuth))) &&
               !java::equals_ignoring_case(value_of(kClientAuth), "none");
    }

    Reason judge_name(std::string_view name) const {
        const std::string& listener = x_listener.name;
        if (is_of_tls(name) && !x_listener.has_tls()) {
            return fmt::format("listener {} does not use TLS", listener);
        }
        if (is_of_sasl(name) && !x_listener.has_sasl()) {
            return fmt::format("listener {} does not use SASL", listener);
        }
        const bool is_mapping = name == "ssl.principal.mapping.rules";
        if (is_mapping && x_listener.has_sasl()) {
            return fmt::format("listener {} takes the names of users from SASL", listener);
        }
        // The inter-broker listener also checks the certificates of the brokers that it calls.
        const bool is_for_clients =
            is_mapping || (name == "millrace.ssl.crl.location" && !x_is_inter_broker);
        if (is_for_clients && !asks_for_certificates()) {
            return fmt::format("listener {} asks for no certificates; see {}", listener,
                               kClientAuth);
        }
        if (name.starts_with("sasl.oauthbearer.") && !offers("OAUTHBEARER")) {
            return fmt::format("OAUTHBEARER is not among the {} of listener {}", kEnabled,
                               listener);
        }
        return "";
    }

    const Config& x_config;
    const ListenerAddress& x_listener;
    std::string x_prefix;
    bool x_is_inter_broker;
};

Reason judge_prefixed(const std::string& key, std::string_view value,
                      const std::vector<ListenerView>& views) {
    const std::string lowered = lower_case(key);
    std::vector<std::string_view> names;
    for (const ListenerView& view : views) {
        if (lowered.starts_with(view.prefix())) {
            return view.judge_own(key, value);
        }
        std::string_view name = std::string_view(view.prefix()).substr(kListenerPrefix.size());
        name.remove_suffix(1);
        names.push_back(name);
    }
    const std::string_view rest = std::string_view(lowered).substr(kListenerPrefix.size());
    const std::string_view name = rest.substr(0, rest.find('.'));
    const auto nearest = nearest_name(name, names);
    return fmt::format("there is no listener '{}' among {}{}", name, fmt::join(names, ", "),
                       nearest ? fmt::format("; did you mean {}{}{}?", kListenerPrefix, *nearest,
                                             rest.substr(name.size()))
                               : "");
}

// A setting for all listeners has an effect if any of them uses it.
Reason judge_common(const std::string& key, const std::vector<ListenerView>& views) {
    const auto reasons =
        to_vector<Reason>(views, [&](const ListenerView& view) { return view.judge_common(key); });
    return std::ranges::any_of(reasons, &Reason::empty)
               ? ""
               : fmt::format("{}", fmt::join(reasons, "; "));
}

// JVM options and the variables of Bitnami's image can turn it on as well.
bool uses_coordinator_tls(const Config& config) {
    zk::Properties properties = zk::properties_of(sasl::kafka_jvm_flags());
    zk::add_bitnami_kafka(runtime::sealed_file_system(), properties);
    return config.is_set(kCoordinatorTls)
               ? config.boolean(kCoordinatorTls)
               : java::parse_boolean(properties["client.secure"]).value_or(false);
}

Reason judge_unprefixed(const Config& config, const std::string& key,
                        const std::vector<ListenerView>& views) {
    if (is_of_tls(key) || is_of_sasl(key)) {
        return judge_common(key, views);
    }
    if ((key == "super.users" || key == "allow.everyone.if.no.acl.found") &&
        config.text("authorizer.class.name").empty()) {
        return "authorizer.class.name is not set, so every client may do everything";
    }
    if (key.starts_with("zookeeper.ssl.") && key != kCoordinatorTls &&
        !uses_coordinator_tls(config)) {
        return "zookeeper.ssl.client.enable is not true, so the connection is not encrypted";
    }
    if (key.starts_with("delegation.token.") && !config.has("delegation.token.secret.key") &&
        !config.has("delegation.token.master.key")) {
        return "delegation.token.secret.key is not set, so there are no delegation tokens";
    }
    return "";
}

}  // namespace

std::vector<std::string> ignored_settings(const Config& config, const Listeners& listeners) {
    std::vector<ListenerView> views;
    views.reserve(listeners.all.size());
    for (const ListenerAddress& listener : listeners.all) {
        views.emplace_back(config, listener, listener.name == listeners.inter_broker);
    }
    std::vector<std::string> warnings;
    const auto warn = [&](const std::string& key, std::string_view scope, const Reason& reason) {
        warnings.push_back(fmt::format("{}: {} has no effect{}: {}", config.values().at(key).origin,
                                       key, scope, reason));
    };
    for (const auto& [key, value] : config.values()) {
        const ConfigKey* declared = settings::find_key(key);
        Reason reason;
        if (lower_case(key).starts_with(kListenerPrefix)) {
            reason = judge_prefixed(key, value.text, views);
        } else if (declared != nullptr && declared->effect == KeyEffect::honoured &&
                   config.is_set(key) && !is_default(key, value.text)) {
            reason = judge_unprefixed(config, key, views);
        }
        if (!reason.empty()) {
            warn(key, "", reason);
        } else if (key == kClientAuth && !is_default(key, value.text)) {
            // It closes the SSL listeners, and seems to close the SASL_SSL listeners as well.
            for (std::size_t i = 0; i < views.size(); ++i) {
                const Reason exception = views[i].judge_common(key);
                if (listeners.all[i].has_tls() && !exception.empty() &&
                    !config.has(views[i].prefix() + key)) {
                    warn(key, " on one listener", exception);
                }
            }
        }
    }
    return warnings;
}

}  // namespace millrace::broker::server
