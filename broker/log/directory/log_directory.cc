#include "broker/log/directory/log_directory.h"

#include <fmt/format.h>

#include <set>

#include "broker/log/directory/directory_load.h"
#include "broker/log/directory/retention_checks.h"
#include "broker/log/directory/scrub.h"
#include "broker/log/partition/full_disk.h"
#include "broker/log/partition/log_parts.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/count_down.h"
#include "lib/runtime/file_origins.h"
#include "lib/runtime/parallel_for.h"

namespace millrace::broker::log {

namespace {

constexpr std::int64_t kFlushCheckMs = 1000;
constexpr std::int64_t kUsualInitialDelayMs = 30'000;
constexpr std::uint64_t kLowRetentionSeconds = 5;
constexpr std::uint64_t kWrittenSeconds = 5;  // by then, appends have reached the page cache
constexpr auto kCurrent = DirectoryLogs::Kind::current;
constexpr auto kFuture = DirectoryLogs::Kind::future;

// If Apache Kafka has used tiered storage for a topic, only it can read those objects.
void warn_once_of_remote_topic(const PartitionLog& log, std::set<std::string>& reported) {
    if (!log.config().has_bucket && log.config().has_remote_storage && !log.has_remote_part() &&
        reported.insert(log.partition().topic).second) {
        log_warning(
            "log",
            "topic {} has remote.storage.enable=true, but this broker has no bucket. "
            "Records that are only in remote storage are out of reach, such as those of {} "
            "below offset {}. Only Apache Kafka can read them. If they are not needed, delete "
            "that setting of the topic",
            log.partition().topic, log.partition().to_string(), log.log_start_offset());
    }
}

std::vector<std::shared_ptr<LogFile>> journaled_files(const DirectoryLogs& logs) {
    std::vector<std::shared_ptr<LogFile>> files;
    for (const auto& [partition, log] : logs.of(kCurrent)) {
        if (log->durability().is_journaled()) {
            files.push_back(log->parts().segments().active().log_file());
        }
    }
    return files;
}

}  // namespace

// The parts of a directory, which only this file sees together.
class LogDirectory::State : public DirectoryHome {
 public:
    State(runtime::Runtime& runtime, LogDirectoryOptions options)
        : DirectoryHome(runtime, std::move(options),
                        {.all = [this] { return logs.all(); },
                         .count = [this] { return logs.of(kCurrent).size(); }}) {}

    void check_every_second();
    void close_when_written(std::function<void(const Status&)> then);
    Status close_logs();

    DirectoryLogs logs{*this};
    LoadedDirectory loaded;
    bool has_retention_begun = false;
    Scrub scrub{*this, logs.of(kCurrent)};
    RetentionChecks retention{*this, logs.of(kCurrent)};

