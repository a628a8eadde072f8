#include "lib/sasl/kafka_properties.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/base/log.h"
#include "lib/runtime/sealed_file_system.h"
#include "lib/sasl/gssapi.h"
#include "lib/sasl/jvm_flags.h"
#include "lib/sasl/kerberos_rules.h"
#include "lib/sasl/oidc.h"
#include "lib/sasl/plain.h"

namespace millrace::sasl {
namespace {

constexpr std::string_view kKafkaPackage = "org.apache.kafka.common.security.";
constexpr std::string_view kLoginHandler = "sasl.login.callback.handler.class";
constexpr std::string_view kServerHandler = "sasl.server.callback.handler.class";
constexpr std::string_view kOidcLogin = "OAuthBearerLoginCallbackHandler";
constexpr std::string_view kOidcValidator = "OAuthBearerValidatorCallbackHandler";

// The properties, read for one mechanism.
class Reader {
 public:
    Reader(std::string_view mechanism, const KafkaProperties& properties)
        : x_mechanism(mechanism), x_properties(properties) {}

    std::string text(std::string_view name, std::string_view fallback = "") const {
        const std::string value = x_properties.find(name).value_or("");
        return std::string(java::trim(value).empty() ? fallback : java::trim(value));
    }

    std::string_view jvm_flags() const { return x_properties.jvm_flags; }

    Result<std::string> needed(std::string_view name) const {
        if (text(name).empty()) {
            return fail(Errc::invalid_argument, fmt::format("{} needs {}", x_mechanism, name));
        }
        return text(name);
    }

    Result<double> number(std::string_view name, double fallback, double max) const {
        const auto value = text(name).empty() ? fallback : java::parse_double(text(name));
        if (!value || !(*value >= 0 && *value <= max)) {
            return fail(Errc::invalid_argument,
                        fmt::format("{}={}: allowed are 0 to {}", name, text(name), max));
        }
        return *value;
    }

    Result<Duration> millis(std::string_view name, Duration fallback) const {
        constexpr double kCentury = 3.2e12;
        const double value = TRY(number(name, static_cast<double>(to_millis(fallback)), 1e19));
        return std::chrono::milliseconds(static_cast<std::int64_t>(std::min(value, kCentury)));
    }

    // The name of a class of Kafka without its package; empty if the property is not set.
    Result<std::string> known_class(std::string_view name,
                                    std::initializer_list<std::string_view> known) const {
        const std::string value = text(name);
        std::string short_name = value.substr(value.rfind('.') + 1);
        if (value.empty() || (value.starts_with(kKafkaPackage) &&
                              std::ranges::find(known, short_name) != known.end())) {
            return short_name;
        }
        return fail(Errc::unsupported,
                    fmt::format("{}={}: Java classes cannot be loaded; built in for {}: Kafka's {}",
                                name, value, x_mechanism, fmt::join(known, ", ")));
    }

    // The entries of sasl.jaas.config or of the JAAS file that have the login module; at least one.
    Result<std::vector<JaasEntry>> entries(runtime::FileSystem& files,
                                           std::initializer_list<std::string_view> modules) const {
        std::vector<JaasEntry> all = TRY(all_entries(files));
        std::vector<JaasEntry> fitting;
        for (const std::string_view module : modules) {
            std::ranges::copy_if(all, std::back_inserter(fitting), [&](const JaasEntry& entry) {
                return entry.short_name() == module &&
                       (entry.login_module.starts_with(kKafkaPackage) || x_mechanism == "GSSAPI");
            });
        }
        if (fitting.empty()) {
            return fail(Errc::invalid_argument,
                        fmt::format("{} needs a JAAS entry of {}{}: set sasl.jaas.config, or write "
                                    "it into section {} of the file that "
                                    "-Djava.security.auth.login.config names in KAFKA_OPTS",
                                    x_mechanism, *modules.begin(),
                                    all.empty() ? "" : ", not of " + all.front().login_module,
                                    x_properties.sections.back()));
        }
        return fitting;
    }

    Result<JaasEntry> entry(runtime::FileSystem& files, std::string_view module) const {
        return TRY(entries(files, {module})).front();
    }

