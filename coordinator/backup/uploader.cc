#include "coordinator/backup/uploader.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "coordinator/tree/backup_id.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

namespace millrace::coordinator::backup {

using jobs::Job;

namespace {

// Recovery removes a file of this name that a crash has left.
constexpr std::string_view kCopyName = "upload.snapshot.tmp";
constexpr Duration kDutyCheckMax = 1s;
constexpr std::int64_t kDelaysPerWindow = 24;
constexpr std::int64_t kDeleteDelayMaxMs = 3'600'000;

}  // namespace

Uploader::Uploader(server::Node& node, SnapshotBucket& bucket)
    : x_node(node), x_bucket(bucket), x_options(node.options().bucket) {}

bool Uploader::is_on_duty() const {
    return x_node.leader_server() != nullptr && x_epoch == x_node.database().epochs().current;
}

Status Uploader::check_duty() const {
    return is_on_duty() ? Status() : fail(Errc::conflict, "this server no longer leads");
}

std::string Uploader::copy_path() const {
    return runtime::join_path(x_node.database().directory().snapshots, kCopyName);
}

void Uploader::drop_copy() {
    if (std::exchange(x_taken, std::nullopt)) {
        x_bucket.remove_file(copy_path());
    }
}

// A round that has outlived its leadership runs until it next checks its duty, and the next one waits for that.
void Uploader::tick() {
    runtime::Loop& loop = x_node.loop();
    loop.run_after(std::min(x_options.interval, kDutyCheckMax), x_life.guard([this] { tick(); }));
    loop.clock_verdict().review(loop.wall_now(), loop.now());
    if (x_round.size() > 0) {
        return;
    }
    if (!is_on_duty()) {
        drop_copy();
        if (x_node.leader_server() == nullptr) {
            return;
        }
        x_epoch = x_node.database().epochs().current;
        x_due = loop.now();
        x_retry.succeeded();
        x_condemned = {};
        x_status = {};
    }
    if (loop.now() >= x_due) {
        begin_round();
    }
}

void Uploader::begin_round() {
    const tree::Node* znode = x_node.nodes().find(tree::kBackupIdPath);
    if (znode == nullptr) {
        const std::string id = fmt::format("{:016x}", x_node.loop().random().next());
        x_node.leader_server()->write_as_server(tree::backup_id_creation(id));
        return;
    }
    const auto ensemble = parse_integer<std::uint64_t>(as_text(znode->data()), 16);
    if (!ensemble) {
        end_round(fail(Errc::malformed,
                       fmt::format("the znode {} holds no id; delete it", tree::kBackupIdPath)));
        return;
    }
    x_round.start(run_round(*ensemble), [this](const Result<Duration>& wait) { end_round(wait); });
}

void Uploader::end_round(const Result<Duration>& wait) {
    if (!is_on_duty()) {
        return;
    }
    if (wait) {
        x_status.problem.clear();
        x_retry.succeeded();
        x_due = x_node.loop().now() + *wait;
        return;
    }
    x_failures += 1;
    x_status.problem = wait.error().message;
    x_due = x_node.loop().now() + std::min(x_retry.failed(), x_options.interval);
    log_error("backup", "the backup to the bucket has failed: {}", x_status.problem);
}

Job<Duration> Uploader::run_round(std::uint64_t ensemble) {
    Catalog catalog = CO_TRY(co_await x_bucket.list(x_options.name));
    CO_TRY(check_duty());
    const WallTime now = x_node.loop().wall_now();
    const std::int64_t zxid = x_node.nodes().last_zxid();
    CO_TRY(catalog.check_owner(ensemble, zxid));
    show(catalog);

    // A new leader keeps to the schedule of the one before.
    const SnapshotId newest = catalog.newest().value_or(SnapshotId{});
    const std::int64_t age_ms = now.millis - newest.time.millis;
    const bool is_recent = age_ms >= 0 && age_ms < to_millis(x_options.interval);
    const bool is_current = newest.zxid == zxid;
    bool suffices = false;
    if (catalog.newest() && (is_current || is_recent)) {
        suffices = CO_TRY(co_await is_whole(catalog, newest));
    }
    Duration wait = x_options.interval;
    if (!suffices) {
        CO_TRY(co_await upload(catalog, ensemble));
    } else if (is_current) {
        x_status.whole_at = now;
    } else {
        x_status.whole_at = newest.time;
        wait -= std::chrono::milliseconds(age_ms);
    }
    drop_copy();
    CO_TRY(co_await remove_expired(catalog));
    co_return wait;
}

Job<bool> Uploader::is_whole(const Catalog& catalog, SnapshotId id) {
    const Status read = co_await x_bucket.read(catalog, id, "");
    if (!read && !is_unusable(read.error())) {
        co_return fail(read.error());
    }
    if (!read) {
        log_warning("backup", "a new snapshot is needed: {}", read.error().message);
    }
    co_return read.has_value();
}

Job<> Uploader::upload(Catalog& catalog, std::uint64_t ensemble) {
    CO_TRY(check_duty());
    const WallTime began = x_node.loop().wall_now();
    const SnapshotId newest = catalog.newest().value_or(SnapshotId{});
    if (!x_taken || x_taken->id <= newest || began < x_taken->began ||
        began.millis - x_taken->began.millis >= to_millis(x_options.interval)) {
        const Result<std::int64_t> zxid = co_await jobs::Future<std::int64_t>(
            [this](const auto& done) { x_node.database().copy_state(copy_path(), done); });
        // What a server has applied is known to be committed only while it leads.
        if (const Status usable = zxid ? check_duty() : fail(zxid.error()); !usable) {
            x_taken.reset();
            x_bucket.remove_file(copy_path());
            co_return usable;
        }
        SnapshotId id{.zxid = *zxid, .time = x_node.loop().wall_now(), .ensemble = ensemble};
        if (id <= newest) {
            id.time = {newest.time.millis + 1};  // it replaces one of the same zxid
        }
        x_taken = Taken{.id = id, .began = began};
    }
    const Taken taken = x_taken.value_or(Taken{});
    const Status uploaded = co_await x_bucket.upload(catalog, taken.id, copy_path());
    if (!uploaded && uploaded.error().code == Errc::not_found) {
        x_taken.reset();  // the file is gone
    }
    CO_TRY(uploaded);
    log_info("backup", "uploaded the snapshot of {} as {}", exact_time(taken.id.time),
             key_of(catalog.name(), taken.id, kSnapshotSuffix));
    x_status.whole_at = taken.began;
    show(catalog);
    co_return {};
}

Job<> Uploader::remove_expired(Catalog& catalog) {
    CO_TRY(check_duty());
    const runtime::Loop& loop = x_node.loop();
    const std::optional<WallTime> now = loop.expiry_now();
    if (!now) {
        log_limited(LogLevel::warning, "backup", loop.now(), "no snapshot expires, because {}",
                    loop.clock_doubt());
    }
    // However short the delay is, a snapshot stays for one more round.
    const Duration delay = 1ms * std::clamp<std::int64_t>(x_options.retention_ms / kDelaysPerWindow,
                                                          1, kDeleteDelayMaxMs);
    const auto cutoff =
        x_condemned.renew(now ? std::optional(now->millis - x_options.retention_ms) : std::nullopt,
                          loop.now(), delay);
    if (cutoff) {
        CO_TRY(co_await x_bucket.remove(catalog, catalog.expired({*cutoff})));
    }
    show(catalog);
    co_return {};
}

void Uploader::show(const Catalog& catalog) {
    const Catalog::Snapshots& all = catalog.snapshots();
    x_status.snapshots = all.size();
    x_status.oldest = all.empty() ? std::nullopt : std::optional(all.begin()->first.time);
    x_status.newest = all.empty() ? std::nullopt : std::optional(all.rbegin()->first.time);
}

}  // namespace millrace::coordinator::backup
