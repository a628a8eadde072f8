// Decides when the suspect logs that one fetcher follows have caught up. A leader's high watermark
// is low after a crash, and cannot pass a member of the ISR. So a member is trusted only when it has
// stored its leader's log up to the end, for which the leader is asked.
#pragma once

#include <map>

#include "broker/replica/replica_set.h"
#include "lib/kafka/client/client.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/runtime/life.h"

namespace millrace::broker::replica {

class SuspectFollowers {
 public:
    explicit SuspectFollowers(ReplicaSet& replicas) : x_replicas(replicas) {}

    // The log has accepted an answer of its leader.
    void fetched(Partition& partition);
    // The log is about to be truncated. The leader of a mirror may have cut its own log.
    void forget(const kafka::TopicPartition& id) { x_members.erase(id); }
    // Call this before each fetch. It asks for all unknown ends with one ListOffsets request.
    void ask_for_ends(kafka::Client& leader, std::int16_t version);
    // Call this after syncs, and after changes of the followed partitions.
    void trust_complete_logs();

 private:
    struct Member {
        std::int32_t leader_epoch = -1;
        std::int64_t needed_end = log::kNoLimit;
    };

    void answered(const Result<kafka::ListOffsetsResponse>& response);

    ReplicaSet& x_replicas;
    std::map<kafka::TopicPartition, Member> x_members;
    Instant x_asks_from;  // the end of the pause after an error
    runtime::Life x_life;
};

}  // namespace millrace::broker::replica