 private:
    Result<std::vector<JaasEntry>> all_entries(runtime::FileSystem& files) const {
        if (const std::string value = text("sasl.jaas.config"); !value.empty()) {
            return std::vector{TRY(with_context("sasl.jaas.config", parse_jaas_entry(value)))};
        }
        TRY(runtime::check_unsealed(files, "the JAAS file"));
        const JaasFile file = TRY(load_jaas_file(files, x_properties.jvm_flags));
        for (const std::string& name : x_properties.sections) {
            if (const auto section = file.find(name); section != file.end()) {
                return section->second;
            }
        }
        return std::vector<JaasEntry>();
    }

    std::string_view x_mechanism;
    const KafkaProperties& x_properties;
};

std::unexpected<Error> unknown(std::string_view mechanism) {
    return fail(Errc::unsupported,
                fmt::format("there is no SASL mechanism '{}'; allowed: PLAIN, SCRAM-SHA-256, "
                            "SCRAM-SHA-512, OAUTHBEARER, GSSAPI",
                            mechanism));
}

// `prefix` is that of the two settings of its back-off.
Result<ProviderEndpoint> endpoint_of(const Reader& reader, const JaasEntry& entry,
                                     std::string_view url, const std::string& prefix) {
    ProviderEndpoint place;
    place.url = TRY(reader.needed(url));
    place.trust_store = {.path = entry.option("ssl.truststore.location").value_or(""),
                         .text = entry.option("ssl.truststore.certificates").value_or(""),
                         .password = entry.option("ssl.truststore.password")};
    place.is_pem_file =
        !place.trust_store.path.empty() && entry.option("ssl.truststore.type") == "PEM";
    if (place.trust_store.empty()) {
        place.trust_store = jvm_trust_store(reader.jvm_flags());
    }
    if (entry.option("ssl.keystore.location") || entry.option("ssl.keystore.key")) {
        return fail(Errc::unsupported,
                    "no certificate is shown to an identity provider; remove the options "
                    "ssl.keystore.* of the JAAS entry");
    }
    place.connect_timeout =
        TRY(reader.millis("sasl.login.connect.timeout.ms", place.connect_timeout));
    place.read_timeout = TRY(reader.millis("sasl.login.read.timeout.ms", place.read_timeout));
    place.backoff = TRY(reader.millis(prefix + ".retry.backoff.ms", place.backoff));
    place.backoff_max = TRY(reader.millis(prefix + ".retry.backoff.max.ms", place.backoff_max));
    return place;
}

Result<TokenRequest> token_request_of(const Reader& reader, const JaasEntry& entry) {
    TokenRequest request;
    request.endpoint =
        TRY(endpoint_of(reader, entry, "sasl.oauthbearer.token.endpoint.url", "sasl.login"));
    request.client_id = entry.option("clientId").value_or("");
    request.client_secret = entry.option("clientSecret").value_or("");
    request.scope = entry.option("scope").value_or("");
    request.encodes_header =
        java::parse_boolean(reader.text("sasl.oauthbearer.header.urlencode")).value_or(false);
    request.extensions = TRY(extensions_of(entry, "extension_"));
    request.refresh_factor =
        TRY(reader.number("sasl.login.refresh.window.factor", request.refresh_factor, 1));
    return request;
}

Result<TokenRules> token_rules_of(const Reader& reader, const JaasEntry& entry) {
    TokenRules rules;
    rules.keys = TRY(endpoint_of(reader, entry, "sasl.oauthbearer.jwks.endpoint.url",
                                 "sasl.oauthbearer.jwks.endpoint"));
    rules.refresh_interval = std::max<Duration>(
        TRY(reader.millis("sasl.oauthbearer.jwks.endpoint.refresh.ms", rules.refresh_interval)),
        100ms);
    rules.issuer = reader.text("sasl.oauthbearer.expected.issuer");
    const std::string audiences = reader.text("sasl.oauthbearer.expected.audience");
    for (const std::string_view audience : java::parse_list(audiences)) {
        rules.audiences.emplace_back(audience);
    }
    rules.subject_claim = reader.text("sasl.oauthbearer.sub.claim.name", "sub");
    rules.clock_skew = std::chrono::seconds(static_cast<std::int64_t>(
        TRY(reader.number("sasl.oauthbearer.clock.skew.seconds", 30, 2147483647))));
    return rules;
}

Result<std::unique_ptr<Login>> password_login(std::string_view mechanism, const JaasEntry& entry) {
    auto user = entry.option("username");
    auto password = entry.option("password");
    if (!user || !password) {
        return fail(Errc::invalid_argument,
                    fmt::format("the JAAS entry for {} needs username and password", mechanism));
    }
    if (const ScramKind* kind = find_scram(mechanism)) {
        return make_scram_login(
            *kind, {std::move(*user), std::move(*password), entry.is_set("tokenauth")});
    }
    return make_plain_login(*user, *password);
}

// An exchange of GSSAPI whose principal becomes a user's name.
class MappedExchange final : public ServerExchange {
 public:
    MappedExchange(std::unique_ptr<ServerExchange> kerberos, const KerberosRules& rules)
        : x_kerberos(std::move(kerberos)), x_rules(rules) {}

