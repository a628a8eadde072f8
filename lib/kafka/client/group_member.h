// One member of a consumer group: what both protocols share. It reads the committed offsets of the
// partitions that it gains, commits positions, and leaves.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/kafka/client/assignors.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/client/partition_fetcher.h"

namespace millrace::kafka {

enum class GroupProtocol { classic, consumer };

struct GroupOptions {
    std::string group;
    GroupProtocol protocol = GroupProtocol::classic;
    // The id of a static member, which keeps its partitions when it leaves.
    std::optional<std::string> instance;
    std::int32_t rebalance_timeout_ms = 300'000;
    bool auto_commit = true;
    std::optional<Duration> commit_interval = 5s;  // absent: when commit_soon() asks for it

    // For the classic protocol. With the consumer protocol the broker decides these.
    std::vector<Assignor> assignors = {Assignor::range};  // by preference; never empty
    std::int32_t session_timeout_ms = 45'000;
    Duration heartbeat_interval = 3s;

    // For the consumer protocol: the name of an assignor of the broker.
    std::optional<std::string> remote_assignor;
};

// The loop and the cluster outlive it, and the loop turns no more after its end.
class GroupMember {
 public:
    struct Events {
        // Partitions that the member gains, with their committed offsets where there are any.
        std::function<void(const PartitionFetcher::Starts&)> on_assigned;
        // These partitions may not be read any more.
        std::function<void(const std::set<TopicPartition>&)> on_revoked;
        std::function<PartitionFetcher::Positions()> positions;
        // unsupported: the brokers do not offer the member's protocol.
        std::function<void(const Error&)> on_failure;
        // A commit has been answered or given up.
        std::function<void(const PartitionFetcher::Positions&, const Status&)> on_committed;
        // Asked before partitions are given up. True: records that were read cannot be committed
        // yet. The member then asks again at its next heartbeat.
        std::function<bool()> defers_revocation = [] { return false; };
    };

    virtual ~GroupMember() = default;
    GroupMember(const GroupMember&) = delete;
    GroupMember& operator=(const GroupMember&) = delete;

    // Joins with these topics, or changes the subscription. To be called now and then, also with the
    // same topics, so that new partitions are noticed.
    virtual void subscribe(std::vector<std::string> topics) = 0;
    // Commits the positions now, or after the commit that an earlier call has in flight.
    void commit_soon();
    // Commits, leaves, calls back.
    void leave(runtime::Task then);
    const std::set<TopicPartition>& partitions() const { return x_reading; }

 protected:
    enum class State { outside, joining, member, left };
    using Task = runtime::Task;

    GroupMember(runtime::Loop& loop, ClusterClient& cluster, GroupOptions options, Events events);

    virtual void send_leave(Task then) = 0;

    CoordinatorOf coordinator() const;
    // Fetches the committed offsets of the partitions, and passes them to on_assigned.
    void take_over(const Assignment& gained);
    void commit_later();
    void commit(Task then);
    void fail_with(ErrorCode code, const std::optional<std::string>& message = std::nullopt);

    runtime::Loop& x_loop;
    ClusterClient& x_cluster;
    GroupOptions x_options;
    Events x_events;
    State x_state = State::outside;
    std::uint64_t x_round = 0;  // responses and timers of an earlier join are ignored
    std::vector<std::string> x_topics;
    std::string x_member_id;
    std::int32_t x_generation = -1;      // the member epoch, with the consumer protocol
    std::set<TopicPartition> x_reading;  // passed to on_assigned and not revoked since

 private:
    void send_commit(const PartitionFetcher::Positions& positions, Task then);
    void offsets_fetched(const Result<OffsetFetchResponse>& response);

    bool x_committing = false;  // for commit_soon()
    bool x_commit_wanted = false;
};

}  // namespace millrace::kafka
