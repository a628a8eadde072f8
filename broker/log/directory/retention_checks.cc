#include "broker/log/directory/retention_checks.h"

#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/log_retention.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::log {

namespace {

constexpr std::size_t kLogsCheckedPerTurn = 64;
constexpr Duration kMetadataDelayMax = 10s;

bool is_occupied(const PartitionLog& log) {
    return log.parts().claims().is_rewriting() || log.gate().is_paused();
}

}  // namespace

void RetentionChecks::start() {
    for (const auto& [partition, log] : x_logs) {
        x_doubted.insert(partition);
    }
}

bool RetentionChecks::is_unassigned(const TopicPartition& partition) const {
    const auto log = x_logs.find(partition);
    return log != x_logs.end() && !x_options.is_assigned(*log->second);
}

void RetentionChecks::check() {
    x_is_due = true;
    resume();
}

// The orders to create and to delete a log do not arrive together with the metadata.
void RetentionChecks::warn_of_unassigned() {
    std::erase_if(x_unassigned, [this](const auto& noted) {
        if (!is_unassigned(noted.first)) {
            return true;
        }
        if (x_loop.now() - noted.second < kMetadataDelayMax) {
            return false;
        }
        log_limited(LogLevel::warning, "log", x_loop.now(),
                    "{} is not assigned to this broker, and retention leaves it alone; create its "
                    "topic again, or remove the directory while the broker is stopped",
                    x_logs.at(noted.first)->directory());
        x_doubted.insert(noted.first);
        return true;
    });
    if (x_options.knows_assignment()) {
        std::erase_if(x_doubted, [this](const auto& noted) { return !is_unassigned(noted); });
    }
}

void RetentionChecks::resume() {
    warn_of_unassigned();
    const auto is_free = [this](const TopicPartition& partition) {
        const auto log = x_logs.find(partition);
        return log == x_logs.end() ||
               !(is_occupied(*log->second) || log->second->config().is_deletion_paused);
    };
    x_is_due |= std::erase_if(x_passed_over, is_free) > 0;
    if (x_is_due && !x_is_running && x_options.knows_assignment()) {
        x_is_due = false;
        x_is_running = true;
        go_on({});
    }
}

// It notes the logs too, because retention may run rarely or never.
std::size_t RetentionChecks::count_unassigned() {
    if (!x_options.knows_assignment()) {
        return 0;
    }
    std::size_t count = 0;
    for (const auto& [partition, log] : x_logs) {
        if (x_options.is_assigned(*log)) {
            continue;
        }
        if (x_doubted.contains(partition)) {
            ++count;
        } else {
            x_unassigned.try_emplace(partition, x_loop.now());
        }
    }
    return count;
}

bool RetentionChecks::is_eligible(const PartitionLog& log) {
    if (!x_options.is_assigned(log)) {
        x_unassigned.try_emplace(log.partition(), x_loop.now());
        return false;
    }
    // A log whose deletions are paused still drops what lies below its start.
    if (is_occupied(log) || log.config().is_deletion_paused) {
        x_passed_over.insert(log.partition());
    }
    return !is_occupied(log) && !log.failed();
}

void RetentionChecks::go_on(const TopicPartition& from, bool has_loaded) {
    if (!x_home.is_working()) {
        return;
    }
    auto next = x_logs.lower_bound(from);
    for (std::size_t i = 0; i < kLogsCheckedPerTurn && next != x_logs.end(); ++i, ++next) {
        PartitionLog& log = *next->second;
        if (!is_eligible(log)) {
            continue;
        }
        const bool is_loaded = has_loaded && next->first == from;
        if (!is_loaded && !is_ready_for_retention(log.parts())) {
            load(log);
            return;
        }
        if (!log.config().is_retention_held) {
            log.parts().producers().expire(x_options.producer_id_expiration_ms);
        }
        if (apply_retention(log.parts()).value_or(false)) {
            break;  // more may be due, so the next turn goes on with this log
        }
    }
    if (next == x_logs.end()) {
        x_is_running = false;
        return;
    }
    x_loop.post(x_life.guard([this, partition = next->first] { go_on(partition); }));
}

void RetentionChecks::load(PartitionLog& log) {
    prepare_retention(log.parts(),
                      x_life.guard([this, partition = log.partition()](const Status& loaded) {
                          if (!loaded) {  // it was changed meanwhile, or descriptors are short
                              x_passed_over.insert(partition);
                          }
                          go_on(partition, true);
                      }));
}

}  // namespace millrace::broker::log
