#include "broker/replica/partition.h"

#include <fmt/format.h>

#include "broker/log/format/batch_header.h"
#include "broker/log/partition/doubts.h"
#include "broker/replica/divergent_tail.h"

namespace millrace::broker::replica {

using kafka::ErrorCode;

Partition::Partition(log::PartitionLog& log, const Surroundings& around)
    : x_log(log),
      x_around(around),
      x_leader(around.broker_id),
      x_meter(*around.statistics, log.partition().topic),
      x_watchers(std::make_shared<Watchers>()),
      x_alive(std::make_shared<bool>(true)) {
    x_log.set_on_progress([this] { on_progress(); });
}

Partition::~Partition() {
    *x_alive = false;
    x_log.set_on_progress(nullptr);
    tell_all();  // the watchers outlive the partition
}

Result<bool> Partition::apply(const Leadership& leadership) {
    // After a restore of the coordinators, a later leader epoch comes with a lower partition epoch.
    if (std::pair(leadership.leader_epoch, leadership.partition_epoch) <
        std::pair(x_leadership.leader_epoch, x_leadership.partition_epoch)) {
        return fail(Errc::conflict,
                    fmt::format("{}: leader epoch {} is older than {}", id().to_string(),
                                leadership.leader_epoch, x_leadership.leader_epoch));
    }
    const bool led = leads();
    const bool is_new_epoch = leadership.leader_epoch > x_leadership.leader_epoch;
    const bool goes_on = led && leadership.leader_epoch - 1 == x_leadership.leader_epoch;
    const bool is_new_isr = leadership.partition_epoch > x_leadership.partition_epoch;
    x_leadership = leadership;
    if (leadership.leader >= 0) {
        x_load.note_role(id(), leads(), !leadership.adding.empty() || !leadership.removing.empty());
    }
    x_log.durability().set_has_followers(leads() && leadership.replicas.size() > 1);
    x_log.set_only_replica(leadership.replicas.size() == 1);
    log::judge_gaps(x_log);
    if (is_new_epoch) {
        x_log.cancel_truncation();  // it was ordered by the leader of an earlier epoch
    }
    if (!leads()) {
        // A sole replica keeps what it has appended, also while nobody leads for a moment.
        if (follows() || leadership.replicas.size() > 1) {
            answer(x_leader.resign(ErrorCode::not_leader_or_follower));
        }
        // Nobody can say where records without any epoch part from the leader's.
        if (follows() && is_new_epoch && x_log.epochs().latest() < 0) {
            x_log.truncate_to(x_log.high_watermark(), [this, alive = x_alive](const Status& cut) {
                if (*alive && !cut && cut.error().code != Errc::conflict) {
                    stop();
                }
            });
        }
        tell_all();
        return false;
    }
    if (led && !is_new_epoch) {
        if (is_new_isr) {
            x_leader.isr_changed(leadership);
        }
    } else {
        x_awaits_bucket |= !goes_on && x_around.awaits_bucket && x_around.awaits_bucket(*this);
        x_log.durability().trust();
        x_tail.reset();
        x_has_fresh_watermark = true;
        if (x_log.config().mirror == log::MirrorRole::none) {
            x_log.begin_leader_epoch(leadership.leader_epoch);
        }
        x_leader.begin(leadership, x_log.log_end_offset(), x_log.high_watermark(),
                       x_around.loop.now());
        x_leader.isr_changed(leadership);  // no earlier proposal counts
        // Nothing is committed before it is stored: another leader epoch may begin while the last appends are being synced.
        store_soon();
    }
    tell_all();
    return is_new_epoch || !led;
}

void Partition::stop() {
    x_leadership.leader = -1;
    answer(x_leader.resign(ErrorCode::not_leader_or_follower));
    tell_all();
}

bool Partition::awaits_bucket() const {
    if (!x_awaits_bucket || !leads()) {
        return false;
    }
    x_awaits_bucket = x_around.awaits_bucket && x_around.awaits_bucket(*this);
    return x_awaits_bucket;
}

ErrorCode Partition::check_leader(std::int32_t client_epoch) const {
    const ErrorCode error = check_replica(client_epoch);
    return error == ErrorCode::none && !leads() ? ErrorCode::not_leader_or_follower : error;
}

ErrorCode Partition::check_replica(std::int32_t client_epoch) const {
    if (client_epoch >= 0 && client_epoch < x_leadership.leader_epoch) {
        return ErrorCode::fenced_leader_epoch;
    }
    if (client_epoch > x_leadership.leader_epoch) {
        return ErrorCode::unknown_leader_epoch;
    }
    if (awaits_bucket()) {
        return ErrorCode::not_leader_or_follower;
    }
    const bool is_served = (leads() || follows()) && !x_log.config().serves_only_followers();
    return is_served ? ErrorCode::none : ErrorCode::not_leader_or_follower;
}

log::AppendResult Partition::append(const log::LeaderAppend& append, Acks acks,
                                    Leader::Answer then) {
    if (const log::MirrorRole role = x_log.config().mirror; role != log::MirrorRole::none) {
        const log::AppendResult refused =
            role == log::MirrorRole::promoting
                ? log::AppendResult{ErrorCode::not_enough_replicas,
                                    "the topic is a mirror that is being promoted"}
                : log::AppendResult{ErrorCode::policy_violation,
                                    "the topic is a mirror of another cluster, and takes writes "
                                    "only after millrace link promote or failover"};
        count_append(refused, append.records.size());
        return refused;
    }
    if (x_around.hold->is_sealed()) {
        return {ErrorCode::not_enough_replicas,
                "the broker takes no writes, because the backup takes its last cut before a stop"};
    }
    if (awaits_bucket()) {
        return {ErrorCode::not_leader_or_follower,
                "the new leader has not compared its log with the bucket"};
    }
    if (x_is_handing_over) {
        return {
            ErrorCode::not_leader_or_follower,
            "the leader has a damaged log or a full disk, and is handing over to another replica"};
    }
    if (!x_log.durability().is_settled()) {
        return {ErrorCode::not_leader_or_follower,
                "the new leader has not written the checkpoints of its log yet"};
    }
    if (acks == Acks::all && x_leader.is_under_min(limits())) {
        log::AppendResult refused{ErrorCode::not_enough_replicas,
                                  fmt::format("{} replicas are in sync, min.insync.replicas is {}",
                                              x_leader.isr().size(), x_log.config().in_sync_min)};
        refused.log_start_offset = x_log.log_start_offset();
        count_append(refused, append.records.size());
        return refused;
    }
    log::AppendResult result = x_log.append_as_leader(append);
    count_append(result, append.records.size());
    if (result.ok()) {
        x_leader.await(result.last_offset + 1, acks, std::move(then));
        store_soon();
    }
    return result;
}

log::AppendResult Partition::append_copied(BytesView records, const SharedBytes& owner) {
    log::AppendResult result =
        x_log.append_as_follower(records, x_leadership.leader_epoch, owner, records.size());
    if (result.ok() && !result.duplicate) {
        x_meter.add(TopicCounter::bytes_in, records.size());
        x_load.count_append(id(), records.size());
        x_meter.add(TopicCounter::messages_in,
                    static_cast<std::uint64_t>(result.last_offset - result.first_offset + 1));
        store_soon();
    }
    return result;
}

log::AppendResult Partition::append_seal(BytesView batch) {
    log::AppendResult result = x_log.append_as_leader({.records = batch,
                                                       .leader_epoch = x_leadership.leader_epoch,
                                                       .origin = log::AppendOrigin::coordinator});
    store_soon();
    return result;
}

void Partition::lead_anew() {
    answer(x_leader.resign(ErrorCode::not_leader_or_follower));
    x_leader.begin(x_leadership, x_log.log_end_offset(), x_log.high_watermark(),
                   x_around.loop.now());
    store_soon();
    tell_all();
}

void Partition::count_append(const log::AppendResult& result, std::size_t bytes) {
    x_meter.add(TopicCounter::produce_requests);
    if (result.error == ErrorCode::message_too_large) {
        x_meter.add(TopicCounter::bytes_rejected, bytes);
    } else if (!result.ok()) {
        x_meter.add(TopicCounter::failed_produce_requests);
    } else if (!result.duplicate) {
        x_meter.add(TopicCounter::bytes_in, bytes);
        x_load.count_append(id(), bytes);
        x_meter.add(TopicCounter::messages_in,
                    static_cast<std::uint64_t>(result.last_offset - result.first_offset + 1));
    }
}

void Partition::fetched(std::int32_t follower, std::int64_t offset, std::int64_t log_start,
                        std::int64_t received) {
    x_leader.fetched(follower, offset, x_log.log_end_offset(), x_around.loop.now(), log_start,
                     received);
    decide();
}

Status Partition::delete_records_before(std::int64_t offset) {
    TRY(x_log.advance_log_start_offset(offset));
    // This wakes the partition in the fetch sessions of followers, whose next answer then has it.
    tell(x_watchers, News::log_end);
    return {};
}

void Partition::isr_answered(const IsrProposal& asked, const Leader::IsrAnswer& answer) {
    if (!leads()) {
        return;
    }
    const std::size_t before = x_leader.isr().size();
    x_leader.answered(asked, answer, x_around.loop.now());
    // The controller's LeaderAndIsr may overtake its answer; such a change counts as the controller's own.
    x_around.statistics->isr_shrinks += x_leader.isr().size() < before;
    x_around.statistics->isr_expands += x_leader.isr().size() > before;
    x_around.statistics->failed_isr_updates += answer.error != ErrorCode::none;
    x_leadership.isr = x_leader.isr();
    x_leadership.partition_epoch = x_leader.partition_epoch();
    decide();
}

void Partition::check_followers() {
    if (leads() && x_leadership.replicas.size() > 1) {
        decide();
    }
}

log::AppendResult Partition::append_fetched(BytesView records, std::int64_t leader_high_watermark,
                                            const SharedBytes& owner, std::size_t checked_bytes) {
    x_tail.reset();
    x_has_fresh_watermark = true;
    x_fetched_epoch = x_leadership.leader_epoch;
    log::AppendResult result;
    if (!records.empty()) {
        // Records can be deleted up to the middle of a batch, which the leader sends whole: a log without records begins with it.
        const auto first = log::parse_batch_header(records);
        const std::int64_t end = x_log.log_end_offset();
        const bool begins_inside = first && first->base_offset < end &&
                                   first->last_offset() >= end && x_log.log_start_offset() == end;
        if (begins_inside) {
            (void)x_log.truncate_fully_and_start_at(
                first->base_offset);  // a failure is the append's
        }
        result = x_log.append_as_follower(records, x_leadership.leader_epoch, owner, checked_bytes);
        if (!result.ok()) {
            return result;
        }
        // The leader's start is lower if it has crashed before its checkpoint. The leader of a
        // mirror may keep the whole batch, and its followers must do the same. A restore does not.
        if (const log::MirrorRole role = x_log.config().mirror;
            begins_inside &&
            (role == log::MirrorRole::none || role == log::MirrorRole::restoring)) {
            x_log.set_high_watermark(end);
            (void)x_log.advance_log_start_offset(end);
        }
        x_meter.add(TopicCounter::replication_bytes_in, records.size());
        store_soon();
    }
    x_follower_lag = std::max<std::int64_t>(leader_high_watermark - x_log.log_end_offset(), 0);
    raise_high_watermark(std::min(leader_high_watermark, x_log.log_end_offset()));
    return result;
}

DivergentTail& Partition::divergent_tail(ReplicaSet& replicas) {
    if (x_tail == nullptr) {
        x_tail = std::make_unique<DivergentTail>(*this, replicas);
    }
    return *x_tail;
}

std::int64_t Partition::kept_records() const {
    return x_tail ? x_tail->kept_records() : 0;
}

Leader::Limits Partition::limits() const {
    return {x_log.config().in_sync_min, x_around.lag_max};
}

std::int64_t Partition::stored_end() const {
    return x_around.durability == Durability::synced ? x_log.durability().durable_end()
                                                     : x_log.durability().written_end();
}

void Partition::store_soon() {
    if (x_around.durability == Durability::synced && stored_end() < x_log.log_end_offset()) {
        x_log.durability().make_durable_soon();
    } else {
        x_log.durability().write_soon();
    }
}

void Partition::on_progress() {
    const std::shared_ptr<bool> alive = x_alive;
    if (x_log.failed()) {
        answer(x_leader.resign(ErrorCode::kafka_storage_error));
        tell_all();
        return;
    }
    if (!x_leader.isr().empty()) {  // it leads, or has led alone and nobody has followed
        decide();
    }
    if (*alive && x_told_end != x_log.durability().readable_end()) {
        x_told_end = x_log.durability().readable_end();
        tell(x_watchers, News::log_end);
    }
    if (*alive && (std::exchange(x_told_stored, stored_end()) != stored_end() || is_stored())) {
        tell(x_watchers, News::stored);
    }
}

void Partition::decide() {
    if (x_around.hold->is_on()) {
        if (!std::exchange(x_is_deferred, true)) {
            x_around.hold->defer([this, alive = x_alive] {
                if (*alive && std::exchange(x_is_deferred, false) && !x_leader.isr().empty()) {
                    decide();
                }
            });
        }
        return;
    }
    x_leader.stored(stored_end());
    Leader::Decision decision =
        x_leader.decide(x_log.log_end_offset(), limits(), x_around.loop.now());
    if (decision.proposal && x_around.propose) {
        x_around.propose(*this, *decision.proposal);
    }
    const std::shared_ptr<bool> alive = x_alive;
    raise_high_watermark(decision.high_watermark);
    if (*alive) {
        answer(std::move(decision.done));
    }
}

void Partition::answer(std::vector<Leader::Done> done) {
    for (Leader::Done& one : done) {
        one.answer(one.error);
    }
}

void Partition::raise_high_watermark(std::int64_t offset) {
    if (offset <= x_log.high_watermark()) {
        return;
    }
    x_log.set_high_watermark(offset);
    tell(x_watchers, News::high_watermark);
}

// A watcher may destroy itself and others, or this partition, while it is told.
void Partition::tell(const std::shared_ptr<Watchers> watchers, News news) {
    auto& by_number = watchers->by_news[static_cast<std::size_t>(news)];
    const std::uint64_t end = watchers->next_number;
    auto next = by_number.begin();
    while (next != by_number.end() && next->first < end) {
        const std::uint64_t told = next->first;
        next->second->x_on_change();
        next = by_number.upper_bound(told);
    }
}

void Partition::tell_all() {
    const std::shared_ptr<Watchers> watchers = x_watchers;
    for (const News news : {News::high_watermark, News::log_end, News::stored}) {
        tell(watchers, news);
    }
}

Partition::Watcher::Watcher(Partition& partition, News news, std::function<void()> on_change)
    : x_watchers(partition.x_watchers),
      x_news(news),
      x_number(x_watchers->next_number++),
      x_on_change(std::move(on_change)) {
    x_watchers->by_news[static_cast<std::size_t>(x_news)].emplace(x_number, this);
}

Partition::Watcher::~Watcher() {
    x_watchers->by_news[static_cast<std::size_t>(x_news)].erase(x_number);
}

}  // namespace millrace::broker::replica
