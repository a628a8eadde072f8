// Settings of the broker's identity, its coordinators, and the other brokers.
#include "broker/settings/cordon.h"
#include "broker/settings/declarations.h"
#include "broker/settings/protocol_version.h"

namespace millrace::broker::settings {
namespace {

using T = KeyType;
using enum Change;

constexpr std::string_view kLater = "not offered by this release; remove the key";

std::vector<Setting> identity_settings() {
    return {
        {.name = "broker.id",
         .older = {{.name = "node.id",
                    .fallback = "-1",
                    .doc = "An alternative name for broker.id"}},
         .type = T::int32,
         .fallback = "-1",
         .min = -1,
         .into = into<&BrokerSettings::broker_id>,
         .doc = "The id of this broker. With -1, the coordinators generate one"},
        {.name = "broker.id.generation.enable",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&BrokerSettings::generate_broker_id>,
         .doc = "Whether a broker with broker.id=-1 gets a generated id from the coordinators"},
        {.name = "millrace.new.cluster.features",
         .type = T::boolean,
         .fallback = "false",
         .into = into<&BrokerSettings::new_cluster_features>,
         .doc = "Whether a cluster that this broker creates starts with the highest levels of "
                "group.version, share.version and transaction.version. An existing cluster is "
                "not changed"},
        {.name = "reserved.broker.max.id",
         .type = T::int32,
         .fallback = "1000",
         .min = 0,
         .into = into<&BrokerSettings::reserved_broker_id_max>,
         .doc = "The highest broker id that can be set by hand. Generated ids are above it"},
        {.name = "broker.rack",
         .into = into<&BrokerSettings::rack>,
         .doc = "The rack of this broker, used to spread replicas and reported to clients"},
        {.name = "replica.selector.class",
         .allowed = {"org.apache.kafka.common.replica.RackAwareReplicaSelector"},
         .into = into<&BrokerSettings::replica_selector>,
         .doc = "Selects the replica that a consumer reads from. RackAwareReplicaSelector "
                "prefers one in the consumer's client.rack. If unset, consumers read from the "
                "leader"},
        {.name = "inter.broker.protocol.version",
         .fallback = "3.9-IV0",
         .accepts = is_broker_version,
         .into = into<&BrokerSettings::protocol_version>,
         .doc = "The Kafka protocol version used between brokers. It must be 2.8 or later, and "
                "the same on all brokers. Upgrade an older cluster to 2.8 first"},
        {.name = "process.roles",
         .type = T::list,
         .fallback = "",
         .doc = "Roles of a KRaft node",
         .effect = KeyEffect::refused,
         .note = "this broker runs in ZooKeeper mode only; set zookeeper.connect instead"},
        {.name = "controller.listener.names",
         .doc = "Listeners of KRaft controllers",
         .effect = KeyEffect::refused,
         .note = "this broker runs in ZooKeeper mode only; remove the key"},
    };
}

std::vector<Setting> coordinator_settings() {
    return {
        {.name = "zookeeper.connect",
         .into = into<&BrokerSettings::coordinators>,
         .doc = "The addresses of the coordinators (ZooKeeper), as "
                "host:port[,host:port][/chroot]. Required"},
        {.name = "zookeeper.session.timeout.ms",
         .type = T::int32,
         .fallback = "18000",
         .into = into_millis<&BrokerSettings::session_timeout>,
         .doc = "The timeout of the broker's session with the coordinators"},
        {.name = "zookeeper.connection.timeout.ms",
         .type = T::int32,
         .into = into_millis<&BrokerSettings::connection_timeout>,
         .doc = "How long the broker waits for the coordinators at startup. If unset, the "
                "session timeout applies"},
        {.name = "zookeeper.set.acl",
         .type = T::boolean,
         .fallback = "false",
         .doc = "Whether the broker sets ACLs on its znodes, so that only brokers can change them"},
        {.name = "zookeeper.ssl.client.enable",
         .type = T::boolean,
         .fallback = "false",
         .doc = "Whether the broker connects to the coordinators with TLS"},
        {.name = "zookeeper.metadata.migration.enable",
         .type = T::boolean,
         .fallback = "false",
         .doc = "Enables the migration to KRaft",
         .effect = KeyEffect::refused,
         .note = kLater},
    };
}

std::vector<Setting> controller_settings() {
    return {
        {.name = "controller.socket.timeout.ms",
         .type = T::int32,
         .fallback = "30000",
         .into = into_millis<&BrokerSettings::controller_request_timeout>,
         .doc = "How long the controller waits for a response from a broker"},
        {.name = "controlled.shutdown.enable",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&BrokerSettings::controlled_shutdown>,
         .doc = "Whether a stopping broker first asks the controller to move its leaderships away"},
        {.name = "controlled.shutdown.max.retries",
         .type = T::int32,
         .fallback = "3",
         .into = into<&BrokerSettings::controlled_shutdown_attempts>,
         .doc = "How many times the broker attempts a controlled shutdown"},
        {.name = "controlled.shutdown.retry.backoff.ms",
         .type = T::int64,
         .fallback = "5000",
         .into = into_millis<&BrokerSettings::controlled_shutdown_backoff>,
         .doc = "The delay between attempts at a controlled shutdown"},
        {.name = "auto.leader.rebalance.enable",
         .type = T::boolean,
         .fallback = "true",
         .into = into<&BrokerSettings::balance_leaders>,
         .doc = "Whether the controller moves leadership back to the preferred replicas"},
        {.name = "leader.imbalance.check.interval.seconds",
         .type = T::int64,
         .fallback = "300",
         .into = into_seconds<&BrokerSettings::leader_balance_every>,
         .doc = "How often the controller checks for partitions that their preferred replica "
                "does not lead"},
        {.name = "leader.imbalance.per.broker.percentage",
         .type = T::int32,
         .fallback = "10",
         .into = into<&BrokerSettings::leader_imbalance_percentage>,
         .doc = "The percentage of a broker's preferred partitions that others may lead before "
                "the controller moves them back"},
    };
}

std::vector<Setting> replication_settings() {
    return {
        {.name = "millrace.load.window.ms",
         .type = T::int32,
         .fallback = "900000",
         .min = 1500,
         .into = into_millis<&BrokerSettings::load_window>,
         .doc = "The time over which the load is measured for rebalancing and scaling"},
        {.name = "replica.lag.time.max.ms",
         .type = T::int64,
         .fallback = "30000",
         .into = into_millis<&BrokerSettings::replica_lag_max>,
         .doc = "How long a follower may lag behind before it is removed from the ISR"},
        {.name = "replica.fetch.wait.max.ms",
         .type = T::int32,
         .fallback = "500",
         .into = into_millis<&BrokerSettings::replica_fetch_wait_max>,
         .doc = "How long a follower's fetch request waits for new records"},
        {.name = "replica.fetch.backoff.ms",
         .type = T::int32,
         .fallback = "1000",
         .into = into_millis<&BrokerSettings::replica_fetch_pause_max>,
         .doc = "The maximum delay after a follower's fetch has failed. The first retries come "
                "sooner"},
        {.name = "replica.socket.timeout.ms",
         .type = T::int32,
         .fallback = "30000",
         .into = into_millis<&BrokerSettings::replica_answer_max>,
         .doc = "How long a follower waits for a response from the leader"},
        {.name = "num.replica.fetchers",
         .type = T::int32,
         .fallback = "1",
         .change = any_time,
         .into = into<&BrokerSettings::replica_fetchers>,
         .doc =
             "The number of connections over which a follower fetches from each leader, for each "
             "of its log directories"},
        {.name = "replica.fetch.min.bytes",
         .type = T::int32,
         .fallback = "1",
         .into = into<&BrokerSettings::replica_fetch_bytes_min>,
         .doc = "The minimum number of bytes that a follower's fetch request waits for"},
        {.name = "replica.fetch.response.max.bytes",
         .type = T::int32,
         .fallback = "10485760",
         .into = into<&BrokerSettings::replica_fetch_bytes_max>,
         .doc = "The maximum size of a follower's fetch response"},
        {.name = "replica.fetch.max.bytes",
         .type = T::int32,
         .fallback = "1048576",
         .into = into<&BrokerSettings::replica_fetch_partition_max>,
         .doc = "The maximum number of bytes per partition in a follower's fetch response"},
    };
}

std::vector<Setting> throttle_settings() {
    return {
        {.name = "leader.replication.throttled.rate",
         .type = T::int64,
         .change = any_time,
         .into = into<&BrokerSettings::leader_throttle>,
         .doc = "The bytes per second that this broker sends to throttled replicas that are out"
                " of sync"},
        {.name = "follower.replication.throttled.rate",
         .type = T::int64,
         .change = any_time,
         .into = into<&BrokerSettings::follower_throttle>,
         .doc = "The bytes per second that this broker fetches for throttled replicas that are "
                "out of sync"},
        {.name = "replica.alter.log.dirs.io.max.bytes.per.second",
         .type = T::int64,
         .change = any_time,
         .into = into<&BrokerSettings::directory_move_throttle>,
         .doc = "The maximum rate at which replicas are moved between log directories"},
        {.name = kCordonedBrokers,
         .type = T::list,
         .accepts = is_broker_list,
         .change = any_time,
         .doc = "The ids of brokers that get no new partitions as long as enough other brokers "
                "are available"},
        {.name = "replication.quota.window.num",
         .type = T::int32,
         .fallback = "11",
         .min = 1,
         .into = into<&BrokerSettings::throttle_samples>,
         .doc = "The number of samples over which replication throttles are measured"},
        {.name = "replication.quota.window.size.seconds",
         .type = T::int32,
         .fallback = "1",
         .min = 1,
         .into = into_seconds<&BrokerSettings::throttle_sample>,
         .doc = "The length of each sample for replication throttles"},
    };
}

std::vector<Setting> unused_cluster_settings() {
    std::vector<Setting> all =
        without_effect("one replica is copied at a time",
                       {{"num.replica.alter.log.dirs.threads",
                         T::int32,
                         {},
                         "Threads that move replicas between log directories"}});
    append(all, without_effect("the system sizes the buffers of connections",
                               {{"replica.socket.receive.buffer.bytes", T::int32, "65536",
                                 "The socket receive buffer for replication"}}));
    append(all,
           without_effect("requests to the coordinators are pipelined without this bound",
                          {{"zookeeper.max.in.flight.requests", T::int32, "10",
                            "The maximum number of unanswered requests to the coordinators"}}));
    append(all, without_effect("each kind of request has a fixed timeout",
                               {{"request.timeout.ms", T::int32, "30000",
                                 "How long a request to another broker may take"},
                                {"socket.connection.setup.timeout.max.ms", T::int64, "30000",
                                 "Longest pause between attempts to connect"},
                                {"socket.connection.setup.timeout.ms", T::int64, "10000",
                                 "How long an attempt to connect may take"}}));
    return all;
}

}  // namespace

std::vector<Setting> cluster_settings() {
    std::vector<Setting> all = identity_settings();
    append(all, coordinator_settings());
    append(all, controller_settings());
    append(all, replication_settings());
    append(all, throttle_settings());
    append(all, unused_cluster_settings());
    return all;
}

}  // namespace millrace::broker::settings
