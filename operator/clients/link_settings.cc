#include "operator/clients/link_settings.h"

#include <fmt/format.h>

#include <set>

namespace millrace::kube_operator::server {
namespace {

// The PEM blocks of certificates, without any other text.
std::string certificates_in(std::string_view pem) {
    constexpr std::string_view kBegin = "-----BEGIN CERTIFICATE-----";
    constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
    std::string blocks;
    for (std::size_t end = pem.find(kEnd); end != std::string_view::npos; end = pem.find(kEnd)) {
        if (const std::size_t begin = pem.rfind(kBegin, end); begin != std::string_view::npos) {
            blocks += fmt::format("{}{}\n", pem.substr(begin, end - begin), kEnd);
        }
        pem.remove_prefix(end + kEnd.size());
    }
    return blocks;
}

Result<std::string> link_jaas(const api::LinkLogin& login, const Secrets& secrets) {
    const std::string secret = TRY(entry_in(secrets, login.secret, login.secret_entry));
    if (login.type != "oauth") {
        return password_jaas(login.type, login.name, secret);
    }
    std::string options =
        fmt::format("clientId={} clientSecret={}", jaas_quoted(login.name), jaas_quoted(secret));
    if (!login.scope.empty()) {
        options += " scope=" + jaas_quoted(login.scope);
    }
    if (!login.trusted_secret.empty()) {
        const std::string trusted =
            TRY(trusted_in(secrets, login.trusted_secret, login.trusted_entry));
        options += " ssl.truststore.certificates=" + jaas_quoted(certificates_in(trusted));
    }
    return fmt::format(
        "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required {};",
        options);
}

}  // namespace

std::vector<std::string> link_secret_names(const api::LinkSource& source) {
    std::set<std::string> names{source.trusted_secret, source.certificate.secret,
                                source.login.secret, source.login.trusted_secret};
    names.erase("");
    return {names.begin(), names.end()};
}

Result<reconcile::LinkSettings> link_settings(const api::ClusterLinkSpec& spec,
                                              const Secrets& secrets) {
    const api::LinkSource& source = spec.source;
    reconcile::LinkSettings settings = reconcile::public_link_settings(spec);
    // The brokers show these two certificate settings, and an entry may also hold a private key.
    if (!source.trusted_secret.empty()) {
        settings["ssl.truststore.type"] = "PEM";
        settings["ssl.truststore.certificates"] =
            certificates_in(TRY(trusted_in(secrets, source.trusted_secret, source.trusted_entry)));
    }
    if (!source.certificate.secret.empty()) {
        const std::string store = TRY(key_store_in(secrets, source.certificate));
        const std::string& key = source.certificate.private_key_key;
        settings["ssl.keystore.type"] = "PEM";
        settings["ssl.keystore.certificate.chain"] = certificates_in(store);
        settings["ssl.keystore.key"] =
            TRY(entry_in(secrets, source.certificate.secret, key.empty() ? "tls.key" : key));
    }
    if (!source.login.type.empty()) {
        settings["sasl.jaas.config"] = TRY(link_jaas(source.login, secrets));
    }
    return settings;
}

}  // namespace millrace::kube_operator::server
