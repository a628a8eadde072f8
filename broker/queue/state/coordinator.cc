#include "broker/queue/state/coordinator.h"

#include <algorithm>

#include "lib/kafka/versioned.h"

namespace millrace::broker::share_state {

using kafka::ErrorCode;

namespace {

constexpr std::int16_t kSnapshotKind = 0;
constexpr std::int16_t kUpdateKind = 1;

// A write that arrives late or twice takes neither the start offset nor the count back.
State updated(const State& stored, const State& update) {
    const auto [start, finished] =
        std::max(std::pair(stored.start_offset, stored.delivery_complete_count),
                 std::pair(update.start_offset, update.delivery_complete_count));
    return {.state_epoch = stored.state_epoch,
            .leader_epoch = stored.leader_epoch,
            .start_offset = start,
            .delivery_complete_count = finished,
            .batches = merge(stored.batches, update.batches, start)};
}

ErrorCode append_error(ErrorCode error) {
    if (error == ErrorCode::not_leader_or_follower || error == ErrorCode::kafka_storage_error) {
        return ErrorCode::not_coordinator;
    }
    return error == ErrorCode::none ? error : ErrorCode::coordinator_not_available;
}

}  // namespace

std::string_view Coordinator::check(const Request& request) {
    const bool writes = request.operation == Operation::write;
    if (request.key.partition < 0) {
        return "The partition id cannot be a negative number.";
    }
    if (request.state.leader_epoch < 0 && (writes || request.operation == Operation::read)) {
        return "The leader epoch cannot be a negative number.";
    }
    if (request.state.state_epoch < 0 && (writes || request.operation == Operation::initialize)) {
        return "The state epoch cannot be a negative number.";
    }
    if (request.state.batches.size() > kBatchesMax || !are_valid(request.state.batches)) {
        return "There are too many state batches, or one has an impossible range of offsets.";
    }
    return "";
}

Status Coordinator::replay(std::int64_t offset, BytesView key, std::optional<BytesView> value) {
    x_cold_before = x_log_end = offset + 1;
    const std::int16_t kind = TRY(kafka::peek_version(key));
    if (kind != kSnapshotKind && kind != kUpdateKind) {
        return {};
    }
    kafka::ShareStateKey stored = TRY(kafka::decode_versioned<kafka::ShareStateKey>(key));
    const Key id{std::move(stored.group_id), stored.topic_id, stored.partition};
    if (!value) {
        if (kind == kSnapshotKind) {
            x_entries.erase(id);
        }
        return {};
    }
    kafka::ShareSnapshotValue read;
    if (kind == kSnapshotKind) {
        read = TRY(kafka::decode_versioned<kafka::ShareSnapshotValue>(*value));
    } else {
        auto update = TRY(kafka::decode_versioned<kafka::ShareUpdateValue>(*value));
        read = {.snapshot_epoch = update.snapshot_epoch,
                .leader_epoch = update.leader_epoch,
                .start_offset = update.start_offset,
                .state_batches = std::move(update.state_batches),
                .delivery_complete_count = update.delivery_complete_count};
    }
    if (!are_valid(read.state_batches)) {
        return fail(Errc::malformed, "the state of a share partition has an impossible range");
    }
    Entry& entry = x_entries[id];
    // An update without a snapshot is left over from pruning, and a later record supersedes it.
    if (kind == kSnapshotKind || !entry.state) {
        entry = {.state = State{.state_epoch = read.state_epoch},
                 .snapshot_epoch = read.snapshot_epoch,
                 .created_at = read.create_timestamp,
                 .first_offset = offset};
    } else {
        ++entry.updates;
    }
    entry.state = updated(*entry.state, {.start_offset = read.start_offset,
                                         .delivery_complete_count = read.delivery_complete_count,
                                         .batches = std::move(read.state_batches)});
    entry.state->leader_epoch = std::max(entry.state->leader_epoch, read.leader_epoch);
    return {};
}

void Coordinator::submit(Token token, const Request& request, bool is_known) {
    const Operation operation = request.operation;
    auto entry = x_entries.find(request.key);
    const bool is_stored = entry != x_entries.end() && entry->second.state;
    const bool needs_state = operation == Operation::read || operation == Operation::write;
    Outcome outcome;
    if (!check(request).empty() || (needs_state && !is_stored)) {
        outcome.error = ErrorCode::invalid_request;
    } else if (!is_known && !(operation == Operation::remove && is_stored)) {
        outcome.error = ErrorCode::unknown_topic_or_partition;
    } else {
        if (operation == Operation::initialize) {
            entry = x_entries.try_emplace(request.key).first;
        }
        outcome = perform(request, entry);
        // What was replayed may not be committed. It is, once a record behind it is.
        if (!x_has_committed && is_stored && outcome.error == ErrorCode::none) {
            change(entry, Unwritten::update);
        } else if (!x_has_committed && operation == Operation::remove && x_log_end > 0) {
            // A replayed tombstone leaves no entry, and may be just as uncommitted.
            entry = x_entries.try_emplace(request.key).first;
            change(entry, Unwritten::snapshot);
        }
    }
    if (outcome.error != ErrorCode::none || entry == x_entries.end()) {
        x_answers.push_back({token, std::move(outcome)});
    } else if (entry->second.unwritten != Unwritten::nothing) {
        change(entry, entry->second.unwritten);  // after a failed append it is not queued
        entry->second.after_next_append.push_back({token, std::move(outcome)});
    } else {
        (entry->second.is_appending ? entry->second.after_this_append : x_answers)
            .push_back({token, std::move(outcome)});
    }
}

Outcome Coordinator::perform(const Request& request, Entries::iterator entry) {
    if (request.operation == Operation::initialize) {
        return {initialize(entry, request.state)};
    }
    if (entry == x_entries.end() || !entry->second.state) {
        return {.state = {.state_epoch = 0, .leader_epoch = 0}};
    }
    State& state = *entry->second.state;
    if (request.operation == Operation::summarize) {
        return {.state = {state.state_epoch, state.leader_epoch, state.start_offset,
                          state.delivery_complete_count}};
    }
    if (request.operation == Operation::remove) {
        entry->second.state.reset();
        change(entry, Unwritten::snapshot);
        return {};
    }
    if (request.state.leader_epoch < state.leader_epoch) {
        return {ErrorCode::fenced_leader_epoch};
    }
    if (request.operation == Operation::write) {
        return {write(entry, request.state)};
    }
    if (request.state.leader_epoch > state.leader_epoch) {
        state.leader_epoch = request.state.leader_epoch;
        change(entry, Unwritten::update);
    }
    return {.state = state};
}

ErrorCode Coordinator::initialize(Entries::iterator entry, const State& wanted) {
    std::optional<State>& state = entry->second.state;
    if (state && wanted.state_epoch < state->state_epoch) {
        return ErrorCode::fenced_state_epoch;
    }
    // A request that arrives a second time must not undo what the group has consumed since.
    if (state && wanted.state_epoch == state->state_epoch &&
        wanted.start_offset <= state->start_offset) {
        return ErrorCode::none;
    }
    state = State{.state_epoch = wanted.state_epoch,
                  .leader_epoch = 0,
                  .start_offset = std::max<std::int64_t>(wanted.start_offset, -1),
                  .delivery_complete_count = wanted.start_offset < 0 ? -1 : 0};
    entry->second.created_at = 0;
    change(entry, Unwritten::snapshot);
    return ErrorCode::none;
}

ErrorCode Coordinator::write(Entries::iterator entry, const State& written) {
    State& state = *entry->second.state;
    // Leaders repeat the epoch that they have read, so a higher one is that of a deleted group.
    if (written.state_epoch != state.state_epoch) {
        return ErrorCode::fenced_state_epoch;
    }
    State next = updated(state, written);
    if (next.batches.size() > kBatchesMax) {
        return ErrorCode::invalid_request;
    }
    state = std::move(next);
    std::vector<StateBatch>& unwritten = entry->second.unwritten_batches;
    unwritten = merge(unwritten, written.batches, state.start_offset);
    change(entry, unwritten.size() > kBatchesMax ? Unwritten::snapshot : Unwritten::update);
    return ErrorCode::none;
}

void Coordinator::change(Entries::iterator entry, Unwritten kind) {
    entry->second.unwritten = std::max(entry->second.unwritten, kind);
    if (!std::exchange(entry->second.is_queued, true)) {
        x_queue.push_back(entry);
    }
}

void Coordinator::forget_topics(const std::set<kafka::Uuid>& topic_ids) {
    for (auto entry = x_entries.begin(); entry != x_entries.end(); ++entry) {
        if (entry->second.state && topic_ids.contains(entry->first.topic_id)) {
            entry->second.state.reset();
            change(entry, Unwritten::snapshot);
        }
    }
}

void Coordinator::snapshot_cold_partitions() {
    const std::int64_t kept = x_log_end - first_needed_offset(x_log_end);
    const bool is_worthwhile = kept > 2 * static_cast<std::int64_t>(x_entries.size());
    for (auto entry = x_entries.begin(); entry != x_entries.end(); ++entry) {
        // This also repeats the failed appends that no request has repeated.
        if (entry->second.unwritten == Unwritten::snapshot ||
            (is_worthwhile && entry->second.first_offset < x_cold_before)) {
            change(entry, Unwritten::snapshot);
        }
    }
    x_cold_before = x_log_end;
}

Record Coordinator::record_of(const Key& key, Entry& entry, WallTime now) const {
    entry.is_appending_snapshot =
        entry.unwritten == Unwritten::snapshot || entry.updates >= x_updates_per_snapshot;
    Record record{
        kafka::encode_versioned(kafka::ShareStateKey{key.group_id, key.topic_id, key.partition},
                                entry.is_appending_snapshot ? kSnapshotKind : kUpdateKind),
        std::nullopt};
    std::vector<StateBatch> batches = std::exchange(entry.unwritten_batches, {});
    if (!entry.state) {
        return record;
    }
    const State& state = *entry.state;
    if (!entry.is_appending_snapshot) {
        ++entry.updates;
        record.value = kafka::encode_versioned(
            kafka::ShareUpdateValue{entry.snapshot_epoch, state.leader_epoch, state.start_offset,
                                    std::move(batches), state.delivery_complete_count},
            0);
        return record;
    }
    // As in Kafka, only the snapshot of an idle share partition keeps the time of its creation.
    if (std::exchange(entry.updates, 0) >= x_updates_per_snapshot || entry.created_at == 0) {
        entry.created_at = now.millis;
    }
    entry.snapshot_epoch = entry.snapshot_epoch == INT32_MAX ? 0 : entry.snapshot_epoch + 1;
    record.value = kafka::encode_versioned(
        kafka::ShareSnapshotValue{entry.snapshot_epoch, state.state_epoch, state.leader_epoch,
                                  state.start_offset, entry.created_at, now.millis, state.batches,
                                  state.delivery_complete_count},
        0);
    return record;
}

std::vector<Record> Coordinator::next_append(WallTime now) {
    std::vector<Record> records;
    if (!x_appending.empty()) {
        return records;
    }
    for (std::size_t bytes = 0; bytes < x_append_bytes && !x_queue.empty(); x_queue.pop_front()) {
        auto& [key, entry] = *x_queue.front();
        const Record& record = records.emplace_back(record_of(key, entry, now));
        bytes += record.key.size() + (record.value ? record.value->size() : 0);
        entry.unwritten = Unwritten::nothing;
        entry.is_queued = false;
        entry.is_appending = true;
        entry.after_this_append.swap(entry.after_next_append);
        x_appending.push_back(x_queue.front());
    }
    return records;
}

void Coordinator::appended(ErrorCode error, std::int64_t base_offset) {
    if (error == ErrorCode::message_too_large || error == ErrorCode::record_list_too_large) {
        x_append_bytes = x_append_bytes / 2 + 1;
    } else if (error == ErrorCode::none) {
        x_append_bytes = std::min(x_append_bytes + x_append_bytes / 64 + 1, kAppendBytesMax);
    }
    for (const Entries::iterator at : std::exchange(x_appending, {})) {
        Entry& entry = at->second;
        entry.is_appending = false;
        release(entry.after_this_append, append_error(error));
        if (error != ErrorCode::none) {
            // Whatever the log holds now, the entry's next record replaces all of it.
            entry.unwritten = Unwritten::snapshot;
            continue;
        }
        if (entry.is_appending_snapshot) {
            entry.first_offset = base_offset;
        }
        x_log_end = ++base_offset;
        x_has_committed = true;
        if (!entry.state && entry.unwritten == Unwritten::nothing) {
            x_entries.erase(at);
        }
    }
}

void Coordinator::release(std::vector<Completion>& waiting, ErrorCode error) {
    for (Completion& answer : waiting) {
        x_answers.push_back(error == ErrorCode::none ? std::move(answer)
                                                     : Completion{answer.token, {error}});
    }
    waiting.clear();
}

void Coordinator::resign() {
    for (auto& [key, entry] : x_entries) {
        release(entry.after_this_append, ErrorCode::not_coordinator);
        release(entry.after_next_append, ErrorCode::not_coordinator);
    }
}

std::int64_t Coordinator::first_needed_offset(std::int64_t high_watermark) const {
    // A snapshot that was replayed may not be committed yet, and then its predecessor is needed.
    if (high_watermark < x_log_end) {
        return 0;
    }
    std::int64_t first = x_log_end;
    for (const auto& [key, entry] : x_entries) {
        if (entry.first_offset >= 0) {
            first = std::min(first, entry.first_offset);
        }
    }
    return first;
}

void Coordinator::for_each(const Visitor& visit) const {
    for (const auto& [key, entry] : x_entries) {
        if (entry.state) {
            visit(key, *entry.state);
        }
    }
}

std::optional<std::string> Coordinator::invariants() const {
    std::size_t queued = 0;
    std::size_t appending = 0;
    for (const auto& [key, entry] : x_entries) {
        queued += entry.is_queued ? 1 : 0;
        appending += entry.is_appending ? 1 : 0;
        const bool is_settled = entry.unwritten == Unwritten::nothing && !entry.is_appending;
        if (is_settled && (!entry.state || entry.first_offset < 0)) {
            return key.to_string() + " is not in the log, and nothing is going to write it";
        }
        if ((!entry.after_next_append.empty() && !entry.is_queued) ||
            (!entry.after_this_append.empty() && !entry.is_appending)) {
            return key.to_string() + " has a request that waits for no append";
        }
        if (entry.state &&
            merge({}, entry.state->batches, entry.state->start_offset) != entry.state->batches) {
            return key.to_string() + " has batches that overlap or are below its start offset";
        }
    }
    if (queued != x_queue.size() || appending != x_appending.size()) {
        return "the queues do not match the entries";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::share_state
