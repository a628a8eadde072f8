#include "broker/txn/coordinator.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "lib/base/check.h"
#include "lib/kafka/hashing.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::txn {

using kafka::ErrorCode;

namespace {

// No producer gets this epoch: it is kept for fencing the last one.
constexpr std::int16_t kEpochMax = std::numeric_limits<std::int16_t>::max();
constexpr std::int16_t kLastEpoch = kEpochMax - 1;
// A producer that has ended a transaction of version 2 within this time counts as running.
constexpr std::int64_t kRunningMillis = 10'000;
constexpr std::size_t kIdBytesMax = 32'767;  // what the key of a record holds

constexpr events::Kind kAborted{"transaction_aborted", "txn"};
constexpr events::Kind kFenced{"producer_fenced", "txn"};
constexpr events::Kind kIdExpired{"transactional_id_expired", "txn"};

std::string producer_text(const Producer& producer) {
    return fmt::format("producer id {}, epoch {}", producer.id, producer.epoch);
}

// What an InitProducerId does to the producer that has had the id so far.
std::optional<events::Event> takeover(const InitRequest& request, const Transaction& before) {
    const bool aborts = before.state == State::ongoing;
    if (request.current && !aborts) {
        return std::nullopt;
    }
    return events::Event{aborts ? kAborted : kFenced,
                         events::of_transaction(request.transactional_id),
                         aborts ? "the transaction is aborted" : "the previous producer is fenced",
                         producer_text(before.producer),
                         request.current ? "its producer has asked for a new epoch"
                                         : "another client has taken the transactional id",
                         request.by};
}

events::Event timed_out(const std::string& id, const Transaction& transaction) {
    return {
        kAborted, events::of_transaction(id), "the transaction is aborted",
        producer_text(transaction.producer),
        fmt::format("it has exceeded its transaction.timeout.ms of {}", transaction.timeout_ms)};
}

events::Event id_expired(const std::string& id) {
    return {kIdExpired, events::of_transaction(id), "the id has expired", "",
            "it was idle for transactional.id.expiration.ms"};
}

// Whether the bump that the request asks for has been made already.
bool is_repeated(const InitRequest& request, const Transaction& transaction) {
    return request.current && request.current == transaction.bumped_from;
}

int epoch_after(const InitRequest& request, const Transaction& transaction) {
    return transaction.producer.epoch + (is_repeated(request, transaction) ? 0 : 1);
}

// Whether the latest change completed a transaction of this producer and bumped its epoch. The
// epoch alone does not show it: InitProducerId bumps it too, for another producer.
bool has_ended_epoch(const Transaction& transaction, const Producer& producer) {
    if (!transaction.is_complete() || transaction.version != kVersion2) {
        return false;
    }
    return transaction.producer.id == producer.id
               ? transaction.producer.epoch == producer.epoch + 1
               : transaction.previous_producer_id == producer.id && producer.epoch == kLastEpoch;
}

// The answer to an EndTxn of the old protocol for a transaction that version 2 has ended, or nothing
// for any other. Flink repeats its commits in this way, and the bumped epoch must not fence it.
std::optional<ErrorCode> repeated_end(const Transaction& transaction, const Producer& producer,
                                      bool commit) {
    const bool is_aborted =
        transaction.state == State::prepare_abort || transaction.state == State::complete_abort;
    if (is_aborted && commit) {
        return std::nullopt;  // a time-out or a successor may have fenced the producer
    }
    if (has_ended_epoch(transaction, producer)) {
        return is_aborted || commit ? ErrorCode::none : ErrorCode::invalid_txn_state;
    }
    const bool is_ending = transaction.is_prepared() && transaction.version == kVersion2 &&
                           transaction.producer.id == producer.id &&
                           transaction.producer.epoch == producer.epoch + 1;
    return is_ending ? std::optional(ErrorCode::concurrent_transactions) : std::nullopt;
}

// What a client is told of a failed append.
ErrorCode client_error(ErrorCode error) {
    if (error == ErrorCode::not_leader_or_follower || error == ErrorCode::kafka_storage_error) {
        return ErrorCode::not_coordinator;
    }
    return kafka::is_retriable(error) ? ErrorCode::coordinator_not_available
                                      : ErrorCode::unknown_server_error;
}

}  // namespace

std::int32_t Coordinator::partition_of(std::string_view transactional_id) const {
    return knows_partition_count() ? kafka::partition_for_id(transactional_id, x_partition_count)
                                   : -1;
}

