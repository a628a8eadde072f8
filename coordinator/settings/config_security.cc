#include "coordinator/settings/config_security.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "coordinator/quorum/quorum_login.h"
#include "coordinator/settings/config.h"
#include "coordinator/settings/config_values.h"
#include "lib/base/text.h"
#include "lib/runtime/sealed_file_system.h"
#include "lib/sasl/digest_md5.h"
#include "lib/sasl/gssapi.h"
#include "lib/sasl/kerberos_rules.h"
#include "lib/tls/context.h"
#include "lib/zk/acl.h"
#include "lib/zk/security.h"

namespace millrace::coordinator {

namespace {

using Section = std::vector<sasl::JaasEntry>;

constexpr std::string_view kJaasKey = "java.security.auth.login.config";
constexpr std::string_view kSaslProvider =
    "org.apache.zookeeper.server.auth.SASLAuthenticationProvider";
constexpr std::string_view kX509Provider =
    "org.apache.zookeeper.server.auth.X509AuthenticationProvider";
constexpr std::array<std::string_view, 4> kProviders{
    "org.apache.zookeeper.server.auth.DigestAuthenticationProvider",
    "org.apache.zookeeper.server.auth.IPAuthenticationProvider", kSaslProvider, kX509Provider};

bool has_kerberos(const Section& section) {
    return std::ranges::any_of(section, zk::is_kerberos);
}

// Bitnami's lists have commas, semicolons or blanks between their elements.
constexpr std::string_view kListSeparators = ",; ";

class SecurityReader {
 public:
    SecurityReader(Config& config, const Environment& environment, runtime::FileSystem& files)
        : x_config(config), x_environment(environment), x_files(files) {}

    Status read(server::ServerOptions& options) {
        TRY(read_jaas());
        TRY(read_client_tls(options.security));
        TRY(read_client_sasl(options.security));
        TRY(read_schemes(options));
        if (options.ensemble) {
            TRY(read_quorum_tls(options.ensemble->security));
            TRY(read_quorum_sasl(options.ensemble->security));
        }
        return options.admin ? read_admin_tls(options.admin_tls) : Status();
    }

 private:
    bool is_on(std::string_view key) const { return x_config.boolean(key); }

    std::string variable(std::string_view name) const {
        const auto found = x_environment.find(std::string(name));
        return found == x_environment.end() ? "" : found->second;
    }

    // Bitnami's image keeps others out by an access list on the root, which it writes at its first start.
    bool variables_require_login() const {
        return is_yes(variable("ZOO_ENABLE_AUTH")) && !is_yes(variable("ALLOW_ANONYMOUS_LOGIN"));
    }

    Status read_jaas() {
        for (const std::string_view name : kJvmVariables) {
            x_jvm_flags += variable(name) + " ";
        }
        for (const std::string_view key : {kJaasKey, std::string_view("java.security.krb5.conf")}) {
            if (x_config.has(key)) {
                x_jvm_flags += fmt::format(" -D{}={}", key, x_config.text(key));
            }
        }
        Result<sasl::JaasFile> jaas = sasl::load_jaas_file(x_files, x_jvm_flags);
        if (!jaas) {
            return refuse(x_config, kJaasKey, jaas.error().message,
                          runtime::refusal_code(jaas.error()));
        }
        x_jaas = std::move(*jaas);
        if (x_jvm_flags.contains("-Dquorum.auth.")) {
            x_config.add_warning(
                "the options -Dquorum.auth.* have no effect, as in ZooKeeper: logins between "
                "servers are turned on in zoo.cfg");
        }
        if (variables_require_login() ||
            (is_yes(variable("ZOO_ENABLE_AUTH")) && !variable("ZOO_SERVER_USERS").empty())) {
            TRY(add_users("Server", "ZOO_SERVER"));
        }
        if (is_yes(variable("ZOO_ENABLE_QUORUM_AUTH"))) {
            TRY(add_users("QuorumServer", "ZOO_QUORUM_SERVER"));
            sasl::JaasEntry own;
            own.options = {{"username", variable("ZOO_QUORUM_LEARNER_USER")},
                           {"password", variable("ZOO_QUORUM_LEARNER_PASSWORD")}};
            x_jaas.try_emplace("QuorumLearner", Section{std::move(own)});
        }
        return {};
    }