 private:
    std::set<std::string> x_remote_topics;  // that have been reported
    bool x_has_had_room = false;
    std::uint64_t x_low_seconds = 0;
    std::uint64_t x_size_at_checkpoint = UINT64_MAX;  // bytes of all logs; the least since then
    std::uint64_t x_last_size = 0;
    std::uint64_t x_idle_seconds = 0;  // without an append, or too many dirty bytes
};

void LogDirectory::State::check_every_second() {
    std::uint64_t size = 0;
    for (const auto& [partition, log] : logs.of(kCurrent)) {
        size += log->size_bytes();
        log->durability().flush_when_due();
        warn_once_of_remote_topic(*log, x_remote_topics);
    }
    x_idle_seconds = std::exchange(x_last_size, size) == size ? x_idle_seconds + 1 : 0;
    if (x_idle_seconds < kWrittenSeconds && writer().limit_dirty_bytes(journaled_files(logs))) {
        x_idle_seconds = 0;
    }
    x_size_at_checkpoint = std::min(x_size_at_checkpoint, size);
    if (size - x_size_at_checkpoint >= options().checkpoint_bytes) {
        x_size_at_checkpoint = size;
        checkpoints().save(std::array{kRecoveryPointFile});
    }
    space().tick(size);
    // A lower retention is the usual cure for a full disk, so it must not wait for the interval.
    const SpaceLevel level = space().figures().level;
    const bool is_urgent =
        level >= SpaceLevel::full ||
        (level == SpaceLevel::low && ++x_low_seconds % kLowRetentionSeconds == 0);
    // An initial delay above the default is a way to keep retention from running.
    has_retention_begun |=
        level >= SpaceLevel::full && options().initial_task_delay_ms <= kUsualInitialDelayMs;
    if (is_urgent && has_retention_begun) {
        retention.check();
    } else {
        retention.resume();
    }
    if (level < SpaceLevel::exhausted && !std::exchange(x_has_had_room, true)) {
        for (PartitionLog* log : logs.all()) {
            write_postponed_files(log->parts());
        }
    }
    if (level == SpaceLevel::full) {
        for (const auto& [partition, log] : logs.of(kCurrent)) {
            roll_for_compaction(log->parts(), space().figures().reserve_bytes / 8);
        }
    }
    if (level >= SpaceLevel::full) {
        release_preallocation();
    }
}

Status LogDirectory::State::close_logs() {
    TRY(check_online());
    space().measure_now(true);
    const std::vector<PartitionLog*> all = logs.all();
    const auto changed = static_cast<std::size_t>(
        std::ranges::count_if(all, [](const auto* log) { return !log->parts().is_as_found(); }));
    const bool by_volume = syncs().prefers_volume(changed);
    const auto close_one = [&](std::size_t index, std::size_t /*thread*/) {
        return all[index]->parts().close(by_volume ? SyncBy::caller : SyncBy::log);
    };
    TRY(runtime::parallel_for(all.size(), std::min(thread_count(), changed), close_one,
                              [](std::size_t /*done*/) {}));
    TRY(checkpoints().write_all(by_volume ? volume().get() : nullptr));
    if (journal()) {
        TRY(journal()->remove());
    }
    if (options().acknowledges_unsynced) {
        TRY(set_unsynced_mark(*this, false));
    }
    // The next start examines each folder that is not older than the marker.
    if (auto* const origins = dynamic_cast<runtime::FileOrigins*>(&runtime().files)) {
        origins->pass_clock_tick();
    }
    TRY(runtime().files.replace_file(path_of(kCleanShutdownFile), as_bytes(clean_shutdown_text())));
    release_lock();
    return {};
}

void LogDirectory::State::close_when_written(std::function<void(const Status&)> then) {
    // A truncation that came now could hold a queue that the close has to drain.
    for (PartitionLog* log : logs.all()) {
        log->cancel_truncation();
        log->parts().life().set_paused(true);
    }
    checkpoints().when_idle(while_alive([this, then = std::move(then)] {
        writer().when_idle([this, then] {
            runtime::Task close = [this, then] {
                syncs().when_idle([this, then] { then(close_logs()); });
            };
            journal() ? journal()->stop(std::move(close)) : close();
        });
    }));
}

LogDirectory::LogDirectory(std::shared_ptr<State> state) : x_state(std::move(state)) {}

LogDirectory::~LogDirectory() {
    x_state->close();
    if (x_state->journal()) {
        x_state->journal()->abandon({Errc::shutting_down, "the log directory is closed"});
    }
}

Result<std::unique_ptr<LogDirectory>> LogDirectory::open(runtime::Runtime& runtime,
                                                         LogDirectoryOptions options) {
    CHECK(options.config_of != nullptr);
    auto state = std::make_shared<State>(runtime, options);
    TRY(state->open());
    auto loaded = load_directory(state->logs);
    if (!loaded && loaded.error().code == Errc::disk_full && state->space().give_up_spare()) {
        state = std::make_shared<State>(runtime, std::move(options));
        TRY(state->open());
        loaded = load_directory(state->logs);
    }
    state->loaded = TRY(std::move(loaded));
    state->space().measure_now(false);
    return std::unique_ptr<LogDirectory>(new LogDirectory(std::move(state)));
}

std::unique_ptr<LogDirectory> LogDirectory::offline_entry(runtime::Runtime& runtime,
                                                          LogDirectoryOptions options) {
    auto state = std::make_shared<State>(runtime, std::move(options));
    state->set_offline();
    return std::unique_ptr<LogDirectory>(new LogDirectory(std::move(state)));
}

events::Sink LogDirectory::sink() const {
    return x_state->options().events;
}

const std::string& LogDirectory::path() const {
    return x_state->options().path;
}
const runtime::Runtime& LogDirectory::runtime() const {
    return x_state->runtime();
}
const DiskThreads& LogDirectory::threads() const {
    return x_state->threads();
}
const MetaProperties& LogDirectory::meta() const {
    return x_state->loaded.meta;
}
bool LogDirectory::online() const {
    return !x_state->is_offline();
}
void LogDirectory::take_offline(const Error& why) {
    x_state->go_offline(why);
}
bool LogDirectory::was_clean() const {
    return x_state->loaded.was_clean;
}
PartitionLog* LogDirectory::find(const TopicPartition& partition) {
    return x_state->logs.find(kCurrent, partition);
}
std::vector<PartitionLog*> LogDirectory::all() {
    return x_state->logs.list(kCurrent);
}
PartitionLog* LogDirectory::find_future(const TopicPartition& partition) {
    return x_state->logs.find(kFuture, partition);
}
std::vector<PartitionLog*> LogDirectory::futures() {
    return x_state->logs.list(kFuture);
}
void LogDirectory::set_producer_id_expiration(std::int64_t ms) {
    x_state->set_producer_id_expiration(ms);
}
std::uint64_t LogDirectory::size_bytes() const {
    std::uint64_t size = 0;
    for (const auto& [partition, log] : x_state->logs.of(kCurrent)) {
        size += log->size_bytes();
    }
    return size;
}
const SpaceFigures& LogDirectory::space() const {
    return x_state->space().figures();
}
Scrub& LogDirectory::scrub() const {
    return x_state->scrub;
}
const std::shared_ptr<SpaceLedger>& LogDirectory::ledger() const {
    return x_state->space().ledger();
}
void LogDirectory::set_reserve(std::int64_t bytes) {
    x_state->space().set_reserve(bytes);
    x_state->space().refresh([] {});
}
Duration LogDirectory::oldest_write_age() const {
    return x_state->oldest_write_age();
}
void LogDirectory::note_stray(std::string path) {
    x_state->space().add_stray(std::move(path));
}
journal::Figures LogDirectory::journal_figures() const {
    return x_state->journal() ? x_state->journal()->figures() : journal::Figures{};
}
std::uint64_t LogDirectory::unwritten_bytes() const {
    return x_state->writer().budget()->unwritten();
}
std::size_t LogDirectory::log_count() const {
    return x_state->logs.of(kCurrent).size() + x_state->logs.of(kFuture).size();
}
bool LogDirectory::is_uncreated(const TopicPartition& partition) const {
    return x_state->logs.is_uncreated(partition);
}
bool LogDirectory::is_changing(const TopicPartition& partition) const {
    return x_state->logs.changes().contains(partition);
}
void LogDirectory::after_changes(const TopicPartition& partition, runtime::Task then) {
    x_state->logs.changes().after(partition, std::move(then));
}
void LogDirectory::run_after(Duration delay, std::function<void()> work) {
    x_state->later(delay, std::move(work));
}
bool LogDirectory::knows_assignment() const {
    return x_state->options().knows_assignment();
}
bool LogDirectory::is_assigned(const PartitionLog& log) const {
    return knows_assignment() && x_state->options().is_assigned(log);
}
std::size_t LogDirectory::unassigned_count() const {
    return x_state->retention.count_unassigned();
}
void LogDirectory::check_retention() {
    x_state->retention.check();
}
Status LogDirectory::write_checkpoints() {
    return x_state->checkpoints().write_all();
}

Status LogDirectory::set_meta(std::int32_t broker_id, const std::string& cluster_id) {
    if (!online()) {
        return {};
    }
    MetaProperties& meta = x_state->loaded.meta;
    if ((meta.broker_id && *meta.broker_id != broker_id) ||
        (meta.cluster_id && *meta.cluster_id != cluster_id)) {
        return fail(
            Errc::conflict,
            fmt::format("{} belongs to broker {} of cluster {}, not to broker {} of cluster {}",
                        x_state->path_of(kMetaPropertiesFile), meta.broker_id.value_or(-1),
                        meta.cluster_id.value_or("?"), broker_id, cluster_id));
    }
    if (meta.broker_id && meta.cluster_id) {
        return {};
    }
    meta.broker_id = broker_id;
    meta.cluster_id = cluster_id;
    const auto write = [&] {
        return runtime().files.replace_file(x_state->path_of(kMetaPropertiesFile),
                                            as_bytes(encode_meta_properties(meta)));
    };
    const Status written = write();
    const bool has_made_room =
        !written && written.error().code == Errc::disk_full && x_state->space().give_up_spare();
    return x_state->offline_on_error(has_made_room ? write() : written);
}

Result<PartitionLog*> LogDirectory::create(const TopicPartition& partition,
                                           std::optional<kafka::Uuid> topic_id) {
    TRY(kafka::check_topic_name(partition.topic));
    if (partition.partition.value() < 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} is not a valid partition number", partition.partition.value()));
    }
    if (find(partition) != nullptr) {
        return fail(Errc::already_exists, partition.to_string() + " is there already");
    }
    TRY(x_state->check_online());
    return x_state->logs.create(kCurrent, partition, topic_id);
}

