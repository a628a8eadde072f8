#include "broker/replica/fetcher.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/events/event.h"
#include "broker/log/partition/doubts.h"
#include "broker/log/partition/remote_part.h"
#include "broker/replica/fetch_sessions.h"
#include "broker/replica/leader_range.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/kafka/handshake.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::replica {

using kafka::ErrorCode;

namespace {

constexpr events::Kind kReplicaRestarted{"replica_restarted", "replica", LogLevel::info,
                                         events::Weight::audit};

constexpr std::int16_t kFetchByNameMax = 12;     // later versions know topics by their ids only
constexpr std::int16_t kFeaturesListedFrom = 4;  // a version of ApiVersions
constexpr Duration kThrottledFor = 100ms;        // before the rate is looked at again
// How long a fetch waits for a sync. Without reports, not waiting delays the acknowledgement.
constexpr Duration kSyncWaitMax = 10ms;
constexpr Duration kSyncWaitMaxWithoutReports = 100ms;
// Partitions that join the session with one request, which the leader serves in one turn.
constexpr std::size_t kJoiningMax = 1'000;
constexpr Duration kFullDiskAbsence = 10s;

log::SpaceUse space_use_of(const Partition& partition, std::int32_t broker_id) {
    const Leadership& leadership = partition.leadership();
    const bool is_added = std::ranges::count(leadership.adding, broker_id) > 0 &&
                          std::ranges::count(leadership.isr, broker_id) == 0;
    return is_added || partition.log().config().mirror == log::MirrorRole::restoring
               ? log::SpaceUse::bulk
               : log::SpaceUse::follower;
}

LeaderSession::Wanted position_of(const Partition& partition) {
    const log::PartitionLog& log = partition.log();
    return {log.topic_id().value_or(kafka::Uuid{}),
            {.partition = partition.id().partition.value(),
             .current_leader_epoch = partition.leadership().leader_epoch,
             .fetch_offset = log.log_end_offset(),
             .last_fetched_epoch = log.epochs().latest(),
             .log_start_offset = log.log_start_offset(),
             .stored_offset = partition.is_stored() ? -1 : partition.stored_end()}};
}

}  // namespace

Fetcher::Fetcher(const runtime::Runtime& runtime, ReplicaSet& replicas, Options options)
    : x_runtime(runtime),
      x_replicas(replicas),
      x_options(std::move(options)),
      x_reconnects(fetch_backoff(x_options.limits.pause_max)) {}

Fetcher::~Fetcher() {
    x_runtime.loop.cancel(x_timer);
}

void Fetcher::follow(const kafka::TopicPartition& id) {
    Partition* partition = followed_partition(id);
    if (partition == nullptr) {
        return;
    }
    const Follower fresh(x_options.limits.pause_max);
    const auto [place, is_new] = x_followed.try_emplace(id, Followed{.core = fresh});
    Entry& entry = *place;
    entry.second = {
        .core = fresh,
        .is_behind = std::ranges::count(partition->leadership().isr, x_options.broker_id) == 0,
        .is_listed = entry.second.is_listed};
    // After a hand-over it has all records. Back in the ISR, it would hold up the next ones.
    if (const log::PartitionLog& log = partition->log();
        entry.second.is_behind && log.gate().space()->level() == log::SpaceLevel::exhausted &&
        std::ssize(partition->leadership().isr) >= log.config().in_sync_min &&
        !kafka::is_internal_topic(id.topic)) {
        entry.second.core.failed(x_runtime.loop.now() + kFullDiskAbsence);
    }
    entry.second.watcher =
        std::make_unique<Partition::Watcher>(*partition, News::stored, [this, &entry] {
            list(entry);
            x_synced.push_back(&entry);
            pump_at(x_reconnects.until());
        });
    if (is_new) {
        postpone(entry, x_runtime.loop.now());
    } else {
        list(entry);
    }
    pump_at(x_reconnects.until());
}

void Fetcher::release(const kafka::TopicPartition& id) {
    if (const auto found = x_followed.find(id); found != x_followed.end()) {
        found->second.is_released = true;
        list(*found);
        pump_at(x_reconnects.until());
    }
}

void Fetcher::list(Entry& entry) {
    if (!std::exchange(entry.second.is_listed, true)) {
        x_listed.push_back(&entry);
    }
}