    Result<Bytes> step(BytesView response) override {
        Bytes answer = TRY(x_kerberos->step(response));
        if (const Identity* principal = x_kerberos->identity()) {
            std::string name = TRY(x_rules.short_name(principal->name));
            x_identity.emplace().name = std::move(name);
        }
        return answer;
    }

 private:
    std::unique_ptr<ServerExchange> x_kerberos;
    const KerberosRules& x_rules;
};

Result<std::unique_ptr<ServerMechanism>> kerberos_server(const Reader& reader,
                                                         const JaasEntry& entry,
                                                         std::string_view jvm_flags) {
    auto kerberos = TRY(make_gssapi_server(entry, jvm_flags));
    KerberosRules rules =
        TRY(KerberosRules::parse(reader.text("sasl.kerberos.principal.to.local.rules", "DEFAULT"),
                                 default_kerberos_realm(jvm_flags)));
    return std::make_unique<ServerMechanism>(
        [kerberos = std::move(kerberos), rules = std::move(rules)](WallTime now) {
            return std::make_unique<MappedExchange>(kerberos->begin(now), rules);
        });
}

// Kafka also starts with a section that is written for SCRAM alone.
Result<std::unique_ptr<ServerMechanism>> plain_server(runtime::FileSystem& files,
                                                      const Reader& reader,
                                                      ScramDirectory directory) {
    constexpr std::string_view kModule = "PlainLoginModule";
    std::map<std::string, std::string> passwords;
    std::optional<std::string> credentials;
    for (const JaasEntry& entry : TRY(reader.entries(files, {kModule, "ScramLoginModule"}))) {
        if (entry.short_name() == kModule) {
            passwords.merge(entry.users());
            credentials = credentials ? credentials : entry.option("scramCredentials");
        }
    }
    if (credentials) {
        const ScramKind* kind = find_scram(*credentials);
        if (kind == nullptr || !passwords.empty()) {
            return fail(Errc::invalid_argument,
                        "the JAAS option scramCredentials must be SCRAM-SHA-256 or SCRAM-SHA-512, "
                        "and cannot be combined with options user_<name>");
        }
        return make_plain_server(*kind, std::bind_front(std::move(directory), *kind));
    }
    if (passwords.empty()) {
        log_warning("sasl", "PLAIN lets nobody in: no JAAS entry of {} has an option user_<name>",
                    kModule);
    }
    return make_plain_server(std::move(passwords));
}

Result<TokenValidator> validator_of(runtime::Loop& loop, runtime::Network& network,
                                    runtime::FileSystem& files, const Reader& reader) {
    const JaasEntry entry = TRY(reader.entry(files, "OAuthBearerLoginModule"));
    const std::string handler = TRY(reader.known_class(
        kServerHandler, {kOidcValidator, "OAuthBearerUnsecuredValidatorCallbackHandler"}));
    if (handler == kOidcValidator) {
        TokenRules rules = TRY(token_rules_of(reader, entry));
        TRY(runtime::check_unsealed(files, "the JWKS endpoint"));
        return make_oidc_validator(loop, network, files, std::move(rules));
    }
    log_warning("sasl",
                "OAUTHBEARER takes unsigned tokens, so anybody can log in as anybody: set {} to "
                "{}oauthbearer.{} and sasl.oauthbearer.jwks.endpoint.url",
                kServerHandler, kKafkaPackage, kOidcValidator);
    return make_unsecured_validator(entry);
}

}  // namespace

Result<std::unique_ptr<Login>> make_kafka_login(runtime::Loop& loop, runtime::Network& network,
                                                runtime::FileSystem& files,
                                                std::string_view mechanism,
                                                const KafkaProperties& properties) {
    const Reader reader(mechanism, properties);
    TRY(reader.known_class("sasl.login.class",
                           {"DefaultLogin", "KerberosLogin", "OAuthBearerRefreshingLogin"}));
    TRY(reader.known_class("sasl.client.callback.handler.class",
                           {"SaslClientCallbackHandler", "KerberosClientCallbackHandler",
                            "OAuthBearerSaslClientCallbackHandler"}));
    if (mechanism == "OAUTHBEARER") {
        const JaasEntry entry = TRY(reader.entry(files, "OAuthBearerLoginModule"));
        const std::string handler = TRY(reader.known_class(
            kLoginHandler, {kOidcLogin, "OAuthBearerUnsecuredLoginCallbackHandler"}));
        if (handler == kOidcLogin) {
            TokenRequest request = TRY(token_request_of(reader, entry));
            TRY(runtime::check_unsealed(files, "the token endpoint"));
            return make_oidc_login(loop, network, files, std::move(request));
        }
        return make_unsecured_login(entry, [&loop] { return loop.wall_now(); });
    }
    TRY(reader.known_class(kLoginHandler, {"AbstractLogin$DefaultLoginCallbackHandler"}));
    if (mechanism == "GSSAPI") {
        const JaasEntry entry = TRY(reader.entry(files, "Krb5LoginModule"));
        GssapiClientOptions options;
        options.service = entry.option("serviceName")
                              ? *entry.option("serviceName")
                              : TRY(reader.needed("sasl.kerberos.service.name"));
        options.jvm_flags = properties.jvm_flags;
        TRY(runtime::check_unsealed(files, "the keytab"));
        return make_gssapi_login(loop, entry, std::move(options));
    }
    // In Java either module hands its user and password to either mechanism.
    if (mechanism == "PLAIN") {
        return password_login(
            mechanism,
            TRY(reader.entries(files, {"PlainLoginModule", "ScramLoginModule"})).front());
    }
    if (find_scram(mechanism) != nullptr) {
        return password_login(
            mechanism,
            TRY(reader.entries(files, {"ScramLoginModule", "PlainLoginModule"})).front());
    }
    return unknown(mechanism);
}

Result<std::unique_ptr<ServerMechanism>> make_kafka_server(
    runtime::Loop& loop, runtime::Network& network, runtime::FileSystem& files,
    std::string_view mechanism, const KafkaProperties& properties, ScramDirectory directory) {
    const Reader reader(mechanism, properties);
    if (mechanism == "PLAIN") {
        TRY(reader.known_class(kServerHandler, {"PlainServerCallbackHandler"}));
        return plain_server(files, reader, std::move(directory));
    }
    if (const ScramKind* kind = find_scram(mechanism)) {
        TRY(reader.known_class(kServerHandler, {"ScramServerCallbackHandler"}));
        return make_scram_server(*kind, std::bind_front(std::move(directory), *kind));
    }
    if (mechanism == "OAUTHBEARER") {
        return make_bearer_server(TRY(validator_of(loop, network, files, reader)));
    }
    if (mechanism == "GSSAPI") {
        TRY(reader.known_class(kServerHandler, {"SaslServerCallbackHandler"}));
        const JaasEntry entry = TRY(reader.entry(files, "Krb5LoginModule"));
        TRY(runtime::check_unsealed(files, "the keytab"));
        return kerberos_server(reader, entry, properties.jvm_flags);
    }
    return unknown(mechanism);
}

}  // namespace millrace::sasl
