#include "broker/metadata/history.h"

#include <algorithm>
#include <ranges>

#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"

namespace millrace::broker::controller {
namespace {

constexpr std::size_t kRememberedBrokersMax = 2'000;

// What the coordinators hold. A number that is absent or damaged is 0.
struct StoredNumbers {
    HistoryRecord record;
    std::int32_t controller_epoch = 0;
    bool is_epoch_marked = false;
    std::optional<std::int64_t> next_producer_id;  // absent if the znode is damaged
    std::optional<LevelsRecord> levels;            // likewise
};

BytesView data_of(const std::optional<zk::NodeData>& node) {
    return node ? BytesView(node->data) : BytesView();
}

std::optional<std::int32_t> version_of(const std::optional<zk::NodeData>& node) {
    return node ? std::optional(node->stat.version) : std::nullopt;
}

Result<StoredNumbers> read_numbers(const HistoryView& view) {
    const Result<HistoryRecord> record = decode_history(data_of(view.history));
    if (!record && record.error().code == Errc::unsupported) {
        return fail(record.error());
    }
    StoredNumbers stored{.record = record.value_or(HistoryRecord())};
    stored.controller_epoch = decode_controller_epoch(data_of(view.controller_epoch)).value_or(0);
    stored.is_epoch_marked = is_controller_epoch_marked(data_of(view.controller_epoch));
    if (const auto next = first_free_producer_id(data_of(view.producer_ids))) {
        stored.next_producer_id = *next;
    }
    if (const auto levels = view.levels ? decode_levels(view.levels->data) : LevelsRecord()) {
        stored.levels = *levels;
    }
    return stored;
}

bool are_levels_behind(const StoredNumbers& stored, const BrokerMemory& memory) {
    return stored.levels && stored.levels->epoch < memory.levels.epoch;
}

HistoryPlan::Restore judge_restore(const StoredNumbers& stored, const BrokerMemory& memory) {
    using enum HistoryPlan::Restore;
    const HistoryRecord& record = stored.record;
    if (record.restores > memory.restores) {
        // The broker that answered it may have known less than this one.
        const bool is_enough = stored.controller_epoch >= memory.highest.controller_epoch &&
                               record.floors.waiting_epoch > memory.highest.leader_epoch &&
                               stored.next_producer_id >= memory.highest.next_producer_id &&
                               !are_levels_behind(stored, memory);
        return is_enough ? answered : found;
    }
    const auto own = record.writes.find(memory.broker_id);
    const std::int64_t write = own == record.writes.end() ? record.forgotten : own->second;
    return record.restores < memory.restores || write < memory.write ? found : none;
}

// The record keeps its number for an old directory, so the next start finds it again after a crash.
std::vector<std::size_t> compare_directories(HistoryRecord& record, const HistoryInput& input) {
    std::vector<std::size_t> old;
    const auto last = record.writes.find(input.broker_id);
    if (input.stored.empty() || last == record.writes.end()) {
        return old;
    }
    std::vector<std::int64_t>& known = record.stored[input.broker_id];
    if (known.size() != input.stored.size()) {  // log.dirs has changed
        known.assign(input.stored.size(), known.empty() ? 0 : std::ranges::min(known));
    }
    for (std::size_t i = 0; i < known.size(); ++i) {
        if (input.stored[i] < known[i]) {
            old.push_back(i);
        } else {
            known[i] = std::min(input.stored[i], last->second);  // it may be of another cluster
        }
    }
    return old;
}

// Returns the number of the write.
std::int64_t number_write(HistoryRecord& record, const BrokerMemory& memory) {
    std::int64_t last = std::max(memory.write, record.forgotten);
    for (const std::int64_t write : record.writes | std::views::values) {
        last = std::max(last, write);
    }
    record.writes[memory.broker_id] = last + 1;
    while (record.writes.size() > kRememberedBrokersMax) {
        const auto oldest = std::ranges::min_element(
            record.writes, {}, [](const auto& entry) { return entry.second; });
        record.forgotten = std::max(record.forgotten, oldest->second);
        record.stored.erase(oldest->first);
        record.writes.erase(oldest);
    }
    return last + 1;
}

std::int32_t stepped(std::int32_t epoch) {
    return std::min(epoch, 2 * kPlausibleEpochMax) + kEpochStep;
}

// The remembered levels replace those of the backup. What only the backup has is lowered again.
void restore_levels(const HistoryView& view, StoredNumbers& stored, HistoryPlan& plan) {
    LevelsRecord& levels = plan.memory.levels;
    for (const kafka::FeatureInfo& info : kafka::kFeatures) {
        const std::int16_t former = stored.levels->required().of(info.feature);
        if (former > levels.required().of(info.feature)) {
            levels.lowered_from.set(info.feature, former);
        }
    }
    stored.is_epoch_marked = levels.required().is_any_raised();
    if (view.levels) {
        plan.ops.push_back(put_op(paths::kLevels, encode(levels), version_of(view.levels)));
    } else {
        std::ranges::move(create_levels_ops(levels), std::back_inserter(plan.ops));
    }
}

// Brokers delete nothing while the znode is damaged, and it is left for a person to correct.
void hold_retention(const HistoryView& view, HistoryPlan& plan) {
    if (Result<ConfigMap> config = decode_config(data_of(view.default_settings))) {
        (*config)["millrace.retention.hold"] = "true";
        std::ranges::move(config_ops({.entity = std::string(paths::kAllBrokersEntity),
                                      .config = *std::move(config),
                                      .version = version_of(view.default_settings)}),
                          std::back_inserter(plan.ops));
    }
}

void raise_producer_ids(const HistoryView& view, HistoryPlan& plan) {
    std::int64_t& next = plan.memory.highest.next_producer_id;
    next += kProducerIdStep;
    const ProducerIdBlock block{plan.memory.broker_id, next - kProducerIdBlockSize, next - 1};
    plan.ops.push_back(
        put_op(paths::kProducerIdBlock, encode(block), version_of(view.producer_ids)));
    plan.raises_producer_ids = true;
}

// The new version of the epoch's znode fences the writes of the present controller.
void depose_controller(const HistoryView& view, const StoredNumbers& stored, HistoryPlan& plan) {
    plan.ops.push_back(put_op(
        paths::kControllerEpoch,
        encode_controller_epoch(plan.memory.highest.controller_epoch, stored.is_epoch_marked),
        version_of(view.controller_epoch)));
    if (view.controller) {
        plan.ops.emplace_back(zk::DeleteOp{std::string(paths::kController)});
    }
    plan.deposes_controller = true;
}

}  // namespace

Result<HistoryPlan> plan_history(const HistoryView& view, const HistoryInput& input) {
    StoredNumbers stored = TRY(read_numbers(view));
    HistoryRecord& record = stored.record;
    HistoryPlan plan;
    BrokerMemory& memory =
        plan.memory = {.cluster_id = input.cluster_id, .broker_id = input.broker_id};
    memory.restores = record.restores;
    if (input.memory && input.memory->cluster_id == input.cluster_id &&
        input.memory->broker_id == input.broker_id) {
        memory = *input.memory;
        plan.restore = judge_restore(stored, memory);
    }
    plan.known = memory;
    if (const auto own = record.writes.find(input.broker_id); own != record.writes.end()) {
        plan.known.write = std::max(memory.write, own->second);
    }
    if (input.behind_bucket && plan.restore == HistoryPlan::Restore::none) {
        plan.restore = HistoryPlan::Restore::found;
        memory.highest.next_producer_id += *input.behind_bucket;
    }
    const bool is_restore = plan.restore == HistoryPlan::Restore::found;
    HighestNumbers& highest = memory.highest;
    const bool has_kept_ids = !is_restore && stored.next_producer_id >= highest.next_producer_id;
    highest.controller_epoch =
        std::max({highest.controller_epoch, input.seen.controller_epoch, stored.controller_epoch});
    highest.leader_epoch = std::max({highest.leader_epoch, input.seen.leader_epoch,
                                     input.raise_above.value_or(0), record.floors.leader_epoch});
    highest.next_producer_id = std::max({highest.next_producer_id, input.seen.next_producer_id,
                                         stored.next_producer_id.value_or(0)});
    if (is_restore && are_levels_behind(stored, memory)) {
        restore_levels(view, stored, plan);
    } else if (stored.levels && !are_levels_behind(stored, memory)) {
        memory.levels = *stored.levels;
    }
    const bool are_ids_behind =
        stored.next_producer_id && *stored.next_producer_id < highest.next_producer_id;
    if ((is_restore || are_ids_behind) && highest.next_producer_id <= kPlausibleProducerIdMax) {
        raise_producer_ids(view, plan);
        plan.passes_foreign_ids =
            has_kept_ids && memory.levels.required().of(kafka::Feature::link) > 0;
    }
    if (is_restore || input.raise_above) {
        highest.controller_epoch =
            std::max(highest.controller_epoch, stepped(highest.controller_epoch));
        depose_controller(view, stored, plan);
    }
    if (is_restore) {
        record.restores = std::max(record.restores, memory.restores) + 1;
        const std::int32_t waiting = stepped(highest.leader_epoch);
        record.floors = {waiting + kWaitingEpochs, waiting, highest.controller_epoch};
        hold_retention(view, plan);
    } else if (input.raise_above >= record.floors.leader_epoch) {
        record.floors.leader_epoch = stepped(highest.leader_epoch);
    }
    highest.leader_epoch = std::max(highest.leader_epoch, record.floors.leader_epoch);
    memory.restores = record.restores;
    plan.old_directories = compare_directories(record, input);
    memory.write = number_write(record, memory);
    plan.floors = record.floors;
    plan.ops.push_back(put_op(paths::kHistory, encode(record), version_of(view.history)));
    return plan;
}

}  // namespace millrace::broker::controller
