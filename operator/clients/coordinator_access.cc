#include "operator/clients/coordinator_access.h"

#include <nlohmann/json.hpp>

#include "lib/base/java_values.h"
#include "operator/kube/json_text.h"
#include "operator/pki/cluster_certificates.h"
#include "operator/reconcile/cluster/inner_tls.h"

namespace millrace::kube_operator::server {
namespace {

using Actions = std::vector<reconcile::Action>;
using resources::Role;

// In the Secret of the user, and in the copy.
constexpr std::string_view kUserEntry = "username";
constexpr std::string_view kPasswordEntry = "password";

kube::ObjectName copy_name(const api::KafkaCluster& cluster) {
    return {cluster.metadata.namespace_name, reconcile::access_secret_name(cluster.metadata.name)};
}

// Without entries when it does not exist.
Secret cached_copy(const Caches& caches, const api::KafkaCluster& cluster) {
    const kube::JsonPtr object = caches.find("Secret", copy_name(cluster));
    return object ? read_secret(*object) : Secret();
}

// An option of a JAAS file. Its value is also kept as it is.
Result<std::string> jaas_option(const Secrets& secrets, const std::string& secret,
                                std::string_view name, SecretEntries& entries) {
    const std::string value = TRY(entry_in(secrets, secret, name));
    if (value.contains("${") || value.contains('\n') || value.contains('\r')) {
        return fail(
            Errc::invalid_argument,
            fmt::format("Secret {}: {} holds a line break or \"${{\", which a JAAS file cannot",
                        secret, name));
    }
    entries[std::string(name)] = value;
    std::string quoted;
    for (const char c : value) {
        quoted += c == '"' || c == '\\' ? std::string{'\\', c} : std::string{c};
    }
    return fmt::format("{}=\"{}\"", name, quoted);
}

// Brokers would mount a Secret of somebody else that has the name of the copy.
Result<SecretEntries> entries_to_copy(const api::KafkaCluster& cluster, const Secrets& secrets) {
    const auto copy = secrets.find(copy_name(cluster).name);
    if (copy != secrets.end() &&
        !copy->second.is_own(cluster.metadata.name, name_of(Role::broker))) {
        return fail(Errc::invalid_argument,
                    fmt::format("the operator needs the name {} for its copy of the Secrets; "
                                "give the Secret that has it another name",
                                copy->first));
    }
    return access_entries(cluster.spec.access, secrets);
}

Actions update_copy(const Caches& caches, const api::KafkaCluster& cluster, SecretEntries entries) {
    const api::Metadata& own = cluster.metadata;
    const Secret before = cached_copy(caches, cluster);
    if (entries.empty()) {
        const bool is_unused =
            before.is_own(own.name, name_of(Role::broker)) &&
            std::ranges::none_of(caches.pods({own.namespace_name, own.name}, Role::broker),
                                 &reconcile::PodView::has_coordinator_secret);
        return is_unused
                   ? Actions{reconcile::DeleteObject{"Secret", copy_name(cluster).name, before.uid}}
                   : Actions();
    }
    // A broker that was not restarted yet may still use what the spec no longer names.
    entries.insert(before.entries.begin(), before.entries.end());
    if (entries == before.entries) {
        return {};
    }
    const WantedSecret wanted{copy_name(cluster), secret_labels(own.name, name_of(Role::broker)),
                              resources::Owner{"KafkaCluster", own.name, own.uid},
                              std::move(entries)};
    return {reconcile::ApplyObject{kube::to_text(secret_object(wanted))}};
}

}  // namespace

Result<SecretEntries> access_entries(const api::CoordinatorAccess& access, const Secrets& secrets) {
    SecretEntries entries;
    if (access.has_tls()) {
        entries[std::string(reconcile::kAccessCaEntry)] =
            TRY(trusted_in(secrets, access.trusted_secret, access.trusted_entry));
    }
    if (!access.certificate.secret.empty()) {
        entries[std::string(reconcile::kAccessKeyStoreEntry)] =
            TRY(key_store_in(secrets, access.certificate));
    }
    if (!access.login_secret.empty()) {
        const std::string user =
            TRY(jaas_option(secrets, access.login_secret, kUserEntry, entries));
        const std::string password =
            TRY(jaas_option(secrets, access.login_secret, kPasswordEntry, entries));
        entries[std::string(reconcile::kAccessJaasEntry)] = fmt::format(
            "Client {{ org.apache.zookeeper.server.auth.DigestLoginModule required {} {}; }};\n",
            user, password);
    }
    return entries;
}

void load_access(PkiContext& context, const api::KafkaCluster& cluster,
                 std::move_only_function<void(Result<Actions>)> then) {
    const api::CoordinatorAccess& access = cluster.spec.access;
    std::set<std::string> names{access.trusted_secret, access.certificate.secret,
                                access.login_secret};
    names.erase("");
    if (access.needs_secrets()) {
        names.insert(copy_name(cluster).name);
    }
    read_secrets(
        context, cluster.metadata.namespace_name, {names.begin(), names.end()},
        [&context, cluster, then = std::move(then)](const Result<Secrets>& secrets) mutable {
            const Result<SecretEntries> entries =
                secrets ? entries_to_copy(cluster, *secrets) : fail(secrets.error());
            entries ? then(update_copy(context.caches, cluster, *entries))
                    : then(fail(entries.error()));
        });
}

std::optional<TopicWatches::Access> watch_access(const Caches& caches,
                                                 const api::KafkaCluster& cluster) {
    const api::CoordinatorAccess& wanted = cluster.spec.access;
    if (!wanted.needs_secrets()) {
        return TopicWatches::Access{
            ensemble_credentials(caches, {cluster.metadata.namespace_name, cluster.spec.ensemble})};
    }
    const Secret copy = cached_copy(caches, cluster);
    bool is_complete = true;
    const auto entry = [&](const std::string& source, std::string_view name) {
        const std::string text = source.empty() ? "" : copy.entry(name);
        is_complete = is_complete && text.empty() == source.empty();
        return text;
    };
    // As the brokers do.
    const auto check = cluster.spec.config.find("zookeeper.ssl.endpoint.identification.algorithm");
    const TopicWatches::Access access{
        .tls = {entry(wanted.certificate.secret, reconcile::kAccessKeyStoreEntry),
                entry(wanted.trusted_secret, reconcile::kAccessCaEntry)},
        .checks_names = check == cluster.spec.config.end() ||
                        java::equals_ignoring_case(java::trim(check->second), "HTTPS"),
        .user = entry(wanted.login_secret, kUserEntry),
        .password = entry(wanted.login_secret, kPasswordEntry)};
    return is_complete ? std::optional(access) : std::nullopt;
}

}  // namespace millrace::kube_operator::server