    // A section from the variables prefix_USERS and prefix_PASSWORDS.
    Status add_users(const std::string& section, const std::string& prefix) {
        if (x_jaas.contains(section)) {
            return {};
        }
        const std::vector<std::string> users =
            words_of(variable(prefix + "_USERS"), kListSeparators);
        const std::vector<std::string> passwords =
            words_of(variable(prefix + "_PASSWORDS"), kListSeparators);
        if (users.empty() || users.size() != passwords.size()) {
            return fail(
                Errc::invalid_argument,
                fmt::format("environment {0}_USERS: there are {1} users, and {2} passwords "
                            "in {0}_PASSWORDS; allowed: at least one user, and one for each",
                            prefix, users.size(), passwords.size()));
        }
        sasl::JaasEntry entry;
        for (std::size_t i = 0; i < users.size(); ++i) {
            entry.options["user_" + users[i]] = passwords[i];
        }
        x_jaas[section] = {std::move(entry)};
        return {};
    }

    // The section that a key names; empty where there is none.
    Section section_of(std::string_view key) const {
        const auto found = x_jaas.find(x_config.text(key));
        return found == x_jaas.end() ? Section() : found->second;
    }

    Result<Section> needed_section(std::string_view key, std::string_view needed_by) const {
        Section section = section_of(key);
        if (section.empty()) {
            return refuse(x_config, needed_by,
                          fmt::format("there is no JAAS section {}; name a file that has it in {}",
                                      x_config.text(key), kJaasKey));
        }
        return section;
    }

    Result<std::shared_ptr<sasl::ServerMechanism>> make_mechanism(
        std::string_view key, const Section& section, sasl::DigestService service) const {
        if (const auto entry = std::ranges::find_if(section, zk::is_kerberos);
            entry != section.end()) {
            auto made = sasl::make_gssapi_server(*entry, x_jvm_flags);
            if (!made) {
                return refuse(
                    x_config, kJaasKey,
                    fmt::format("section {}: {}", x_config.text(key), made.error().message));
            }
            return std::move(*made);
        }
        std::map<std::string, std::string> users;
        for (const sasl::JaasEntry& entry : section) {
            users.merge(entry.users());
        }
        return sasl::make_digest_md5_server(std::move(service), std::move(users));
    }

    // The stores behind a prefix, for the key that needs them.
    Result<tls::Settings> read_settings(const std::string& prefix,
                                        std::string_view needed_by) const {
        zk::Properties properties;
        for (const auto& [key, value] : x_config.values()) {
            properties[key] = value.text;
        }
        Result<tls::Settings> settings = zk::read_tls_settings(x_files, properties, prefix);
        if (!settings) {
            const std::string_view message = settings.error().message;
            const std::size_t colon = message.find(": ");
            return refuse(x_config, message.substr(0, colon), message.substr(colon + 2),
                          runtime::refusal_code(settings.error()));
        }
        if (settings->key_store.empty()) {
            return refuse(x_config, needed_by,
                          fmt::format("TLS needs a key and its certificate; name their file in "
                                      "{}keyStore.location",
                                      prefix));
        }
        return settings;
    }

    Result<std::shared_ptr<const tls::Context>> load(const tls::Settings& settings,
                                                     std::string_view needed_by) const {
        auto context = tls::Context::load(x_files, settings);
        if (!context) {
            return refuse(x_config, needed_by, context.error().message,
                          runtime::refusal_code(context.error()));
        }
        return context;
    }

    bool checks_callers(const std::string& prefix, bool usually) const {
        const std::string key = prefix + "clientHostnameVerification";
        return is_on(prefix + "hostnameVerification") && (x_config.has(key) ? is_on(key) : usually);
    }

