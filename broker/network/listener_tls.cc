#include "broker/network/listener_tls.h"

#include <algorithm>

#include "broker/network/principal_mapper.h"
#include "broker/settings/broker_config.h"
#include "lib/base/java_values.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/kafka/client/ssl_properties.h"
#include "lib/runtime/kernel_tls.h"
#include "lib/runtime/sealed_file_system.h"
#include "lib/runtime/threaded_network.h"
#include "lib/tls/reloading_context.h"
#include "lib/tls/stream.h"

namespace millrace::broker::server {
namespace {

using SharedContext = std::shared_ptr<const tls::Context>;

// How often the files of the stores are compared with what is loaded.
constexpr Duration kWatchPeriod = 2s;

// What does not change about a listener with TLS.
struct Role {
    std::string name;
    bool has_sasl = false;
    bool is_inter_broker = false;

    bool operator==(const Role&) const = default;
    std::string own_key(std::string_view key) const {
        return settings::listener_prefix(name) + std::string(key);
    }
    // The listener's own value, else that of all listeners.
    std::optional<std::string> find(const Config& config, std::string_view key) const {
        if (const std::string own = own_key(key); config.has(own)) {
            return config.text(own);
        }
        return config.has(key) ? std::optional(config.text(key)) : std::nullopt;
    }
    template <class T>
    Result<T> named(Result<T> result) const {
        if (!result) {
            return fail(runtime::refusal_code(result.error()),
                        fmt::format("listener {}: {}", name, result.error().message));
        }
        return result;
    }
};

std::vector<Role> roles_of(const Listeners& listeners) {
    std::vector<Role> roles;
    for (const ListenerAddress& listener : listeners.all) {
        if (listener.has_tls()) {
            roles.push_back(
                {listener.name, listener.has_sasl(), listener.name == listeners.inter_broker});
        }
    }
    return roles;
}

Result<tls::ClientAuth> read_client_auth(const Config& config, const Role& role) {
    // KIP-684: beside SASL, certificates are asked for only by the listener's own setting.
    if (role.has_sasl && !config.has(role.own_key("ssl.client.auth"))) {
        return tls::ClientAuth::none;
    }
    const std::string value = *role.find(config, "ssl.client.auth");
    for (const auto& [name, wanted] : {std::pair{"none", tls::ClientAuth::none},
                                       std::pair{"requested", tls::ClientAuth::requested},
                                       std::pair{"required", tls::ClientAuth::required}}) {
        if (java::equals_ignoring_case(value, name)) {
            return wanted;
        }
    }
    return fail(Errc::invalid_argument,
                fmt::format("ssl.client.auth: '{}'; allowed: none, requested, required", value));
}

bool wants_ktls(const Config& config, const Role& role) {
    return java::parse_boolean(*role.find(config, "millrace.ssl.ktls.enable")).value_or(false);
}

std::string_view describe_ktls(const Config& config, const Role& role) {
    if (!wants_ktls(config, role)) {
        return "off: millrace.ssl.ktls.enable is false";
    }
    return runtime::kernel_has_tls()
               ? "on: the kernel encrypts what is fetched"
               : "off: the kernel has no TLS, or its module tls is not loaded; OpenSSL encrypts";
}

Result<tls::Settings> read_settings(const Config& config, const Role& role) {
    tls::Settings settings = TRY(kafka::read_ssl_properties([&](std::string_view key) {
        // Only connections to other brokers check host names. As in Kafka, any value will do for the other listeners.
        const bool is_unused =
            key == "ssl.endpoint.identification.algorithm" && !role.is_inter_broker;
        return is_unused ? std::nullopt : role.find(config, key);
    }));
    settings.client_auth = TRY(read_client_auth(config, role));
    settings.kernel_sends = wants_ktls(config, role) && runtime::kernel_has_tls();
    return settings;
}

Result<PrincipalMapper> read_mapper(const Config& config, const Role& role) {
    auto mapper = PrincipalMapper::parse(*role.find(config, "ssl.principal.mapping.rules"));
    if (!mapper) {
        return fail(Errc::invalid_argument,
                    "ssl.principal.mapping.rules: " + mapper.error().message);
    }
    return mapper;
}

Status check_among_brokers(const tls::Context& client, const tls::Context& server) {
    if (const Status shaken = client.check_handshake_with(server); !shaken) {
        return fail(
            Errc::invalid_argument,
            "brokers with these stores could not connect to each other: " + shaken.error().message);
    }
    return {};
}

Status check_usable(const tls::Context& context, const Role& role) {
    if (context.certificates().empty()) {
        return fail(
            Errc::invalid_argument,
            "TLS needs a private key; set ssl.keystore.location to a store that has one, or ssl.keystore.key");
    }
    return role.is_inter_broker ? check_among_brokers(context, context) : Status();
}

Result<SharedContext> load_context(runtime::FileSystem& files, const Config& config,
                                   const Role& role) {
    const tls::Settings settings = TRY(read_settings(config, role));
    SharedContext context = TRY(tls::Context::load(files, settings));
    TRY(check_usable(*context, role));
    return context;
}

bool has_all(const std::vector<std::string>& names, const std::vector<std::string>& wanted) {
    return std::ranges::all_of(wanted, [&](const std::string& name) {
        return std::ranges::find(names, name) != names.end();
    });
}

std::set<std::string> alternative_names(const tls::Context& context) {
    std::set<std::string> names;
    for (const tls::Certificate& certificate : context.certificates()) {
        names.insert(certificate.dns_names.begin(), certificate.dns_names.end());
        names.insert(certificate.addresses.begin(), certificate.addresses.end());
    }
    return names;
}

// The same spelling always counts, also where clients would not match it, as with a final dot.
bool is_certified(const tls::Context& context, const std::string& host) {
    return alternative_names(context).contains(host) ||
           std::ranges::any_of(context.certificates(),
                               [&host](const auto& each) { return each.names_host(host); });
}

Status check_successor(const tls::Context& present, const tls::Context& next, const Config& config,
                       const Role& role) {
    const auto allows = [&](std::string_view key) {
        return java::parse_boolean(*role.find(config, key)).value_or(false);
    };
    for (const tls::Certificate& known : present.certificates()) {
        bool has_subject = false;
        bool has_names = false;
        for (const tls::Certificate& each : next.certificates()) {
            has_subject = has_subject || java::equals_ignoring_case(each.subject, known.subject);
            has_names = has_names || (has_all(each.dns_names, known.dns_names) &&
                                      has_all(each.addresses, known.addresses));
        }
        if (!has_subject && !allows("ssl.allow.dn.changes")) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "Keystore DistinguishedName does not match: '{}' would become '{}'; ssl.allow.dn.changes=true allows it",
                    known.subject, next.certificates().front().subject));
        }
        if (!has_names && !allows("ssl.allow.san.changes")) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "Keystore SubjectAltNames do not match: '{}' would lose some; ssl.allow.san.changes=true allows it",
                    known.subject));
        }
    }
    if (role.is_inter_broker) {
        TRY(check_among_brokers(present, next));
        TRY(check_among_brokers(next, present));
    }
    return {};
}

}  // namespace