void LogDirectory::forget_uncreated(const TopicPartition& partition) {
    CHECK(is_uncreated(partition));
    x_state->logs.take(kCurrent, partition)->parts().life().discard();
}

Status LogDirectory::remove(const TopicPartition& partition,
                            std::optional<std::string> stray_reason) {
    return x_state->logs.remove(kCurrent, partition, std::move(stray_reason));
}

Status LogDirectory::create_future(const PartitionLog& current) {
    const TopicPartition& partition = current.partition();
    TRY(x_state->check_online());
    CHECK(find(partition) == nullptr && find_future(partition) == nullptr);
    TRY(x_state->logs.create(kFuture, partition, current.topic_id()))->durability().sync_soon();
    return {};
}

Status LogDirectory::remove_future(const TopicPartition& partition,
                                   std::optional<std::string> stray_reason) {
    const bool exists = find_future(partition) != nullptr;
    if (!exists && !x_state->logs.is_future_leaving(partition)) {
        return {};
    }
    TRY(x_state->check_online());
    if (exists) {
        TRY(x_state->logs.remove(kFuture, partition, std::move(stray_reason)));
    }
    return fail(Errc::busy, fmt::format("its copy in {} is being deleted", path()));
}

// The log's queue puts its appends behind the rename.
void LogDirectory::promote_future(const TopicPartition& partition) {
    DirectoryLogs& logs = x_state->logs;
    logs.rename_durably(*logs.of(kFuture).at(partition), x_state->path_of(partition.to_string()),
                        [](const Status&) {});
    logs.add(kCurrent, logs.take(kFuture, partition));
}

