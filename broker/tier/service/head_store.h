// The znodes of tiered storage: the heads of partitions, which change by compare-and-set, and the
// list of topics, which a watch keeps current.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>

#include "broker/cluster/znodes.h"
#include "broker/metadata/zk_records.h"
#include "broker/tier/format/head.h"
#include "broker/tier/format/roll_call.h"
#include "broker/tier/format/store_access.h"
#include "lib/jobs/turns.h"
#include "lib/kafka/ids.h"

namespace millrace::broker::tier {

using bucket::StoreAccess;
using jobs::Future;
using jobs::Job;

struct PartitionKey {
    kafka::TopicPartition id;
    kafka::Uuid topic_id;
};

// All jobs fail with busy while the coordinators do not answer. A write may have happened then.
class HeadStore {
 public:
    // Gets a default head if there is no znode. An error leaves the znode as it is.
    using Edit = std::function<Status(bucket::Head&)>;

    explicit HeadStore(server::Znodes znodes) : x_znodes(std::move(znodes)) {}

    // Begins to follow the topics, if there is a session and they are not followed yet.
    void attach();
    void detach() { x_is_attached = x_knows_topics = false; }
    bool is_attached() const { return x_is_attached; }

    // False until the next two have been read in this session.
    bool knows_topics() const { return x_knows_topics; }
    const std::set<kafka::Uuid>& topics() const { return x_topics; }
    // Those whose deletion the controller has noted.
    const std::set<kafka::Uuid>& deleted_topics() const { return x_deleted_topics; }

    // Nothing if there is no znode. Errors: also invalid_argument (it is damaged), unsupported.
    Job<std::optional<bucket::Head>> read(PartitionKey key);
    Job<bucket::Head> update(PartitionKey key, Edit edit);
    // Errors: also conflict, if the head has another owner.
    Job<> remove(PartitionKey key, bucket::Stamp owner);

    // It has all that any broker had written before the call.
    Job<bucket::Roll> read_roll();
    Job<bucket::Roll> update_roll(std::function<void(bucket::Roll&)> edit);
    // The settings for all brokers as they are stored, which may not be in force here yet.
    Job<controller::ConfigMap> read_defaults();

    // Only the controller can do these two. The first does nothing if one partition has a head.
    Job<> remove_empty_topic(kafka::Uuid id);
    // Removes its heads, and the note of its deletion last.
    Job<> remove_deleted_topic(kafka::Uuid id);

 private:
    void watch();

    server::Znodes x_znodes;
    bool x_is_attached = false;
    bool x_knows_topics = false;
    std::set<kafka::Uuid> x_topics;
    std::set<kafka::Uuid> x_deleted_topics;
    runtime::Life x_life;
};

}  // namespace millrace::broker::tier