struct ListenerTls::Secured {
    Role role;
    std::shared_ptr<tls::ReloadingContext> context;
    std::shared_ptr<const PrincipalMapper> mapper = nullptr;  // null until it is loaded

    // Setting a location to the value that it has is Kafka's way to have the file read again.
    bool is_touched_by(const Config& config) const {
        const auto own = config.family(role.own_key("ssl."));
        return read_settings(config, role).value_or(tls::Settings{}) !=
                   context->current()->settings() ||
               std::ranges::any_of(
                   own, [](const auto& entry) { return settings::is_dynamic(entry.second); });
    }
    Result<SharedContext> successor(runtime::FileSystem& files, const Config& config) const {
        SharedContext next = TRY(load_context(files, config, role));
        TRY(check_successor(*context->current(), *next, config, role));
        return next;
    }
};

Status ListenerTls::check(runtime::FileSystem& files, const Config& config,
                          const Listeners& listeners) {
    for (const Role& role : roles_of(listeners)) {
        TRY(role.named(read_mapper(config, role)));
        TRY(role.named(read_settings(config, role)));
        if (!config.has("password.encoder.secret")) {
            TRY(role.named(load_context(files, config, role)));
        }
    }
    return {};
}

std::string ListenerTls::awaited_certificate(runtime::FileSystem& files, const Config& config,
                                             const Listeners& listeners) {
    for (const Role& role : roles_of(listeners)) {
        const auto& advertised = listeners.find(role.name)->advertised;
        const auto waits =
            java::parse_boolean(*role.find(config, "millrace.ssl.await.certificate"));
        if (!advertised || !waits.value_or(false)) {
            continue;
        }
        const Result<SharedContext> context = load_context(files, config, role);
        if (!context) {
            return fmt::format("listener {} has no certificate that names {}: {}", role.name,
                               advertised->host, context.error().message);
        }
        if (!is_certified(**context, advertised->host)) {
            return fmt::format("the certificate of listener {} does not name {}", role.name,
                               advertised->host);
        }
    }
    return "";
}

