#include "broker/log/partition/partition_log.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/partition/load.h"
#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/segment_repair.h"
#include "lib/base/check.h"

namespace millrace::broker::log {

Result<std::unique_ptr<PartitionLog>> PartitionLog::open(LogContext context,
                                                         TopicPartition partition,
                                                         std::string directory,
                                                         const LogConfig& config,
                                                         const LoadHints& hints) {
    auto log = std::make_shared<LogParts>(
        LogHome(std::move(context), std::move(partition), std::move(directory), config),
        hints.jitter_seed);
    TRY(load_log(*log, hints));
    log->durability().start_queueing();
    log->life().end_loading();
    return std::unique_ptr<PartitionLog>(new PartitionLog(std::move(log)));
}

Result<std::unique_ptr<PartitionLog>> PartitionLog::create(
    LogContext context, TopicPartition partition, std::string directory, const LogConfig& config,
    const std::function<Status(FileQueue&)>& make_folder) {
    const std::uint64_t jitter_seed = context.loop.random().next();
    auto log = std::make_shared<LogParts>(
        LogHome(std::move(context), std::move(partition), std::move(directory), config),
        jitter_seed);
    log->life().end_loading();
    log->durability().start_queueing();
    TRY(make_folder(*log->queue()));
    TRY(create_log(*log));
    return std::unique_ptr<PartitionLog>(new PartitionLog(std::move(log)));
}

const TopicPartition& PartitionLog::partition() const {
    return x_parts->partition();
}
const std::string& PartitionLog::directory() const {
    return x_parts->directory();
}
const DiskThreads& PartitionLog::threads() const {
    return x_parts->context().threads;
}
const LogConfig& PartitionLog::config() const {
    return x_parts->config();
}
void PartitionLog::set_config(const LogConfig& config) {
    x_parts->set_config(config);
}
std::optional<kafka::Uuid> PartitionLog::topic_id() const {
    return x_parts->topic_id();
}
LogEnds PartitionLog::ends() const {
    return x_parts->ends();
}
std::int64_t PartitionLog::log_start_offset() const {
    return x_parts->segments().start_offset();
}
bool PartitionLog::has_remote_part() const {
    return x_parts->segments().has_remote_part();
}
std::int64_t PartitionLog::local_start_offset() const {
    return x_parts->segments().local_start_offset();
}
std::shared_ptr<RemotePart> PartitionLog::remote() const {
    return x_parts->tier().remote().lock();
}
void PartitionLog::set_remote(std::weak_ptr<RemotePart> remote) {
    x_parts->tier().set_remote(std::move(remote));
}
std::uint64_t PartitionLog::generation() const {
    return x_parts->segments().generation();
}
std::int64_t PartitionLog::last_stable_offset() const {
    return x_parts->producers().last_stable_offset();
}
std::int64_t PartitionLog::high_watermark() const {
    return x_parts->segments().high_watermark();
}
std::int64_t PartitionLog::log_end_offset() const {
    return x_parts->segments().end_offset();
}
std::optional<std::int64_t> PartitionLog::cleaned_to() const {
    return x_parts->segments().cleaned_to();
}
std::int64_t PartitionLog::compaction_reach() const {
    return std::max(x_parts->segments().compaction_reach(), x_parts->doubts().inherited_reach);
}
std::optional<std::int64_t> PartitionLog::first_reopened_offset() const {
    const auto open = producers().first_open_offset();
    if (!open || is_in_doubt()) {
        return std::nullopt;
    }
    const std::int64_t first = std::max(*open, log_start_offset());
    return first < compaction_reach() ? std::optional(first) : std::nullopt;
}
bool PartitionLog::failed() const {
    return x_parts->life().failure().has_value();
}
void PartitionLog::take_offline(const Error& why) {
    (void)x_parts->life().take_offline(why);
}
bool PartitionLog::is_suspect() const {
    return x_parts->life().is_suspect();
}
void PartitionLog::set_suspect(bool is_suspect) {
    x_parts->life().set_suspect(is_suspect);
}
void PartitionLog::set_only_replica(bool is_only) {
    x_parts->life().set_only_replica(is_only);
}
void PartitionLog::set_on_progress(std::function<void()> tell) {
    x_parts->life().set_observer(std::move(tell));
}
AppendGate& PartitionLog::gate() const {
    return x_parts->gate();
}
Durability& PartitionLog::durability() const {
    return x_parts->durability();
}
CompactionWatch& PartitionLog::compactions() const {
    return x_parts->claims().compactions();
}
const ProducerState& PartitionLog::producers() const {
    return x_parts->producers().state();
}
const LeaderEpochs& PartitionLog::epochs() const {
    return x_parts->epochs();
}
EpochEnd PartitionLog::end_of_epoch(std::int32_t epoch) const {
    // A mirror may be behind whoever asks, who would take an unknown epoch for a reason to reset.
    if (config().mirror != MirrorRole::none && epoch > epochs().latest()) {
        return {epochs().entries().empty() ? epoch : epochs().latest(), log_end_offset()};
    }
    return epochs().end_of(epoch, log_end_offset());
}
AppendResult PartitionLog::append_as_leader(const LeaderAppend& append) {
    return append_records(*x_parts, append);
}
AppendResult PartitionLog::append_as_follower(BytesView records, std::int32_t leader_epoch,
                                              const SharedBytes& owner, std::size_t checked_bytes) {
    return append_replicated(*x_parts, records, leader_epoch, owner, checked_bytes);
}
void PartitionLog::look_up(LookUpRange range, LookUpWork work, LookUpDone then) {
    log::look_up(*x_parts, std::move(range), std::move(work), std::move(then));
}
void PartitionLog::truncate_to(std::int64_t end_offset, std::function<void(const Status&)> then) {
    x_parts->truncations().start(end_offset, std::move(then));
}
bool PartitionLog::is_truncating() const {
    return x_parts->truncations().is_running();
}
void PartitionLog::cancel_truncation() {
    x_parts->truncations().cancel();
}
bool PartitionLog::is_in_doubt() const {
    return x_parts->producers().is_in_doubt();
}
void PartitionLog::repair(RepairJob job) {
    SegmentRepair::start(*x_parts, std::move(job));
}

// The id reaches the disk with the next sync. An empty directory without one gets it again.
Status PartitionLog::set_topic_id(const kafka::Uuid& id) {
    if (const auto known = topic_id()) {
        return *known == id ? Status{}
                            : fail(Errc::conflict, fmt::format("{} has topic id {}, not {}",
                                                               partition().to_string(),
                                                               known->to_string(), id.to_string()));
    }
    TRY(x_parts->queue()->write_file(std::string(kPartitionMetadataFile),
                                     to_bytes(encode_partition_metadata(id))));
    durability().note_unsynced({.directory = true, .topic_id = true});
    x_parts->note_topic_id(id);
    return {};
}

void PartitionLog::set_high_watermark(std::int64_t offset) {
    x_parts->segments().set_high_watermark(offset);
    x_parts->producers().note_high_watermark();
}

Status PartitionLog::advance_log_start_offset(std::int64_t offset) {
    if (offset > high_watermark()) {
        return fail(Errc::invalid_argument, fmt::format("offset {} is above the high watermark, {}",
                                                        offset, high_watermark()));
    }
    if (offset > log_start_offset()) {
        x_parts->raise_start(offset);
    }
    return {};
}

std::uint64_t PartitionLog::size_bytes() const {
    std::uint64_t size = 0;
    for (const auto& [base_offset, segment] : x_parts->segments()) {
        size += segment->size();
    }
    return size;
}

std::vector<TimestampAndOffset> PartitionLog::segment_starts() const {
    std::vector<TimestampAndOffset> starts;
    starts.reserve(x_parts->segments().all().size());
    for (const auto& [base, segment] : x_parts->segments()) {
        starts.push_back({segment->modified_millis(), std::max(base, log_start_offset())});
    }
    starts.front().offset = log_start_offset();
    return starts;
}

// A new epoch has no records yet, so an election writes nothing unless the epoch falls.
void PartitionLog::begin_leader_epoch(std::int32_t epoch) {
    cancel_truncation();
    durability().note_unsynced({.epochs = epoch < epochs().latest()});
    (void)x_parts->epochs().assign(epoch, log_end_offset());
    x_parts->producers().begin_epoch(epoch);
    (void)set_inherited_reach(*x_parts,
                              std::min(x_parts->doubts().inherited_reach, log_end_offset()));
}

Status PartitionLog::truncate_fully_and_start_at(std::int64_t offset) {
    if (x_parts->life().is_paused()) {
        return fail(Errc::busy, kPausedLog);
    }
    cancel_truncation();
    if (offset > log_start_offset()) {
        remove_kept_files(*x_parts);
    }
    return x_parts->life().offline_on_error(restart_log_at(*x_parts, offset));
}

std::vector<SegmentDamage> PartitionLog::damage() const {
    std::vector<SegmentDamage> found;
    const SegmentSet& segments = x_parts->segments();
    for (auto at = segments.floor(log_start_offset()); at != segments.end(); ++at) {
        if (const auto& fault = at->second->damage()) {
            found.push_back({at->first, at->second->path(kLogSuffix), fault->position,
                             std::max(fault->offset, log_start_offset())});
        }
    }
    return found;
}

void PartitionLog::swap_files(PartitionLog& copy) {
    x_parts->life().set_paused(false);
    x_parts->truncations().pass_on(copy.x_parts->truncations());
    copy.set_on_progress(x_parts->life().set_observer(nullptr));
    copy.durability().set_has_followers(durability().has_followers());
    copy.set_only_replica(x_parts->life().is_only_replica());
    copy.set_remote(x_parts->tier().remote());
    std::swap(x_parts, copy.x_parts);
    durability().write_soon();  // requests may wait for a sync of the old files
}

void PartitionLog::invariants() const {
    x_parts->segments().invariants();
    ends().invariants();
    epochs().invariants();
    CHECK(epochs().entries().empty() || epochs().entries().back().start_offset <= log_end_offset());
    producers().invariants();
    const Snapshots& snapshots = x_parts->producers().snapshots();
    CHECK(snapshots.empty() || *snapshots.rbegin() <= log_end_offset());
}

}  // namespace millrace::broker::log
