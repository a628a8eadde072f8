// What brokers get of the user's Secrets for coordinators of others.
#include "operator/clients/coordinator_access.h"

#include "lib/sasl/jaas.h"
#include "operator/reconcile/cluster/inner_tls.h"

namespace millrace::kube_operator::server::coordinator_access_test {
namespace {

TEST_CASE("a password reaches the JAAS file as it is, or is refused without being shown") {
    const api::CoordinatorAccess access{.login_secret = "login"};
    const std::string password = R"(a"b\n; } // $c)";
    Secrets secrets;
    REQUIRE(access_entries(access, secrets).error().message == "there is no Secret login");
    secrets["login"].entries = {{"username", "kafka"}};
    REQUIRE(access_entries(access, secrets).error().message.contains("no entry password"));

    secrets["login"].entries["password"] = password;
    const std::string text =
        access_entries(access, secrets)->at(std::string(reconcile::kAccessJaasEntry));
    const auto file = sasl::parse_jaas_file(text, "");
    REQUIRE(file);
    REQUIRE(file->at("Client").at(0).option("username") == "kafka");
    REQUIRE(file->at("Client").at(0).option("password") == password);

    for (const char* bad : {"hidden\n", "${hidden}"}) {
        secrets["login"].entries["password"] = bad;
        const auto refused = access_entries(access, secrets);
        REQUIRE(!refused);
        REQUIRE(!refused.error().message.contains("hidden"));
    }
}

TEST_CASE(
    "the CA and the certificate for coordinators of others are checked before brokers get them") {
    const std::string key = make_key();
    const std::string certificate = *self_signed(key, {.common_name = "zoo", .now = {}, .days = 1});
    const api::CoordinatorAccess access{.trusted_secret = "zoo", .certificate = {.secret = "zoo"}};
    Secrets secrets;
    SecretEntries& entries = secrets["zoo"].entries;
    entries = {{"ca.crt", certificate}, {"tls.crt", certificate}, {"tls.key", key}};
    REQUIRE(*access_entries(access, secrets) ==
            SecretEntries{{std::string(reconcile::kAccessCaEntry), certificate},
                          {std::string(reconcile::kAccessKeyStoreEntry), key + certificate}});
    entries["tls.key"] = make_key();
    REQUIRE(access_entries(access, secrets).error().message.contains("does not belong to the key"));
    entries["ca.crt"] = key;
    REQUIRE(access_entries(access, secrets).error().message ==
            "Secret zoo: ca.crt holds no PEM certificate");
}

}  // namespace
}  // namespace millrace::kube_operator::server::coordinator_access_test