void Fetcher::postpone(Entry& entry, Instant until) {
    entry.second.postponed_until = until;
    x_postponed.emplace(until, entry.first);
}

void Fetcher::list_due(Instant now) {
    for (std::size_t listed = 0;
         listed < kJoiningMax && !x_postponed.empty() && x_postponed.begin()->first <= now;) {
        const auto [until, id] = std::move(x_postponed.extract(x_postponed.begin()).value());
        const auto found = x_followed.find(id);
        if (found != x_followed.end() && found->second.postponed_until == until) {
            list(*found);
            ++listed;
        }
    }
}

void Fetcher::pump_at(Instant when) {
    x_runtime.loop.cancel(x_timer);
    x_timer = x_runtime.loop.run_at(when, [this] {
        x_timer = runtime::TimerId::none;
        pump();
    });
}

Partition* Fetcher::followed_partition(const kafka::TopicPartition& id) {
    Partition* partition = x_replicas.find(id);
    const bool is_followed = partition != nullptr && !partition->log().failed() &&
                             partition->leadership().leader == x_options.leader_id;
    return is_followed ? partition : nullptr;
}

Partition* Fetcher::followed_partition(const Entry& entry) {
    return entry.second.is_released ? nullptr : followed_partition(entry.first);
}

// Whether the next fetch waits for a quick sync, or for memory in the log directory.
bool Fetcher::awaits_disk() {
    Partition* last = x_last_appended == nullptr ? nullptr : followed_partition(*x_last_appended);
    if (last != nullptr && last->log().gate().is_backlogged() && !last->log().gate().is_blocked()) {
        last->log().gate().when_open(x_life.guard([this] { pump_at(x_reconnects.until()); }));
        return true;
    }
    const auto awaited = std::ranges::find_if(x_listed, [this](const Entry* entry) {
        return entry->second.pace.awaited_until() > x_runtime.loop.now();
    });
    if (awaited != x_listed.end()) {
        pump_at((*awaited)->second.pace.awaited_until());
    }
    return awaited != x_listed.end();
}

void Fetcher::review() {
    x_last_appended = nullptr;
    x_synced.clear();
    // Otherwise partitions join after an answer, so that they do not pile up without a connection.
    if (x_session.wants_nothing()) {
        list_due(x_runtime.loop.now());
    }
    for (std::size_t left = x_listed.size(); left > 0; --left) {
        Entry& entry = *x_listed.front();
        Partition* partition = followed_partition(entry);
        x_listed.pop_front();
        entry.second.is_listed = false;
        if (partition == nullptr) {
            x_session.want(entry.first, std::nullopt);
            x_followed.erase(x_followed.find(entry.first));
        } else {
            want(entry, *partition);
        }
    }
}

bool Fetcher::may_report(const Followed& followed) const {
    return x_leader_takes_reports && followed.has_leader_start;
}

bool Fetcher::takes_records(Followed& followed, Partition& partition) const {
    log::PartitionLog& log = partition.log();
    if (!partition.is_stored() && !log.durability().is_syncing()) {
        partition.store_soon();
    }
    followed.awaits_log = followed.awaits_log && !log.gate().prepare();
    return !followed.awaits_log && !is_cut_unfinished(log) && !log.gate().is_paused() &&
           (partition.is_stored() || may_report(followed)) && !log.gate().has_used_its_share();
}