    Status read_client_tls(server::ClientSecurityOptions& options) const {
        const bool has_address = x_config.has("secureClientPortAddress");
        if (x_config.has("secureClientPort")) {
            options.secure_port = {
                .host = has_address ? zab::listening_host(x_config.text("secureClientPortAddress"))
                                    : "",
                .port = static_cast<std::uint16_t>(x_config.int64("secureClientPort"))};
        } else if (has_address) {
            x_config.add_warning("secureClientPortAddress has no effect without secureClientPort");
        }
        options.x509_super_user = x_config.text("X509AuthenticationProvider.superUser");
        options.tls.allows_plaintext = is_on("client.portUnification");
        const bool is_forced = is_on("client.forceTls");
        if (is_forced == (options.secure_port || options.tls.allows_plaintext)) {
            return is_forced ? refuse(x_config, "client.forceTls",
                                      "remove secureClientPort and client.portUnification")
                             : Status();
        }
        if (x_config.text("ssl.authProvider") != zk::kX509Scheme) {
            return refuse(x_config, "ssl.authProvider",
                          "classes of Java cannot be loaded; allowed: x509");
        }
        const std::string_view key = is_forced             ? "client.forceTls"
                                     : options.secure_port ? "secureClientPort"
                                                           : "client.portUnification";
        tls::Settings settings = TRY(read_settings("ssl.", key));
        // The authorities of the system sign for everybody. ZooKeeper accepts no certificate of a client then.
        const bool trusts_nobody = settings.trust_store.empty();
        if (trusts_nobody && settings.client_auth == tls::ClientAuth::requested) {
            x_config.add_warning(
                "ssl.clientAuth=want has no effect without ssl.trustStore.location");
            settings.client_auth = tls::ClientAuth::none;
        }
        options.tls.context = TRY(load(settings, key));
        if (trusts_nobody && settings.client_auth == tls::ClientAuth::required) {
            return refuse(x_config, key,
                          "clients need a certificate, and no authority is trusted; name its file "
                          "in ssl.trustStore.location, or set ssl.clientAuth=none");
        }
        options.tls.checks_callers = checks_callers("ssl.", false);
        options.tls.reloads = is_on("client.certReload");
        return {};
    }

    Status read_client_sasl(server::ClientSecurityOptions& options) const {
        constexpr std::string_view kPassword = "SASLAuthenticationProvider.superPassword";
        Section section = section_of("sasl.serverconfig");
        if (section.empty()) {
            return {};
        }
        if (x_config.has(kPassword) && !has_kerberos(section)) {
            section.front().options["user_super"] = x_config.text(kPassword);
        }
        options.sasl =
            TRY(make_mechanism("sasl.serverconfig", section,
                               {std::string(zk::kSaslProtocol), std::string(zk::kSaslServerName)}));
        if (has_kerberos(section)) {
            auto rules = sasl::KerberosRules::parse(x_config.text("security.auth_to_local"),
                                                    sasl::default_kerberos_realm(x_jvm_flags));
            if (!rules) {
                return refuse(x_config, "security.auth_to_local", rules.error().message);
            }
            options.kerberos_rules = std::make_shared<sasl::KerberosRules>(std::move(*rules));
        }
        options.keeps_kerberos_host = !is_on("kerberos.removeHostFromPrincipal");
        options.keeps_kerberos_realm = !is_on("kerberos.removeRealmFromPrincipal");
        options.keeps_failed_clients = is_on("allowSaslFailedClients");
        for (const auto& [key, value] : x_config.values()) {
            if ((key == "superUser" || key.starts_with("superUser.")) && !value.text.empty()) {
                options.sasl_super_users.push_back(value.text);
            }
        }
        return {};
    }

    // A scheme is there with its provider, or as soon as somebody can prove an identity of it.
    Status read_schemes(server::ServerOptions& options) const {
        tree::AccessRules& access = options.access;
        access.digest = is_on("DigestAuthenticationProvider.enabled");
        access.sasl = options.security.sasl != nullptr;
        access.x509 = options.security.tls.context != nullptr;
        access.any_sasl_user = x_config.text("letAnySaslUserDoX");
        for (const auto& [name, provider] : x_config.family("authProvider.")) {
            if (std::ranges::find(kProviders, provider.text) == kProviders.end()) {
                return refuse(x_config, "authProvider." + name,
                              fmt::format("classes of Java cannot be loaded; allowed: {}",
                                          fmt::join(kProviders, ", ")));
            }
            access.sasl = access.sasl || provider.text == kSaslProvider;
            access.x509 = access.x509 || provider.text == kX509Provider;
        }
        std::vector<std::string>& required = options.security.required_schemes;
        std::string_view key = "sessionRequireClientSASLAuth";
        if (is_on(key)) {
            required = {std::string(zk::kSaslScheme)};
        } else if (is_on("enforce.auth.enabled")) {
            key = "enforce.auth.schemes";
            required = x_config.list(key);
            if (required.empty()) {
                return refuse(x_config, "enforce.auth.enabled", "enforce.auth.schemes is missing");
            }
        } else if (variables_require_login() && !x_config.is_set("enforce.auth.enabled")) {
            required = {std::string(zk::kSaslScheme)};
        }
        for (const std::string& scheme : required) {
            if (!access.offers(scheme)) {
                return refuse(x_config, key,
                              fmt::format("nobody can authenticate by '{}'; allowed: ip, digest, "
                                          "sasl with a JAAS section {}, x509 with TLS",
                                          scheme, x_config.text("sasl.serverconfig")));
            }
        }
        return {};
    }

