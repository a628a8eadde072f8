#include "broker/drivers/share_state_service.h"

#include "lib/base/log.h"
#include "lib/kafka/hashing.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

namespace {

constexpr std::size_t kStateAnswersMax = 100'000;  // that wait for an append

}  // namespace

ShareStateService::ShareStateService(runtime::Loop& loop, const settings::BrokerSettings& settings,
                                     replica::ReplicaSet& replicas,
                                     const controller::MetadataCache& metadata)
    : x_loop(loop),
      x_settings(settings),
      x_replicas(replicas),
      x_metadata(metadata),
      x_logs(loop, replicas) {}

ShareStateService::~ShareStateService() {
    x_loop.cancel(x_prune_timer);
    x_loop.cancel(x_snapshot_timer);
}

std::int32_t ShareStateService::partition_of(const share_state::Key& key) const {
    const auto count = static_cast<std::int32_t>(x_metadata.partition_count(kafka::kShareTopic));
    return count == 0 ? -1 : kafka::partition_for_id(key.to_string(), count);
}

bool ShareStateService::is_known(const share_state::Key& key) const {
    const std::string* topic = x_metadata.topic_name(key.topic_id);
    return topic != nullptr && x_metadata.partition(*topic, key.partition) != nullptr;
}

void ShareStateService::submit(const share_state::Request& request, Done done) {
    const auto led = x_led.find(partition_of(request.key));
    if (led == x_led.end()) {
        done({ErrorCode::not_coordinator});
    } else if (!led->second.is_loaded) {
        done({ErrorCode::coordinator_load_in_progress});
    } else if (x_waiting.size() >= kStateAnswersMax) {
        done({ErrorCode::coordinator_not_available});
    } else {
        x_waiting.emplace(++x_last_serial, std::move(done));
        led->second.core.submit(x_last_serial, request, is_known(request.key));
        schedule(led->first, led->second);
    }
}

ShareStateService::Led* ShareStateService::find(std::int32_t partition, std::uint64_t serial) {
    const auto led = x_led.find(partition);
    return led != x_led.end() && led->second.serial == serial ? &led->second : nullptr;
}

void ShareStateService::schedule(std::int32_t partition, Led& led) {
    if (std::exchange(led.is_due, true)) {
        return;
    }
    x_loop.post(x_life.guard([this, partition, serial = led.serial] {
        if (Led* due = find(partition, serial)) {
            due->is_due = false;
            append(partition, *due);
            deliver(due->core.take_answers());
        }
    }));
}

void ShareStateService::append(std::int32_t partition, Led& led) {
    const WallTime now = x_loop.wall_now();
    const std::vector<share_state::Record> records = led.core.next_append(now);
    if (records.empty()) {
        return;
    }
    kafka::RecordBatchBuilder builder({});
    for (const share_state::Record& record : records) {
        builder.add(
            {.timestamp = now.millis,
             .key = BytesView(record.key),
             .value = record.value ? std::optional(BytesView(*record.value)) : std::nullopt});
    }
    x_logs.append({std::string(kafka::kShareTopic), kafka::PartitionId(partition)}, builder.build(),
                  x_settings.share_write_timeout,
                  [this, partition, serial = led.serial](ErrorCode error, std::int64_t offset) {
                      if (Led* same = find(partition, serial)) {
                          same->core.appended(error, offset);
                          schedule(partition, *same);
                      }
                  });
}

void ShareStateService::deliver(std::vector<share_state::Completion> answers) {
    for (share_state::Completion& answer : answers) {
        x_waiting.extract(answer.token).mapped()(std::move(answer.outcome));
    }
}