// Puts the partition into the next request, or leaves it out and sees to its next review.
void Fetcher::want(Entry& entry, Partition& partition) {
    auto& [id, followed] = entry;
    const Instant now = x_runtime.loop.now();
    // In sync with the leader nobody is throttled.
    const bool is_held = followed.is_behind && x_options.throttle.holds(id, now);
    const Instant ready_at =
        std::max(is_held ? now + kThrottledFor : followed.core.ready_at(),
                 followed.pace.ready_at(takes_records(followed, partition), now));
    if (ready_at > now) {
        postpone(entry, ready_at);
    } else if (followed.asks_range || followed.is_behind || followed.refused_bytes > 0 ||
               !partition.is_stored()) {
        list(entry);
    }
    if (ready_at > now || followed.asks_range) {
        x_session.want(id, std::nullopt);
        x_synced.push_back(&entry);
        return;
    }
    const log::PartitionLog& log = partition.log();
    // A start from the bucket is progress too. If the pauses kept growing, a leader with a short local
    // retention would have dropped the next records again before every fetch.
    if (log.log_end_offset() > std::exchange(followed.offset, log.log_end_offset())) {
        followed.core.appended();
    }
    // A suspect needs one answer to be trusted, and a session omits a partition without news.
    if (log.is_suspect() && !followed.has_leader_start && x_session.knows(id)) {
        x_session.lost();
    }
    followed.leader_epoch = partition.leadership().leader_epoch;
    followed.told_stored = partition.stored_end();
    LeaderSession::Wanted wanted = position_of(partition);
    if (const auto& cut = followed.core.probed()) {
        wanted.position.fetch_offset = std::max(cut->end, cut->leader_start);
        wanted.position.last_fetched_epoch = cut->shared_epoch;
    }
    if (followed.refused_bytes > 0 &&
        log.gate().space()->check(space_use_of(partition, x_options.broker_id),
                                  followed.refused_bytes)) {
        followed.refused_bytes = 0;
    }
    wanted.position.partition_max_bytes =
        followed.refused_bytes > 0 ? 1 : x_options.limits.partition_max;
    x_session.want(id, wanted);
}

// Acknowledges the syncs that no fetch has told of. A fetch may be waiting at the leader meanwhile.
void Fetcher::report() {
    LeaderSession news;
    for (Entry* entry : x_synced) {
        const Partition* partition = followed_partition(*entry);
        if (partition != nullptr && may_report(entry->second) &&
            partition->stored_end() > entry->second.told_stored &&
            !is_cut_unfinished(partition->log())) {
            entry->second.told_stored = partition->stored_end();
            news.want(entry->first, position_of(*partition));
        }
    }
    x_synced.clear();
    if (!news.wants_nothing() && x_client != nullptr && x_client->connected()) {
        kafka::FetchRequest request{.is_report = true};
        const std::int16_t version = fill(request, news);
        x_client->send_raw({.key = kafka::ApiKey::fetch,
                            .versions = {version, version},
                            .answered = false,
                            .encode = std::bind_front(&kafka::FetchRequest::encode, request),
                            .then = [](const auto&) {}});
    }
}

std::int16_t Fetcher::fill(kafka::FetchRequest& request, LeaderSession& session) const {
    std::int16_t version = version_for(kafka::ApiKey::fetch, x_options.protocol.fetch);
    if (!session.has_ids()) {
        version = std::min(version, kFetchByNameMax);
    }
    if (version >= kReplicaStateFrom) {
        request.replica_state = {x_options.broker_id, x_options.broker_epoch()};
    } else {
        request.replica_id = x_options.broker_id;
    }
    session.ask(version > kFetchByNameMax, request);
    return version;
}

void Fetcher::ask(Instant next) {
    const FetchLimits& limits = x_options.limits;
    kafka::FetchRequest request{.min_bytes = limits.bytes_min, .max_bytes = limits.bytes_max};
    // Whoever has to pause is asked for when it is over.
    request.max_wait_ms = static_cast<std::int32_t>(
        to_millis(std::clamp(next - x_runtime.loop.now(), Duration{1ms}, limits.wait_max)));
    const std::int16_t version = fill(request, x_session);
    x_busy = true;
    x_client->send<kafka::FetchRequest>(
        std::move(request), version,
        [this](const Result<kafka::FetchResponse>& response) { answered(response); });
}

