#include "operator/server/cluster_certificates.h"

#include <nlohmann/json.hpp>

#include "operator/kube/json_text.h"
#include "operator/reconcile/listeners.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::kClusterCaEntry;
using reconcile::kKeyStoreEntry;

constexpr std::int64_t kAuthorityDays = 3650;
// Clients that copied the certificate of a CA have this long to fetch the renewed one.
constexpr std::int64_t kAuthorityRenewalDays = 730;
constexpr std::string_view kBrokerRole = "broker";

kube::ObjectName operator_secret(const kube::ObjectName& cluster) {
    return {cluster.name_space, cluster.name + "-operator-tls"};
}

template <class T>
Result<T> about_secret(const std::string& name, Result<T> result) {
    if (result) {
        return result;
    }
    return fail(result.error().code, fmt::format("Secret {}: {}", name, result.error().message));
}

// One reading of the certificates of a cluster; kept alive by the callbacks under way.
class Loader : public std::enable_shared_from_this<Loader> {
 public:
    using Done = std::move_only_function<void(Result<ClusterCertificates>)>;

    Loader(World& world, api::KafkaCluster cluster, Done done)
        : x_world(world),
          x_cluster(std::move(cluster)),
          x_done(std::move(done)),
          x_cluster_ca(x_cluster.metadata.name, "cluster"),
          x_clients_ca(x_cluster.metadata.name, "clients") {}

    void run() {
        std::vector<std::string> names{x_cluster_ca.key, x_cluster_ca.certificates,
                                       x_clients_ca.key, x_clients_ca.certificates};
        for (const api::ListenerSpec& listener : x_cluster.spec.listeners) {
            if (!listener.certificate.secret.empty()) {
                names.push_back(listener.certificate.secret);
            }
        }
        read_secrets(x_world, x_cluster.metadata.namespace_name, std::move(names),
                     [self = shared_from_this()](Result<Secrets> secrets) {
                         if (!secrets) {
                             self->x_done(fail(secrets.error()));
                             return;
                         }
                         self->x_secrets = std::move(*secrets);
                         self->next();
                     });
    }

 private:
    void next() {
        const api::ClusterSecurity& security = x_cluster.spec.security;
        if (!(security.generates_cluster_ca && generate(x_cluster_ca)) &&
            !(security.generates_clients_ca && generate(x_clients_ca))) {
            x_done(collect());
        }
    }

    // Takes the next step that a CA needs: its key, then its certificate. False: it needs none. Secrets of others are never changed.
    bool generate(const AuthorityNames& names) {
        const Authority authority = names.read(x_secrets);
        const Secret* present = find(names.certificates);
        if (present == nullptr && find(names.key) == nullptr) {
            write(names.key, {{"ca.key", make_key()}});
            return true;
        }
        const WallTime now = x_world.loop.wall_now();
        const Result<WallTime> end = authority_end(authority);
        if (present != nullptr && !(present->is_own(x_cluster.metadata.name, kBrokerRole) && end &&
                                    is_due(*end, kAuthorityRenewalDays, now))) {
            return false;
        }
        const Result<std::string> certificate =
            present != nullptr
                ? renewed(authority, now, kAuthorityDays)
                : self_signed(authority.key, {.common_name = names.key,
                                              .organization = std::string(reconcile::kOrganization),
                                              .now = now,
                                              .days = kAuthorityDays});
        if (!certificate) {
            return false;
        }
        SecretEntries entries = present == nullptr ? SecretEntries() : present->entries;
        entries["ca.crt"] = *certificate;
        entries.emplace("ca.password", make_password());
        entries["ca.p12"] = *pkcs12_trust_store(*certificate, entries["ca.password"]);
        write(names.certificates, std::move(entries));
        return true;
    }

    // They have no owner: like claims, they stay for a cluster that comes back.
    void write(const std::string& name, SecretEntries entries) {
        write_secret(x_world,
                     {{x_cluster.metadata.namespace_name, name},
                      secret_labels(x_cluster.metadata.name, kBrokerRole),
                      std::nullopt,
                      std::move(entries)},
                     find(name), [self = shared_from_this(), name](Result<Secret> stored) {
                         if (!stored) {
                             self->x_done(fail(stored.error()));
                             return;
                         }
                         self->x_secrets[name] = std::move(*stored);
                         self->next();
                     });
    }

    const Secret* find(const std::string& name) const {
        const auto found = x_secrets.find(name);
        return found == x_secrets.end() ? nullptr : &found->second;
    }

    Status require(const std::string& name) const {
        return find(name) != nullptr
                   ? Status()
                   : fail(Errc::not_found, fmt::format("there is no Secret {}", name));
    }