Effects Coordinator::begin_load(std::int32_t partition, std::int32_t leader_epoch) {
    Effects effects = unload(partition);
    x_shards[partition].coordinator_epoch = leader_epoch;
    return effects;
}

Status Coordinator::replay(std::int32_t partition, BytesView key, std::optional<BytesView> value) {
    Shard& shard = x_shards.at(partition);
    const std::string id = TRY(decode_key(key));
    if (value) {
        Transaction transaction = TRY(decode_value(*value));
        shard.transactions[id] = std::move(transaction);
    } else {
        shard.transactions.erase(id);
    }
    return {};
}

Effects Coordinator::finish_load(std::int32_t partition) {
    Shard& shard = x_shards.at(partition);
    shard.is_loading = shard.is_replaying = false;
    Effects effects;
    for (const auto& [id, transaction] : shard.transactions) {
        if (transaction.is_prepared()) {
            effects.emplace_back(complete(partition, id));
        }
    }
    return effects;
}

Effects Coordinator::unload(std::int32_t partition) {
    Effects effects;
    for (const auto& [ticket, change] : x_changes) {
        if (change.partition == partition && change.on_success) {
            effects.emplace_back(Respond{change.on_success->token, ErrorCode::not_coordinator});
        }
    }
    std::erase_if(x_changes, [&](const auto& item) { return item.second.partition == partition; });
    x_shards.erase(partition);
    return effects;
}

bool Coordinator::is_replaying() const {
    return std::ranges::any_of(x_shards, [](const auto& item) { return item.second.is_replaying; });
}

std::expected<const Transaction*, ErrorCode> Coordinator::describe(
    const std::string& transactional_id) const {
    if (transactional_id.empty() || transactional_id.size() > kIdBytesMax) {
        return std::unexpected(ErrorCode::invalid_request);
    }
    const auto shard = x_shards.find(partition_of(transactional_id));
    if (shard == x_shards.end()) {
        return std::unexpected(ErrorCode::not_coordinator);
    }
    if (shard->second.is_replaying) {
        return std::unexpected(ErrorCode::coordinator_load_in_progress);
    }
    const auto found = shard->second.transactions.find(transactional_id);
    if (found == shard->second.transactions.end()) {
        return std::unexpected(ErrorCode::transactional_id_not_found);
    }
    return &found->second;
}

// As describe, for a producer: it must not act on a record that is not replicated yet.
std::expected<const Transaction*, ErrorCode> Coordinator::served(
    const std::string& transactional_id) const {
    const auto shard = x_shards.find(partition_of(transactional_id));
    if (shard != x_shards.end() && shard->second.is_loading) {
        return std::unexpected(ErrorCode::coordinator_load_in_progress);
    }
    return describe(transactional_id);
}

void Coordinator::for_each(
    const std::function<void(const std::string&, const Transaction&)>& visit) const {
    for (const auto& [partition, shard] : x_shards) {
        for (const auto& [id, transaction] : shard.transactions) {
            visit(id, transaction);
        }
    }
}

std::expected<const Transaction*, ErrorCode> Coordinator::transaction_of(
    const Sender& sender) const {
    const auto found = served(sender.transactional_id);
    if (!found && found.error() != ErrorCode::transactional_id_not_found) {
        return found;
    }
    if (found && sender.producer.id >= 0 && sender.producer.id == (*found)->next_producer_id) {
        return std::unexpected(ErrorCode::concurrent_transactions);
    }
    if (!found || (*found)->producer.id != sender.producer.id) {
        return std::unexpected(ErrorCode::invalid_producer_id_mapping);
    }
    if ((*found)->producer.epoch != sender.producer.epoch || sender.producer.epoch == kEpochMax) {
        return std::unexpected(ErrorCode::producer_fenced);
    }
    return found;
}

bool Coordinator::is_changing(const std::string& transactional_id) const {
    const auto shard = x_shards.find(partition_of(transactional_id));
    return shard != x_shards.end() && shard->second.changing.contains(transactional_id);
}

ErrorCode Coordinator::check_init(const InitRequest& request) const {
    const auto found = served(request.transactional_id);
    if (!found && found.error() != ErrorCode::transactional_id_not_found) {
        return found.error();
    }
    if (request.timeout_ms <= 0 || request.timeout_ms > to_millis(x_timeout_max)) {
        return ErrorCode::invalid_transaction_timeout;
    }
    if (is_changing(request.transactional_id)) {
        return ErrorCode::concurrent_transactions;
    }
    // A producer whose id has expired starts afresh, whatever it was.
    const bool is_fenced = found && request.current && *request.current != (*found)->producer &&
                           !is_repeated(request, **found);
    return is_fenced ? ErrorCode::producer_fenced : ErrorCode::none;
}

