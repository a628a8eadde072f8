#include "operator/clients/link_settings.h"

#include <fmt/format.h>

#include <set>

#include "lib/base/text.h"

namespace millrace::kube_operator::server {
namespace {

Result<std::string> iam_jaas(const api::LinkLogin& login, const Secrets& secrets) {
    std::string options = login.region.empty() ? "" : " awsRegion=" + jaas_quoted(login.region);
    const auto quoted = [&](const char* entry) -> Result<std::string> {
        const std::string value = TRY(entry_in(secrets, login.secret, entry));
        return jaas_quoted(trim_text(value, " \r\n"));
    };
    if (!login.secret.empty()) {
        options += " awsAccessKeyId=" + TRY(quoted("AWS_ACCESS_KEY_ID"));
        options += " awsSecretAccessKey=" + TRY(quoted("AWS_SECRET_ACCESS_KEY"));
        const Result<std::string> token = quoted("AWS_SESSION_TOKEN");
        options += token ? " awsSessionToken=" + *token : "";
    }
    return fmt::format("software.amazon.msk.auth.iam.IAMLoginModule required{};", options);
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
        const auto jaas = source.login.type == "aws-msk-iam" ? iam_jaas : link_jaas;
        settings["sasl.jaas.config"] = TRY(jaas(source.login, secrets));
    }
    return settings;
}

}  // namespace millrace::kube_operator::server
