// Fetches of a consumer without a fetch session, which name all of its partitions each time, as
// those of librdkafka do. A partition that the consumer has read to its end is answered from memory
// until it changes, as if it rested in a session.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "broker/api/records/fetch_reader.h"

namespace millrace::broker::api {

// Calls back at each change of a partition that is not being read.
struct RestingWatch {
    RestingWatch(replica::Partition& partition, const std::function<void()>& wake)
        : log_end(partition, replica::News::log_end, wake),
          high_watermark(partition, replica::News::high_watermark, wake) {}

    replica::Partition::Watcher log_end;
    replica::Partition::Watcher high_watermark;
};

class FullFetch;

// What a connection keeps between such fetches. It has only partitions that exist, and that the
// latest fetch has named.
class IdlePartitions {
 public:
    // The limit for all connections of the process. Each takes about 400 bytes.
    static constexpr std::size_t kTotalMax = 100'000;

    IdlePartitions() = default;
    ~IdlePartitions() { set_count(0); }
    IdlePartitions(const IdlePartitions&) = delete;
    IdlePartitions& operator=(const IdlePartitions&) = delete;

    static std::size_t total();

 private:
    friend class FullFetch;

    void set_count(std::size_t count);

    struct Known {
        AskedPartition asked;
        std::int64_t high_watermark = 0;
        std::int64_t last_stable_offset = 0;
        std::int64_t log_start_offset = 0;
        Instant read_at{};
        replica::Partition* partition = nullptr;  // null once it has changed
        const AskedTopic* topic = nullptr;        // in the request of the fetch with this number
        std::uint64_t fetch_number = 0;
        std::unique_ptr<RestingWatch> watch = nullptr;
    };

    // The version, the isolation level and the rack, on which the answers depend.
    std::tuple<std::int16_t, std::int8_t, std::string> x_terms;
    std::map<std::string, std::unordered_map<std::int32_t, Known>, std::less<>> x_topics;
    std::size_t x_count = 0;
    std::uint64_t x_fetch_number = 0;
    FullFetch* x_fetch = nullptr;  // the one under way
};

class FullFetch {
 public:
    // Fewer partitions are read each time.
    static constexpr std::size_t kPartitionsMin = 16;

    // Returns null unless the request gains from it, and no other fetch of the connection is under
    // way. The request must name each partition once. on_woken gets each partition that changes
    // after name_awake has left it out.
    static std::unique_ptr<FullFetch> begin(std::shared_ptr<IdlePartitions> idle,
                                            kafka::FetchRequest& request, std::int16_t version,
                                            std::function<void(AskedTopic)> on_woken);
    FullFetch(std::shared_ptr<IdlePartitions> idle, std::vector<AskedTopic> topics,
              std::function<void(AskedTopic)> on_woken);
    ~FullFetch() { x_idle->x_fetch = nullptr; }
    FullFetch(const FullFetch&) = delete;
    FullFetch& operator=(const FullFetch&) = delete;

    // Returns the partitions that have to be read. They include those that were last read before
    // `read_since`, and all of a topic that the client may no longer read.
    std::vector<AskedTopic> name_awake(const FetchReader& reader, Instant read_since);
    bool has_resting() const { return x_resting > 0; }
    // Completes the response of an attempt that has read those partitions in this turn.
    void answer(FetchAttempt& attempt, Instant now);

 private:
    using Known = IdlePartitions::Known;
    using PartitionResponse = kafka::FetchResponse::Topic::Partition;

    // One partition of the request.
    struct Place {
        Known* known = nullptr;
        bool rests = false;
    };

    void remember(const AskedTopic& topic, const AskedPartition& asked,
                  const PartitionResponse& answer, replica::Partition& partition, Instant now);
    void forget_unnamed();

    std::shared_ptr<IdlePartitions> x_idle;
    std::vector<AskedTopic> x_topics;
    std::function<void(AskedTopic)> x_on_woken;
    std::vector<Place> x_places;
    std::size_t x_named = 0;  // how many of the known partitions the request has
    std::size_t x_resting = 0;
};

// The name of the topic, or the bytes of its id.
std::string_view key_of(const AskedTopic& topic);

}  // namespace millrace::broker::api
