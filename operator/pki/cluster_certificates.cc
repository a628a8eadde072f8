#include "operator/pki/cluster_certificates.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/pki/authority.h"
#include "operator/reconcile/cluster/inner_tls.h"
#include "operator/reconcile/cluster/listeners.h"
#include "operator/reconcile/cluster/plan_registry.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/resources/registry.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::kClientsCaEntry;
using reconcile::kClusterCaEntry;
using reconcile::kCoordinatorCaEntry;
using reconcile::kKeyStoreEntry;
using resources::Role;

kube::ObjectName operator_secret(const kube::ObjectName& cluster, Role role) {
    return {cluster.name_space, role == Role::broker ? cluster.name + "-operator-tls"
                                                     : reconcile::client_secret_name(cluster.name)};
}

std::string trusted_entry(Role role) {
    return std::string(role == Role::broker ? kClusterCaEntry : kCoordinatorCaEntry);
}

// Keeps the CA that issues for the nodes of a role.
void load_node_authority(PkiContext& context, const kube::JsonPtr& object, WantedAuthority wanted,
                         CertificatesLoaded then) {
    // A certificate has to be there before its pod starts, and the address is known only afterwards.
    if (context.addressing == reconcile::Addressing::pod_ip && !context.pod_address) {
        then(fail(Errc::unsupported,
                  "an operator with --no-dns cannot issue certificates, since pods have no names; "
                  "run it with --local, or disable TLS, authentication and authorization"));
        return;
    }
    const auto check = [&context, names = wanted.names, entry = std::string(wanted.trusted)](
                           Result<KeptAuthority> kept) -> Result<ClusterCertificates> {
        const auto [authority, waits] = TRY(std::move(kept));
        if (authority.key.empty()) {
            return fail(Errc::not_found,
                        fmt::format("there is no Secret {} with a ca.key", names.key));
        }
        const WallTime end = TRY(about_secret(names.certificates, authority_end(authority)));
        if (is_due(end, 0, context.loop.wall_now())) {
            return fail(Errc::invalid_argument,
                        fmt::format("Secret {}: the CA expired at {}; it needs a new certificate",
                                    names.certificates, to_iso8601(end)));
        }
        return ClusterCertificates{authority, {{entry, authority.certificates}}, waits};
    };
    keep_authority(context, object, std::move(wanted),
                   [check, then = std::move(then)](Result<KeptAuthority> kept) mutable {
                       then(check(std::move(kept)));
                   });
}

// Adds the stores that listeners and the registry take from Secrets of the user.
Status add_listener_stores(const api::KafkaClusterSpec& spec, const Secrets& secrets,
                           ClusterCertificates& all) {
    SecretEntries& entries = all.for_all_nodes;
    if (!spec.registry.certificate.secret.empty()) {
        all.registry_store = key_store_in(secrets, spec.registry.certificate);
    }
    for (const api::ListenerSpec& listener : spec.listeners) {
        if (!listener.certificate.secret.empty()) {
            const std::string store = TRY(key_store_in(secrets, listener.certificate));
            entries[listener.name + ".pem"] = store;
            // The chain itself is trusted too, because a public CA leaves ca.crt out.
            all.listener_trust[listener.name] = certificates_in(
                trusted_in(secrets, listener.certificate.secret, "").value_or("") + store);
        }
        if (const api::ListenerOAuth& oauth = listener.oauth; !oauth.trusted_secret.empty()) {
            entries[reconcile::oauth_entry(listener)] =
                TRY(trusted_in(secrets, oauth.trusted_secret, oauth.trusted_entry));
        }
    }
    return {};
}

void load_listener_stores(PkiContext& context, const api::KafkaCluster& cluster,
                          ClusterCertificates all, CertificatesLoaded then) {
    std::vector<std::string> names{cluster.spec.registry.certificate.secret};
    for (const api::ListenerSpec& listener : cluster.spec.listeners) {
        names.insert(names.end(), {listener.certificate.secret, listener.oauth.trusted_secret});
    }
    std::erase(names, "");
    read_secrets(context, cluster.metadata.namespace_name, std::move(names),
                 [spec = cluster.spec, all = std::move(all),
                  then = std::move(then)](const Result<Secrets>& secrets) mutable {
                     const Status added =
                         secrets ? add_listener_stores(spec, *secrets, all) : fail(secrets.error());
                     added ? then(std::move(all)) : then(fail(added.error()));
                 });
}

