#include "broker/backup/take/shrunk_logs.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/api/call/links.h"
#include "broker/backup/format/image_reader.h"
#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/kafka/cut_over_epochs.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::backup {
namespace {

using archive::Loss;
using controller::paths::kBackupWaiting;

constexpr std::size_t kStatesReadAtOnce = 64;
constexpr std::size_t kPiecesReadAtOnce = 2;
constexpr Duration kPieceReadTime = 5s;  // the remaining pieces are read in the next round
constexpr const char* kFollows =
    "the log lacks records of the backup, and later cuts will lack them too";
constexpr const char* kOfOrder = "of an order to a link";
constexpr std::ptrdiff_t kStoredPartitionsMax = 40'000;  // they fit into a znode
constexpr events::Kind kLogBehindBackup{"log_behind_backup", "backup", LogLevel::warning,
                                        events::Weight::audit};

bool is_missed_in(const archive::Cut& cut, const archive::PartitionId& id) {
    const auto topic = cut.topics.find(id.topic_id);
    return topic != cut.topics.end() && id.index >= 0 &&
           id.index < std::ssize(topic->second->partitions) &&
           topic->second->partitions.begin()[id.index]->is_missed;
}

const Shared<archive::Image>& image_in(const archive::Cut& cut, const archive::PartitionId& id) {
    return cut.topics.at(id.topic_id)->partitions.begin()[id.index];
}

kafka::TopicPartition place_in(const archive::Cut& cut, const archive::PartitionId& id) {
    return {cut.topics.at(id.topic_id)->name, kafka::PartitionId(id.index)};
}

// Where a link was ordered to truncate the log since its last comparison, if that is within the image.
// An order at any offset may empty a compacted log, for which the result is at most the image's end.
std::optional<std::int64_t> ordered_offset(const api::Links& links, const archive::Cut& cut,
                                           const archive::ShrunkLog& log) {
    const archive::Image& image = *image_in(cut, log.id);
    const std::int64_t end = archive::restored_end(image);
    const auto offset = links.truncation_since(place_in(cut, log.id), image.leader_epoch);
    return offset && (*offset < end || log.is_compacted) ? std::optional(std::min(*offset, end))
                                                         : std::nullopt;
}

// An automatic unclean election explains only a lost tail.
bool is_explained_by_election(const api::Services& services, const std::string& topic,
                              std::int32_t unclean_epoch, const archive::ShrunkLog& log) {
    // The controller also notes an unclean epoch when a link raises the epochs, as at a cut-over.
    const bool is_of_link = unclean_epoch <= services.links->epoch_floor(topic) ||
                            unclean_epoch % kafka::kCutOverStep == 0;
    const settings::TopicSettings own =
        settings::with_own(services.config.values().topics,
                           services.cluster.config_of(controller::paths::topic_entity(topic)));
    return !is_of_link && (log.has_common_records() || !own.unclean_leader_election);
}

// The list is missing until its first entry is stored. The cversion of its parent counts
// both creations and deletions of children, and no broker deletes one.
Result<kafka::ShrunkPartitions> list_in(const Znodes::Node& node, const Znodes::Node& parent) {
    if (node) {
        return kafka::decode_versioned<kafka::ShrunkPartitions>(node->data);
    }
    if (parent && parent->stat.cversion != parent->stat.num_children) {
        return fail(Errc::not_found, "it may have been deleted");
    }
    return kafka::ShrunkPartitions();
}

}  // namespace

Job<> ShrunkLogs::load() {
    const Znodes::Node node = CO_TRY(co_await x_context.znodes.get(std::string(kBackupWaiting)));
    const Znodes::Node parent =
        CO_TRY(co_await x_context.znodes.get(std::string(controller::paths::kBackup)));
    const auto stored = list_in(node, parent);
    const bool is_complete = stored && std::ssize(stored->partitions) < kStoredPartitionsMax;
    x_listed_from = is_complete ? x_context.services.cluster.restored_epoch() : INT32_MAX;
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
    for (const auto& [id, topic] : state.topics) {
        for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index) {
            if (std::max(image_in(state, {id, index})->leader_epoch, 0) < x_listed_from) {
                x_losses.try_emplace({id, index}, Loss::possible);
                x_stored.insert({id, index});
            }
        }
    }
}

bool ShrunkLogs::is_undecided(const archive::PartitionId& id) const {
    return value_or(x_losses, id, Loss::possible) == Loss::possible;
}

// Without an explanation the partition waits.
void ShrunkLogs::decide(const archive::Cut& state, const archive::PartitionId& id,
                        const char* explanation) {
    const bool is_explained = explanation != nullptr;
    x_losses[id] = is_explained ? Loss::accepted : Loss::waiting;
    x_context.services.events.emit(
        {kLogBehindBackup, events::of_partition(place_in(state, id)),
         is_explained
             ? kFollows
             : "the log lacks records of the backup, which keeps them and takes no new ones",
         fmt::format("{} ends at offset {}", state.name.describe(),
                     archive::restored_end(*image_in(state, id))),
         is_explained ? explanation : "its disk may have lost them"});
}

