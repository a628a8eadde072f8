// A member of a consumer group with the classic protocol: it joins, assigns the partitions when it
// is the leader, and gives up all its partitions in every rebalance.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "lib/kafka/client/group_member.h"

namespace millrace::kafka {

class ClassicMember final : public GroupMember {
 public:
    // A join waits for the other members, so it uses `patient`, which has connections of its own
    // and a long request timeout.
    ClassicMember(runtime::Loop& loop, ClusterClient& cluster, ClusterClient& patient,
                  GroupOptions options, Events events);

    void subscribe(std::vector<std::string> topics) override;

 private:
    void check_partitions();
    void rejoin();
    void join();
    void joined(const Result<JoinGroupResponse>& response);
    void lead(const JoinGroupResponse& response);
    std::map<std::string, Bytes> divide() const;
    std::map<std::string, std::int32_t> partition_counts() const;
    void sync(const std::map<std::string, Bytes>& assignments);
    void synced(const Result<SyncGroupResponse>& response);
    void heartbeat_later();
    void heartbeat();
    void take_heartbeat(const Result<HeartbeatResponse>& response);
    void send_leave(Task then) override;

    ClusterClient& x_patient;
    Assignor x_assignor = Assignor::range;  // the one that the group chose
    bool x_leads = false;
    Subscriptions x_subscriptions;                          // of all, while leading
    std::map<std::string, std::int32_t> x_assigned_counts;  // partitions when assigned
};

}  // namespace millrace::kafka
