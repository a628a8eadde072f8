// The steps that make a CA, renew it and replace its key.
#include "operator/server/authority.h"

namespace millrace::kube_operator::server {
namespace {

constexpr std::int64_t kHour = 3'600'000;
constexpr std::int64_t kYear = 365 * 24 * kHour;

// A CA and the Secret of one broker.
struct Keeping {
    WallTime now{1767312000000};
    WantedAuthority wanted{.cluster = {"ns", "demo"},
                           .names = {"demo", "cluster"},
                           .spec = {},
                           .overlap_s = 3600,
                           .trusted = {"broker", "trusted"},
                           .issued = {"broker", "own"}};
    Secrets secrets;
    Secret broker{.labels = secret_labels("demo", "broker")};

    Authority settle() {
        for (int steps = 0; steps < 8; ++steps) {
            const auto step = next_authority_step(wanted, secrets, {broker}, now);
            REQUIRE(step);
            if (!*step) {
                return wanted.names.read(secrets);
            }
            secrets[(*step)->secret] = {.entries = (*step)->entries, .labels = broker.labels};
        }
        FAIL("the steps do not end");
        return {};
    }
    Authority after(std::int64_t millis) {
        now.millis += millis;
        return settle();
    }
    void supply_broker() {
        const Authority authority = settle();
        broker.entries = {
            {"trusted", authority.certificates},
            {"own", issue(authority, {.common_name = "b", .now = now, .days = 9})->chain}};
    }
    Authority give_source(const std::string& key) {
        const Authority made{*self_signed(key, {.common_name = "ca", .now = now, .days = 90}), key};
        wanted.spec.secret = "source";
        secrets["source"].entries = {{"tls.crt", made.certificates}, {"tls.key", key}};
        return made;
    }
};

TEST_CASE_METHOD(Keeping, "each step to another key waits for the Secrets, and then for a pause") {
    supply_broker();
    const Authority first = settle();
    secrets["demo-cluster-ca"].annotations.emplace(api::kAnnotationForceReplace);
    const Authority both = settle();
    REQUIRE(both.certificates.starts_with(first.certificates));
    REQUIRE(both.certificates != first.certificates);
    REQUIRE(after(100 * kHour).key == first.key);
    supply_broker();
    settle();
    REQUIRE(after(kHour - 1000).key == first.key);
    const Authority next = after(1000);
    REQUIRE(next.key != first.key);
    REQUIRE(after(100 * kHour).certificates == both.certificates);
    supply_broker();
    settle();
    REQUIRE(after(kHour - 1000).certificates == both.certificates);
    REQUIRE(after(1000).certificates == *issuing_certificate(next));
    REQUIRE(secrets["demo-cluster-ca"].entries == SecretEntries{{"ca.key", next.key}});
}

TEST_CASE_METHOD(Keeping, "an old CA gets a certificate or a key, as its policy says") {
    const Authority first = settle();
    const Authority again = after(9 * kYear);
    REQUIRE(again.key == first.key);
    REQUIRE(authority_end(again)->millis == now.millis + 10 * kYear);
    wanted.spec.expiration_policy = "ReplaceKey";
    REQUIRE(after(9 * kYear).key == first.key);
    REQUIRE(after(kHour).key != first.key);
}

TEST_CASE_METHOD(Keeping, "a CA that has expired is replaced without a pause") {
    wanted.spec.expiration_policy = "ReplaceKey";
    const Authority first = settle();
    REQUIRE(after(11 * kYear).key != first.key);
}

TEST_CASE_METHOD(Keeping, "the CA of cert-manager is followed through renewals and other keys") {
    const Authority first = give_source(make_key());
    REQUIRE(settle().certificates == first.certificates);
    const Authority again = give_source(first.key);
    REQUIRE(settle().certificates == again.certificates);
    const Authority next = give_source(make_key());
    REQUIRE(settle().certificates == again.certificates + next.certificates);
    REQUIRE(after(kHour).key == next.key);
    REQUIRE(after(kHour).certificates == next.certificates);
    secrets["source"].entries["tls.key"] = first.key;
    REQUIRE(!next_authority_step(wanted, secrets, {}, now));
}

TEST_CASE_METHOD(Keeping, "Secrets of others are left as they are") {
    const Authority first = settle();
    for (auto& [name, secret] : secrets) {
        secret.labels.clear();
        secret.annotations.emplace(api::kAnnotationForceReplace);
    }
    REQUIRE(after(9 * kYear).certificates == first.certificates);
    give_source(make_key());
    REQUIRE(!next_authority_step(wanted, secrets, {}, now));
}

}  // namespace
}  // namespace millrace::kube_operator::server
