// Fetches a group of partitions from their leader over one connection (Kafka's ReplicaFetcherThread), one request at a time.
// A Java leader takes the fetch offset as an acknowledgement, so a partition is fetched from it only when it is stored.
// A Millrace leader is told the stored end separately: in each fetch, and in a report if a sync ends between two fetches.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "broker/replica/disk_pace.h"
#include "broker/replica/divergent_tail.h"
#include "broker/replica/follower.h"
#include "broker/replica/leader_session.h"
#include "broker/replica/replica_set.h"
#include "broker/replica/suspect_followers.h"
#include "broker/replica/throttle.h"
#include "lib/kafka/broker_protocol.h"
#include "lib/kafka/client/client.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::replica {

struct FetchLimits {
    Duration wait_max = 500ms;             // replica.fetch.wait.max.ms
    Duration pause_max = 1s;               // replica.fetch.backoff.ms
    Duration answer_max = 30s;             // replica.socket.timeout.ms
    std::int32_t bytes_min = 1;            // replica.fetch.min.bytes
    std::int32_t bytes_max = 10 << 20;     // replica.fetch.response.max.bytes
    std::int32_t partition_max = 1 << 20;  // replica.fetch.max.bytes
};

class Fetcher {
 public:
    struct Options {
        std::int32_t broker_id = -1;  // of this broker
        std::int32_t leader_id = -1;
        std::int32_t number = 0;  // for the client id
        std::function<std::int64_t()> broker_epoch;
        // Of the leader, as known now; nullopt: not at all.
        std::function<std::optional<runtime::Endpoint>()> endpoint;
        FetchLimits limits;
        kafka::BrokerProtocol protocol;
        Throttle& throttle;
        kafka::ClientOptions client = {};  // what connections start from: TLS and login
        ElectionInquiry inquire = nullptr;
    };
    // All references outlive the fetcher.
    Fetcher(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options);
    ~Fetcher();
    Fetcher(const Fetcher&) = delete;
    Fetcher& operator=(const Fetcher&) = delete;

    // From now on, or anew: what kept it waiting is forgotten. It ends when the partition is led by another broker or is gone.
    void follow(const kafka::TopicPartition& id);
    // Stops fetching a partition that another fetcher takes over.
    void release(const kafka::TopicPartition& id);

 private:
    struct Followed {
        Follower core;
        DiskPace pace = {};
        std::int64_t told_stored = -1;  // the stored end that the leader knows
        // What the request under way asks for.
        std::int64_t offset = -1;
        std::int32_t leader_epoch = -1;
        // The log start has been taken from this leader, and the connection has held since.
        bool has_leader_start = false;
        bool asks_range = false;
        bool is_released = false;
        bool awaits_log = false;        // until AppendGate::prepare is true
        bool is_behind = true;          // the leader has committed more
        bool is_listed = false;         // in x_listed
        std::size_t refused_bytes = 0;  // of the records for which the disk had no room
        Instant postponed_until = {};   // its valid entry in x_postponed
        std::unique_ptr<Partition::Watcher> watcher = nullptr;
    };
    using Entry = std::pair<const kafka::TopicPartition, Followed>;

    void pump();
    void pump_at(Instant when);
    void list(Entry& entry);
    // Lists the entry again at that time, or later if many are due.
    void postpone(Entry& entry, Instant until);
    void list_due(Instant now);
    bool awaits_disk();
    // Tells the session what is wanted of the listed partitions.
    void review();
    bool may_report(const Followed& followed) const;
    bool takes_records(Followed& followed, Partition& partition) const;
    void want(Entry& entry, Partition& partition);
    void report();
    // Completes a request for the partitions of the session, and returns its version.
    std::int16_t fill(kafka::FetchRequest& request, LeaderSession& session) const;
    void greet();
    std::int16_t version_for(kafka::ApiKey key, std::int16_t dictated) const;
    void ask(Instant next);
    Partition* followed_partition(const kafka::TopicPartition& id);
    Partition* followed_partition(const Entry& entry);
    void answered(const Result<kafka::FetchResponse>& response);
    // Returns false if the answer for a partition that is still followed had to be dropped.
    bool take(const std::string& topic, const kafka::FetchResponse::Topic::Partition& answer);
    void append(Entry& entry, Partition& partition,
                const kafka::FetchResponse::Topic::Partition& answer);
    // At a restart, Kafka takes its first segment for the log start. Only a later rise is an order.
    bool is_start_doubtful(const Followed& followed) const {
        return x_is_leader_kafka && !followed.has_leader_start;
    }
    void perform(const Follower::Step& step, Entry& entry, Partition& partition);
    void cut_if_permitted(Entry& entry, Partition& partition, const Follower::Cut& cut);
    void truncate(Partition& partition, std::int64_t new_end);
    void ask_range(Entry& entry, bool with_local_start);
    void range_answered(const kafka::TopicPartition& id, std::int32_t leader_epoch,
                        const std::optional<Follower::Range>& range);
    void lost(const std::string& why);

    runtime::Runtime x_runtime;
    ReplicaSet& x_replicas;
    Options x_options;
    std::map<kafka::TopicPartition, Followed> x_followed;
    // Partitions that may have changed since the last request. A request costs nothing for others.
    std::deque<Entry*> x_listed;
    // Partitions that may have stored more than the leader knows. Each pump empties it.
    std::vector<Entry*> x_synced;
    // Partitions outside the session: new ones, and those that pause.
    std::set<std::pair<Instant, kafka::TopicPartition>> x_postponed;
    LeaderSession x_session;
    SuspectFollowers x_suspects{x_replicas};
    std::unique_ptr<kafka::Client> x_client;
    bool x_busy = false;
    bool x_is_leader_kafka = false;
    bool x_leader_takes_reports = false;  // it has said so on this connection
    Backoff x_reconnects;
    const Entry* x_last_appended = nullptr;  // since the last request
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::broker::replica