void load_clients_authority(PkiContext& context, const kube::JsonPtr& object,
                            const api::KafkaCluster& cluster, ClusterCertificates all,
                            CertificatesLoaded then) {
    const api::ClusterSecurity& security = cluster.spec.security;
    keep_authority(
        context, object,
        {.cluster = kube::name_of(*object),
         .names = {cluster.metadata.name, "clients"},
         .spec = security.clients_ca,
         .overlap_s = security.terms.overlap_s,
         .key_algorithm = security.terms.key_algorithm(),
         .trusted = kClientsCaEntry,
         .issued = {kUserRole, "user.crt"}},
        [&context, cluster, all = std::move(all),
         then = std::move(then)](const Result<KeptAuthority>& clients) mutable {
            if (!clients) {
                then(fail(clients.error()));
                return;
            }
            all.for_all_nodes[std::string(kClientsCaEntry)] = clients->authority.certificates;
            // A node that is waited for says more than a time.
            if (!all.key_replacement ||
                (clients->waits && all.key_replacement->reason != reconcile::kWaitingForNodes)) {
                all.key_replacement = clients->waits;
            }
            load_listener_stores(context, cluster, std::move(all), std::move(then));
        });
}

// This only saves time: brokers and the status wait for the certificate however late it comes.
reconcile::PatchMetadata notify_kubelet(const std::string& pod, const std::set<std::string>& names,
                                        const std::string& node) {
    const std::size_t hash = std::hash<std::string>()(fmt::format("{}", fmt::join(names, ",")));
    return {.kind = "Pod",
            .name = pod,
            .annotations = {{std::string(resources::kAnnotationCertificateNames),
                             fmt::format("{:x}", hash)}},
            .node = node};
}

// Issues key stores for the nodes of one role and collects the actions that store them.
struct Issuer {
    const PkiContext& context;
    kube::ObjectName cluster;
    Role role;
    const api::CertificateTerms& terms;
    const ClusterCertificates& certificates;
    std::vector<reconcile::Action> actions{};
    int rsa_keys = 0;  // generated so far

    // RSA keys are slow to generate, so a pass replaces only a few. The update of their Secrets
    // leads to the next pass.
    bool needs_key(const std::string& store, const CertificateRequest& request) const {
        constexpr int kRsaKeysAtOnce = 4;
        if (!store.empty() && rsa_keys >= kRsaKeysAtOnce) {
            return false;
        }
        // Cipher suites do not restrict the keys of clients.
        return (!request.names.empty() && key_algorithm_of(store) != certificates.key_algorithm) ||
               is_due(valid_until(store, certificates.authority, request), terms.renew_before_days,
                      request.now);
    }

    // node: whose pod needs the Secret; empty: nobody's.
    void update(WantedSecret wanted, CertificateRequest request, const std::string& node,
                bool is_awaited = false) {
        request.organization = reconcile::kOrganization;
        request.now = context.loop.wall_now();
        request.days = terms.validity_days;
        const kube::JsonPtr cached = context.caches.find("Secret", wanted.name);
        const Secret before = cached ? read_secret(*cached) : Secret();
        std::string store = before.entry(kKeyStoreEntry);
        const bool is_reissued = needs_key(store, request);
        if (is_reissued) {
            rsa_keys += certificates.key_algorithm == api::KeyAlgorithm::rsa ? 1 : 0;
            const Result<KeyPair> pair =
                issue(certificates.authority, request, make_key(certificates.key_algorithm));
            if (!pair) {
                actions.emplace_back(reconcile::Announce{
                    true, "CertificateNotIssued",
                    fmt::format("Secret {}: {}.", wanted.name.name, pair.error().message)});
                return;
            }
            store = pair->key + pair->chain;
        }
        wanted.entries[std::string(kKeyStoreEntry)] = std::move(store);
        // A running broker may still use the certificate of a listener that is gone.
        wanted.entries.insert(before.entries.begin(), before.entries.end());
        // A restored Secret has lost its owner.
        if (wanted.entries != before.entries ||
            (cached && kube::value_at(*cached, {"metadata", "ownerReferences"}).empty())) {
            // Only a Secret that is missing or awaited holds up the pod when it is refused.
            const std::string held = cached && !is_awaited ? "" : node;
            actions.emplace_back(
                reconcile::ApplyObject{kube::to_text(secret_object(wanted)), held});
            if (is_reissued && role == Role::broker &&
                context.caches.find("Pod", {cluster.name_space, node})) {
                actions.emplace_back(notify_kubelet(node, request.names, held));
            }
        }
    }

    void update_operator(resources::Owner owner, std::string common_name) {
        update({operator_secret(cluster, role),
                secret_labels(cluster.name, name_of(role)),
                std::move(owner),
                {{trusted_entry(role), certificates.authority.certificates}}},
               {.common_name = std::move(common_name)}, "");
    }

