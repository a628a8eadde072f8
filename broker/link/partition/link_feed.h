// What this broker fetches for one link. It finds the leaders of its mirror partitions at the
// source, spreads them over connections, and keeps to the link's rate.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "broker/link/partition/source_fetcher.h"
#include "broker/link/partition/source_metadata.h"
#include "lib/base/backoff.h"

namespace millrace::broker::mirror {

// How a link reaches its source.
struct Source {
    std::vector<runtime::Endpoint> bootstrap;
    kafka::ClientOptions client;  // with the id of the source cluster
    std::int32_t connections = 1;
    std::int64_t bytes_per_second = 0;  // for the whole link; 0 is no limit
    bool follows_log_start = true;
};

class LinkFeed final : SourceFetcher::Owner {
 public:
    // count_partitions gives the number of the link's mirror partitions on all brokers.
    LinkFeed(const runtime::Runtime& runtime, Source source,
             std::function<std::size_t()> count_partitions, std::int64_t& copied_bytes);
    ~LinkFeed() override;
    LinkFeed(const LinkFeed&) = delete;
    LinkFeed& operator=(const LinkFeed&) = delete;

    // The partition stays alive until it is removed.
    void add(MirrorPartition& partition);
    void remove(const kafka::TopicPartition& id);
    bool empty() const { return x_partitions.empty(); }
    // Why the source cannot be reached from this broker, or is slow. It may be empty.
    std::string problem() const;

 private:
    struct Lane {
        runtime::Endpoint broker;
        std::int32_t number = 0;

        auto operator<=>(const Lane&) const = default;
    };
    struct Placed {
        MirrorPartition* partition = nullptr;
        SourceFetcher* fetcher = nullptr;  // null while its leader is not known
        std::int32_t source_epoch = -1;
    };

    void leader_lost(MirrorPartition& partition) override;
    void connection_lost(SourceFetcher& fetcher, const Error& why) override;
    Instant received(std::size_t bytes, std::size_t appended_bytes) override;
    void throttled(Duration time) override;
    std::int32_t response_bytes() const override;

    void refresh_at(Instant when);
    void refresh();
    void take_metadata(const SourceMetadata& metadata);
    void take_failure(const Error& why);
    // Returns whether the partition has a fetcher, or needs none.
    bool place(Placed& placed, const SourceMetadata& metadata);
    static void unplace(Placed& placed);

    runtime::Runtime x_runtime;
    Source x_source;
    std::function<std::size_t()> x_count_partitions;
    std::int64_t& x_copied_bytes;
    std::map<kafka::TopicPartition, Placed> x_partitions;
    std::map<Lane, std::unique_ptr<SourceFetcher>> x_fetchers;
    std::set<const SourceFetcher*> x_lost;  // they are destroyed by the next refresh
    SourceClient x_client;
    bool x_is_refreshing = false;
    Backoff x_backoff;
    Instant x_refresh_at = Instant{Duration::max()};
    Instant x_all_due_at{};  // until then, only topics that lack a leader are asked for
    runtime::TimerId x_timer = runtime::TimerId::none;
    double x_rate = 0;  // this broker's share of the limit
    Instant x_free_at{};
    Instant x_throttled_until{};
    std::string x_problem;
};

}  // namespace millrace::broker::mirror
