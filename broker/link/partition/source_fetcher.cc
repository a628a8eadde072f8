#include "broker/link/partition/source_fetcher.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/link/partition/source_offsets.h"

namespace millrace::broker::mirror {
namespace {

using kafka::ErrorCode;

constexpr std::int16_t kSourceFetchMin = 10;  // Kafka 2.1, the first release with zstd
constexpr std::int16_t kLastEpochFrom = 12;
constexpr std::int16_t kSourceFetchByNameMax = 12;
constexpr Duration kSourceWaitMax = 500ms;
constexpr Duration kReturningWait = 5ms;
constexpr Duration kSourceThrottleMax = 60s;
// So many partitions are looked at for one request, which keeps the turns short on both sides.
constexpr std::size_t kReviewedMax = 2'000;

bool means_other_leader(ErrorCode error) {
    using enum ErrorCode;
    return error == not_leader_or_follower || error == fenced_leader_epoch ||
           error == unknown_leader_epoch || error == unknown_topic_or_partition ||
           error == unknown_topic_id || error == inconsistent_topic_id ||
           error == kafka_storage_error || error == leader_not_available ||
           error == replica_not_available;
}

kafka::ClientOptions for_fetching(kafka::ClientOptions options) {
    options.fetches_for_replica = true;
    return options;
}

}  // namespace

SourceFetcher::SourceFetcher(const runtime::Runtime& runtime, Owner& owner,
                             runtime::Endpoint source, kafka::ClientOptions options,
                             bool follows_log_start)
    : x_loop(runtime.loop),
      x_owner(owner),
      x_follows_log_start(follows_log_start),
      x_client(runtime.loop, runtime.network, std::move(source), for_fetching(std::move(options))) {
    x_client.when_ready([this](const Status& ready) {
        const auto offered = x_client.offered(kafka::ApiKey::fetch);
        if (!ready || !x_client.connected()) {
            lose(ready ? Error{Errc::connection_lost, "it closed the connection"} : ready.error());
        } else if (!offered || offered->greatest < kSourceFetchMin) {
            lose({Errc::unsupported, "a link needs Kafka 2.1 or later at the source"});
        } else {
            x_version = std::min(offered->greatest, kafka::kDefaultMaxVersion<kafka::FetchRequest>);
            x_is_busy = false;
            pump();
        }
    });
}

SourceFetcher::~SourceFetcher() {
    x_loop.cancel(x_timer);
    for (auto& [id, fetched] : x_fetched) {
        fetched.partition->detach();
    }
}

void SourceFetcher::add(MirrorPartition& partition, std::int32_t source_epoch) {
    Entry& entry =
        *x_fetched.insert_or_assign(partition.id(), Fetched{&partition, source_epoch}).first;
    const auto on_change = [this, &entry] {
        list(entry);
        if (!x_is_busy) {
            pump_at(x_loop.now());
        }
    };
    x_added.insert(partition.id());
    partition.attach(on_change, x_follows_log_start);
    on_change();
}

void SourceFetcher::remove(const kafka::TopicPartition& id) {
    if (const auto entry = x_fetched.extract(id)) {
        entry.mapped().partition->detach();
        x_session.want(entry.key(), std::nullopt);
        x_returning.erase(entry.key());
        x_out_of_range.erase(entry.key());
        x_added.erase(entry.key());
    }
}

void SourceFetcher::list(Entry& entry) {
    if (!std::exchange(entry.second.is_listed, true)) {
        x_listed.push_back(entry.first);
    }
}

void SourceFetcher::pump_at(Instant when) {
    x_loop.cancel(x_timer);
    x_timer = x_loop.run_at(when, [this] { pump(); });
}

void SourceFetcher::review(Entry& entry) {
    auto& [id, fetched] = entry;
    fetched.is_listed = false;
    const MirrorPartition::Wish wish = fetched.partition->wish();
    if (wish.retry_at) {
        x_postponed.emplace(*wish.retry_at, id);
    }
    if (wish.is_brief) {
        x_returning.insert(id);
    } else {
        x_returning.erase(id);
    }
    // A session is silent about a partition that it takes for unchanged.
    x_must_restart |= wish.position && !fetched.asked && x_session.knows(id);
    fetched.asked = wish.position;
    if (!wish.position) {
        fetched.partition->follow_clock(nullptr);
        x_session.want(id, std::nullopt);
        return;
    }
    replica::LeaderSession::Wanted wanted{.topic_id = fetched.partition->record().source_topic_id};
    wanted.position.partition = id.partition.value();
    wanted.position.current_leader_epoch = fetched.source_epoch;
    wanted.position.fetch_offset = wish.position->offset;
    wanted.position.last_fetched_epoch =
        x_version >= kLastEpochFrom ? wish.position->last_epoch : -1;
    wanted.position.partition_max_bytes = x_response_bytes;
    x_session.want(id, wanted);
}

void SourceFetcher::pump() {
    if (x_is_busy) {
        return;
    }
    const Instant now = x_loop.now();
    if (!x_client.connected()) {
        lose({Errc::connection_lost, "it closed the connection"});
        return;
    }
    if (now < x_not_before) {
        pump_at(x_not_before);
        return;
    }
    if (!x_out_of_range.empty()) {
        ask_ranges();
        return;
    }
    if (x_version < kLastEpochFrom && !x_added.empty()) {
        ask_epoch_ends();
        return;
    }
    x_added.clear();
    x_response_bytes = x_owner.response_bytes();
    while (!x_postponed.empty() && x_postponed.begin()->first <= now) {
        const auto found = x_fetched.find(x_postponed.extract(x_postponed.begin()).value().second);
        if (found != x_fetched.end() && !found->second.asked) {
            list(*found);
        }
    }
    for (std::size_t left = std::min(x_listed.size(), kReviewedMax); left > 0; --left) {
        const auto found = x_fetched.find(x_listed.front());
        x_listed.pop_front();
        if (found != x_fetched.end()) {
            review(*found);
        }
    }
    if (!x_session.wants_nothing()) {
        fetch();
    } else if (!x_listed.empty() || !x_postponed.empty()) {
        pump_at(x_listed.empty() ? x_postponed.begin()->first : now);
    }
}

void SourceFetcher::fetch() {
    Duration wait = x_returning.empty() && x_listed.empty() ? kSourceWaitMax : kReturningWait;
    if (!x_postponed.empty()) {
        wait = std::clamp<Duration>(x_postponed.begin()->first - x_loop.now(), 1ms, wait);
    }
    const std::int16_t version =
        x_session.has_ids() ? x_version : std::min(x_version, kSourceFetchByNameMax);
    kafka::FetchRequest request;
    request.max_wait_ms = static_cast<std::int32_t>(to_millis(wait));
    request.min_bytes = 1;
    request.max_bytes = x_response_bytes;
    if (std::exchange(x_must_restart, false)) {
        x_session.lost();
    }
    x_session.ask(version > kSourceFetchByNameMax, request);
    x_is_busy = true;
    x_client.send<kafka::FetchRequest>(
        std::move(request), version,
        [this, asked_at = moment_of(x_loop)](const Result<kafka::FetchResponse>& response) {
            if (!response) {
                lose(response.error());
                return;
            }
            const bool has_session = x_session.answered(*response);
            if (has_session && response->error_code != 0) {
                lose({Errc::connection_lost,
                      std::string(name_of(kafka::error_from_wire(response->error_code)))});
                return;
            }
            if (has_session) {
                answered(*response, asked_at);
            }
            x_is_busy = false;
            pump();
        });
}

void SourceFetcher::answered(const kafka::FetchResponse& response, Moment asked_at) {
    std::size_t bytes = 0;
    std::size_t appended_bytes = 0;
    for (const auto& topic : response.topics) {
        const std::string* by_id = x_session.name_of(topic.topic_id);
        kafka::TopicPartition id{by_id == nullptr ? topic.topic : *by_id, {}};
        for (const auto& answer : topic.partitions) {
            bytes += answer.records.bytes.size();
            id.partition = kafka::PartitionId(answer.partition_index);
            const auto found = x_fetched.find(id);
            if (found != x_fetched.end() && !take(*found, answer, asked_at, appended_bytes)) {
                found->second.partition->follow_clock(nullptr);
                found->second.asked.reset();
                list(*found);
            }
        }
    }
    // A throttled response is empty, whatever has changed.
    const Duration throttle = std::clamp<Duration>(
        std::chrono::milliseconds(response.throttle_time_ms), Duration{}, kSourceThrottleMax);
    if (throttle == Duration{}) {
        x_answered_at = asked_at;
    } else {
        x_owner.throttled(throttle);
    }
    x_not_before = std::max(x_owner.received(bytes, appended_bytes), x_loop.now() + throttle);
}

bool SourceFetcher::take(Entry& entry, const MirrorPartition::Response& answer, Moment asked_at,
                         std::size_t& appended_bytes) {
    MirrorPartition& partition = *entry.second.partition;
    if (!entry.second.asked || !partition.expects(*entry.second.asked)) {
        return false;
    }
    if (answer.error_code != 0) {
        take_error(entry, kafka::error_from_wire(answer.error_code));
        return true;
    }
    appended_bytes += partition.take(answer, x_client.received(answer.records.bytes), asked_at);
    partition.follow_clock(&x_answered_at);
    list(entry);
    return true;
}

void SourceFetcher::take_error(Entry& entry, ErrorCode error) {
    MirrorPartition& partition = *entry.second.partition;
    if (means_other_leader(error)) {
        remove(partition.id());
        partition.set_problem(fmt::format("the source answers {}", name_of(error)));
        x_owner.leader_lost(partition);
        return;
    }
    list(entry);
    if (error == ErrorCode::offset_out_of_range) {
        partition.follow_clock(nullptr);
        x_out_of_range.insert(entry.first);
    } else if (error == ErrorCode::topic_authorization_failed) {
        partition.failed("the source refuses to serve the topic; give the link's user Read on it");
    } else {
        partition.failed(fmt::format("the source answers {}", name_of(error)));
    }
}

// One request cannot ask for both ends of a partition.
void SourceFetcher::ask_ranges() {
    std::map<kafka::TopicPartition, std::int32_t> asked;
    for (const kafka::TopicPartition& id : x_out_of_range) {
        asked.emplace(id, x_fetched.at(id).source_epoch);
    }
    const auto starts = std::make_shared<std::map<kafka::TopicPartition, log::EpochStart>>();
    x_is_busy = true;
    using Found = Result<kafka::admin::FoundOffsets>;
    list_source_offsets({}, {.timestamp = kafka::admin::kEarliestTimestamp, .epochs = asked})
        .send(x_client, [starts](const Found& found) {
            for (const auto& [id, one] : found.value_or(kafka::admin::FoundOffsets())) {
                if (one && one->offset >= 0) {
                    (*starts)[id] = {one->leader_epoch, one->offset};
                }
            }
        });
    list_source_offsets({}, {.epochs = asked})
        .send(x_client, [this, starts](const Found& response) {
            if (!response) {
                lose(response.error());
                return;
            }
            const auto ends = offsets_in(response);
            for (const kafka::TopicPartition& id : std::exchange(x_out_of_range, {})) {
                Entry& entry = *x_fetched.find(id);
                MirrorPartition& partition = *entry.second.partition;
                const auto asked_for = std::exchange(entry.second.asked, std::nullopt);
                if (!starts->contains(id) || !ends.contains(id)) {
                    partition.failed("the source does not tell which offsets it has");
                } else if (asked_for && partition.expects(*asked_for)) {
                    partition.take_range(starts->at(id), ends.at(id));
                }
                list(entry);
            }
            x_is_busy = false;
            pump();
        });
}

// Whatever is wrong with a partition's answer, its fetch finds out too.
void SourceFetcher::ask_epoch_ends() {
    kafka::OffsetForLeaderEpochRequest request;
    request.replica_id = -1;
    std::map<kafka::TopicPartition, std::int32_t> epochs;
    for (const kafka::TopicPartition& id : std::exchange(x_added, {})) {
        const Fetched& fetched = x_fetched.at(id);
        if (request.topics.empty() || request.topics.back().topic != id.topic) {
            request.topics.emplace_back().topic = id.topic;
        }
        request.topics.back().partitions.push_back({id.partition.value(), fetched.source_epoch,
                                                    epochs[id] = fetched.partition->last_epoch()});
    }
    x_is_busy = true;
    x_client.send<kafka::OffsetForLeaderEpochRequest>(
        std::move(request), kafka::VersionRange{2, 4},
        [this, epochs](const Result<kafka::OffsetForLeaderEpochResponse>& response) {
            if (!response) {
                lose(response.error());
                return;
            }
            for (const auto& topic : response->topics) {
                for (const auto& end : topic.partitions) {
                    const kafka::TopicPartition id{topic.topic, kafka::PartitionId(end.partition)};
                    if (end.error_code == 0 && epochs.contains(id) && x_fetched.contains(id)) {
                        x_fetched.at(id).partition->take_epoch_end(
                            epochs.at(id), {end.leader_epoch, end.end_offset});
                    }
                }
            }
            x_is_busy = false;
            pump();
        });
}

void SourceFetcher::lose(const Error& why) {
    x_is_busy = true;
    x_owner.connection_lost(
        *this, {why.code, fmt::format("cannot fetch from {}: {}", x_client.endpoint().to_string(),
                                      why.message)});
}

}  // namespace millrace::broker::mirror