    // The local mode has addresses in place of names, and so all of them in place of the wildcard that members have.
    void add_addresses(const resources::Node& node,
                       const std::vector<reconcile::WantedCertificate>& all,
                       std::set<std::string>& names) const {
        for (const reconcile::WantedCertificate& other : all) {
            if (context.pod_address && (role == Role::coordinator || other.node.id == node.id)) {
                names.insert(context.pod_address({cluster.name_space, other.node.name()}));
            }
        }
    }

    // holder: the kind of object, named after a node, that keeps the Secret of one that is not wanted.
    void update_nodes(const std::vector<reconcile::WantedCertificate>& wanted,
                      const std::string& common_name, std::string_view holder) {
        std::set<std::string> needed;
        for (auto [node, names, is_awaited] : wanted) {
            add_addresses(node, wanted, names);
            const std::string secret = *needed.insert(resources::certificates_name(node)).first;
            update({{cluster.name_space, secret},
                    node.labels(),
                    node.owner,
                    certificates.for_all_nodes},
                   {.common_name = common_name, .names = std::move(names)}, node.name(),
                   is_awaited);
        }
        for (const kube::JsonPtr& object : context.caches.all("Secret", cluster.name_space)) {
            const auto label = [&object](std::string_view key) {
                return kube::text_at(*object, {"metadata", "labels", key});
            };
            const std::string secret = kube::name_of(*object).name;
            const std::string node = secret.substr(0, secret.rfind('-'));
            if (label(resources::kLabelCluster) == cluster.name &&
                label(resources::kLabelRole) == name_of(role) &&
                !label(resources::kLabelNodeId).empty() && !needed.contains(secret) &&
                !context.caches.find(holder, {cluster.name_space, node})) {
                actions.emplace_back(reconcile::DeleteObject{
                    "Secret", secret, kube::text_at(*object, {"metadata", "uid"})});
            }
        }
    }
};

}  // namespace

void load_certificates(PkiContext& context, const kube::JsonPtr& object,
                       const api::KafkaCluster& cluster, CertificatesLoaded then) {
    const api::ClusterSecurity& security = cluster.spec.security;
    load_node_authority(context, object,
                        {.cluster = kube::name_of(*object),
                         .names = {cluster.metadata.name, "cluster"},
                         .spec = security.cluster_ca,
                         .overlap_s = security.terms.overlap_s,
                         .key_algorithm = security.terms.key_algorithm(),
                         .trusted = kClusterCaEntry,
                         .issued = {name_of(Role::broker), kKeyStoreEntry}},
                        [&context, object, cluster,
                         then = std::move(then)](Result<ClusterCertificates> all) mutable {
                            all ? load_clients_authority(context, object, cluster, std::move(*all),
                                                         std::move(then))
                                : then(std::move(all));
                        });
}

void load_certificates(PkiContext& context, const kube::JsonPtr& object,
                       const api::CoordinatorEnsemble& ensemble, CertificatesLoaded then) {
    load_node_authority(context, object,
                        {.cluster = kube::name_of(*object),
                         .role = Role::coordinator,
                         .names = {ensemble.metadata.name, "coordinator"},
                         .spec = ensemble.spec.ca,
                         .overlap_s = ensemble.spec.terms.overlap_s,
                         .key_algorithm = ensemble.spec.terms.key_algorithm(),
                         .trusted = kCoordinatorCaEntry,
                         .issued = {name_of(Role::coordinator), kKeyStoreEntry}},
                        std::move(then));
}

bool is_stale_read(const Error& error) {
    return error.code == Errc::conflict || error.code == Errc::already_exists ||
           kube::is_overload(error);
}

std::vector<reconcile::Action> certificate_actions(
    const PkiContext& context, const api::KafkaCluster& cluster,
    const ClusterCertificates& certificates,
    const std::vector<reconcile::WantedCertificate>& wanted) {
    const api::Metadata& own = cluster.metadata;
    Issuer issuer{context,
                  {own.namespace_name, own.name},
                  Role::broker,
                  cluster.spec.security.terms,
                  certificates};
    issuer.update_operator({"KafkaCluster", own.name, own.uid},
                           reconcile::operator_common_name(cluster));
    issuer.update_nodes(wanted, reconcile::broker_common_name(cluster), "ClusterNode");
    return std::move(issuer.actions);
}

