#include "cli/registry/confluent_settings.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/registry/local_registry.h"
#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "lib/base/text.h"
#include "lib/kafka/client/ssl_properties.h"
#include "lib/kafka/topic_name.h"
#include "registry/api/decision.h"

namespace millrace::cli {
namespace {

// The parts of "scheme://rest". The scheme is empty if there is none.
std::pair<std::string, std::string> split_scheme(const std::string& address) {
    const std::size_t mark = address.find("://");
    return mark == std::string::npos
               ? std::pair(std::string(), address)
               : std::pair(upper_case(address.substr(0, mark)), address.substr(mark + 3));
}

// Each setting that is read is removed, so those that remain have no effect.
class ConfluentReader {
 public:
    explicit ConfluentReader(RegistryProperties properties) : x_left(std::move(properties)) {}

    Result<ConfluentSettings> read() {
        TRY(check_protection());
        TRY(read_brokers());
        TRY(read_topic());
        TRY(read_listeners());
        if (std::ranges::any_of(x_to.plan.listeners, &RegistryListener::has_tls)) {
            TRY(read_tls());
        }
        read_web_access();
        for (const auto& [key, value] : x_left) {
            x_to.unused.push_back(key);
        }
        return std::move(x_to);
    }

 private:
    std::string take(const std::string& key, std::string_view otherwise = {}) {
        const auto node = x_left.extract(key);
        const std::string_view value = node ? java::trim(node.mapped()) : "";
        return std::string(value.empty() ? otherwise : value);
    }

    // A registry that was closed to strangers must not start open.
    Status check_protection() {
        if (upper_case(take("authentication.method", "NONE")) != "NONE") {
            return fail(Errc::unsupported,
                        "authentication.method: this registry has no list of its own users; run "
                        "`millrace registry --login-mechanism`, which takes the users of Kafka");
        }
        for (const auto& [key, value] : x_left) {
            const bool is_plugin = key.ends_with("authorizer.class") ||
                                   key.ends_with("initializor.classes") ||
                                   (key.contains("resource.extension.class") &&
                                    lower_case(value).contains("security"));
            if (!java::trim(value).empty() && (is_plugin || key.starts_with("listener.name."))) {
                return fail(Errc::unsupported,
                            key +
                                ": this is not offered, and the registry would be less protected "
                                "without it; remove it, or use the options of `millrace registry`");
            }
        }
        return {};
    }

    Status read_brokers() {
        constexpr std::string_view kStore = "kafkastore.";
        const std::string protocol = upper_case(take("kafkastore.security.protocol", "PLAINTEXT"));
        const std::string servers = take("kafkastore.bootstrap.servers");
        for (const std::string& server : java::list_elements(servers)) {
            if (const auto [scheme, address] = split_scheme(server);
                scheme.empty() || scheme == protocol) {
                x_to.bootstrap += (x_to.bootstrap.empty() ? "" : ",") + address;
            }
        }
        if (servers.empty() && protocol == "PLAINTEXT") {
            x_to.zookeeper = take("kafkastore.connection.url");
        }
        if (x_to.bootstrap.empty() && x_to.zookeeper.empty()) {
            return fail(Errc::invalid_argument,
                        fmt::format("kafkastore.bootstrap.servers: '{}' has no address for the "
                                    "kafkastore.security.protocol {}; give it as host:port",
                                    servers, protocol));
        }
        x_to.client_pairs.push_back("security.protocol=" + protocol);
        std::erase_if(x_left, [&](const auto& entry) {
            const bool is_of_client = entry.first.starts_with("kafkastore.ssl.") ||
                                      entry.first.starts_with("kafkastore.sasl.");
            if (is_of_client) {
                x_to.client_pairs.push_back(entry.first.substr(kStore.size()) + "=" + entry.second);
            }
            return is_of_client;
        });
        return {};
    }

    Status read_topic() {
        registry::Options& options = x_to.plan.options;
        options.topic = take("kafkastore.topic", options.topic);
        TRY(with_context("kafkastore.topic", kafka::check_topic_name(options.topic)));
        options.confluent_group = take("schema.registry.group.id", options.confluent_group);
        const std::string replicas =
            take("kafkastore.topic.replication.factor", std::to_string(options.replication_factor));
        options.replication_factor = parse_integer<std::int16_t>(replicas).value_or(0);
        if (options.replication_factor < 1) {
            return fail(
                Errc::invalid_argument,
                fmt::format("kafkastore.topic.replication.factor: '{}' is not a positive number",
                            replicas));
        }
        const std::string level =
            take("avro.compatibility.level",
                 take("schema.compatibility.level", options.default_compatibility));
        options.default_compatibility =
            TRY(with_context("schema.compatibility.level", registry::checked_level(level)));
        // Confluent's registry needs no transactions, so many clusters of one broker have none.
        options.may_write_unfenced = true;
        options.may_be_elected =
            lower_case(take("master.eligibility", take("leader.eligibility", "true"))) == "true";
        options.validates_new_schemas = lower_case(take("schema.validate.new.schemas")) != "false";
        options.serves_old_clients = lower_case(take("old.clients")) == "true";
        options.joins_at_start = true;
        options.may_change_modes = lower_case(take("mode.mutability", "true")) == "true";
        return {};
    }

