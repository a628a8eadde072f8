#include "tests/sim/backup/green_status.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace millrace::sim::backup {

namespace {

// As `millrace backup status` decides, which also compares the age with its own clock.
bool is_green(const kafka::DescribeBackupResponse& status) {
    return status.is_enabled && !status.has_conflict && status.problem.empty() &&
           !status.is_closed && status.missed_count == 0 && status.whole_at_ms >= 0 &&
           status.verified_at_ms >= 0;
}

// The clocks of several controllers may have shown the time.
Instant earliest_instant(const Cluster& cluster, std::int64_t wall_millis) {
    const std::vector<Period> periods = cluster.history.when_controller_read(wall_millis);
    return periods.empty() ? Instant{} : std::ranges::min(periods, {}, &Period::from).from;
}

Status check_has_all(const Cluster& origin, const Finding& finding, Instant time) {
    for (const auto& [place, log] : finding.logs) {
        const std::int64_t end = origin.history.partitions().at(place).lines.back().end_at(time);
        if (log.cut_end < end) {
            return fail(Errc::conflict, fmt::format("{} ends at offset {} and not at {}",
                                                    place.to_string(), log.cut_end, end));
        }
    }
    return {};
}

}  // namespace

void GreenStatus::note_accident(Instant now) {
    x_accident_at = now;
    x_green_since = kNever;
}

Status GreenStatus::look(Cluster& cluster) {
    const Instant before = std::exchange(x_green_since, kNever);
    const auto status = cluster.describe();
    if (!status) {
        return fail(Errc::conflict, status.error().message);
    }
    if (!is_green(*status)) {
        return fail(Errc::conflict,
                    fmt::format("the last cut misses {}; {}", status->missed, status->problem));
    }
    const Instant now = cluster.world.now();
    x_green_since = std::min(before, now);
    Instant whole_at = earliest_instant(cluster, status->whole_at_ms);
    if (now - x_green_since >= 1ms * status->read_period_ms) {
        whole_at = std::max(whole_at, x_green_since);
    } else if (earliest_instant(cluster, status->all_read_at_ms) <= x_accident_at) {
        return fail(Errc::busy, "no check has passed since the accident");
    }
    cluster.world.note("scenario", "green",
                       fmt::format("cut {}, from {} until {}", status->last_whole_cut.number,
                                   status->restorable_from_ms, status->restorable_until_ms));
    x_promises.push_back({&cluster, *status, whole_at, cluster.shared.bucket.objects});
    return {};
}

Status GreenStatus::restore(Restores& restores, const Promise& promise,
                            std::int64_t time_ms) const {
    const Cluster& origin = *promise.cluster;
    // If all brokers have the mistyped secret, nothing tells it from a new one.
    const bool has_new_key = promise.status.key_fingerprint != x_right_fingerprint;
    if (has_new_key && promise.status.key_since_ms < 0) {
        return fail(Errc::conflict, "it does not say that the key has changed");
    }
    origin.world.crash(origin.shared.bucket.options.host, CrashKind::power);  // drops late writes
    origin.shared.bucket.objects = promise.objects;
    origin.world.start(origin.shared.bucket.options.host);
    Cluster& target = restores.add_cluster(
        fmt::format("new{}", restores.clusters().size()),
        {.brokers = 1, .secret = has_new_key ? kMistypedSecret : Role().secret});
    TRY(target.heal());
    Command order = command_of(kafka::BackupAction::restore, origin.id);
    order.time_ms = time_ms;
    const Cut cut = TRY(restores.restore_without_faults(target, order)).cut;
    const Logs logs = TRY(target.read_all());
    target.destroy();
    const Result<Finding> finding = check_logs(origin, cut, logs);
    // The window also has the cuts of clones, and those from before the volumes went back.
    const auto has_taken_it = [&](const Cluster& other) {
        return check_logs(other, cut, logs).has_value();
    };
    if (time_ms >= 0 && (finding || std::ranges::any_of(restores.clusters(), has_taken_it))) {
        return {};
    }
    return check_has_all(origin, TRY(with_context(fmt::format("cut {}", cut.number), finding)),
                         promise.whole_at);
}

Status GreenStatus::restore_all(Restores& restores) {
    const auto attempt = [&](const Promise& promise, std::int64_t time_ms) {
        return with_context(fmt::format("the status of {} was green at cut {}, but for the time {}",
                                        promise.cluster->site.name(),
                                        promise.status.last_whole_cut.number, time_ms),
                            restore(restores, promise, time_ms));
    };
    for (const Promise& promise : x_promises) {
        TRY(attempt(promise, -1));
    }
    const Promise& any = x_promises[x_promises[0].cluster->world.random().below(x_promises.size())];
    return attempt(any, any.status.restorable_from_ms);
}

}  // namespace millrace::sim::backup
