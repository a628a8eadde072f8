// Fetches some mirror partitions from one broker of the source, as a consumer, over one connection
// and with one request at a time. It ends with its connection.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <set>

#include "broker/link/partition/mirror_partition.h"
#include "broker/replica/leader_session.h"
#include "lib/runtime/runtime.h"

namespace millrace::broker::mirror {

class SourceFetcher {
 public:
    // The callbacks may run at any time, and must not destroy the fetcher at once.
    class Owner {
     public:
        virtual ~Owner() = default;
        // The partition has been removed, because this broker of the source does not lead it.
        virtual void leader_lost(MirrorPartition& partition) = 0;
        // Nothing more is fetched.
        virtual void connection_lost(SourceFetcher& fetcher, const Error& why) = 0;
        // Returns when the link's rate allows the next request.
        virtual Instant received(std::size_t bytes, std::size_t appended_bytes) = 0;
        virtual void throttled(Duration time) = 0;
        virtual std::int32_t response_bytes() const = 0;
    };

    // The references outlive the fetcher.
    SourceFetcher(const runtime::Runtime& runtime, Owner& owner, runtime::Endpoint source,
                  kafka::ClientOptions options, bool follows_log_start);
    ~SourceFetcher();
    SourceFetcher(const SourceFetcher&) = delete;
    SourceFetcher& operator=(const SourceFetcher&) = delete;

    // The partition stays alive until it is removed.
    void add(MirrorPartition& partition, std::int32_t source_epoch);
    void remove(const kafka::TopicPartition& id);
    bool empty() const { return x_fetched.empty(); }

 private:
    struct Fetched {
        MirrorPartition* partition = nullptr;
        std::int32_t source_epoch = -1;
        std::optional<Copy::Position> asked = std::nullopt;  // as the session has it
        bool is_listed = false;
    };
    using Entry = std::pair<const kafka::TopicPartition, Fetched>;

    void list(Entry& entry);
    void pump_at(Instant when);
    void pump();
    void review(Entry& entry);
    void fetch();
    void answered(const kafka::FetchResponse& response, Moment asked_at);
    // Returns false if the answer had to be dropped.
    bool take(Entry& entry, const MirrorPartition::Response& answer, Moment asked_at,
              std::size_t& appended_bytes);
    void take_error(Entry& entry, kafka::ErrorCode error);
    void ask_ranges();
    void ask_epoch_ends();
    void lose(const Error& why);

    runtime::Loop& x_loop;
    Owner& x_owner;
    bool x_follows_log_start;
    std::map<kafka::TopicPartition, Fetched> x_fetched;
    // Partitions that may have changed since the last request. A request costs nothing for others.
    std::deque<kafka::TopicPartition> x_listed;
    std::set<std::pair<Instant, kafka::TopicPartition>> x_postponed;
    std::set<kafka::TopicPartition> x_returning;  // they will be back in the session in a moment
    std::set<kafka::TopicPartition> x_out_of_range;
    std::set<kafka::TopicPartition> x_added;  // since the last request
    replica::LeaderSession x_session;
    bool x_must_restart = false;  // the next request begins a new session
    std::int16_t x_version = -1;  // of Fetch; -1 until the connection is ready
    std::int32_t x_response_bytes = 0;
    Moment x_answered_at;  // when the last request that was answered had been sent
    Instant x_not_before{};
    bool x_is_busy = true;
    runtime::TimerId x_timer = runtime::TimerId::none;
    kafka::Client x_client;
};

}  // namespace millrace::broker::mirror