void Fetcher::pump() {
    const Instant now = x_runtime.loop.now();
    for (Entry* entry : x_synced) {
        if (const Partition* synced = followed_partition(*entry)) {
            entry->second.pace.stored(synced->stored_end(), synced->log().log_end_offset(), now);
        }
    }
    x_suspects.trust_complete_logs();
    const bool fetches = !x_busy && !awaits_disk();
    if (fetches) {
        review();
    }
    report();
    if (!fetches || x_followed.empty()) {
        return;
    }
    const Instant next =
        x_postponed.empty() ? now + x_options.limits.wait_max : x_postponed.begin()->first;
    if (x_session.wants_nothing()) {
        pump_at(next);
        return;
    }
    if (x_client == nullptr) {
        const std::optional<runtime::Endpoint> endpoint = x_options.endpoint();
        if (!endpoint) {
            lost("its address is not known");
            return;
        }
        kafka::ClientOptions options = x_options.client;
        options.client_id =
            fmt::format("broker-{}-fetcher-{}", x_options.broker_id, x_options.number);
        options.connect_timeout = options.request_timeout = x_options.limits.answer_max;
        options.fetches_for_replica = true;
        options.response_bytes_max = kafka::kAnyResponseBytes;
        x_client = std::make_unique<kafka::Client>(x_runtime.loop, x_runtime.network, *endpoint,
                                                   std::move(options));
    }
    if (!x_client->connected()) {
        greet();
        return;
    }
    x_suspects.ask_for_ends(
        *x_client, version_for(kafka::ApiKey::list_offsets, x_options.protocol.list_offsets));
    ask(next);
}

// What a request says depends on its version, so the leader's versions are known first.
void Fetcher::greet() {
    x_leader_takes_reports = false;
    x_busy = true;
    x_client->send<kafka::ApiVersionsRequest>(
        {.client_software_name = "millrace",
         .client_software_version = x_options.client.software_version},
        kafka::VersionRange{0, kFeaturesListedFrom},
        [this](const Result<kafka::ApiVersionsResponse>& response) {
            x_busy = false;
            if (response) {
                const auto is_ours = [](auto& one) { return one.name.starts_with("millrace."); };
                x_is_leader_kafka = std::ranges::none_of(response->supported_features, is_ours);
                pump();
            } else {
                lost(response.error().message);
            }
        });
}

// The version that inter.broker.protocol.version dictates, or the newest that the leader knows: where the setting is missing, older
// brokers of Apache Kafka go by an older one.
std::int16_t Fetcher::version_for(kafka::ApiKey key, std::int16_t dictated) const {
    const auto offered = x_client->offered(key);
    return offered ? std::min(dictated, offered->greatest) : dictated;
}

void Fetcher::answered(const Result<kafka::FetchResponse>& response) {
    x_busy = false;
    x_leader_takes_reports |= response && response->takes_reports;
    if (response && !x_session.answered(*response)) {
        pump();
        return;
    }
    if (!response || response->error_code != 0) {
        lost(response ? std::string(kafka::name_of(kafka::error_from_wire(response->error_code)))
                      : response.error().message);
        return;
    }
    x_reconnects.succeeded();
    bool has_missed_news = false;
    for (const auto& topic : response->topics) {
        const std::string* by_id = x_session.name_of(topic.topic_id);
        for (const auto& partition : topic.partitions) {
            const bool is_outdated = !take(by_id == nullptr ? topic.topic : *by_id, partition);
            has_missed_news |= is_outdated && partition.error_code == 0;
        }
    }
    if (has_missed_news) {
        x_session.lost();  // a session sends each high watermark and log start only once
    }
    list_due(x_runtime.loop.now());
    pump();
}

// The broker may have moved, so its address is asked for again.
void Fetcher::lost(const std::string& why) {
    const Instant now = x_runtime.loop.now();
    x_session.lost();
    x_reconnects.failed(now);
    for (auto& [id, followed] : x_followed) {
        followed.has_leader_start = false;
        if (std::exchange(followed.asks_range, false)) {
            followed.core.failed(now);
        }
    }
    log_debug("replica", "fetching from broker {}: {}", x_options.leader_id, why);
    // The client may be calling right now.
    x_runtime.loop.post([gone = std::shared_ptr(std::move(x_client))] {});
    pump_at(x_reconnects.until());
}

