#include "operator/reconcile/model/key_algorithm.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "lib/base/java_values.h"
#include "lib/base/properties.h"

namespace millrace::kube_operator::reconcile {
namespace {

using api::KeyAlgorithm;

// The settings of one kind of connection. `protocol` counts only if `protocols` is empty.
struct SuiteKeys {
    std::string_view suites;
    std::string_view protocols;
    std::string_view protocol{};
};

constexpr std::array<SuiteKeys, 1> kListenerSuites{
    {{"ssl.cipher.suites", "ssl.enabled.protocols"}}};
constexpr std::array<SuiteKeys, 1> kZooKeeperClientSuites{
    {{"zookeeper.ssl.cipher.suites", "zookeeper.ssl.enabled.protocols", "zookeeper.ssl.protocol"}}};
constexpr std::array<SuiteKeys, 2> kMemberSuites{
    {{"ssl.ciphersuites", "ssl.enabledProtocols", "ssl.protocol"},
     {"ssl.quorum.ciphersuites", "ssl.quorum.enabledProtocols", "ssl.quorum.protocol"}}};

std::string last_value(const std::vector<Property>& settings, std::string_view key) {
    std::string value;
    for (const Property& one : settings) {
        value = one.key == key && !key.empty() ? std::string(java::trim(one.value)) : value;
    }
    return value;
}

bool suite_fits(std::string_view suite, KeyAlgorithm key) {
    return key == KeyAlgorithm::ecdsa
               ? suite.starts_with("TLS_ECDHE_ECDSA_WITH_")
               : suite.starts_with("TLS_ECDHE_RSA_WITH_") ||
                     suite.starts_with("TLS_DHE_RSA_WITH_") || suite.starts_with("TLS_RSA_WITH_");
}

// Whether a handshake is possible with a server that has this key. Suites of TLS 1.3 fit any key.
bool allows_handshake(const std::vector<Property>& settings, const SuiteKeys& keys,
                      KeyAlgorithm key) {
    const std::string suites = last_value(settings, keys.suites);
    std::string protocols = last_value(settings, keys.protocols);
    if (const std::string one = last_value(settings, keys.protocol);
        protocols.empty() && one.starts_with("TLSv1.")) {
        protocols = one;
    }
    // Only the server can resolve a reference to a config provider.
    if (suites.contains("${") || protocols.contains("${")) {
        return true;
    }
    const bool has_tls12 = protocols.empty() || protocols.contains("TLSv1.2");
    const bool has_tls13 = protocols.empty() || protocols.contains("TLSv1.3");
    const auto is_usable = [&](std::string_view suite) {
        return suite.contains("_WITH_") ? has_tls12 && suite_fits(suite, key)
                                        : has_tls13 && !suite.ends_with("_SCSV");
    };
    return suites.empty() ? has_tls12 || has_tls13
                          : std::ranges::any_of(java::parse_list(suites), is_usable);
}

// The settings in a file that rule the key out; null if none do.
const SuiteKeys* excluding(const std::string& file, std::span<const SuiteKeys> groups,
                           KeyAlgorithm key) {
    if (!file.contains("ssl.")) {
        return nullptr;
    }
    const std::vector<Property> settings = parse_properties(file).value_or(std::vector<Property>());
    const auto found = std::ranges::find_if(
        groups, [&](const SuiteKeys& keys) { return !allows_handshake(settings, keys, key); });
    return found == groups.end() ? nullptr : &*found;
}

KeyAlgorithm other_than(KeyAlgorithm key) {
    return key == KeyAlgorithm::rsa ? KeyAlgorithm::ecdsa : KeyAlgorithm::rsa;
}

// holder: what has the key. field: where the user chooses its algorithm; may be empty.
std::string mismatch(const std::string& file, std::span<const SuiteKeys> groups, KeyAlgorithm key,
                     std::string_view holder, std::string_view field) {
    const SuiteKeys* keys = excluding(file, groups, key);
    if (keys == nullptr) {
        return "";
    }
    const bool other_helps = !field.empty() && excluding(file, groups, other_than(key)) == nullptr;
    return fmt::format(
        "{} and {} in spec.config leave no cipher suite for the {} key of {}: {}allow TLSv1.2 with "
        "TLS_ECDHE_{}_WITH_AES_256_GCM_SHA384, or TLSv1.3 with TLS_AES_256_GCM_SHA384",
        keys->suites, keys->protocols, api::name_of(key), holder,
        other_helps ? fmt::format("set {} to {}, or ", field, api::name_of(other_than(key))) : "",
        api::name_of(key));
}

// Why the settings cannot work once all is as the spec says; empty if they can.
std::string final_mismatch(const KeyInput& input, std::span<const SuiteKeys> own,
                           const std::string& file) {
    std::vector<std::string> all{
        mismatch(file, own, input.wanted, "the nodes", "spec.certificates.keyAlgorithm")};
    for (const auto& [listener, key] : input.listener_keys) {
        all.push_back(mismatch(file, own, key, "the certificate of listener " + listener, ""));
    }
    for (const KeyAlgorithm key : input.ensemble_keys) {
        all.push_back(mismatch(file, kZooKeeperClientSuites, key, "the coordinators",
                               "spec.certificates.keyAlgorithm of the CoordinatorEnsemble"));
    }
    std::erase(all, "");
    return all.empty() ? "" : all.front();
}

// The first node that works with the other algorithm and would not with this one; empty if none.
std::string first_dependent(const SettingsFiles& nodes, std::span<const SuiteKeys> groups,
                            KeyAlgorithm key) {
    for (const auto& [node, file] : nodes) {
        if (excluding(file, groups, key) != nullptr &&
            excluding(file, groups, other_than(key)) == nullptr) {
            return node;
        }
    }
    return "";
}

}  // namespace

KeyPlan plan_keys(const KeyInput& input) {
    const std::span<const SuiteKeys> own = input.role == resources::Role::broker
                                               ? std::span<const SuiteKeys>(kListenerSuites)
                                               : kMemberSuites;
    const KeyAlgorithm former = other_than(input.wanted);
    const bool changes = input.issued.contains(former);
    const std::string node = changes ? first_dependent(input.running, own, input.wanted) : "";
    const std::string broker =
        changes ? first_dependent(input.brokers, kZooKeeperClientSuites, input.wanted) : "";
    KeyPlan plan;
    bool excludes_former = false;
    for (const auto& [pool, file] : input.settings) {
        const SuiteKeys* keys = excluding(file, own, former);
        excludes_former = excludes_former || keys != nullptr;
        if (std::string why = final_mismatch(input, own, file); !why.empty()) {
            plan.refused[pool] = std::move(why);
        } else if (!broker.empty() || (!node.empty() && keys != nullptr)) {
            plan.refused[pool] = fmt::format(
                "spec.certificates.keyAlgorithm cannot change to {} while {} runs with cipher "
                "suites for {} only: first list suites for both in {}, and remove the former ones "
                "when the keys have changed",
                api::name_of(input.wanted), broker.empty() ? node : broker, api::name_of(former),
                broker.empty() ? keys->suites : "zookeeper.ssl.cipher.suites of its KafkaCluster");
        }
    }
    const bool keeps_former = changes && (!plan.refused.empty() || !node.empty());
    plan.algorithm = keeps_former ? former : input.wanted;
    // Once a node runs with the new suites, the wait is over.
    plan.holds_roll = excludes_former && !input.issued.empty() &&
                      first_dependent(input.running, own, former).empty();
    return plan;
}

}  // namespace millrace::kube_operator::reconcile
