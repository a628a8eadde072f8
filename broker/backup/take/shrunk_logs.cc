#include "broker/backup/take/shrunk_logs.h"

#include <fmt/format.h>

#include <ranges>

#include "broker/api/call/links.h"
#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"
#include "broker/settings/topic_values.h"
#include "lib/base/log.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::backup {
namespace {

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

}  // namespace

Job<> ShrunkLogs::load() {
    const Znodes::Node node = CO_TRY(co_await x_context.znodes.get(std::string(kBackupWaiting)));
    const auto stored = node ? kafka::decode_versioned<kafka::ShrunkPartitions>(node->data)
                             : kafka::ShrunkPartitions();
    if (!stored) {
        log_error("backup", "the znode {} is damaged, so the logs are judged anew: {}",
                  kBackupWaiting, stored.error().message);
        co_return co_await store({});
    }
    for (const auto& partition : stored->partitions) {
        // The taker loads again while the bucket is away, and resume may come between.
        if (const archive::PartitionId id{partition.topic_id, partition.index};
            x_stored.insert(id).second) {
            x_losses.waiting.insert(id);
        }
    }
    co_return {};
}

Job<> ShrunkLogs::store(std::set<archive::PartitionId> waiting) {
    kafka::ShrunkPartitions stored;
    for (const archive::PartitionId& id : waiting | std::views::take(kStoredPartitionsMax)) {
        stored.partitions.push_back({id.topic_id, id.index});
    }
    const std::string path(kBackupWaiting);
    const auto edit = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        return server::put(path, node, kafka::encode_versioned(stored, 0));
    };
    CO_TRY(co_await x_context.znodes.change(path, edit));
    x_stored = std::move(waiting);
    co_return {};
}

archive::CutDraft::Guard ShrunkLogs::guard_after(const archive::Cut& state) {
    const auto before = std::exchange(x_mirrors, {});
    const auto were_mirrors = std::exchange(x_present_mirrors, {});
    for (const auto& [id, topic] : state.topics) {
        if (x_context.services.links->is_mirror(topic->name)) {
            x_present_mirrors.insert(id);
            x_mirrors.insert(id);
        } else if (were_mirrors.contains(id) || (before.contains(id) && !topic->is_complete())) {
            x_mirrors.insert(id);
        }
    }
    return [this](const archive::Position& position) {
        const archive::PartitionId id{position.topic_id, position.index};
        return x_losses.waiting.contains(id) ||
               (!x_mirrors.contains(id.topic_id) && !x_accepted.contains(id));
    };
}

// Only an election that somebody has asked for explains a log that is quite empty.
Job<> ShrunkLogs::judge_one(const archive::Cut& state, const archive::Position& position) {
    const archive::PartitionId id{position.topic_id, position.index};
    if (x_losses.waiting.contains(id) || x_accepted.contains(id)) {
        co_return {};
    }
    const archive::Topic& topic = *state.topics.at(id.topic_id);
    const archive::Image& image = *topic.partitions.begin()[id.index];
    const Znodes::Node node = CO_TRY(
        co_await x_context.znodes.get(controller::paths::partition_state(topic.name, id.index)));
    const auto leadership = controller::decode_partition_state(data_of(node), 0);
    const bool was_unclean =
        leadership &&
        leadership->last_unclean_epoch() >
            (image.pieces.empty() ? image.tier.last_epoch : image.pieces.back().last_epoch);
    const auto& values = x_context.services.config.values();
    const settings::TopicSettings own = settings::with_own(
        values.topics,
        x_context.services.cluster.config_of(controller::paths::topic_entity(topic.name)));
    const bool is_explained = position.end_offset == 0 ? was_unclean && !own.unclean_leader_election
                                                       : was_unclean || !values.flush_before_ack;
    (is_explained ? x_accepted : x_losses.waiting).insert(id);
    x_context.services.events.emit(
        {kLogBehindBackup, events::of_partition({topic.name, kafka::PartitionId(id.index)}),
         is_explained
             ? "the log lacks records of the backup, and later cuts will lack them too"
             : "the log lacks records of the backup, which keeps them and takes no new ones",
         fmt::format("{} ends at offset {}", state.name.describe(), archive::restored_end(image)),
         was_unclean ? "of an unclean election" : "its disk has lost them"});
    co_return {};
}

Job<> ShrunkLogs::judge(Shared<archive::Cut> state, const archive::CutDraft& draft) {
    for (const archive::PartitionId& id : draft.released()) {
        x_losses.waiting.erase(id);
        x_losses.given_up.erase(id);
    }
    for (auto* partitions : {&x_losses.waiting, &x_losses.given_up, &x_accepted}) {
        std::erase_if(*partitions, [&](const auto& id) { return !is_missed_in(*state, id); });
    }
    const std::vector<archive::Position>& shrunk = draft.shrunk();
    CO_TRY(co_await jobs::in_parallel(shrunk.size(), kStatesReadAtOnce,
                                      [&](std::size_t i) { return judge_one(*state, shrunk[i]); }));
    auto all = x_stored;
    all.insert(x_losses.waiting.begin(), x_losses.waiting.end());
    all.insert(x_losses.given_up.begin(), x_losses.given_up.end());
    if (all != x_stored) {
        CO_TRY(co_await store(std::move(all)));
    }
    co_return {};
}

Job<> ShrunkLogs::forget_settled() {
    auto open = x_stored;
    std::erase_if(open, [this](const auto& id) {
        return !x_losses.waiting.contains(id) && !x_losses.given_up.contains(id);
    });
    if (open != x_stored) {
        CO_TRY(co_await store(std::move(open)));
    }
    co_return {};
}

void ShrunkLogs::accept_all() {
    x_losses.given_up.insert(x_losses.waiting.begin(), x_losses.waiting.end());
    x_accepted.merge(std::exchange(x_losses.waiting, {}));
}

std::string ShrunkLogs::problem() const {
    if (x_losses.waiting.empty()) {
        return "";
    }
    return fmt::format(
        "the brokers lack records that the backup has in {}, so a disk was replaced or has gone back "
        "to a copy. The backup keeps those records, and takes no new ones there. Restore the topics "
        "or the cluster, or accept the loss with millrace backup resume",
        archive::counted(x_losses.waiting.size(), "partition"));
}

}  // namespace millrace::broker::backup
