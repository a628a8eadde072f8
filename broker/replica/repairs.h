// Repairs the damaged segments of this broker from other replicas in sync or from the bucket, one at
// a time. A leader also gives up its leadership if the other replica has the first damaged batch.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "broker/replica/damage_notices.h"
#include "broker/replica/hand_over.h"
#include "broker/replica/replica_set.h"
#include "lib/base/backoff.h"
#include "lib/kafka/client/client.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::replica {

class Repairs {
 public:
    struct Options {
        std::int32_t broker_id = -1;
        // The address of a live broker.
        std::function<std::optional<runtime::Endpoint>(std::int32_t broker_id)> endpoint;
        // Makes the controller send LeaderAndIsr for the partitions of this broker.
        std::function<void()> notify_controller;
        kafka::ClientOptions client = {};  // TLS and authentication
    };
    // All references outlive it.
    Repairs(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options);
    ~Repairs();
    Repairs(const Repairs&) = delete;
    Repairs& operator=(const Repairs&) = delete;

 private:
    using SegmentId = std::pair<kafka::TopicPartition, std::int64_t>;  // with the base offset
    struct Tries {
        Instant next{};
        std::size_t count = 0;     // chooses the other replica
        Backoff copies{2s, 600s};  // a copy that fails may have written a whole segment
        bool has_failed = false;
        bool has_handed_over = false;
    };
    struct Attempt {
        kafka::TopicPartition partition;
        log::SegmentDamage damage;
        std::string source;                     // such as "broker 2"
        std::unique_ptr<kafka::Client> client;  // null if the source is the bucket
        bool is_copying = false;
        std::int64_t log_end = 0;  // when the copy began
    };

    void look();
    std::unique_ptr<kafka::Client> connect(const runtime::Endpoint& endpoint) const;
    void begin(const Partition& partition, const log::SegmentDamage& damage, Tries& tries);
    Partition* repaired_partition();
    void fetch(std::int64_t offset, log::RepairJob::Fetched then);
    void fetch_from_bucket(std::int64_t offset, log::RepairJob::Fetched then);
    void probed(const Result<Bytes>& batches);
    void end(const Status& status);

    runtime::Runtime x_runtime;
    ReplicaSet& x_replicas;
    Options x_options;
    std::map<runtime::ThreadGroup, runtime::DiskLane> x_lanes;  // one for each log directory
    HandOver x_hand_over;
    DamageNotices x_notices;
    std::map<SegmentId, Tries> x_damaged;
    std::optional<Attempt> x_attempt;
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::shared_ptr<bool> x_alive = std::make_shared<bool>(true);
};

}  // namespace millrace::broker::replica
