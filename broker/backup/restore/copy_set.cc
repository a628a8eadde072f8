#include "broker/backup/restore/copy_set.h"

#include "broker/backup/restore/restore_plan.h"
#include "broker/backup/restore/restore_source.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {
namespace {

// A new controller asks again within this time.
constexpr Duration kUnusedTimeMax = 60s;

void add_commits(CopyPlan& plan, const std::vector<kafka::PreparedCommit>& commits) {
    for (const kafka::PreparedCommit& commit : commits) {
        if (commit.index == plan.source.index) {
            plan.committed.insert(plan.is_renamed() ? retired_id(commit.producer_id)
                                                    : commit.producer_id);
        }
    }
}

}  // namespace

void CopySet::clear() {
    x_copies.clear();
    x_sources.clear();
    x_blocks.clear();
}

void CopySet::drop_unused() {
    const Instant now = x_context.loop().now();
    const auto is_unused = [now](const auto& entry) {
        return now - entry.second.used_at >= kUnusedTimeMax;
    };
    std::erase_if(x_copies, is_unused);
    std::erase_if(x_sources, is_unused);
    std::erase_if(x_blocks, [](const auto& entry) { return entry.second.use_count() == 1; });
    x_timer = x_sources.empty()
                  ? runtime::TimerId::none
                  : x_context.loop().run_after(kUnusedTimeMax, [this] { drop_unused(); });
}

// Null while the cut is being read. After an error the next call reads it again.
Result<Shared<archive::Cut>> CopySet::cut_of(const archive::Backup& backup,
                                             const Restore& restore) {
    const auto name = archive::CutName::parse(restore.cut);
    if (!name || restore.topics.empty()) {
        return fail(Errc::invalid_argument, "the order names no cut or no topic");
    }
    const Restore::Topic& first = restore.topics.front();
    const CutPart part{
        *name, first.topic_id == first.source_topic_id ? kafka::Uuid() : first.source_topic_id};
    Source& source = x_sources[part.key()];
    source.used_at = x_context.loop().now();
    if (source.cut && !*source.cut) {
        return fail(std::exchange(source.cut, std::nullopt)->error());
    }
    if (!source.cut && source.load.size() == 0) {
        source.load.start(load_part(x_context, backup, part),
                          [&source](auto cut) { source.cut = std::move(cut); });
    }
    return source.cut && *source.cut ? **source.cut : nullptr;
}

// No transactional id survives a restore, so their topic begins empty.
void CopySet::follow_topic(const CopyPlan& common, const archive::Topic& topic,
                           const Restore::Topic& wanted, const LostRanges& lost,
                           const kafka::RestoreOrder* last_whole, kafka::CopyReport& report) {
    const std::string* name = x_context.services.metadata.topic_name(wanted.topic_id);
    if (name == nullptr) {
        return;
    }
    std::set<std::string> excluded;
    if (*name == kafka::kGroupTopic) {
        if (last_whole == nullptr || last_whole->epoch_floor != common.epoch_floor) {
            return;  // until this broker has read the order
        }
        excluded.insert(last_whole->terms.excluded.begin(), last_whole->terms.excluded.end());
    }
    for (const replica::Partition* partition : x_context.services.replicas.of_topic(*name)) {
        const std::int32_t index = partition->id().partition.value();
        const std::int32_t epoch = partition->leadership().leader_epoch;
        if (!partition->leads() || epoch < common.epoch_floor ||
            index >= std::ssize(topic.partitions)) {
            x_copies.erase({wanted.topic_id, index});
            continue;
        }
        Copy& entry = x_copies[{wanted.topic_id, index}];
        entry.used_at = x_context.loop().now();
        if (entry.copy == nullptr || !entry.copy->is_for(common.epoch_floor, epoch)) {
            CopyPlan plan = common;
            plan.source = {wanted.source_topic_id, index};
            plan.topic_id = wanted.topic_id;
            plan.image = topic.name == kafka::kTransactionTopic
                             ? std::make_shared<const archive::Image>()
                             : topic.partitions.begin()[index];
            plan.lost = plan.image->end_offset > 0 ? lost_in(lost, plan.source) : LostRanges();
            plan.blocks->expect(*plan.image);
            plan.leader_epoch = epoch;
            plan.excluded = excluded;
            plan.stays_mirror = !plan.is_renamed() && is_mirror(topic);
            add_commits(plan, wanted.commits);
            entry.copy.reset();
            entry.copy = std::make_unique<PartitionCopy>(x_context, x_turns, std::move(plan));
        }
        report.partitions.push_back(entry.copy->report());
    }
}

Result<kafka::CopyReport> CopySet::follow(BytesView body, const kafka::RestoreOrder* last_whole) {
    // Version 1 only appends to version 0, which the controller of an earlier release sends.
    wire::Reader in(body);
    auto decoded = kafka::CopyOrders::decode(in, 1);
    const auto orders = TRY(decoded ? std::move(decoded) : message_in<kafka::CopyOrders>(body));
    if (x_timer == runtime::TimerId::none) {
        x_timer = x_context.loop().run_after(kUnusedTimeMax, [this] { drop_unused(); });
    }
    kafka::CopyReport report;
    for (const Restore& restore : orders.restores) {
        CopyPlan common{.backup = TRY(source_backup(x_context, restore.source)),
                        .epoch_floor = restore.epoch_floor,
                        .adopts_tiered = restore.adopts_tiered};
        std::shared_ptr<archive::PieceBlocks>& blocks = x_blocks[restore.source];
        common.blocks = blocks =
            blocks ? blocks : std::make_shared<archive::PieceBlocks>(common.backup);
        common.cut = TRY(cut_of(common.backup, restore));
        const archive::Cut* cut = common.cut.get();
        for (const Restore::Topic& wanted : restore.topics) {
            if (cut != nullptr && cut->topics.contains(wanted.source_topic_id)) {
                follow_topic(common, *cut->topics.at(wanted.source_topic_id), wanted, orders.lost,
                             last_whole, report);
            }
        }
    }
    return report;
}

}  // namespace millrace::broker::backup