    Result<ClusterCertificates> collect() const {
        for (const std::string& name :
             {x_cluster_ca.key, x_cluster_ca.certificates, x_clients_ca.certificates}) {
            TRY(require(name));
        }
        ClusterCertificates all{.cluster_ca = x_cluster_ca.read(x_secrets)};
        const WallTime end =
            TRY(about_secret(x_cluster_ca.certificates, authority_end(all.cluster_ca)));
        if (is_due(end, 0, x_world.loop.wall_now())) {
            return fail(Errc::invalid_argument,
                        fmt::format("Secret {}: the CA expired at {}; put a new certificate there",
                                    x_cluster_ca.certificates, to_iso8601(end)));
        }
        const std::string clients = x_clients_ca.read(x_secrets).certificates;
        if (!has_certificate(clients)) {
            return fail(Errc::malformed, fmt::format("Secret {}: ca.crt holds no PEM certificate",
                                                     x_clients_ca.certificates));
        }
        all.for_all_brokers = {{std::string(kClusterCaEntry), all.cluster_ca.certificates},
                               {std::string(reconcile::kClientsCaEntry), clients}};
        for (const api::ListenerSpec& listener : x_cluster.spec.listeners) {
            const auto& [name, chain, key] = listener.certificate;
            if (!name.empty()) {
                TRY(require(name));
                const KeyPair pair{find(name)->entry(key.empty() ? "tls.key" : key),
                                   find(name)->entry(chain.empty() ? "tls.crt" : chain)};
                all.for_all_brokers[listener.name + ".pem"] =
                    TRY(about_secret(name, pem_key_store(pair)));
            }
        }
        return all;
    }

    World& x_world;
    api::KafkaCluster x_cluster;
    Done x_done;
    AuthorityNames x_cluster_ca;
    AuthorityNames x_clients_ca;
    Secrets x_secrets;
};

// Issues key stores for one cluster and collects the actions that store them.
struct Issuer {
    const World& world;
    const api::KafkaCluster& cluster;
    const Authority& authority;
    std::vector<reconcile::Action> actions{};

    // node: whose pod needs the Secret; empty: nobody's.
    void update(WantedSecret wanted, CertificateRequest request, const std::string& node) {
        request.organization = reconcile::kOrganization;
        request.now = world.loop.wall_now();
        request.days = cluster.spec.security.validity_days;
        const kube::JsonPtr cached = world.caches.find("Secret", wanted.name);
        const Secret before = cached ? read_secret(*cached) : Secret();
        std::string store = before.entry(kKeyStoreEntry);
        if (is_due(valid_until(store, authority, request), cluster.spec.security.renew_before_days,
                   request.now)) {
            const Result<KeyPair> pair = issue(authority, request);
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
        if (wanted.entries != before.entries) {
            // Only a Secret that is missing holds up the pod when it is refused.
            actions.emplace_back(
                reconcile::ApplyObject{kube::to_text(secret_object(wanted)), cached ? "" : node});
        }
    }
};

}  // namespace

void load_certificates(World& world, const api::KafkaCluster& cluster,
                       std::move_only_function<void(Result<ClusterCertificates>)> then) {
    std::make_shared<Loader>(world, cluster, std::move(then))->run();
}

std::vector<reconcile::Action> certificate_actions(
    const World& world, const api::KafkaCluster& cluster, const ClusterCertificates& certificates,
    const std::vector<reconcile::WantedCertificate>& wanted) {
    const kube::ObjectName name{cluster.metadata.namespace_name, cluster.metadata.name};
    Issuer issuer{world, cluster, certificates.cluster_ca};
    issuer.update({operator_secret(name),
                   secret_labels(name.name, kBrokerRole),
                   resources::Owner{"KafkaCluster", name.name, cluster.metadata.uid},
                   {{std::string(kClusterCaEntry), certificates.cluster_ca.certificates}}},
                  {.common_name = reconcile::operator_common_name(cluster)}, "");
    std::set<std::string> needed;
    for (auto [node, names] : wanted) {
        if (world.pod_address) {
            names.insert(world.pod_address({name.name_space, node.name()}));
        }
        const std::string secret = *needed.insert(resources::certificates_name(node)).first;
        issuer.update(
            {{name.name_space, secret}, node.labels(), node.owner, certificates.for_all_brokers},
            {.common_name = reconcile::broker_common_name(cluster), .names = std::move(names)},
            node.name());
    }
    for (const kube::JsonPtr& object : world.caches.all("Secret", name.name_space)) {
        const auto label = [&object](std::string_view key) {
            return kube::text_at(*object, {"metadata", "labels", key});
        };
        const std::string secret = kube::name_of(*object).name;
        const std::string node = secret.substr(0, secret.rfind('-'));
        if (label(resources::kLabelCluster) == name.name &&
            !label(resources::kLabelNodeId).empty() && !needed.contains(secret) &&
            !world.caches.find("ClusterNode", {name.name_space, node})) {
            issuer.actions.emplace_back(reconcile::DeleteObject{
                "Secret", secret, kube::text_at(*object, {"metadata", "uid"})});
        }
    }
    return std::move(issuer.actions);
}

std::optional<LinkCredentials> operator_credentials(const Caches& caches,
                                                    const kube::ObjectName& cluster) {
    const kube::JsonPtr object = caches.find("Secret", operator_secret(cluster));
    if (!object) {
        return std::nullopt;
    }
    const Secret secret = read_secret(*object);
    return LinkCredentials{secret.entry(kKeyStoreEntry), secret.entry(kClusterCaEntry)};
}

}  // namespace millrace::kube_operator::server
