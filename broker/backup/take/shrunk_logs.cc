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

struct Cause {
    const char* text = "";
    bool explains_tail = false;
    bool is_order = false;  // it also explains a log that has nothing of the backup
};

// Only what has happened since the log was last compared with the image counts. The controller marks
// each floor of a link as an unclean election. A cut-over removes nothing, but it may hide an order.
Cause cause_of_loss(const api::Services& services, const std::string& topic,
                    const archive::Image& image, std::int32_t unclean_epoch) {
    const std::int32_t floor = services.links->epoch_floor(topic);
    const bool is_cut_over =
        kafka::cut_over_of(std::max(floor, unclean_epoch)) > kafka::cut_over_of(image.leader_epoch);
    const bool is_rewinding = services.links->is_rewinding(topic);
    if (is_rewinding || floor > image.leader_epoch) {
        return {"of an order to a link", true, is_rewinding || !is_cut_over};
    }
    if (unclean_epoch <= image.leader_epoch) {
        return {};
    }
    const settings::TopicSettings own =
        settings::with_own(services.config.values().topics,
                           services.cluster.config_of(controller::paths::topic_entity(topic)));
    return {"of an unclean election", true, !own.unclean_leader_election && !is_cut_over};
}

}  // namespace

Job<> ShrunkLogs::load() {
    const Znodes::Node node = CO_TRY(co_await x_context.znodes.get(std::string(kBackupWaiting)));
    const auto stored = node ? kafka::decode_versioned<kafka::ShrunkPartitions>(node->data)
                             : kafka::ShrunkPartitions();
    x_lacks_partitions = !stored || std::ssize(stored->partitions) >= kStoredPartitionsMax;
    if (!stored) {
        log_error("backup",
                  "the znode {} cannot be read, so each partition goes on only if its log has "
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
    const Cause cause = cause_of_loss(x_context.services, topic.name, image,
                                      leadership ? leadership->last_unclean_epoch() : -1);
    const bool is_explained = cause.is_order || (cause.explains_tail && log.has_common_records);
    x_losses[id] = is_explained ? Loss::accepted : Loss::waiting;
    x_context.services.events.emit(
        {kLogBehindBackup, events::of_partition({topic.name, kafka::PartitionId(id.index)}),
         is_explained
             ? "the log lacks records of the backup, and later cuts will lack them too"
             : "the log lacks records of the backup, which keeps them and takes no new ones",
         fmt::format("{} ends at offset {}", state.name.describe(), archive::restored_end(image)),
         is_explained ? cause.text : "its disk may have lost them"});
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
        x_losses.try_emplace(id, Loss::possible);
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