bool Coordinator::needs_producer_id(const InitRequest& request) const {
    const auto found = describe(request.transactional_id);
    return check_init(request) == ErrorCode::none &&
           (!found || (!(*found)->is_open() && epoch_after(request, **found) >= kEpochMax));
}

// An abort under the next epoch: its markers fence the producer in all its partitions. If that is
// kEpochMax, the producer id is replaced when a producer next asks for an epoch.
Transaction Coordinator::fenced(Transaction transaction, WallTime now) {
    // With version 2 a producer may continue after the time-out of its transaction.
    transaction.bumped_from =
        transaction.version == kVersion2 ? std::optional(transaction.producer) : std::nullopt;
    if (transaction.producer.epoch < kEpochMax) {
        ++transaction.producer.epoch;
    }
    transaction.state = State::prepare_abort;
    transaction.updated_ms = now.millis;
    return transaction;
}

Effects Coordinator::init_producer(Token token, const InitRequest& request, WallTime now) {
    if (const ErrorCode error = check_init(request); error != ErrorCode::none) {
        return {Respond{token, error}};
    }
    const std::string& id = request.transactional_id;
    const auto found = describe(id);
    if (found && (*found)->state == State::ongoing) {
        if (is_repeated(request, **found)) {  // a late duplicate: the producer uses its new epoch
            return {Respond{token, ErrorCode::none, (*found)->producer}};
        }
        Transaction aborted = fenced(**found, now);
        aborted.bumped_from = request.current;
        return store(id, std::move(aborted), {token, ErrorCode::concurrent_transactions},
                     takeover(request, **found));
    }
    Transaction next{
        .bumped_from = request.current, .timeout_ms = request.timeout_ms, .updated_ms = now.millis};
    if (needs_producer_id(request)) {
        CHECK(request.fresh_producer_id.has_value());
        next.producer = {*request.fresh_producer_id, x_first_epoch};
    } else {
        next.producer = {(*found)->producer.id,
                         static_cast<std::int16_t>(epoch_after(request, **found))};
    }
    return store(id, next, {token, ErrorCode::none, next.producer},
                 found ? takeover(request, **found) : std::nullopt);
}

Effects Coordinator::add_partitions(Token token, const Sender& sender, const Partitions& partitions,
                                    WallTime now, std::int8_t version) {
    const auto found = transaction_of(sender);
    if (!found || is_changing(sender.transactional_id)) {
        return {Respond{token, found ? ErrorCode::concurrent_transactions : found.error()}};
    }
    Transaction next = **found;
    if (next.state != State::ongoing) {
        next.state = State::ongoing;
        next.started_ms = now.millis;
    } else if (std::ranges::includes(next.partitions, partitions)) {
        return {Respond{token}};
    }
    next.partitions.insert(partitions.begin(), partitions.end());
    next.version = version;
    next.updated_ms = now.millis;
    return store(sender.transactional_id, std::move(next), {token});
}

Effects Coordinator::end(Token token, const Sender& sender, bool commit, WallTime now) {
    if (const auto stored = served(sender.transactional_id)) {
        if (const auto answer = repeated_end(**stored, sender.producer, commit)) {
            return {Respond{token, *answer}};
        }
    }
    const auto found = transaction_of(sender);
    if (!found || is_changing(sender.transactional_id)) {
        return {Respond{token, found ? ErrorCode::concurrent_transactions : found.error()}};
    }
    Transaction next = **found;
    if (next.state != State::ongoing) {
        const bool is_retry =
            next.state == (commit ? State::complete_commit : State::complete_abort);
        return {Respond{token, is_retry ? ErrorCode::none : ErrorCode::invalid_txn_state}};
    }
    next.state = commit ? State::prepare_commit : State::prepare_abort;
    next.version = 0;
    next.updated_ms = now.millis;
    return store(sender.transactional_id, std::move(next), {token});
}

