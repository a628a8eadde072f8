// A member of a consumer group with the consumer protocol (KIP-848). The coordinator assigns the
// partitions, and the member keeps reading those that it does not lose.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "lib/kafka/client/group_member.h"

namespace millrace::kafka {

class ConsumerMember final : public GroupMember {
 public:
    ConsumerMember(runtime::Loop& loop, ClusterClient& cluster, GroupOptions options,
                   Events events);

    void subscribe(std::vector<std::string> topics) override;

 private:
    ConsumerGroupHeartbeatRequest request_with(std::int32_t epoch) const;
    void heartbeat_after(Duration delay);
    void heartbeat();
    void take_heartbeat(const Result<ConsumerGroupHeartbeatResponse>& response);
    void reconcile();
    bool revoke_lost();
    void send_leave(Task then) override;

    std::set<TopicIdPartition> x_target;  // the last assignment that the coordinator sent
    // What the member reports as its own. A revoked partition stays until its offset is committed.
    std::map<TopicIdPartition, TopicPartition> x_owned;
    runtime::TimerId x_timer = runtime::TimerId::none;
    bool x_is_in_flight = false;
    bool x_has_news = false;  // the next heartbeat does not wait for the interval
    bool x_is_reconciling = false;
};

}  // namespace millrace::kafka