ListenerTls::ListenerTls(runtime::Runtime runtime) : x_runtime(runtime) {}
ListenerTls::~ListenerTls() = default;

void ListenerTls::prepare(const Listeners& listeners) {
    auto before = std::exchange(x_listeners, {});
    for (const Role& role : roles_of(listeners)) {
        std::shared_ptr<Secured> secured = before[role.name];
        if (secured == nullptr || secured->role != role) {
            secured = std::make_shared<Secured>(
                role, std::make_shared<tls::ReloadingContext>("listener " + role.name, nullptr));
        }
        x_listeners[role.name] = std::move(secured);
    }
}

Status ListenerTls::load(const Config& config) {
    for (const auto& [name, secured] : x_listeners) {
        if (secured->mapper != nullptr) {
            continue;
        }
        PrincipalMapper mapper = TRY(secured->role.named(read_mapper(config, secured->role)));
        secured->context->replace(
            TRY(secured->role.named(load_context(x_runtime.files, config, secured->role))));
        log_info("tls", "listener {}: kTLS is {}", name, describe_ktls(config, secured->role));
        // A restart would take the files too, so they need not resemble the present ones.
        secured->context->watch(
            x_runtime, kWatchPeriod,
            [role = secured->role](const tls::Context&, const tls::Context& next) {
                return check_usable(next, role);
            });
        secured->mapper = std::make_shared<const PrincipalMapper>(std::move(mapper));
    }
    x_is_loaded = true;
    return {};
}

Status ListenerTls::check_change(const Config& next, const Listeners& listeners) const {
    for (const Role& role : roles_of(listeners)) {
        TRY(role.named(read_mapper(next, role)));
        const auto found = x_listeners.find(role.name);
        if (found == x_listeners.end()) {
            TRY(role.named(load_context(x_runtime.files, next, role)));
        } else if (found->second->is_touched_by(next)) {
            TRY(role.named(found->second->successor(x_runtime.files, next)));
        }
    }
    return {};
}

void ListenerTls::reconfigure(const Config& config) {
    for (const auto& [name, secured] : x_listeners) {
        if (secured->mapper == nullptr) {
            continue;
        }
        if (auto mapper = read_mapper(config, secured->role)) {
            secured->mapper = std::make_shared<const PrincipalMapper>(std::move(*mapper));
        } else {
            log_warning("tls", "listener {}: {}; the earlier rules stay", name,
                        mapper.error().message);
        }
        if (!secured->is_touched_by(config)) {
            continue;
        }
        if (auto next = secured->successor(x_runtime.files, config)) {
            secured->context->replace(std::move(*next));
        } else {
            log_warning("tls",
                        "listener {}: the new settings are not used, the earlier stores stay: {}",
                        name, next.error().message);
        }
    }
}