// The transaction, if the request may end it or repeats the request that has ended it.
std::expected<const Transaction*, ErrorCode> Coordinator::check_end(
    const EndRequest& request) const {
    const Sender& sender = request.sender;
    if (is_changing(sender.transactional_id)) {
        return std::unexpected(ErrorCode::concurrent_transactions);
    }
    const auto stored = served(sender.transactional_id);
    if (stored && has_ended_epoch(**stored, sender.producer)) {
        const bool is_committed = (*stored)->state == State::complete_commit;
        return is_committed == request.commit ? stored
                                              : std::unexpected(ErrorCode::invalid_txn_state);
    }
    const auto found = transaction_of(sender);
    if (found && request.commit && (*found)->state != State::ongoing) {
        return std::unexpected(ErrorCode::invalid_txn_state);
    }
    return found;
}

bool Coordinator::needs_producer_id(const EndRequest& request) const {
    const Producer& producer = request.sender.producer;
    if (producer.epoch != kLastEpoch) {
        return false;
    }
    const auto found = check_end(request);
    return found && (*found)->producer.id == producer.id;
}

Effects Coordinator::end_and_bump(Token token, const EndRequest& request, WallTime now) {
    const auto found = check_end(request);
    if (!found) {
        return {Respond{token, found.error()}};
    }
    Transaction next = **found;
    std::optional<Producer> successor;
    if (needs_producer_id(request)) {
        CHECK(request.fresh_producer_id.has_value());
        successor = {*request.fresh_producer_id, x_first_epoch};
    }
    if (!has_ended_epoch(next, request.sender.producer)) {
        if (next.state != State::ongoing) {
            next.started_ms = now.millis;
        }
        next.state = request.commit ? State::prepare_commit : State::prepare_abort;
        next.version = kVersion2;
        next.bumped_from = next.producer;
        next.next_producer_id = successor.value_or(Producer{}).id;
        ++next.producer.epoch;
    } else if (successor) {
        next.producer = *successor;  // the coordinator has aborted the last epoch
    } else {
        return {Respond{token, ErrorCode::none, next.producer}};
    }
    next.updated_ms = now.millis;
    const Respond success{token, ErrorCode::none, successor.value_or(next.producer)};
    return store(request.sender.transactional_id, std::move(next), success);
}

// A producer returns to the old protocol at the end of a transaction, and may be between two.
void Coordinator::report_version_2(WallTime now, kafka::Dependents& dependents) const {
    for (const auto& [partition, shard] : x_shards) {
        if (shard.is_loading) {
            dependents.unknown.add(
                fmt::format("{}-{} is being loaded", kafka::kTransactionTopic, partition));
            continue;
        }
        for (const auto& [id, transaction] : shard.transactions) {
            const bool is_recent = transaction.updated_ms > now.millis - kRunningMillis &&
                                   transaction.updated_ms < now.millis + kRunningMillis;
            if (transaction.version == kVersion2 && (transaction.is_open() || is_recent)) {
                dependents.leftovers.add(
                    fmt::format("transactional id {} {} transaction of version 2", id,
                                transaction.is_open() ? "has an open" : "has just ended a"));
            }
        }
    }
}

ErrorCode Coordinator::verify(const Sender& sender, const kafka::TopicPartition& partition) const {
    const auto found = transaction_of(sender);
    if (!found) {
        return found.error();
    }
    if ((*found)->is_prepared()) {
        return ErrorCode::concurrent_transactions;
    }
    return (*found)->partitions.contains(partition) ? ErrorCode::none
                                                    : ErrorCode::transaction_abortable;
}

Ticket Coordinator::begin(Change change) {
    x_last_ticket = x_last_ticket.next();
    Shard& shard = x_shards.at(change.partition);
    shard.changing.insert(change.transactional_id);
    if (change.next) {
        const auto before = shard.transactions.find(change.transactional_id);
        change.next->previous_producer_id =
            (before == shard.transactions.end() ? *change.next : before->second).producer.id;
    }
    x_changes.emplace(x_last_ticket, std::move(change));
    return x_last_ticket;
}

Append Coordinator::record_of(Ticket ticket) const {
    const Change& change = x_changes.at(ticket);
    return {ticket, change.partition, change.transactional_id,
            change.next ? std::optional(encode_value(*change.next, x_level)) : std::nullopt};
}

Effects Coordinator::store(const std::string& transactional_id, Transaction next,
                           Respond on_success, std::optional<events::Event> event) {
    return {record_of(begin({partition_of(transactional_id), transactional_id, std::move(next),
                             on_success, std::move(event)}))};
}

