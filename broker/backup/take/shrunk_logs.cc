#include "broker/backup/take/shrunk_logs.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/api/call/links.h"
#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/kafka/cut_over_epochs.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::backup {
namespace {

using archive::Loss;
using controller::paths::kBackupWaiting;

constexpr std::size_t kStatesReadAtOnce = 64;
constexpr std::ptrdiff_t kStoredPartitionsMax = 40'000;  // they fit into a znode
constexpr events::Kind kLogBehindBackup{"log_behind_backup", "backup", LogLevel::warning,
                                        events::Weight::audit};

bool is_missed_in(const archive::Cut& cut, const archive::PartitionId& id) {
    const auto topic = cut.topics.find(id.topic_id);
    return topic != cut.topics.end() && id.index >= 0 &&
           id.index < std::ssize(topic->second->partitions) &&
           topic->second->partitions.begin()[id.index]->is_missed;
}

// Returns null unless something since the last comparison of the log explains its loss. An automatic
// unclean election explains only a lost tail.
const char* explanation_of(const api::Services& services, const kafka::TopicPartition& at,
                           const archive::Image& image, std::int32_t unclean_epoch,
                           const archive::ShrunkLog& log) {
    if (const auto offset = services.links->truncation_since(at, image.leader_epoch);
        offset && archive::is_truncated_at(log, image, *offset)) {
        return "of an order to a link";
    }
    // The controller also notes an unclean epoch when a link raises the epochs, as at a cut-over.
    const bool is_of_link = unclean_epoch <= services.links->epoch_floor(at.topic) ||
                            unclean_epoch % kafka::kCutOverStep == 0;
    const settings::TopicSettings own =
        settings::with_own(services.config.values().topics,
                           services.cluster.config_of(controller::paths::topic_entity(at.topic)));
    return unclean_epoch > image.leader_epoch && !is_of_link &&
                   (log.has_common_records() || !own.unclean_leader_election)
               ? "of an unclean election"
               : nullptr;
}

}  // namespace

Job<> ShrunkLogs::load() {
    const Znodes::Node node = CO_TRY(co_await x_context.znodes.get(std::string(kBackupWaiting)));
    const auto stored = node ? kafka::decode_versioned<kafka::ShrunkPartitions>(node->data)
                             : kafka::ShrunkPartitions();
    x_lacks_partitions = !stored || std::ssize(stored->partitions) >= kStoredPartitionsMax;
    if (!stored) {
        log_error("backup",
                  "the znode {} cannot be read, so every log has to show that it has "
                  "the last record of the backup: {}",
                  kBackupWaiting, stored.error().message);
        co_return {};
    }
    for (const auto& partition : stored->partitions) {
        // The taker loads again while the bucket is away, and resume may come between.
        const archive::PartitionId id{partition.topic_id, partition.index};
        x_stored.insert(id);
        x_losses.try_emplace(id, Loss::waiting);
    }
    co_return {};
}

Job<> ShrunkLogs::store(std::set<archive::PartitionId> partitions) {
    if (partitions == x_stored) {
        co_return {};
    }
    kafka::ShrunkPartitions stored;
    for (const archive::PartitionId& id : partitions | std::views::take(kStoredPartitionsMax)) {
        stored.partitions.push_back({id.topic_id, id.index});
    }
    const std::string path(kBackupWaiting);
    const auto edit = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        return server::put(path, node, kafka::encode_versioned(stored, 0));
    };
    CO_TRY(co_await x_context.znodes.change(path, edit));
    x_stored = std::move(partitions);
    co_return {};
}

void ShrunkLogs::complete_from(const archive::Cut& state) {
    if (!x_lacks_partitions) {
        return;
    }
    for (const auto& [id, topic] : state.topics) {
        for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index) {
            x_losses.try_emplace({id, index}, Loss::possible);
            x_stored.insert({id, index});
        }
    }
}