std::shared_ptr<const tls::ReloadingContext> ListenerTls::context_of(
    const std::string& listener) const {
    const auto found = x_listeners.find(listener);
    return found == x_listeners.end() ? nullptr : found->second->context;
}

bool ListenerTls::demands_certificate(const std::string& listener) const {
    const auto context = context_of(listener);
    return context != nullptr &&
           context->current()->settings().client_auth == tls::ClientAuth::required;
}

std::map<std::string, WallTime> ListenerTls::expiries() const {
    std::map<std::string, WallTime> expiries;
    for (const auto& [name, secured] : x_listeners) {
        if (const SharedContext& context = secured->context->current()) {
            expiries[name] =
                std::ranges::min(context->certificates(), {}, &tls::Certificate::not_after)
                    .not_after;
        }
    }
    return expiries;
}

std::optional<tls::LoadedStores> ListenerTls::loaded_stores() const {
    tls::LoadedStores stores;
    for (const auto& [name, secured] : x_listeners) {
        tls::add_loaded_stores(secured->context.get(), stores);
    }
    return x_is_loaded ? std::optional(std::move(stores)) : std::nullopt;
}

std::map<std::string, std::set<std::string>> ListenerTls::served_names() const {
    std::map<std::string, std::set<std::string>> by_path;
    for (const auto& [listener, secured] : x_listeners) {
        const SharedContext& context = secured->context->current();
        if (context && !context->settings().key_store.path.empty()) {
            const std::set<std::string> own = alternative_names(*context);
            auto& common = by_path.emplace(context->settings().key_store.path, own).first->second;
            std::erase_if(common, [&own](const std::string& name) { return !own.contains(name); });
        }
    }
    return by_path;
}

std::shared_ptr<const kafka::Principal> ListenerTls::secure(
    const std::string& listener, std::unique_ptr<runtime::Stream>& stream) {
    const auto found = x_listeners.find(listener);
    if (found == x_listeners.end()) {
        return nullptr;
    }
    const Secured& secured = *found->second;
    const auto principal = std::make_shared<kafka::Principal>();
    // The callbacks may run on a network thread.
    tls::ServerOptions options;
    if (!secured.role.has_sasl) {
        options.on_handshake = [principal, mapper = secured.mapper](
                                   const tls::Session& session,
                                   const runtime::Endpoint&) -> Status {
            if (session.peer) {
                principal->name = TRY(mapper->name_of(session.peer->subject));
            }
            return {};
        };
    }
    options.on_failure =
        [&loop = x_runtime.loop,
         note = x_life.guard([this, listener](const runtime::Endpoint& peer, const Error& why) {
             note_failure(listener, peer, why);
         })](const Error& why, const runtime::Endpoint& peer) {
            loop.post([note, peer, why]() mutable { note(peer, why); });
        };
    options.on_kernel_sends = [&loop = x_runtime.loop, count = x_life.guard([this] {
        ++x_in_kernel;
    })] { loop.post(count); };
    stream = runtime::add_layer(
        x_runtime.loop, std::move(stream),
        [context = secured.context->current(), options = std::move(options)](
            runtime::Loop& loop, std::unique_ptr<runtime::Stream> socket) {
            return tls::make_server_stream(loop, std::move(socket), context, options);
        });
    return principal;
}

void ListenerTls::note_failure(const std::string& listener, const runtime::Endpoint& peer,
                               const Error& why) {
    ++x_failed;
    log_limited(LogLevel::warning, "tls", x_runtime.loop.now(), "listener {}: client {}: {}",
                listener, peer.to_string(), why.message);
}

}  // namespace millrace::broker::server