void LogDirectory::replace_with_future(const TopicPartition& partition, LogDirectory& source,
                                       std::function<void(const Status&)> then) {
    log::replace_with_future(partition, source.x_state->logs, x_state->logs, std::move(then));
}

void LogDirectory::save_checkpoints(runtime::Task then) {
    x_state->checkpoints().save_all_soon();
    x_state->checkpoints().save_recovery_points(std::move(then));
}

void LogDirectory::distrust(runtime::Task then) {
    for (PartitionLog* log : all()) {
        log->set_suspect(true);
    }
    x_state->checkpoints().save_and_hold(std::move(then));
}

void LogDirectory::end_distrust() {
    x_state->checkpoints().end_hold();
}

void LogDirectory::save_compaction() {
    if (x_state->is_working()) {
        x_state->checkpoints().save_compaction(log_count());
    }
}

void LogDirectory::start() {
    State& state = *x_state;
    const LogDirectoryOptions& options = state.options();
    for (const std::string& folder : std::exchange(state.loaded.folders_to_remove, {})) {
        state.remove_later(folder, options.initial_task_delay_ms);
    }
    state.every(options.initial_task_delay_ms, options.retention_check_ms, [&state] {
        state.has_retention_begun = true;
        state.retention.check();
    });
    state.every(options.initial_task_delay_ms, options.checkpoint_ms, [&state] {
        state.checkpoints().save(std::array{kRecoveryPointFile, kLogStartFile});
    });
    state.every(
        options.high_watermark_checkpoint_ms, options.high_watermark_checkpoint_ms,
        [&state] { state.checkpoints().save(std::array{kSuspectFile, kHighWatermarkFile}); });
    state.checkpoints().save_postponed();
    state.scrub.start();
    state.retention.start();
    state.every(kFlushCheckMs, kFlushCheckMs, [&state] { state.check_every_second(); });
    const std::int64_t idle_ms = to_millis(FileWriter::kIdleTime);
    state.every(idle_ms, idle_ms, [&state] { state.writer().close_idle_files(); });
}

Status LogDirectory::close() {
    if (x_state->is_closed()) {
        return {};
    }
    x_state->close();
    if (x_state->is_offline()) {
        x_state->release_lock();
        return {};
    }
    return x_state->close_logs();
}

void LogDirectory::close_when_idle(std::function<void(const Status&)> then) {
    if (!x_state->is_working()) {
        then(close());
        return;
    }
    x_state->close();
    x_state->logs.changes().when_idle(
        [state = x_state.get(), then = std::move(then)] { state->close_when_written(then); });
}

void LogDirectory::invariants() const {
    for (const auto& [partition, log] : x_state->logs.of(kCurrent)) {
        CHECK(log->partition() == partition);
        log->invariants();
    }
    if (x_state->journal()) {
        x_state->journal()->invariants();
    }
}

void refresh_space(std::span<LogDirectory* const> directories, runtime::Task then) {
    runtime::CountDown measurements;
    for (LogDirectory* directory : directories) {
        if (directory->online()) {
            directory->x_state->space().refresh(measurements.add());
        }
    }
    std::move(measurements).wait(std::move(then));
}

Status check_distinct(std::span<const std::unique_ptr<LogDirectory>> directories) {
    std::map<TopicPartition, const PartitionLog*> seen;
    for (const auto& directory : directories) {
        for (const PartitionLog* log : directory->all()) {
            const auto [other, is_first] = seen.emplace(log->partition(), log);
            if (!is_first) {
                return fail(Errc::conflict,
                            fmt::format("{} and {} hold the same partition; remove the copy in the "
                                        "log directory that has failed lately",
                                        other->second->directory(), log->directory()));
            }
        }
    }
    return {};
}

}  // namespace millrace::broker::log
