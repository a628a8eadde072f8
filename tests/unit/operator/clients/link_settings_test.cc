#include "operator/clients/link_settings.h"

#include "lib/sasl/jaas.h"

namespace millrace::kube_operator::server::link_settings_test {
namespace {

constexpr const char* kPassword = "with \"quotes\", \\ and\r\nlines";

api::ClusterLinkSpec spec_with(const std::string& type) {
    return {
        .source = {
            .login = {.type = type, .name = "ann", .secret = "login", .secret_entry = "password"}}};
}

Secrets with_password() {
    return {{"login", {.entries = {{"password", kPassword}}}}};
}

}  // namespace

TEST_CASE("a password of any text reaches the JAAS entry of a link") {
    const auto [type, mechanism] =
        GENERATE(table<std::string, std::string>({{"plain", "PLAIN"},
                                                  {"scram-sha-256", "SCRAM-SHA-256"},
                                                  {"scram-sha-512", "SCRAM-SHA-512"}}));
    const reconcile::LinkSettings settings =
        link_settings(spec_with(type), with_password()).value();
    REQUIRE(settings.at("security.protocol") == "SASL_PLAINTEXT");
    REQUIRE(settings.at("sasl.mechanism") == mechanism);
    const sasl::JaasEntry entry = sasl::parse_jaas_entry(settings.at("sasl.jaas.config")).value();
    REQUIRE((entry.option("username") == "ann" && entry.option("password") == kPassword));
    REQUIRE(link_settings(spec_with(type), {}).error().message == "there is no Secret login");
}

TEST_CASE("a link gets client credentials, and no key among the certificates that it shows") {
    Authority authority{.key = make_key()};
    authority.certificates =
        self_signed(authority.key, {.common_name = "source", .days = 1}).value();
    Secrets secrets = with_password();
    secrets["ca"].entries["ca.crt"] = authority.key + authority.certificates;
    api::ClusterLinkSpec spec = spec_with("oauth");
    spec.source.trusted_secret = spec.source.login.trusted_secret = "ca";
    spec.source.login.scope = "kafka";
    const reconcile::LinkSettings settings = link_settings(spec, secrets).value();
    REQUIRE(settings.at("security.protocol") == "SASL_SSL");
    REQUIRE(settings.at("ssl.truststore.certificates") == authority.certificates);
    const sasl::JaasEntry entry = sasl::parse_jaas_entry(settings.at("sasl.jaas.config")).value();
    REQUIRE((entry.option("clientId") == "ann" && entry.option("clientSecret") == kPassword));
    REQUIRE(entry.option("scope") == "kafka");
    REQUIRE(entry.option("ssl.truststore.certificates") == authority.certificates);
}

}  // namespace millrace::kube_operator::server::link_settings_test