Job<> ShrunkLogs::follow_election(const archive::Cut& state, const archive::ShrunkLog& log) {
    if (!is_undecided(log.id)) {
        co_return {};
    }
    const kafka::TopicPartition at = place_in(state, log.id);
    const Znodes::Node node = CO_TRY(
        co_await x_context.znodes.get(controller::paths::partition_state(at.topic, log.id.index)));
    const auto leadership = controller::decode_partition_state(data_of(node), 0);
    const std::int32_t epoch = leadership ? leadership->last_unclean_epoch() : -1;
    if (epoch > image_in(state, log.id)->leader_epoch &&
        is_explained_by_election(x_context.services, at.topic, epoch, log)) {
        decide(state, log.id, "of an unclean election");
    }
    co_return {};
}

// An order explains no loss between the start of the log and its offset. The next drafts therefore ask
// the log for the last batch that the order keeps. A compacted mirror is asked only for that offset.
Job<> ShrunkLogs::follow_order(const archive::Cut& state, const archive::ShrunkLog& log,
                               Instant deadline) {
    if (!is_undecided(log.id)) {
        co_return {};
    }
    const api::Links& links = *x_context.services.links;
    const std::int64_t offset = ordered_offset(links, state, log).value_or(INT64_MAX);
    const std::int64_t unproved = value_or(x_kept, log.id, {INT64_MAX}).end_offset;
    const Instant now = x_context.broker.loop().now();
    if (std::min(offset, unproved) <= log.start_offset) {
        decide(state, log.id, kOfOrder);
    } else if (offset >= unproved) {
        decide(state, log.id, nullptr);
    } else if (log.is_compacted && links.is_mirror(place_in(state, log.id).topic)) {
        x_kept[log.id] = {offset};
    } else if (now < deadline) {
        const auto kept =
            co_await archive::read_kept_batch(x_backup, log.id, image_in(state, log.id), offset);
        if (kept) {
            x_kept[log.id] = *kept;
            co_return {};
        }
        log_limited(LogLevel::warning, "backup", now,
                    "{}-{} cannot be compared with the backup below offset {}: {}",
                    place_in(state, log.id).topic, log.id.index, offset, kept.error().message);
        if (archive::is_damage(kept.error())) {
            decide(state, log.id, nullptr);
        }
    }
    co_return {};
}

// A kept batch is asked for until the image has it again, and has lost what the order has dropped.
void ShrunkLogs::release(const archive::Cut& state, const archive::PartitionId& id) {
    if (const auto loss = x_losses.find(id);
        loss != x_losses.end() && !archive::needs_proof(loss->second)) {
        loss->second = Loss::accepted;
        return;
    }
    x_losses.erase(id);
    const auto kept = x_kept.find(id);
    const archive::Image& image = *image_in(state, id);
    if (kept != x_kept.end() &&
        (!image.is_missed || (image.uploaded_end >= kept->second.end_offset &&
                              !ordered_offset(*x_context.services.links, state, {id})))) {
        x_context.services.events.emit(
            {kLogBehindBackup, events::of_partition(place_in(state, id)), kFollows,
             fmt::format("it has those below offset {}", kept->second.end_offset), kOfOrder});
        x_kept.erase(kept);
    }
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
    for (const archive::ShrunkLog& log : draft.shorter()) {
        // The next controller would wait for it, so one that a link has truncated is not stored.
        if (!ordered_offset(*x_context.services.links, *state, log)) {
            x_losses.try_emplace(log.id, Loss::possible);
        }
    }
    for (const archive::PartitionId& id : draft.released()) {
        release(*state, id);
    }
    const auto is_over = [&](const auto& entry) { return !is_missed_in(*state, entry.first); };
    std::erase_if(x_losses, is_over);
    std::erase_if(x_kept, is_over);
    const std::vector<archive::ShrunkLog>& shrunk = draft.shrunk();
    CO_TRY(co_await jobs::in_parallel(shrunk.size(), kStatesReadAtOnce, [&](std::size_t i) {
        return follow_election(*state, shrunk[i]);
    }));
    const Instant deadline = x_context.broker.loop().now() + kPieceReadTime;
    CO_TRY(co_await jobs::in_parallel(shrunk.size(), kPiecesReadAtOnce, [&](std::size_t i) {
        return follow_order(*state, shrunk[i], deadline);
    }));
    auto all = unsettled();
    all.insert(x_stored.begin(), x_stored.end());
    co_return co_await store(std::move(all));
}

Job<> ShrunkLogs::forget_settled() {
    return store(unsettled());
}

void ShrunkLogs::accept_all() {
    std::erase_if(x_kept, [this](const auto& kept) { return !is_undecided(kept.first); });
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
