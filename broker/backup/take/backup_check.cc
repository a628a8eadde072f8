#include "broker/backup/take/backup_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/backup/format/choice.h"

#include "lib/base/limited_log.h"

namespace millrace::broker::backup {
namespace {

// A check of a large backup is rarer: each interval pays for one page of a listing.
constexpr std::int64_t kIntervalsPerCheckMin = 10;
constexpr std::int64_t kListedPerInterval = 1000;
// What a partition costs, in listed objects.
constexpr std::int64_t kPartitionWeight = 10;
constexpr std::int64_t kTieredPartitionWeight = 500;
constexpr Duration kCheckPauseMax = 3600s;
constexpr Duration kCheckAllowanceMin = 30s;
constexpr int kCheckRetriesPerPause = 4;

constexpr events::Kind kBackupDamaged{"backup_damaged", "backup", LogLevel::error,
                                      events::Weight::audit};
constexpr events::Kind kWindowDamaged{"backup_window_damaged", "backup", LogLevel::warning,
                                      events::Weight::audit};

std::int64_t weight_of_partitions(const archive::Cut& cut) {
    std::int64_t weight = 0;
    for (const auto& [id, topic] : cut.topics) {
        for (const Shared<archive::Image>& image : topic->partitions) {
            weight += image->tier.end_offset > 0 ? kTieredPartitionWeight : kPartitionWeight;
        }
    }
    return weight;
}

// Empty unless somebody has taken this cluster for lost.
std::string purge_problem(const ControlContext& context, const archive::Backup& backup,
                          const std::set<kafka::Uuid>& purged) {
    for (const kafka::Uuid& id : purged) {
        if (const std::string* name = context.services.metadata.topic_name(id)) {
            return fmt::format(
                "the topic {} exists, but has been purged from the backup. Delete the topic, or "
                "delete the object {}{} and run millrace backup verify",
                *name, backup.keys().purged(), id.to_string());
        }
    }
    return "";
}

}  // namespace

BackupCheck::BackupCheck(ControlContext& context, archive::Backup backup, CutChain& chain,
                         Mend mend)
    : x_context(context), x_backup(std::move(backup)), x_chain(chain), x_mend(std::move(mend)) {
    x_jobs.start(keep_checking(), [](const Status& /*never*/) {});
}

Duration BackupCheck::pause() const {
    const auto weight = static_cast<std::int64_t>(x_audit.object_count()) + x_partition_weight;
    const Duration interval = std::min(x_context.broker.settings().interval, kCheckPauseMax);
    return std::min(interval * std::max(kIntervalsPerCheckMin, weight / kListedPerInterval),
                    kCheckPauseMax);
}

std::uint64_t BackupCheck::budget() const {
    const settings::BackupSettings& settings = x_context.broker.settings();
    return static_cast<std::uint64_t>(settings.check_bytes *
                                      std::max<std::int64_t>(pause() / settings.interval, 1));
}

Duration BackupCheck::period() const {
    return pause() + std::max(pause(), kCheckAllowanceMin) + 2 * x_took;
}

// A partial cut vouches for no whole one, which needs objects that it lacks.
bool BackupCheck::is_whole_cut_unchecked() const {
    return x_has_passed_partial && !has_damage() && x_chain.last()->name.is_whole;
}

void BackupCheck::round_ended() {
    x_awaits_round |= x_due && x_failure.empty() && is_whole_cut_unchecked();
    x_awaits_round |= x_chain.take_loss() && !has_damage();
    if (x_chain.last() != nullptr && std::exchange(x_awaits_round, false)) {
        x_due = x_context.broker.loop().now();
        x_wake.notify();
    }
}

void BackupCheck::suspect(const std::set<archive::ObjectId>& objects) {
    x_audit.suspect(objects);
    x_awaits_round = true;
}

Job<> BackupCheck::keep_checking() {
    runtime::Loop& loop = x_context.broker.loop();
    for (;;) {
        while (!x_due || loop.now() < *x_due) {
            CO_TRY(co_await x_wake.wait(x_due ? *x_due - loop.now() : kCheckPauseMax));
        }
        x_due.reset();
        const Status checked = co_await check();
        x_chain.set_checked(std::nullopt);
        if (checked || checked.error().code != Errc::conflict) {
            x_failure = checked ? "" : "the backup cannot be verified: " + checked.error().message;
        }
        const Duration rest = is_whole_cut_unchecked() ? Duration() : pause();
        x_due = x_due.value_or(loop.now() + (checked ? rest : pause() / kCheckRetriesPerPause));
    }
}

Job<> BackupCheck::check() {
    const Instant began = x_context.broker.loop().now();
    const std::int64_t began_ms = x_context.broker.now_ms();
    x_backup.store().store().ask_for_rules([](const Status& /*may_lack_the_right*/) {});
    CO_TRY(co_await x_chain.check_latest());
    CO_TRY(co_await x_backup.mark());
    const Shared<archive::Cut> newest = x_chain.last();
    x_chain.set_checked(newest->name.number);
    x_partition_weight = weight_of_partitions(*newest);
    x_pass_began_ms = x_audit.is_within_pass() ? x_pass_began_ms : began_ms;
    std::set<std::string> origins;
    for (const kafka::RestoreOrder& order : x_context.watch.value().restores) {
        origins.insert(order.origins.begin(), order.origins.end());
    }
    x_audit.set_origins(std::move(origins));
    const archive::AuditReport report = CO_TRY(co_await x_audit.run(newest, budget()));
    x_took = x_context.broker.loop().now() - began;
    if (report.needs_full_cut || !report.lost_objects.empty()) {
        x_mend(report.lost_objects);
        x_awaits_round |= !has_damage();
    }
    doubt_tiers({report.newest.damaged_tiers.begin(), report.newest.damaged_tiers.end()});
    if (report.newest.count > 0) {
        note_damage(*newest, report);
        co_return {};
    }
    const auto purged = CO_TRY(co_await x_backup.list_purged());
    x_damage = purge_problem(x_context, x_backup, purged);
    if (has_damage()) {
        log_limited(LogLevel::error, "backup", x_context.broker.loop().now(), "{}", x_damage);
        x_restorable.clear();
        co_return {};
    }
    x_passed_at = began;
    x_verified_at_ms = began_ms;
    x_has_passed_partial = !newest->name.is_whole;
    if (report.ends_pass) {
        x_all_read_at_ms = x_pass_began_ms;
    }
    note_window(report);
    if (const auto pins = co_await x_backup.list_pins()) {
        x_has_twin = std::ranges::count(*pins, kTwinOwner, &archive::Pin::owner) > 0;
    }
    co_return {};
}

void BackupCheck::note_damage(const archive::Cut& newest, const archive::AuditReport& report) {
    const std::string& fault = report.newest.faults.front();
    if (!has_damage()) {
        x_context.services.events.emit({kBackupDamaged, events::of_cluster("backup"),
                                        newest.name.describe() + " cannot be restored",
                                        archive::counted(report.newest.count, "fault"), fault});
    }
    x_restorable.clear();
    x_damage = fmt::format(
        "{} cannot be restored: {}. The brokers upload again what their disks have. Find out what "
        "deletes or alters objects in the bucket",
        newest.name.describe(), fault);
}

// The brokers look again after the damage has ended, too, since an object may have been put back.
void BackupCheck::doubt_tiers(std::set<archive::PartitionId> damaged) {
    damaged.merge(std::exchange(x_damaged_tiers, damaged));
    kafka::PositionReport tiered;
    for (const archive::PartitionId& id : damaged) {
        tiered.positions.push_back({.topic_id = id.topic_id, .index = id.index});
    }
    for (const std::int32_t broker : x_context.live_brokers()) {
        if (!tiered.positions.empty()) {
            (void)x_context.call(broker, Work::doubt,
                                 body_of(tiered));  // repeated by the next check
        }
    }
}

void BackupCheck::note_window(const archive::AuditReport& report) {
    x_restorable = report.restorable;
    x_lacks_key = report.earlier.has_wrong_key;
    const std::string before = std::exchange(x_window_loss, "");
    if (report.earlier.count == 0) {
        return;
    }
    const std::string what =
        fmt::format("not all cuts before {} can be restored",
                    x_restorable.empty() ? "the last one" : x_restorable.front().describe());
    x_window_loss = what + ": " + report.earlier.faults.front();
    if (!before.starts_with(what)) {
        x_context.services.events.emit({kWindowDamaged, events::of_cluster("backup"), what, "",
                                        report.earlier.faults.front()});
    }
}

std::string BackupCheck::problem() const {
    if (has_damage() || !x_failure.empty()) {
        return has_damage() ? x_damage : x_failure;
    }
    const Duration age = x_context.broker.loop().now() - x_passed_at;
    if (x_verified_at_ms < 0 && x_chain.last() != nullptr && age > kCheckAllowanceMin) {
        return "the new controller has not verified the backup yet";
    }
    if (x_verified_at_ms >= 0 && age > period()) {
        return fmt::format(
            "no check has verified the backup within {} seconds; try the store with "
            "millrace bucket check",
            period() / 1s);
    }
    return "";
}

void BackupCheck::describe(kafka::DescribeBackupResponse& out) const {
    if (out.problem.empty()) {
        out.problem = problem();
    }
    out.is_unrestorable = has_damage();
    out.verified_at_ms = is_whole_cut_unchecked() ? -1 : x_verified_at_ms;
    out.all_read_at_ms = x_all_read_at_ms;
    out.check_period_ms = to_millis(period());
    // Each check reads at least one object, and a new object waits for the next pass.
    const auto further_checks =
        std::min<std::uint64_t>(x_audit.pass_bytes() / (budget() + 1), x_audit.object_count());
    out.read_period_ms = out.check_period_ms * static_cast<std::int64_t>(1 + 2 * further_checks);
    out.lacks_former_key = x_lacks_key;
    out.bucket_rules = x_backup.store().store().observed().rules.all();
    const auto now = x_context.broker.loop().expiry_now(out.retention_ms);
    const bool is_held = !now || x_context.services.config.values().cleaner.is_held;
    if (const auto from = archive::restorable_start(
            x_restorable, x_chain.last_whole().value_or(archive::CutName()),
            is_held ? -1 : now->millis - out.retention_ms, out.whole_at_ms)) {
        out.restorable_from_ms = *from;
        out.restorable_until_ms = out.whole_at_ms;
        for (const auto& gap : x_chain.last()->header.gaps) {
            if (gap.to_ms > out.restorable_from_ms && gap.from_ms < out.restorable_until_ms) {
                out.gaps.push_back({gap.from_ms, gap.to_ms});
            }
        }
    } else if (!x_restorable.empty() && out.whole_at_ms >= 0) {
        out.warnings.emplace_back(
            "the clock has gone back before the checked cuts, so no time is known to be "
            "restorable. Restore without a time, or with --cut");
    }
    if (!x_window_loss.empty()) {
        out.warnings.push_back(x_window_loss);
    }
    if (!x_backup.store().store().observed().rules.expiry.empty()) {
        out.warnings.emplace_back(
            "a rule of the bucket expires objects, and cuts need objects of any age");
    }
    if (x_has_twin) {
        out.warnings.push_back(fmt::format(
            "another cluster with the same id has stopped its backup because of this one, and pins "
            "its last cut. When it is gone, run millrace backup unpin --owner {}",
            kTwinOwner));
    }
}

}  // namespace millrace::broker::backup