void ShareStateService::lead(const replica::Partition& partition) {
    const std::int32_t number = partition.id().partition.value();
    if (const auto led = x_led.find(number); led != x_led.end() && led->second.is_loaded &&
                                             led->second.topic_id == partition.log().topic_id()) {
        return;  // only the leader epoch has changed
    }
    resign(number);
    Led& led = x_led.try_emplace(number, x_settings.share_updates_per_snapshot).first->second;
    const std::uint64_t serial = led.serial = ++x_last_serial;
    led.topic_id = partition.log().topic_id();
    CoordinatorLogs::Replay replay;
    replay.is_wanted = [this, number, serial] { return find(number, serial) != nullptr; };
    replay.on_record = [&led](const kafka::BatchView& batch, const kafka::Record& record) {
        return batch.is_control() ? Status()
                                  : led.core.replay(record.offset, *record.key, record.value);
    };
    replay.on_end = [this, number, &led] {
        led.is_loaded = true;
        led.core.forget_topics(std::exchange(led.deleted_while_loading, {}));
        schedule(number, led);
    };
    x_logs.replay(partition, std::move(replay));
    if (x_prune_timer == runtime::TimerId::none) {
        x_prune_timer = x_loop.run_after(x_settings.share_prune_interval, [this] { prune(); });
        x_snapshot_timer = x_loop.run_after(x_settings.share_cold_snapshot_interval,
                                            [this] { snapshot_cold_partitions(); });
    }
}

void ShareStateService::resign(std::int32_t partition) {
    if (auto led = x_led.extract(partition)) {
        led.mapped().core.resign();
        deliver(led.mapped().core.take_answers());
    }
}

void ShareStateService::forget_topics(const std::set<kafka::Uuid>& topic_ids) {
    for (auto& [partition, led] : x_led) {
        if (led.is_loaded) {
            led.core.forget_topics(topic_ids);
            schedule(partition, led);
        } else {
            led.deleted_while_loading.insert(topic_ids.begin(), topic_ids.end());
        }
    }
}

void ShareStateService::prune() {
    x_prune_timer = x_loop.run_after(x_settings.share_prune_interval, [this] { prune(); });
    for (const auto& [number, led] : x_led) {
        replica::Partition* partition = x_replicas.find(kafka::kShareTopic, number);
        if (!led.is_loaded || partition == nullptr || !partition->leads()) {
            continue;
        }
        const std::int64_t needed = led.core.first_needed_offset(partition->high_watermark());
        if (needed <= partition->log().log_start_offset()) {
            continue;
        }
        if (const Status pruned = partition->delete_records_before(needed); !pruned) {
            log_warning("broker", "cannot prune {} below offset {}: {}",
                        partition->id().to_string(), needed, pruned.error().message);
        }
    }
}

void ShareStateService::snapshot_cold_partitions() {
    x_snapshot_timer = x_loop.run_after(x_settings.share_cold_snapshot_interval,
                                        [this] { snapshot_cold_partitions(); });
    for (auto& [partition, led] : x_led) {
        if (led.is_loaded) {
            led.core.snapshot_cold_partitions();
            schedule(partition, led);
        }
    }
}

void ShareStateService::for_each(const share_state::Coordinator::Visitor& visit) const {
    for (const auto& [partition, led] : x_led) {
        if (led.is_loaded) {
            led.core.for_each(visit);
        }
    }
}

void ShareStateService::report_archiving(kafka::Dependents& out) const {
    const controller::CachedTopic* topic = x_metadata.topic(kafka::kShareTopic);
    if (topic == nullptr) {
        return;
    }
    for (const auto& [number, partition] : topic->partitions) {
        const auto led = x_led.find(number);
        if (led == x_led.end() ? !x_metadata.is_alive(partition.leader) : !led->second.is_loaded) {
            out.unknown.add(fmt::format("{}-{} is not loaded", kafka::kShareTopic, number));
        }
    }
    for_each([&](const share_state::Key& key, const share_state::State& state) {
        const std::string* name = x_metadata.topic_name(key.topic_id);
        if (name != nullptr && std::ranges::any_of(state.batches, share_state::is_archiving)) {
            out.leftovers.add(fmt::format(
                "share group {:.100} has dead letters of {:.100}-{} to write, for which it needs a "
                "consumer and its dead-letter topic",
                key.group_id, *name, key.partition));
        }
    });
}

std::optional<std::string> ShareStateService::invariants() const {
    for (const auto& [partition, led] : x_led) {
        if (auto broken = led.core.invariants()) {
            return broken;
        }
    }
    return std::nullopt;
}

}  // namespace millrace::broker::api
