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
    spec.source.has_tls = true;
    spec.source.login.scope = "kafka";
    const reconcile::LinkSettings settings = link_settings(spec, secrets).value();
    REQUIRE(settings.at("security.protocol") == "SASL_SSL");
    REQUIRE(settings.at("ssl.truststore.certificates") == authority.certificates);
    const sasl::JaasEntry entry = sasl::parse_jaas_entry(settings.at("sasl.jaas.config")).value();
    REQUIRE((entry.option("clientId") == "ann" && entry.option("clientSecret") == kPassword));
    REQUIRE(entry.option("scope") == "kafka");
    REQUIRE(entry.option("ssl.truststore.certificates") == authority.certificates);
}

TEST_CASE("a link to MSK trusts the public CAs, and signs with a Secret's keys or the brokers'") {
    api::ClusterLinkSpec spec = spec_with("aws-msk-iam");
    spec.source.has_tls = true;
    REQUIRE(link_settings(spec, with_password()).error().message.contains("AWS_ACCESS_KEY_ID"));
    Secrets secrets;
    secrets["login"].entries = {{"AWS_ACCESS_KEY_ID", "id\n"},
                                {"AWS_SECRET_ACCESS_KEY", "key"},
                                {"AWS_SESSION_TOKEN", "t"}};
    const reconcile::LinkSettings settings = link_settings(spec, secrets).value();
    REQUIRE(settings.at("security.protocol") == "SASL_SSL");
    REQUIRE(settings.at("sasl.mechanism") == "AWS_MSK_IAM");
    REQUIRE_FALSE(settings.contains("ssl.truststore.certificates"));
    REQUIRE(
        settings.at("sasl.jaas.config")
            .ends_with(R"( awsAccessKeyId="id" awsSecretAccessKey="key" awsSessionToken="t";)"));
    spec.source.login = {.type = "aws-msk-iam", .region = "eu-west-1"};
    REQUIRE(link_settings(spec, {})
                ->at("sasl.jaas.config")
                .ends_with(R"(required awsRegion="eu-west-1";)"));
}

}  // namespace millrace::kube_operator::server::link_settings_test
