// Which keys the nodes get, given the cipher suites that they run with and are to get.
#include "operator/reconcile/model/key_algorithm.h"

namespace millrace::kube_operator::reconcile::key_algorithm_test {
namespace {

using Catch::Contains;
using enum api::KeyAlgorithm;

constexpr const char* kForRsa = "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\n";
constexpr const char* kForEcdsa = "ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384\n";

KeyInput change(api::KeyAlgorithm from, const std::string& running, api::KeyAlgorithm to,
                const std::string& settings) {
    return {.wanted = to,
            .issued = {from},
            .settings = {{"main", settings}},
            .running = {{"demo-main-0", running}}};
}

std::string refusal(const KeyInput& input) {
    const KeyPlan plan = plan_keys(input);
    return plan.refused.empty() ? "" : plan.refused.begin()->second;
}

TEST_CASE("cipher suites that the keys cannot serve are refused") {
    const std::string mixed =
        "ssl.cipher.suites=TLS_AES_256_GCM_SHA384, TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\n";
    const auto refusal_of = [](const std::string& settings, api::KeyAlgorithm key) {
        return refusal({.wanted = key, .settings = {{"main", settings}}});
    };
    REQUIRE_THAT(refusal_of(kForRsa, ecdsa),
                 Contains("ssl.cipher.suites") && Contains("keyAlgorithm to RSA"));
    REQUIRE_THAT(refusal_of(kForEcdsa, rsa), Contains("keyAlgorithm to ECDSA"));
    REQUIRE(!refusal_of(mixed + "ssl.enabled.protocols=TLSv1.2", ecdsa).empty());
    REQUIRE_THAT(refusal_of(std::string(kForRsa) + "ssl.enabled.protocols=TLSv1.3", rsa),
                 Contains("no cipher suite") && !Contains("keyAlgorithm"));
    REQUIRE(refusal_of(kForRsa, rsa).empty());
    REQUIRE(refusal_of(mixed, ecdsa).empty());
    REQUIRE(refusal_of("ssl.enabled.protocols=TLSv1.2", ecdsa).empty());
    REQUIRE(refusal_of("ssl.cipher.suites=${env:SUITES}", ecdsa).empty());
}

TEST_CASE("the suites must also fit the user's certificates and the coordinators") {
    REQUIRE_THAT(refusal({.settings = {{"main", kForEcdsa}}, .listener_keys = {{"out", rsa}}}),
                 Contains("RSA key of the certificate of listener out"));
    REQUIRE_THAT(refusal({.settings = {{"main", std::string("zookeeper.") + kForRsa}},
                          .ensemble_keys = {ecdsa}}),
                 Contains("keyAlgorithm of the CoordinatorEnsemble"));
    REQUIRE_THAT(
        refusal(
            {.role = resources::Role::coordinator,
             .settings = {{"", "ssl.quorum.ciphersuites=TLS_DHE_RSA_WITH_AES_128_GCM_SHA256"}}}),
        Contains("ssl.quorum.ciphersuites"));
}

TEST_CASE("the keys change before a roll that needs them") {
    const KeyPlan plan = plan_keys(change(ecdsa, "", rsa, kForRsa));
    REQUIRE((plan.algorithm == rsa && plan.refused.empty() && plan.holds_roll));
    REQUIRE(plan_keys(change(rsa, "", rsa, kForRsa)).holds_roll);
    REQUIRE(!plan_keys(change(rsa, kForRsa, rsa, kForRsa)).holds_roll);
    REQUIRE(!plan_keys(change(ecdsa, "", rsa, "")).holds_roll);
}

TEST_CASE("the keys change after a roll that allows them") {
    const KeyPlan plan = plan_keys(change(rsa, kForRsa, ecdsa, ""));
    REQUIRE((plan.algorithm == rsa && plan.refused.empty() && !plan.holds_roll));
    REQUIRE(plan_keys(change(rsa, "", ecdsa, "")).algorithm == ecdsa);
}

TEST_CASE("a change that would cut running nodes off is refused, and their keys stay") {
    KeyInput ensemble = change(rsa, "", ecdsa, "");
    ensemble.role = resources::Role::coordinator;
    ensemble.brokers = {{"demo-main-1", std::string("zookeeper.") + kForRsa}};
    for (const KeyInput& input :
         {change(rsa, kForRsa, ecdsa, kForRsa), change(rsa, kForRsa, ecdsa, kForEcdsa), ensemble}) {
        REQUIRE_THAT(refusal(input), Contains("keyAlgorithm"));
        REQUIRE(plan_keys(input).algorithm == rsa);
    }
}

TEST_CASE("nodes that cannot start for want of RSA keys get them at once") {
    const KeyPlan plan = plan_keys(change(ecdsa, kForRsa, rsa, kForRsa));
    REQUIRE((plan.algorithm == rsa && plan.refused.empty() && !plan.holds_roll));
}

}  // namespace
}  // namespace millrace::kube_operator::reconcile::key_algorithm_test