    Status read_listeners() {
        const std::string usual = "http://0.0.0.0:" + take("port", std::to_string(kRegistryPort));
        std::vector<RegistryListener>& listeners = x_to.plan.listeners;
        const std::string given = take("listeners", usual);
        for (const std::string& text : java::list_elements(given)) {
            const auto [scheme, address] = split_scheme(text);
            auto at = runtime::Endpoint::parse(trim_text(address, "/"));
            if (!at || (scheme != "HTTP" && scheme != "HTTPS")) {
                listeners.clear();
                break;
            }
            at->host = at->host == "localhost" ? std::string(kRegistryHost) : at->host;
            listeners.push_back({*at, scheme == "HTTPS"});
        }
        if (listeners.empty()) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "listeners: '{}' is not a list of http://host:port and https://host:port",
                    given));
        }
        const bool peers_have_tls = upper_case(take("schema.registry.inter.instance.protocol",
                                                    take("inter.instance.protocol"))) == "HTTPS";
        const auto rank = [&](const RegistryListener& listener) {
            return std::pair(listener.has_tls != peers_have_tls,
                             is_loopback_host(listener.at.host));
        };
        std::iter_swap(listeners.begin(), std::ranges::min_element(listeners, {}, rank));
        x_to.plan.options.advertised.host = take("host.name");
        x_to.plan.port_option = "the setting listeners";
        return {};
    }

    Status read_tls() {
        tls::Settings settings =
            TRY(kafka::read_ssl_properties([&, all = x_left](std::string_view key) {
                x_left.erase(std::string(key));
                const auto found = all.find(std::string(key));
                return found == all.end() ? std::nullopt
                                          : std::optional(std::string(java::trim(found->second)));
            }));
        if (settings.key_store.empty()) {
            return fail(Errc::invalid_argument,
                        "ssl.keystore.location: a listener with https needs it");
        }
        const std::string demand =
            upper_case(take("ssl.client.authentication", take("ssl.client.auth", "NONE")));
        if (demand == "REQUIRED" || demand == "TRUE") {
            settings.client_auth = tls::ClientAuth::required;
        } else if (demand == "REQUESTED") {
            settings.client_auth = tls::ClientAuth::requested;
        } else if (demand != "NONE" && demand != "FALSE") {
            return fail(
                Errc::invalid_argument,
                fmt::format("ssl.client.authentication: '{}'; allowed: NONE, REQUESTED, REQUIRED",
                            demand));
        }
        x_to.plan.read_tls = [settings] { return settings; };
        return {};
    }

    void read_web_access() {
        registry::WebAccess& web = x_to.plan.options.web;
        web.admits_proxies = true;
        web.origins = java::list_elements(take("access.control.allow.origin"));
        if (const std::string methods = take("access.control.allow.methods"); !methods.empty()) {
            web.methods = java::list_elements(upper_case(methods));
        }
        web.headers = take("access.control.allow.headers", web.headers);
    }

    RegistryProperties x_left;
    ConfluentSettings x_to;
};

}  // namespace

Result<RegistryProperties> registry_properties_of(
    const std::map<std::string, std::string>& environment) {
    constexpr std::string_view kPrefix = "SCHEMA_REGISTRY_";
    RegistryProperties properties;
    for (const auto& [name, value] : environment) {
        if (!name.starts_with(kPrefix) || name == "SCHEMA_REGISTRY_OPTS") {
            continue;
        }
        std::string key = lower_case(name.substr(kPrefix.size()));
        std::ranges::replace(key, '_', '.');
        // The image writes each value into a file, where escapes and continued lines count.
        properties[key] = TRY(with_context(name, parse_properties("value=" + value))).at(0).value;
    }
    return properties;
}

Result<ConfluentSettings> read_confluent_settings(RegistryProperties properties) {
    return ConfluentReader(std::move(properties)).read();
}

}  // namespace millrace::cli