std::vector<reconcile::Action> certificate_actions(
    const PkiContext& context, const api::CoordinatorEnsemble& ensemble,
    const ClusterCertificates& certificates,
    const std::vector<reconcile::WantedCertificate>& wanted) {
    const api::Metadata& own = ensemble.metadata;
    Issuer issuer{context,
                  {own.namespace_name, own.name},
                  Role::coordinator,
                  ensemble.spec.terms,
                  certificates};
    issuer.update_operator({"CoordinatorEnsemble", own.name, own.uid}, own.name + "-client");
    // The record of a member that has left stays.
    issuer.update_nodes(wanted, own.name + "-coordinator", "Pod");
    return std::move(issuer.actions);
}

std::vector<reconcile::Action> registry_secret_actions(const PkiContext& context,
                                                       const reconcile::ClusterInput& input,
                                                       const ClusterCertificates& certificates) {
    const api::KafkaClusterSpec& spec = input.cluster.spec;
    const api::Metadata& own = input.cluster.metadata;
    if (!spec.registry.is_wanted()) {
        return {};
    }
    WantedSecret wanted{{own.namespace_name, resources::registry_secret_name(own.name)},
                        secret_labels(own.name, name_of(Role::broker)),
                        resources::Owner{"KafkaCluster", own.name, own.uid},
                        {{std::string(kClusterCaEntry), certificates.authority.certificates}}};
    wanted.labels.emplace(resources::kLabelRegistry, own.name);
    if (const kube::JsonPtr cached = context.caches.find("Secret", wanted.name);
        !cached || read_secret(*cached).entry(resources::kOperatorLoginEntry).empty()) {
        wanted.entries.emplace(resources::kOperatorLoginEntry,
                               "millrace-operator:" + make_password());
    }
    if (const std::string store = certificates.registry_store.value_or(""); !store.empty()) {
        wanted.entries.emplace(resources::kOwnCertificateEntry, store);
    }
    if (reconcile::takes_client_certificates(input.cluster)) {
        wanted.entries.insert(*certificates.for_all_nodes.find(std::string(kClientsCaEntry)));
    }
    std::set<std::string> names = reconcile::registry_names(input);
    for (std::int64_t index = 0; context.pod_address && index < spec.registry.replicas; ++index) {
        names.insert(context.pod_address(
            {own.namespace_name, resources::registry_pod_name(own.name, index)}));
    }
    Issuer issuer{
        context, {own.namespace_name, own.name}, Role::broker, spec.security.terms, certificates};
    issuer.update(
        std::move(wanted),
        {.common_name = reconcile::operator_common_name(input.cluster), .names = std::move(names)},
        "");
    return std::move(issuer.actions);
}

std::optional<LinkCredentials> operator_credentials(const Caches& caches,
                                                    const kube::ObjectName& cluster, Role role) {
    const kube::JsonPtr object = caches.find("Secret", operator_secret(cluster, role));
    if (!object) {
        return std::nullopt;
    }
    const Secret secret = read_secret(*object);
    return LinkCredentials{secret.entry(kKeyStoreEntry), secret.entry(trusted_entry(role))};
}

LinkCredentials ensemble_credentials(const Caches& caches, const kube::ObjectName& ensemble) {
    const bool is_taken =
        std::ranges::count(caches.pods(ensemble, Role::coordinator), resources::TlsStep::off,
                           &reconcile::PodView::tls) == 0;
    const auto own = operator_credentials(caches, ensemble, Role::coordinator);
    return is_taken && own ? *own : LinkCredentials();
}

NodeProbe::Question admin_question(const Caches& caches, const std::string& name_space,
                                   const reconcile::PodView& pod, std::string path) {
    NodeProbe::Question question{
        pod.ip,
        pod.role == Role::broker ? resources::kBrokerAdminPort : resources::kCoordinatorAdminPort,
        std::move(path)};
    const auto own = pod.tls == resources::TlsStep::off
                         ? std::nullopt
                         : operator_credentials(caches, {name_space, pod.cluster}, pod.role);
    if (own) {
        // The pod is called by its address: its name may lead to the former pod for a while.
        question.stores = {own->key_store, own->trusted,
                           resources::node_host({.role = pod.role,
                                                 .id = pod.node_id,
                                                 .namespace_name = name_space,
                                                 .cluster = pod.cluster,
                                                 .pool = pod.pool})};
    }
    return question;
}

NodeProbe::Question status_question(const Caches& caches, const std::string& name_space,
                                    const reconcile::PodView& pod) {
    return admin_question(caches, name_space, pod,
                          pod.role == Role::broker ? "/v1/status" : "/v1/quorum");
}

}  // namespace millrace::kube_operator::server