// The second phase of a prepared transaction: the markers, then the record that says they are written.
WriteMarkers Coordinator::complete(std::int32_t partition, const std::string& transactional_id) {
    const Shard& shard = x_shards.at(partition);
    Transaction next = shard.transactions.at(transactional_id);
    const Marker marker{next.producer, shard.coordinator_epoch, next.state == State::prepare_commit,
                        next.version};
    if (next.next_producer_id >= 0) {
        next.producer = {std::exchange(next.next_producer_id, -1), x_first_epoch};
    }
    Partitions partitions = std::exchange(next.partitions, {});
    next.state = marker.commit ? State::complete_commit : State::complete_abort;
    return {begin({partition, transactional_id, std::move(next)}), marker, std::move(partitions)};
}

Effects Coordinator::markers_written(Ticket ticket, WallTime now) {
    if (!awaits(ticket)) {
        return {};
    }
    x_changes.at(ticket).next->updated_ms = now.millis;
    Append record = record_of(ticket);
    record.ticket = kUnawaited;
    Effects effects = appended(ticket, ErrorCode::none);
    effects.emplace_back(std::move(record));
    return effects;
}

Effects Coordinator::appended(Ticket ticket, ErrorCode error) {
    if (!awaits(ticket)) {
        return {};
    }
    Change change = std::move(x_changes.extract(ticket).mapped());
    const std::string& id = change.transactional_id;
    Shard& shard = x_shards.at(change.partition);
    shard.changing.erase(id);
    Effects effects;
    if (change.on_success) {
        effects.emplace_back(error == ErrorCode::none
                                 ? *change.on_success
                                 : Respond{change.on_success->token, client_error(error)});
    }
    if (error != ErrorCode::none) {
        // The record may be in the log all the same. Nothing was done because of it, and the next one of this id replaces it.
        return effects;
    }
    if (change.event) {
        effects.emplace_back(std::move(*change.event));
    }
    if (!change.next) {
        shard.transactions.erase(id);
        return effects;
    }
    const Transaction& stored = shard.transactions[id] = std::move(*change.next);
    if (stored.is_prepared()) {
        effects.emplace_back(complete(change.partition, id));
    }
    return effects;
}

Effects Coordinator::abort_timed_out(WallTime now) {
    Effects effects;
    for (const auto& [partition, shard] : x_shards) {
        for (const auto& [id, transaction] : shard.transactions) {
            const bool is_due = transaction.state == State::ongoing &&
                                transaction.started_ms < now.millis - transaction.timeout_ms;
            if (is_due && !shard.is_loading && !shard.changing.contains(id)) {
                effects.emplace_back(record_of(begin(
                    {partition, id, fenced(transaction, now), {}, timed_out(id, transaction)})));
            }
        }
    }
    return effects;
}

Effects Coordinator::expire_ids(WallTime now) {
    Effects effects;
    for (const auto& [partition, shard] : x_shards) {
        for (const auto& [id, transaction] : shard.transactions) {
            const bool is_due = !transaction.is_open() &&
                                transaction.updated_ms <= now.millis - to_millis(x_id_expiration);
            if (is_due && !shard.is_loading && !shard.changing.contains(id)) {
                effects.emplace_back(
                    record_of(begin({partition, id, std::nullopt, {}, id_expired(id)})));
            }
            if (effects.size() == kExpiredAtOnce) {
                return effects;
            }
        }
    }
    return effects;
}

std::optional<std::string> Coordinator::invariants() const {
    std::size_t changing = 0;
    for (const auto& [partition, shard] : x_shards) {
        changing += shard.changing.size();
        for (const auto& [id, transaction] : shard.transactions) {
            if (!transaction.is_open() && !transaction.partitions.empty()) {
                return id + " has partitions without an open transaction";
            }
            if (transaction.is_prepared() && !shard.is_loading && !shard.changing.contains(id)) {
                return id + " is prepared and is not being completed";
            }
        }
    }
    if (changing != x_changes.size()) {
        return "an id has more than one change under way, or waits for none";
    }
    for (const auto& [ticket, change] : x_changes) {
        const auto& transactions = x_shards.at(change.partition).transactions;
        const auto before = transactions.find(change.transactional_id);
        if (before == transactions.end()) {
            continue;
        }
        const Producer& producer = before->second.producer;
        const bool keeps_id = change.next && change.next->producer.id == producer.id;
        const bool may_lose_id = !before->second.is_open() || before->second.next_producer_id >= 0;
        if (keeps_id ? change.next->producer.epoch < producer.epoch : !may_lose_id) {
            return change.transactional_id + " lowers its epoch or abandons an open transaction";
        }
    }
    return std::nullopt;
}

}  // namespace millrace::broker::txn
