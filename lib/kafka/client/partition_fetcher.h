// Reads partitions from their leaders, one fetch at a time and broker, and shows the records in order.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>

#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/record.h"

namespace millrace::kafka {

// The most that one compressed batch may become.
constexpr std::size_t kInflatedBytesMax = 512 << 20;

// Where a partition starts that has no position, or whose position is outside the log.
enum class OffsetReset { earliest, latest, none };

struct FetchOptions {
    std::int32_t min_bytes = 1;
    std::int32_t max_bytes = 50 << 20;
    std::int32_t max_wait_ms = 500;
    std::int32_t partition_bytes = 1 << 20;
    bool committed_only = false;  // leave out what aborted transactions wrote
    OffsetReset reset = OffsetReset::latest;
};

// The loop and the cluster outlive it, and the loop turns no more after its end.
class PartitionFetcher {
 public:
    using Positions = std::map<TopicPartition, std::int64_t>;
    // -1 latest, -2 earliest, as ListOffsets has them; nothing: as options.reset says.
    using Starts = std::map<TopicPartition, std::optional<std::int64_t>>;

    struct Events {
        // False: the record is not taken. The fetcher pauses, and shows it again after resume().
        std::function<bool(const TopicPartition&, TimestampType, const Record&)> on_record;
        // What no retry can mend.
        std::function<void(const Error&)> on_failure;
        // There are partitions, and each is at the offset of stop_at. It may be called repeatedly.
        std::function<void()> on_end = [] {};
        // This position is outside the log, and is replaced as options.reset says.
        std::function<void(const TopicPartition&, std::int64_t)> on_reset = [](const auto&, auto) {
        };
    };

    PartitionFetcher(runtime::Loop& loop, ClusterClient& cluster, FetchOptions options,
                     Events events);

    // Partitions that are added from now on are read only up to these offsets, and not at all
    // without one. It is a failure if none of the remaining records arrives for `patience`.
    void stop_at(Positions ends, Duration patience);
    // Replaces all partitions.
    void assign(Starts starts);
    // Adds partitions that are not read yet.
    void add(const Starts& starts);
    // Stops reading these partitions. The others keep their positions.
    void remove(const std::set<TopicPartition>& partitions);
    // No new fetch starts between a record that was not taken and this call.
    void resume();

    // The next offset of every partition that has one: what a group commits.
    Positions positions() const;
    bool has(const TopicPartition& partition) const { return x_partitions.contains(partition); }

 private:
    class AbortedTransactions;
    struct Partition {
        std::optional<std::int64_t> position;
        std::int64_t wanted = 0;  // to look up when there is no position: -1 or -2
        bool looking_up = false;
        std::int64_t end = INT64_MAX;
        Instant served;  // when it last had records

        void advance(std::int64_t to) { position = std::max(*position, std::min(to, end)); }
    };
    using Response = FetchResponse;
    // The records of a response that were not all taken.
    struct Held {
        TopicPartition of;
        Response::Topic::Partition answer;  // its records point into bytes
        Bytes bytes;
    };

    std::int64_t reset_target() const;
    const TopicPartition* first_unfinished() const;
    void watch_progress(Duration patience);
    void pump_later();
    void pump();
    void look_up(const TopicPartition& partition);
    void looked_up(const TopicPartition& partition, Result<ListOffsetsResponse> response);
    void fetch(BrokerId broker, const std::vector<TopicPartition>& partitions);
    void take(const Result<Response>& response);
    void take_partition(const std::string& topic, const Response::Topic::Partition& partition);
    // The take functions below: false when no more is to be taken.
    bool take_held();
    bool take_records(const TopicPartition& of, Partition& state,
                      const Response::Topic::Partition& partition);
    bool take_batches(const TopicPartition& of, Partition& state, BytesView bytes,
                      AbortedTransactions& aborted);
    bool take_messages(const TopicPartition& of, Partition& state, BytesView set);
    bool take_batch(const TopicPartition& of, Partition& state, const BatchView& batch);
    bool take_record(const TopicPartition& of, Partition& state, TimestampType type,
                     const Record& record);
    void out_of_range(const TopicPartition& of, Partition& state);
    void refresh_later();

    runtime::Loop& x_loop;
    ClusterClient& x_cluster;
    FetchOptions x_options;
    Events x_events;
    std::map<TopicPartition, Partition> x_partitions;
    // At most one response of each broker. Fetching it again would starve the later partitions.
    std::deque<Held> x_held;
    std::set<BrokerId> x_busy;       // brokers with a fetch under way
    std::uint64_t x_assignment = 0;  // answers of an earlier one are thrown away
    std::optional<Positions> x_ends;
    Duration x_stalled{};
    Duration x_refresh_delay{};  // none before the leaders are first looked up
    bool x_paused = false;
    bool x_pump_scheduled = false;
    bool x_refreshing = false;
};

}  // namespace millrace::kafka