Job<> ShrunkLogs::judge_one(const archive::Cut& state, const archive::ShrunkLog& log) {
    const archive::PartitionId id = log.id;
    if (value_or(x_losses, id, Loss::possible) != Loss::possible) {
        co_return {};
    }
    const archive::Topic& topic = *state.topics.at(id.topic_id);
    const archive::Image& image = *topic.partitions.begin()[id.index];
    const Znodes::Node node = CO_TRY(
        co_await x_context.znodes.get(controller::paths::partition_state(topic.name, id.index)));
    const auto leadership = controller::decode_partition_state(data_of(node), 0);
    const kafka::TopicPartition at{topic.name, kafka::PartitionId(id.index)};
    const char* const explanation = explanation_of(
        x_context.services, at, image, leadership ? leadership->last_unclean_epoch() : -1, log);
    const bool is_explained = explanation != nullptr;
    x_losses[id] = is_explained ? Loss::accepted : Loss::waiting;
    x_context.services.events.emit(
        {kLogBehindBackup, events::of_partition(at),
         is_explained
             ? "the log lacks records of the backup, and later cuts will lack them too"
             : "the log lacks records of the backup, which keeps them and takes no new ones",
         fmt::format("{} ends at offset {}", state.name.describe(), archive::restored_end(image)),
         is_explained ? explanation : "its disk may have lost them"});
    co_return {};
}

std::set<archive::PartitionId> ShrunkLogs::unsettled() const {
    std::set<archive::PartitionId> partitions;
    for (const auto& [id, loss] : x_losses) {
        if (loss != Loss::accepted) {
            partitions.insert(partitions.end(), id);
        }
    }
    return partitions;
}

Job<> ShrunkLogs::judge(Shared<archive::Cut> state, const archive::CutDraft& draft) {
    for (const archive::PartitionId& id : draft.shorter()) {
        // The next controller would wait for it, so one that a link has truncated is not stored.
        const archive::Topic& topic = *state->topics.at(id.topic_id);
        if (!x_context.services.links->truncation_since(
                {topic.name, kafka::PartitionId(id.index)},
                topic.partitions.begin()[id.index]->leader_epoch)) {
            x_losses.try_emplace(id, Loss::possible);
        }
    }
    for (const archive::PartitionId& id : draft.released()) {
        if (const auto loss = x_losses.find(id);
            loss != x_losses.end() && !archive::needs_proof(loss->second)) {
            loss->second = Loss::accepted;
        } else {
            x_losses.erase(id);
        }
    }
    std::erase_if(x_losses, [&](const auto& loss) { return !is_missed_in(*state, loss.first); });
    const std::vector<archive::ShrunkLog>& shrunk = draft.shrunk();
    CO_TRY(co_await jobs::in_parallel(shrunk.size(), kStatesReadAtOnce,
                                      [&](std::size_t i) { return judge_one(*state, shrunk[i]); }));
    auto all = unsettled();
    all.insert(x_stored.begin(), x_stored.end());
    co_return co_await store(std::move(all));
}

Job<> ShrunkLogs::forget_settled() {
    return store(unsettled());
}

void ShrunkLogs::accept_all() {
    std::ranges::replace(x_losses | std::views::values, Loss::waiting, Loss::given_up);
}

std::size_t ShrunkLogs::waiting_count() const {
    return static_cast<std::size_t>(
        std::ranges::count(x_losses | std::views::values, Loss::waiting));
}

std::string ShrunkLogs::problem() const {
    if (waiting_count() == 0) {
        return "";
    }
    return fmt::format(
        "the brokers lack records that the backup has in {}, or cannot prove that they have them. "
        "Usually a disk was replaced or has gone back to a copy. The backup keeps those records, and "
        "takes no new ones there. Restore the topics or the cluster, or accept the loss with "
        "millrace backup resume",
        archive::counted(waiting_count(), "partition"));
}

}  // namespace millrace::broker::backup