bool Fetcher::take(const std::string& topic, const kafka::FetchResponse::Topic::Partition& answer) {
    const auto found =
        x_followed.find(kafka::TopicPartition{topic, kafka::PartitionId(answer.partition_index)});
    if (found == x_followed.end()) {
        return true;
    }
    list(*found);
    Partition* partition = followed_partition(*found);
    if (partition == nullptr) {
        return true;
    }
    // Meant for an earlier leader epoch, or for a log that was something else then.
    if (partition->log().gate().is_paused() ||
        partition->leadership().leader_epoch != found->second.leader_epoch ||
        partition->log().log_end_offset() != found->second.offset) {
        return false;
    }
    const log::EpochEnd diverging{answer.diverging_epoch.epoch, answer.diverging_epoch.end_offset};
    const ErrorCode error = kafka::error_from_wire(answer.error_code);
    if (error != ErrorCode::none) {
        log_debug("replica", "{}: the leader answered {}", found->first.to_string(),
                  kafka::name_of(error));
    }
    const Follower::Step step = found->second.core.answered(
        {error, diverging, answer.high_watermark, answer.log_start_offset, answer.records.bytes},
        {found->second.offset, partition->log().end_of_epoch(diverging.epoch),
         partition->high_watermark()},
        x_runtime.loop.now());
    if (!std::holds_alternative<Follower::Append>(step)) {
        perform(step, *found, *partition);
    } else if (!found->second.has_leader_start && answer.high_watermark > found->second.offset &&
               is_outdated_copy(*partition, x_replicas)) {
        cut_if_permitted(*found, *partition, {.end = found->second.offset});
    } else {
        append(*found, *partition, answer);
    }
    return true;
}

void Fetcher::append(Entry& entry, Partition& partition,
                     const kafka::FetchResponse::Topic::Partition& answer) {
    std::size_t& refused_bytes = entry.second.refused_bytes;
    const BytesView all = answer.records.bytes;
    if (refused_bytes == 0 && !all.empty() &&
        !partition.log().gate().has_room_for(all, space_use_of(partition, x_options.broker_id))) {
        refused_bytes = all.size();
    }
    // Retention needs the leader's high watermark and log start to make room.
    const BytesView sent = refused_bytes > 0 ? BytesView() : all;
    if (!sent.empty() && !partition.log().gate().prepare()) {
        entry.second.awaits_log = true;  // the records are fetched again
        return;
    }
    const BytesView records = entry.second.core.trusted(sent, partition.log().epochs().latest());
    log::note_gaps(partition.log(), records, answer.last_stable_offset);
    const kafka::ReceivedRecords received = x_client->received(records);
    const log::AppendResult result = partition.append_fetched(
        records, answer.high_watermark, received.owner, received.checked_bytes);
    if (!result.ok() ||
        (!sent.empty() && partition.log().log_end_offset() == entry.second.offset)) {
        log_warning("replica", "{}: what broker {} sent at offset {} cannot be appended: {}",
                    entry.first.to_string(), x_options.leader_id, entry.second.offset,
                    result.ok() ? "no whole batch of its epoch" : result.message);
        entry.second.core.failed(x_runtime.loop.now());
        return;
    }
    refused_bytes > 0 ? entry.second.core.failed(x_runtime.loop.now())
                      : entry.second.core.appended();
    entry.second.is_behind = answer.high_watermark > partition.log().log_end_offset();
    if (!records.empty()) {
        x_last_appended = &entry;
        // Beside the sync of many bytes a report costs little, and the network must not be idle.
        if (!x_leader_takes_reports || std::ssize(records) < x_options.limits.partition_max / 4) {
            const Duration wait =
                x_leader_takes_reports ? kSyncWaitMax : kSyncWaitMaxWithoutReports;
            entry.second.pace.appended(partition.log().log_end_offset(),
                                       x_runtime.loop.now() + wait);
        }
    }
    x_options.throttle.record(entry.first, records.size(), x_runtime.loop.now());
    // What the leader has deleted goes here too, as far as it is committed.
    const std::int64_t start = std::min(answer.log_start_offset, partition.high_watermark());
    if (is_start_doubtful(entry.second)) {
        log::adopt_doubtful_start(partition.log(), start, x_options.leader_id);
    } else {
        (void)partition.log().advance_log_start_offset(start);
    }
    // Kafka keeps no epochs for old message formats, and would refuse a fetch that names one.
    if (all.empty() && !x_is_leader_kafka && answer.high_watermark == entry.second.offset) {
        log::note_followed_epoch(partition.log(), partition.leadership().leader_epoch);
    }
    entry.second.has_leader_start = true;
    x_suspects.fetched(partition);
}

