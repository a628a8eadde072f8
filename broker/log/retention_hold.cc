#include "broker/log/retention_hold.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "broker/log/log_state.h"
#include "lib/base/log.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kLogsMeasuredPerTurn = 64;
constexpr std::size_t kIndexesLoadedAtOnce = 16;
constexpr std::size_t kTopicsNamed = 5;
constexpr Duration kMetadataPause = 200ms;
constexpr std::string_view kHowToRelease =
    "to end the hold, run kafka-configs.sh --bootstrap-server BROKER --alter --entity-type brokers "
    "--entity-default --delete-config millrace.retention.hold, or remove the setting where else "
    "it is set";

struct Expired {
    std::uint64_t bytes = 0;
    // The first segment that stays, if it stays only because its indexes are not loaded.
    std::optional<std::int64_t> undecided_offset;
};

// The high watermark may still be behind after a start, so the log end takes its place.
Expired find_expired(const LogState& log, const MissingSegments& missing) {
    LogConfig released = log.config;
    released.is_retention_held = false;
    const std::vector<SegmentFacts> facts = retention_facts(log, missing);
    const RetentionPlan plan = plan_retention(
        facts, released, {log.log_start, log.log_end, log.now_millis(), facts.size()});
    Expired expired;
    for (const SegmentFacts& segment : std::span(facts).first(plan.drop)) {
        expired.bytes += segment.end_offset > log.log_start ? segment.size : 0;
    }
    if (plan.drop < facts.size() && released.cleanup_delete && released.retention_ms >= 0) {
        const std::int64_t next = facts[plan.drop].base_offset;
        if (!log.segments.at(next)->has_indexes() && !missing.contains(next)) {
            expired.undecided_offset = next;
        }
    }
    return expired;
}

Result<std::uint64_t> read_expired_bytes(LogState& view) {
    MissingSegments missing;
    Expired expired = find_expired(view, missing);
    while (expired.undecided_offset) {
        auto at = view.segments.find(*expired.undecided_offset);
        for (std::size_t i = 0; i < kIndexesLoadedAtOnce && at != view.segments.end(); ++i, ++at) {
            TRY(load_for_retention(view, *at->second, missing));
        }
        expired = find_expired(view, missing);
    }
    return expired.bytes;
}

std::string name_largest_topics(const std::map<std::string, std::uint64_t>& by_topic) {
    std::vector<std::pair<std::string, std::uint64_t>> topics(by_topic.begin(), by_topic.end());
    std::ranges::sort(topics, std::greater{}, [](const auto& of) { return of.second; });
    std::vector<std::string> names;
    for (const auto& [topic, bytes] :
         std::span(topics).first(std::min(topics.size(), kTopicsNamed))) {
        names.push_back(fmt::format("{}: {}", topic, bytes));
    }
    return names.empty() ? "" : fmt::format(" (most in {})", fmt::join(names, ", "));
}

}  // namespace

Result<std::uint64_t> PartitionLog::expired_bytes() {
    if (x_state->view) {
        return read_expired_bytes(*x_state);
    }
    const Expired expired = find_expired(*x_state, {});
    if (expired.undecided_offset) {
        return fail(Errc::busy, "the indexes of a segment are not loaded");
    }
    return expired.bytes;
}

RetentionHold::RetentionHold(runtime::Loop& loop, std::vector<LogDirectory*> directories)
    : x_loop(loop), x_directories(std::move(directories)) {
    log_warning("log",
                "millrace.retention.hold is true: retention and compaction delete nothing; {}",
                kHowToRelease);
    x_loop.post(x_life.guard([this] { begin_pass(); }));
}

void RetentionHold::begin_pass() {
    if (!std::ranges::all_of(x_directories, &LogDirectory::knows_assignment)) {
        x_loop.run_after(kMetadataPause, x_life.guard([this] { begin_pass(); }));
        return;
    }
    x_pass = {};
    for (LogDirectory* directory : x_directories) {
        for (const PartitionLog* log : directory->all()) {
            x_pass.left.push_back(log->partition());
        }
    }
    continue_pass();
}

// Null for a log that retention and compaction would leave alone anyway.
PartitionLog* RetentionHold::current_log() const {
    for (LogDirectory* directory : x_directories) {
        PartitionLog* log = directory->find(x_pass.left.back());
        if (log != nullptr && !log->failed() && directory->is_assigned(*log)) {
            return log;
        }
    }
    return nullptr;
}

void RetentionHold::continue_pass() {
    for (std::size_t i = 0; i < kLogsMeasuredPerTurn && !x_pass.left.empty(); ++i) {
        PartitionLog* log = current_log();
        if (log == nullptr) {
            x_pass.left.pop_back();
        } else if (!measure(*log)) {
            return;
        }
    }
    if (x_pass.left.empty()) {
        end_pass();
    } else {
        x_loop.post(x_life.guard([this] { continue_pass(); }));
    }
}

bool RetentionHold::measure(PartitionLog& log) {
    const bool lacks_times = log.config().cleanup_compact && log.compaction_plan().lacks_times;
    if (const auto expired = log.expired_bytes(); expired && !lacks_times) {
        count(*expired, true);
        return true;
    }
    const auto expired = std::make_shared<std::optional<std::uint64_t>>();
    const auto has_times = std::make_shared<bool>(!lacks_times);
    runtime::CountDown reads;
    if (lacks_times) {
        log.prepare_compaction([has_times, done = reads.add()](const Status& loaded) mutable {
            *has_times = loaded.has_value();
            done();
        });
    }
    const auto read = [expired](PartitionLog& view) -> Status {
        *expired = TRY(view.expired_bytes());
        return {};
    };
    log.look_up({}, read, [done = reads.add()](const Status& /*read*/) mutable { done(); });
    std::move(reads).wait(x_life.guard([this, expired, has_times] {
        count(*expired, *has_times);
        continue_pass();
    }));
    return false;
}

void RetentionHold::count(const std::optional<std::uint64_t>& expired, bool has_times) {
    const PartitionLog* log = current_log();
    x_pass.left.pop_back();
    if (log == nullptr) {
        return;
    }
    std::optional<std::uint64_t> dirty = 0;
    if (x_is_cleaner_enabled && log->config().cleanup_compact) {
        const CompactionPlan plan = log->compaction_plan();
        const std::uint64_t due = plan.is_due(log->config()) ? plan.dirty_bytes : 0;
        dirty = has_times ? std::optional(due) : std::nullopt;
    }
    const auto add = [](std::optional<std::uint64_t>& sum, std::optional<std::uint64_t> part) {
        sum = sum && part ? std::optional(*sum + *part) : std::nullopt;
    };
    add(x_pass.bytes.retention, expired);
    add(x_pass.bytes.compaction, dirty);
    if (const std::uint64_t both = expired.value_or(0) + dirty.value_or(0); both > 0) {
        x_pass.by_topic[log->partition().topic] += both;
    }
}

void RetentionHold::end_pass() {
    x_bytes = x_pass.bytes;
    if (x_bytes.retention && x_bytes.compaction &&
        (!x_warned_at || x_loop.now() - *x_warned_at >= kWarnEvery)) {
        x_warned_at = x_loop.now();
        log_warning("log",
                    "without millrace.retention.hold, this broker would delete {} bytes by "
                    "retention and compact {} bytes{}; {}",
                    *x_bytes.retention, *x_bytes.compaction, name_largest_topics(x_pass.by_topic),
                    kHowToRelease);
    }
    x_loop.run_after(kMeasureEvery, x_life.guard([this] { begin_pass(); }));
}

}  // namespace millrace::broker::log
