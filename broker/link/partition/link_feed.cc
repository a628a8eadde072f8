#include "broker/link/partition/link_feed.h"

#include <algorithm>
#include <utility>

#include "lib/base/limited_log.h"
#include "lib/wire/crc32c.h"

namespace millrace::broker::mirror {
namespace {

constexpr Duration kRefreshPauseMax = 1s;
// A leader that is cut off from its controller goes on answering, without the later records.
constexpr Duration kRefreshInterval = 10s;
constexpr Duration kThrottleShownFor = 5s;
// What the connections of one link ask for at one time, in all and each.
constexpr std::int64_t kAskedBytesMax = 32 << 20;
constexpr std::int64_t kResponseBytesMax = 8 << 20;
constexpr std::int64_t kResponseBytesMin = 64 << 10;
constexpr std::int64_t kLimitedResponseBytesMin = 4 << 10;
constexpr double kLimitedResponseSeconds = 0.25;

}  // namespace

LinkFeed::LinkFeed(const runtime::Runtime& runtime, Source source,
                   std::function<std::size_t()> count_partitions, std::int64_t& copied_bytes)
    : x_runtime(runtime),
      x_source(std::move(source)),
      x_count_partitions(std::move(count_partitions)),
      x_copied_bytes(copied_bytes),
      x_client(runtime, x_source.bootstrap, x_source.client),
      x_backoff(10ms, kRefreshPauseMax) {}

LinkFeed::~LinkFeed() {
    x_runtime.loop.cancel(x_timer);
}

void LinkFeed::add(MirrorPartition& partition) {
    if (x_partitions.try_emplace(partition.id(), &partition).second) {
        refresh_at(x_backoff.until());
    }
}

void LinkFeed::remove(const kafka::TopicPartition& id) {
    if (const auto found = x_partitions.find(id); found != x_partitions.end()) {
        unplace(found->second);
        x_partitions.erase(found);
    }
}

void LinkFeed::unplace(Placed& placed) {
    if (SourceFetcher* fetcher = std::exchange(placed.fetcher, nullptr)) {
        fetcher->remove(placed.partition->id());
    }
}

void LinkFeed::leader_lost(MirrorPartition& partition) {
    x_partitions.at(partition.id()).fetcher = nullptr;
    refresh_at(x_backoff.until());
}

void LinkFeed::connection_lost(SourceFetcher& fetcher, const Error& why) {
    log_limited(LogLevel::info, "link", x_runtime.loop.now(), "{}", why.message);
    for (auto& [id, placed] : x_partitions) {
        if (placed.fetcher == &fetcher) {
            unplace(placed);
            placed.partition->set_problem(why.message);
        }
    }
    x_lost.insert(&fetcher);
    refresh_at(x_backoff.until());
}

Instant LinkFeed::received(std::size_t bytes, std::size_t appended_bytes) {
    x_copied_bytes += static_cast<std::int64_t>(appended_bytes);
    if (x_rate > 0) {
        const std::chrono::duration<double> time(static_cast<double>(bytes) / x_rate);
        x_free_at =
            std::max(x_free_at, x_runtime.loop.now()) + std::chrono::duration_cast<Duration>(time);
    }
    return x_free_at;
}

void LinkFeed::throttled(Duration time) {
    x_throttled_until = x_runtime.loop.now() + time + kThrottleShownFor;
}

std::string LinkFeed::problem() const {
    return x_problem.empty() && x_runtime.loop.now() < x_throttled_until
               ? "the source throttles the link; raise the quota of its user or client id there"
               : x_problem;
}

std::int32_t LinkFeed::response_bytes() const {
    const std::int64_t lanes = std::max<std::int64_t>(std::ssize(x_fetchers), 1);
    const std::int64_t bytes =
        std::clamp(kAskedBytesMax / lanes, kResponseBytesMin, kResponseBytesMax);
    const auto limited = static_cast<std::int64_t>(x_rate * kLimitedResponseSeconds) / lanes;
    return static_cast<std::int32_t>(
        x_rate > 0 ? std::clamp(limited, kLimitedResponseBytesMin, bytes) : bytes);
}

void LinkFeed::refresh_at(Instant when) {
    if (when >= x_refresh_at) {
        return;
    }
    x_refresh_at = when;
    x_runtime.loop.cancel(x_timer);
    if (!x_is_refreshing) {
        x_timer = x_runtime.loop.run_at(when, [this] { refresh(); });
    }
}

// The pause grows while refreshes follow each other, and starts anew after a quiet time.
void LinkFeed::refresh() {
    const Instant now = x_runtime.loop.now();
    if (now > x_backoff.until() + kRefreshPauseMax) {
        x_backoff.succeeded();
    }
    x_backoff.failed(now);
    const bool asks_all = now >= x_all_due_at;
    if (asks_all) {
        x_all_due_at = now + kRefreshInterval;
    }
    x_refresh_at = x_all_due_at;
    x_is_refreshing = true;
    std::vector<std::string> topics;
    for (const auto& [id, placed] : x_partitions) {
        if ((asks_all || placed.fetcher == nullptr) &&
            (topics.empty() || topics.back() != id.topic)) {
            topics.push_back(id.topic);
        }
    }
    x_client.ask_metadata(std::move(topics), [this](const Result<SourceMetadata>& metadata) {
        std::erase_if(x_fetchers, [this](const auto& entry) {
            return x_lost.contains(entry.second.get()) || entry.second->empty();
        });
        x_lost.clear();
        metadata ? take_metadata(*metadata) : take_failure(metadata.error());
        x_is_refreshing = false;
        refresh_at(std::exchange(x_refresh_at, Instant{Duration::max()}));
    });
}

void LinkFeed::take_failure(const Error& why) {
    x_problem = why.message;
    for (auto& [id, placed] : x_partitions) {
        if (placed.fetcher == nullptr) {
            placed.partition->set_source_stop(why.code == Errc::conflict ? StopCause::other_cluster
                                                                         : StopCause::none);
            placed.partition->set_problem(why.message);
        }
    }
    refresh_at(x_runtime.loop.now() + kRefreshPauseMax);
}

void LinkFeed::take_metadata(const SourceMetadata& metadata) {
    x_problem.clear();
    if (x_source.bytes_per_second > 0) {
        x_rate = static_cast<double>(x_source.bytes_per_second) *
                 static_cast<double>(x_partitions.size()) /
                 static_cast<double>(std::max({x_count_partitions(), x_partitions.size(), 1UZ}));
    }
    for (auto& [id, placed] : x_partitions) {
        if (!place(placed, metadata)) {
            refresh_at(x_backoff.until());
        }
    }
}

// A fetch by topic id finds a deletion out itself, so a broker with old metadata stops nothing
// that works.
bool LinkFeed::place(Placed& placed, const SourceMetadata& metadata) {
    MirrorPartition& partition = *placed.partition;
    const SourceLeader leader =
        metadata.leader_of(partition.id(), partition.record().source_topic_id);
    if (leader.stop != StopCause::none && (leader.stop == StopCause::topic_replaced ||
                                           partition.record().source_topic_id.is_zero())) {
        unplace(placed);
    }
    if (placed.fetcher != nullptr && (!leader.address || leader.epoch <= placed.source_epoch)) {
        return true;
    }
    unplace(placed);
    partition.set_source_stop(leader.stop);
    if (!leader.address) {
        partition.set_problem(leader.problem);
        return false;
    }
    if (!partition.accepts_source_epoch(leader.epoch)) {
        return false;
    }
    // Neighboring partitions often have different leaders, so their numbers are mixed first.
    const std::uint32_t mixed =
        wire::crc32c(as_bytes(partition.id().topic)) +
        static_cast<std::uint32_t>(partition.id().partition.value()) * 0x9E3779B9U;
    const Lane lane{*leader.address,
                    static_cast<std::int32_t>(std::int64_t{mixed} * x_source.connections >> 32)};
    std::unique_ptr<SourceFetcher>& fetcher = x_fetchers[lane];
    if (fetcher == nullptr) {
        fetcher =
            std::make_unique<SourceFetcher>(x_runtime, static_cast<Owner&>(*this), lane.broker,
                                            x_source.client, x_source.follows_log_start);
    }
    placed.fetcher = fetcher.get();
    placed.source_epoch = leader.epoch;
    fetcher->add(partition, leader.epoch);
    return true;
}

}  // namespace millrace::broker::mirror