void Fetcher::perform(const Follower::Step& step, Entry& entry, Partition& partition) {
    log::PartitionLog& log = partition.log();
    if (const auto* cut = std::get_if<Follower::Cut>(&step)) {
        cut_if_permitted(entry, partition, *cut);
    } else if (partition.kept_records() > 0 &&
               (std::holds_alternative<Follower::StartAt>(step) ||
                std::holds_alternative<Follower::StartFromBucket>(step))) {
        // The leader has deleted other records at these offsets.
        cut_if_permitted(entry, partition,
                         {.end = partition.divergent_tail(x_replicas).kept_from(),
                          .leader_committed = log::kNoLimit});
    } else if (const auto* start = std::get_if<Follower::StartAt>(&step)) {
        x_replicas.surroundings().events.emit(
            {kReplicaRestarted, events::of_partition(entry.first), "the replica starts anew",
             fmt::format("at offset {}", start->offset),
             fmt::format("the log of broker {} begins there", x_options.leader_id)});
        if (is_start_doubtful(entry.second)) {
            log::adopt_doubtful_start(log, start->offset, x_options.leader_id);
        } else {
            (void)log.truncate_fully_and_start_at(start->offset);
        }
    } else if (const auto* tiered = std::get_if<Follower::StartFromBucket>(&step)) {
        if (const auto remote = log.remote()) {
            remote->follow_from_bucket(tiered->start, tiered->local_start);
        } else if (!log.config().has_bucket) {
            log_limited(LogLevel::error, "replica", x_runtime.loop.now(),
                        "{} cannot be replicated: it begins in a bucket, and this broker has none; "
                        "set remote.log.storage.system.enable and millrace.bucket.url",
                        entry.first.to_string());
        }
    } else if (const auto* ask = std::get_if<Follower::AskRange>(&step)) {
        ask_range(entry, ask->with_local_start);
    }
}

void Fetcher::cut_if_permitted(Entry& entry, Partition& partition, const Follower::Cut& cut) {
    x_suspects.forget(entry.first);
    DivergentTail& tail = partition.divergent_tail(x_replicas);
    if (const auto new_end = tail.permit(cut, x_options.inquire, entry.second.core)) {
        truncate(partition, *new_end);
    }
}

void Fetcher::truncate(Partition& partition, std::int64_t new_end) {
    const auto finish = [this, id = partition.id()](const Status& cut) {
        const auto followed = x_followed.find(id);
        Partition* held = followed == x_followed.end() ? nullptr : x_replicas.find(id);
        if (held != nullptr && !cut && cut.error().code != Errc::conflict) {
            // A cut at damage waits for the repair; a disk error takes the directory offline.
            followed->second.core.failed(x_runtime.loop.now() + x_options.limits.pause_max);
        } else if (held != nullptr && cut && held->log().config().mirror != log::MirrorRole::none &&
                   held->log().first_reopened_offset()) {
            // A mirror is copied again if the cut takes a commit marker, which is known only now.
            truncate(*held, held->log().log_start_offset());
        }
    };
    truncate_replica(partition, new_end, x_replicas.surroundings().events, x_life.guard(finish));
}

void Fetcher::ask_range(Entry& entry, bool with_local_start) {
    entry.second.asks_range = true;
    const std::int32_t epoch = entry.second.leader_epoch;
    const auto version = version_for(kafka::ApiKey::list_offsets, x_options.protocol.list_offsets);
    ask_leader_range(*x_client,
                     {entry.first, x_options.broker_id, epoch, version, with_local_start},
                     std::bind_front(&Fetcher::range_answered, this, entry.first, epoch));
}

void Fetcher::range_answered(const kafka::TopicPartition& id, std::int32_t leader_epoch,
                             const std::optional<Follower::Range>& range) {
    const auto found = x_followed.find(id);
    Partition* partition = found == x_followed.end() ? nullptr : followed_partition(*found);
    if (partition == nullptr || partition->leadership().leader_epoch != leader_epoch ||
        !found->second.asks_range) {
        return;
    }
    found->second.asks_range = false;
    const Instant now = x_runtime.loop.now();
    if (range) {
        perform(found->second.core.range_known(*range, partition->log().log_end_offset(), now),
                *found, *partition);
    } else {
        found->second.core.failed(now);
    }
    pump_at(now);
}

}  // namespace millrace::broker::replica
