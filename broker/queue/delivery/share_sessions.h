// The share sessions of one broker: for each member of a share group, the partitions that it
// fetches from here and the epoch of its next request.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "broker/queue/delivery/queue.h"

namespace millrace::broker::queue {

struct SessionPartition {
    std::optional<Subscription> subscription;  // absent while it cannot be served here
    // The next response names the partition even if it has no records for it.
    bool must_answer = true;
    kafka::ErrorCode last_error = kafka::ErrorCode::none;  // that a response has carried
};

struct ShareSession {
    std::shared_ptr<const std::string> group;
    Member member;
    std::int32_t epoch = 1;
    std::shared_ptr<Waiter> waiter;  // the ShareFetch request that waits, if any
    std::map<PartitionId, SessionPartition> partitions;
    std::optional<PartitionId> last_served;  // the next fetch begins behind it
    const void* connection = nullptr;
};

class ShareSessions {
 public:
    static constexpr std::int32_t kOpeningEpoch = 0;
    static constexpr std::int32_t kClosingEpoch = -1;
    static constexpr std::size_t kPartitionsOfSessionMax = 20'000;
    static constexpr std::size_t kPartitionsMax = 500'000;

    struct Found {
        ShareSession* session = nullptr;
        Refusal refusal = {};
    };
    // Replaces the member's session, if it has one. The member keeps its locks.
    Found open(const std::string& group, const std::string& member, const void* connection,
               std::size_t sessions_max);
    // Checks the epoch of a later request and counts it. A request that waits is interrupted.
    Found resume(const std::string& group, const std::string& member, std::int32_t epoch);
    // Returns false if the session has too many partitions afterwards, and has to be closed.
    bool update(ShareSession& session, std::span<const PartitionId> added,
                std::span<const PartitionId> forgotten);
    void erase(ShareSession& session);
    void clear();

    // One of the sessions that were opened on the connection; null if there is none.
    ShareSession* find_opened_on(const void* connection) const;

    std::size_t size() const { return x_sessions.size(); }
    std::size_t partitions() const { return x_partitions; }

 private:
    using Key = std::pair<std::string_view, std::string_view>;  // the session owns the strings

    std::map<Key, ShareSession> x_sessions;
    std::map<std::pair<const void*, Key>, ShareSession*> x_by_connection;
    std::size_t x_partitions = 0;
};

}  // namespace millrace::broker::queue
