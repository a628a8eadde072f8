#include "broker/drivers/transaction_service.h"

#include "broker/drivers/group_service.h"
#include "lib/base/check.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

namespace {

constexpr Duration kAppendTimeout = 10s;  // below the request time-out of clients and brokers
constexpr Duration kRetryPause = 100ms;
constexpr Duration kDeferMax = 250ms;
constexpr std::size_t kDeferredMax = 32;  // requests of one transactional id

// Producers are only told to retry, so the log must say why they get nowhere.
void warn_if_under_min_isr(const replica::Partition* partition, Instant now) {
    if (partition == nullptr) {
        return;
    }
    const std::int64_t in_sync = std::ssize(partition->leadership().isr);
    if (in_sync < partition->log().config().in_sync_min &&
        in_sync < std::ssize(partition->leadership().replicas)) {
        log_limited(
            LogLevel::warning, "txn", now,
            "the transactions of {} stand still: {} of its replicas are in sync, and min.insync.replicas is {}; start the missing brokers",
            partition->id().to_string(), in_sync, partition->log().config().in_sync_min);
    }
}

}  // namespace

TransactionService::TransactionService(const Peers& peers, const settings::BrokerConfig& config,
                                       replica::ReplicaSet& replicas,
                                       const controller::MetadataCache& metadata,
                                       GroupService& groups, Features& features)
    : x_loop(peers.runtime.loop),
      x_config(config),
      x_replicas(replicas),
      x_groups(groups),
      x_core(config.values().transaction_timeout_max, config.values().transactional_id_expiration),
      x_logs(x_loop, replicas),
      x_verifier(peers, config, replicas, metadata, x_core,
                 [this](const txn::Sender& sender, txn::Partitions partitions, Reply reply) {
                     add_partitions(sender, std::move(partitions), txn::kVersion2,
                                    std::move(reply));
                 }),
      x_markers(peers, metadata,
                {.is_wanted = [this](txn::Ticket ticket) { return x_core.awaits(ticket); },
                 .write_here = std::bind_front(&TransactionService::write_marker, this),
                 .on_written =
                     [this](txn::Ticket ticket) {
                         perform(x_core.markers_written(ticket, x_loop.stamp_now()));
                     }}) {
    const auto take_level = [this, &features] {
        x_core.set_level(features.levels().of(kafka::Feature::transaction));
    };
    take_level();
    features.add({.feature = kafka::Feature::transaction,
                  .on_level = take_level,
                  .report = [this](kafka::Dependents& dependents) {
                      x_core.report_version_2(x_loop.stamp_now(), dependents);
                  }});
}

runtime::TimerId TransactionService::after(Duration pause, std::function<void()> task) {
    return x_loop.run_after(pause, [alive = std::weak_ptr(x_alive), task = std::move(task)] {
        if (!alive.expired()) {
            task();
        }
    });
}

txn::Token TransactionService::expect(Reply reply) {
    x_last_token = x_last_token.next();
    x_waiting.emplace(x_last_token, std::move(reply));
    return x_last_token;
}

void TransactionService::perform(txn::Effects effects) {
    for (auto& effect : effects) {
        if (const auto* respond = std::get_if<txn::Respond>(&effect)) {
            auto waiting = x_waiting.extract(respond->token);
            CHECK(!waiting.empty(), "a transactional request is answered twice");
            waiting.mapped()(*respond);
        } else if (auto* markers = std::get_if<txn::WriteMarkers>(&effect)) {
            x_markers.send(std::move(*markers));
        } else if (auto* event = std::get_if<events::Event>(&effect)) {
            x_replicas.surroundings().events.emit(std::move(*event));
        } else {
            append(std::get<txn::Append>(effect));
        }
    }
}

void TransactionService::append(const txn::Append& append) {
    const bool completes = append.ticket == txn::kUnawaited;
    if (!completes && !x_core.awaits(append.ticket)) {
        return;
    }
    const Bytes key = txn::encode_key(append.transactional_id);
    kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
    builder.add({.timestamp = x_loop.stamp_now().millis, .key = key, .value = append.value});
    auto appended = [this, ticket = append.ticket, id = append.transactional_id](ErrorCode error,
                                                                                 std::int64_t) {
        if (error == ErrorCode::not_enough_replicas) {
            warn_if_under_min_isr(
                x_replicas.find(kafka::kTransactionTopic, x_core.partition_of(id)), x_loop.now());
        }
        perform(x_core.appended(ticket, error));
        resume(id);
    };
    x_logs.append({std::string(kafka::kTransactionTopic), kafka::PartitionId(append.partition)},
                  builder.build(), kAppendTimeout, std::move(appended));
    if (completes) {
        // The record of the next transaction shares this one's sync.
        resume(append.transactional_id);
    }
}

void TransactionService::in_turn(const std::string& transactional_id, std::function<void()> then) {
    const auto deferred = x_deferred.find(transactional_id);
    if (deferred != x_deferred.end() && deferred->second.turns.size() < kDeferredMax) {
        deferred->second.turns.push_back(std::move(then));
    } else if (deferred == x_deferred.end() && x_core.is_changing(transactional_id)) {
        x_deferred[transactional_id] = {
            {std::move(then)},
            after(kDeferMax, [this, transactional_id] { end_wait(transactional_id); })};
    } else {
        then();
    }
}

