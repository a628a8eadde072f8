#include "broker/log/directory/retention_hold.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "broker/log/partition/compaction.h"
#include "broker/log/partition/log_retention.h"
#include "lib/base/log.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kLogsMeasuredPerTurn = 64;
constexpr std::size_t kTopicsNamed = 5;
constexpr Duration kMetadataPause = 200ms;
constexpr std::string_view kHowToRelease =
    "to end the hold, run kafka-configs.sh --bootstrap-server BROKER --alter --entity-type brokers "
    "--entity-default --delete-config millrace.retention.hold, or remove the setting where else "
    "it is set";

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
    const bool lacks_times =
        log.config().cleanup_compact && compaction_plan_of(log.parts()).lacks_times;
    if (const auto expired = expired_bytes(log.parts()); expired && !lacks_times) {
        count(expired, true);
        return true;
    }
    const auto expired = std::make_shared<std::optional<std::uint64_t>>();
    const auto has_times = std::make_shared<bool>(!lacks_times);
    runtime::CountDown reads;
    if (lacks_times) {
        prepare_compaction(log.parts(),
                           [has_times, done = reads.add()](const Status& loaded) mutable {
                               *has_times = loaded.has_value();
                               done();
                           });
    }
    const auto read = [expired](LogView& view) -> Status {
        *expired = TRY(read_expired_bytes(view));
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
        const CompactionPlan plan = compaction_plan_of(log->parts());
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