    Status read_quorum_tls(server::QuorumSecurityOptions& options) const {
        options.calls_with_tls = is_on("sslQuorum");
        options.tls.allows_plaintext = is_on("portUnification");
        if (!options.calls_with_tls && !options.tls.allows_plaintext) {
            return {};
        }
        const std::string_view key = options.calls_with_tls ? "sslQuorum" : "portUnification";
        tls::Settings settings = TRY(read_settings("ssl.quorum.", key));
        if (settings.trust_store.empty()) {
            x_config.add_warning(
                "without ssl.quorum.trustStore.location, every authority of the system can issue "
                "certificates for servers of this ensemble");
        }
        // A server is also called by its address, so names are checked against all the members.
        options.checks_called = std::exchange(settings.verify_server_name, false);
        options.tls.context = TRY(load(settings, key));
        options.tls.checks_callers = checks_callers("ssl.quorum.", true);
        options.tls.reloads = is_on("sslQuorumReloadCertFiles");
        return {};
    }

    Status read_quorum_sasl(server::QuorumSecurityOptions& options) const {
        constexpr std::string_view kEnabled = "quorum.auth.enableSasl";
        constexpr std::string_view kLogsIn = "quorum.auth.learnerRequireSasl";
        constexpr std::string_view kRequires = "quorum.auth.serverRequireSasl";
        constexpr std::string_view kServer = "quorum.auth.server.saslLoginContext";
        for (const auto& [key, before] : {std::pair(kLogsIn, kEnabled), {kRequires, kLogsIn}}) {
            if (is_on(key) && !is_on(before)) {
                return refuse(x_config, key, fmt::format("it needs {}=true", before));
            }
        }
        if (!is_on(kEnabled)) {
            return {};
        }
        const Section section = TRY(needed_section(kServer, kEnabled));
        options.sasl = TRY(make_mechanism(kServer, section,
                                          {std::string(server::kQuorumSaslProtocol),
                                           std::string(server::kQuorumSaslServerName)}));
        options.is_kerberos = has_kerberos(section);
        options.requires_login = is_on(kRequires);
        if (is_on(kLogsIn)) {
            options.login = TRY(needed_section("quorum.auth.learner.saslLoginContext", kLogsIn));
        }
        options.kerberos_principal = x_config.text("quorum.auth.kerberos.servicePrincipal");
        options.jvm_flags = x_jvm_flags;
        return {};
    }

    Status read_admin_tls(server::TlsOptions& options) const {
        const bool is_forced = is_on("admin.forceHttps");
        constexpr std::string_view kRequires = "admin.requireCertificate";
        if (!is_forced && !is_on("admin.portUnification")) {
            if (is_on(kRequires)) {
                return refuse(x_config, kRequires,
                              "it needs admin.portUnification=true or admin.forceHttps=true");
            }
            if (is_on("admin.needClientAuth")) {
                x_config.add_warning(
                    "admin.needClientAuth has no effect: the AdminServer has no TLS without "
                    "admin.forceHttps=true");
            }
            return {};
        }
        const std::string_view key = is_forced ? "admin.forceHttps" : "admin.portUnification";
        tls::Settings settings = TRY(read_settings("ssl.quorum.", key));
        if (is_on(kRequires) && settings.trust_store.empty()) {
            return refuse(x_config, kRequires, "it needs ssl.quorum.trustStore.location");
        }
        // Where there is plain text too, a certificate in each handshake would guard nothing.
        const bool is_needed = is_on("admin.needClientAuth") && (is_forced || !is_on(kRequires));
        settings.client_auth = is_needed          ? tls::ClientAuth::required
                               : is_on(kRequires) ? tls::ClientAuth::requested
                                                  : tls::ClientAuth::none;
        options.reloads = is_on("sslQuorumReloadCertFiles");
        options.context = TRY(load(settings, key));
        options.allows_plaintext = !is_forced;
        return {};
    }

    Config& x_config;
    const Environment& x_environment;
    runtime::FileSystem& x_files;
    std::string x_jvm_flags;
    sasl::JaasFile x_jaas;
};

}  // namespace

Status read_security(Config& config, const Environment& environment, runtime::FileSystem& files,
                     server::ServerOptions& options) {
    return SecurityReader(config, environment, files).read(options);
}

}  // namespace millrace::coordinator