void TransactionService::add_partitions(const txn::Sender& sender, txn::Partitions partitions,
                                        std::int8_t version, Reply reply) {
    const txn::Token token = expect(std::move(reply));
    in_turn(sender.transactional_id, [this, token, sender, version,
                                      partitions = std::move(partitions)] {
        perform(x_core.add_partitions(token, sender, partitions, x_loop.stamp_now(), version));
    });
}

void TransactionService::prolong_wait(const std::string& transactional_id) {
    if (const auto deferred = x_deferred.find(transactional_id); deferred != x_deferred.end()) {
        x_loop.cancel(deferred->second.timer);
        deferred->second.timer =
            after(kAppendTimeout, [this, transactional_id] { end_wait(transactional_id); });
    }
}

// Runs those that wait, up to the first that begins a change.
void TransactionService::resume(const std::string& transactional_id) {
    while (x_deferred.contains(transactional_id) && !x_core.is_changing(transactional_id)) {
        Deferred& deferred = x_deferred.at(transactional_id);
        const std::function<void()> then = std::move(deferred.turns.front());
        deferred.turns.erase(deferred.turns.begin());
        if (deferred.turns.empty()) {
            end_wait(transactional_id);
        }
        then();
    }
}

void TransactionService::end_wait(const std::string& transactional_id) {
    if (const auto deferred = x_deferred.extract(transactional_id)) {
        x_loop.cancel(deferred.mapped().timer);
        for (const std::function<void()>& then : deferred.mapped().turns) {
            then();
        }
    }
}

void TransactionService::lead(const replica::Partition& partition) {
    if (x_last_load == 0) {  // the periodic checks begin with the first partition
        abort_timed_out();
        expire_ids();
    }
    const std::int32_t number = partition.id().partition.value();
    const std::uint64_t load = x_led[number] = ++x_last_load;
    x_markers.on_election();
    perform(x_core.begin_load(number, partition.leadership().leader_epoch));
    const auto on_record = [this, number](const kafka::BatchView& batch,
                                          const kafka::Record& record) {
        return batch.is_control() ? Status{} : x_core.replay(number, *record.key, record.value);
    };
    x_logs.replay(partition,
                  {.is_wanted = [this, number, load] { return is_current(number, load); },
                   .on_record = on_record,
                   .on_end =
                       [this, number, load] {
                           x_core.end_replay(number);
                           finish_load(number, load);
                       }});
}

bool TransactionService::is_current(std::int32_t partition, std::uint64_t load) const {
    const auto found = x_led.find(partition);
    return found != x_led.end() && found->second == load;
}

// Waits until all that was loaded is replicated. The next leader may lack a PrepareCommit above the high watermark, and would abort
// the transaction after this one has sent some of its commit markers.
void TransactionService::finish_load(std::int32_t partition, std::uint64_t load) {
    const replica::Partition* held = x_replicas.find(kafka::kTransactionTopic, partition);
    if (held == nullptr || !is_current(partition, load)) {
        return;
    }
    if (held->high_watermark() < held->log().log_end_offset()) {
        warn_if_under_min_isr(held, x_loop.now());
        after(kRetryPause, [this, partition, load] { finish_load(partition, load); });
    } else {
        perform(x_core.finish_load(partition));
    }
}

void TransactionService::resign(std::int32_t partition) {
    x_led.erase(partition);
    perform(x_core.unload(partition));
}

void TransactionService::stop() {
    while (!x_led.empty()) {
        resign(x_led.begin()->first);
    }
}

void TransactionService::abort_timed_out() {
    perform(x_core.abort_timed_out(x_loop.stamp_now()));
    after(x_config.values().transaction_timeout_check, [this] { abort_timed_out(); });
}

void TransactionService::expire_ids() {
    const std::optional<WallTime> now = x_loop.expiry_now();
    txn::Effects tombstones =
        x_config.values().cleaner.is_held || !now ? txn::Effects{} : x_core.expire_ids(*now);
    const bool has_more = tombstones.size() == txn::Coordinator::kExpiredAtOnce;
    perform(std::move(tombstones));
    after(has_more ? kRetryPause : x_config.values().transactional_id_check,
          [this] { expire_ids(); });
}

void TransactionService::write_marker(const kafka::TopicPartition& to, const txn::Marker& marker,
                                      MarkerSender::Outcome then) {
    const std::int32_t number = to.partition.value();
    const bool has_offsets = to.topic == kafka::kGroupTopic;
    if (has_offsets && x_groups.core().is_loading(number)) {
        // The load would miss the marker and leave the offsets pending. Every coordinator retries after this error.
        after({}, [then = std::move(then)] { then(ErrorCode::not_leader_or_follower); });
        return;
    }
    x_verifier.on_marker(to, marker);
    const Bytes batch = kafka::end_transaction_batch(
        {.producer_id = kafka::ProducerId(marker.producer.id),
         .producer_epoch = kafka::ProducerEpoch(marker.producer.epoch),
         .coordinator_epoch = kafka::CoordinatorEpoch(marker.coordinator_epoch),
         .commit = marker.commit,
         .timestamp = x_loop.stamp_now().millis});
    x_logs.append(
        {to.topic, kafka::PartitionId(number)}, batch, kAppendTimeout,
        [this, has_offsets, number, marker, then = std::move(then)](ErrorCode error, std::int64_t) {
            if (has_offsets && error == ErrorCode::none) {
                x_groups.core().end_transaction(number, marker.producer.id, marker.commit);
            }
            then(error);
        },
        {.bumps_epoch = marker.version >= txn::kVersion2});
}

}  // namespace millrace::broker::api
