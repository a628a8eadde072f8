// One KafkaCluster as the topics' passes see it: a client of its brokers that observes and changes topics.
#pragma once

#include <deque>
#include <expected>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/kafka/client/cluster_client.h"
#include "lib/runtime/runtime.h"
#include "operator/kube/client.h"
#include "operator/pki/certificates.h"
#include "operator/reconcile/topics/link_report.h"
#include "operator/reconcile/topics/plan_topic.h"

namespace millrace::kube_operator::server {

// Why a broker did not do what was asked.
struct TopicRefusal {
    bool unreachable = false;  // nobody answered
    std::string reason;        // UpperCamelCase
    std::string message;       // the broker's own, where it sent one
};

// "INVALID_REPLICATION_FACTOR" as reasons of conditions are spelled: "InvalidReplicationFactor".
std::string reason_of(kafka::ErrorCode code);

// A network that speaks TLS with them; null for empty ones. checks_names: a certificate must name the host that is called. Errors: those
// of tls::Context::load.
Result<std::unique_ptr<runtime::Network>> secure_network(const runtime::Runtime& runtime,
                                                         const LinkCredentials& credentials,
                                                         bool checks_names);

// Equal for equal observations.
std::size_t digest_of(const std::optional<reconcile::ObservedTopic>& topic);

// One look and one creation are under way at a time. Those that are asked for meanwhile share the next request; their number is bounded by
// that of the passes.
class TopicLink : public std::enable_shared_from_this<TopicLink> {
 public:
    static constexpr std::size_t kBatchMax = 100;  // topics in one request

    using Observation = std::expected<std::optional<reconcile::ObservedTopic>, TopicRefusal>;
    template <class T>
    using Callback = std::move_only_function<void(std::expected<T, TopicRefusal>)>;

    // secure: used in place of network when it is not null.
    TopicLink(runtime::Loop& loop, runtime::Network& network,
              const std::vector<runtime::Endpoint>& bootstrap,
              std::unique_ptr<runtime::Network> secure = nullptr);

    // None: the controller knows no such topic.
    void observe(const std::string& topic, Callback<std::optional<reconcile::ObservedTopic>> then);
    // A topic that exists already counts as created; the next look tells what differs.
    void create(const reconcile::CreateTopic& topic, Callback<void> then);
    void add_partitions(const reconcile::AddPartitions& change, Callback<void> then);
    void alter_config(const reconcile::AlterTopicConfig& change, Callback<void> then);
    // broker: whose settings; none: the defaults of all.
    void alter_broker_config(std::optional<std::int64_t> broker,
                             const reconcile::SettingsChange& change, Callback<void> then);
    // A topic that is gone already counts as deleted.
    void remove(const reconcile::DeleteTopic& topic, Callback<void> then);

    using Links = Result<std::vector<reconcile::ObservedLink>>;
    // The cluster links, as they are after this call. Errors: those of kafka::describe_links.
    void observe_links(std::move_only_function<void(const Links&)> then);

    // For rebalances and users, which share the connections.
    kafka::ClusterClient& client() { return x_client; }

 private:
    struct Look {
        std::string name;
        Callback<std::optional<reconcile::ObservedTopic>> then;
        Observation found{};
    };
    struct Creation : reconcile::CreateTopic {
        Callback<void> then;
    };

    void look_at_next();
    void read_configs(std::vector<Look> looks);
    void end_looks(std::vector<Look> looks);
    void create_next();
    void observe_links_next();

    runtime::Loop& x_loop;
    std::unique_ptr<runtime::Network> x_secure;
    kafka::ClusterClient x_client;
    std::deque<Look> x_looks;
    std::deque<Creation> x_creations;
    std::vector<std::move_only_function<void(const Links&)>> x_link_looks;
    bool x_is_observing_links = false;
    bool x_is_looking = false;
    bool x_is_creating = false;
};

// The links of all clusters. A link is made anew when the brokers to start from, or the credentials, change; a pass that still uses the former
// one keeps it alive.
class TopicLinks {
 public:
    explicit TopicLinks(runtime::Runtime runtime) : x_runtime(runtime) {}

    // bootstrap must not be empty. Null: the credentials cannot be used; the log says why.
    std::shared_ptr<TopicLink> find(const kube::ObjectName& cluster,
                                    const std::vector<runtime::Endpoint>& bootstrap,
                                    const LinkCredentials& credentials);
    void forget(const kube::ObjectName& cluster) { x_links.erase(cluster); }
    // digest_of what the last pass over each topic has seen, by the name of the topic.
    std::map<std::string, std::size_t>& seen(const kube::ObjectName& cluster) {
        return x_links[cluster].seen;
    }

 private:
    struct Entry {
        std::vector<runtime::Endpoint> bootstrap;
        LinkCredentials credentials;
        std::shared_ptr<TopicLink> link;
        std::map<std::string, std::size_t> seen;
    };

    runtime::Runtime x_runtime;
    std::map<kube::ObjectName, Entry> x_links;
};

}  // namespace millrace::kube_operator::server
