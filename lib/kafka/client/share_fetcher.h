// Acquires records from the leaders of a share group's partitions and acknowledges them (KIP-932).
// It keeps one share session with each leader, and one request at a time in each session.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/kafka/client/acknowledgements.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/client/partition_fetcher.h"

namespace millrace::kafka {

struct ShareOptions {
    std::string group;
    std::int32_t max_records = 500;
    bool is_limit_exact = false;  // otherwise the broker rounds max_records up to a whole batch
};

// The loop and the cluster outlive it, and the loop turns no more after its end.
class ShareFetcher {
 public:
    struct Events {
        // Gets a record with its delivery count. Returning nothing leaves the record
        // unacknowledged and stops all fetching.
        std::function<std::optional<AcknowledgeType>(const TopicPartition&, TimestampType,
                                                     const Record&, std::int16_t)>
            on_record;
        // Runs before the records of a response are acknowledged. Returning false leaves them
        // unacknowledged and stops all fetching.
        std::function<bool()> on_records_end;
        // Acknowledgements were refused or lost, so that their records may be delivered again.
        std::function<void(const std::string& why)> on_unacknowledged;
        // An error that no retry can fix.
        std::function<void(const Error&)> on_failure;
    };

    // Of `fetch`, only the sizes and the time to wait count.
    ShareFetcher(runtime::Loop& loop, ClusterClient& cluster, ShareOptions options,
                 FetchOptions fetch, Events events);

    const std::string& member_id() const { return x_member_id; }
    // Replaces the partitions. They belong to these topics, whose metadata is looked up by name.
    void assign(std::vector<std::string> topics, std::set<TopicIdPartition> partitions);
    // No more records are delivered or acquired. Those that were delivered are still acknowledged.
    void stop() { x_is_stopped = true; }
    // Sends the last acknowledgements and closes the sessions, which releases all other records.
    void close(runtime::Task then);

 private:
    using Batches = std::map<TopicIdPartition, std::vector<AcknowledgementBatch>>;
    struct Session {
        std::int32_t epoch = 0;  // of the next request; 0: the session is not open
        bool is_busy = false;
        bool has_failed = false;                // no fetch starts before the metadata is refreshed
        std::set<TopicIdPartition> partitions;  // as the broker knows them
        Batches unsent;
    };

    void pump_later();
    void pump();
    void fetch(BrokerId broker, Client& client, const std::set<TopicIdPartition>& wanted);
    void acknowledge(BrokerId broker, Client& client, bool closes);
    template <class Response>
    bool end_request(BrokerId broker, const Result<Response>& response, bool had_batches);
    void take(Session& session, const ShareFetchResponse& response);
    Status read(const TopicPartition& of, BytesView records, Acknowledgements& acknowledgements);
    void deliver(const TopicPartition& of, TimestampType type, const Record& record,
                 Acknowledgements& acknowledgements);
    void check_acknowledged(std::int16_t code, const std::optional<std::string>& message);
    void handle_error(Session& session, const Error& error, bool is_final);
    void refresh_later();

    runtime::Loop& x_loop;
    ClusterClient& x_cluster;
    ShareOptions x_options;
    FetchOptions x_fetch;
    Events x_events;
    std::string x_member_id;
    std::vector<std::string> x_topics;
    std::set<TopicIdPartition> x_partitions;
    std::map<BrokerId, Session> x_sessions;
    runtime::Task x_on_closed;
    bool x_is_stopped = false;
    bool x_is_pump_scheduled = false;
    bool x_is_refreshing = false;
};

}  // namespace millrace::kafka
