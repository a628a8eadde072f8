#include "coordinator/backup/restorer.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>
#include <utility>

#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::coordinator::backup {

using jobs::Job;
using runtime::TimerId;

namespace {

// Recovery removes a file of this name that a crash has left.
constexpr std::string_view kDownloadName = "snapshot.bucket.tmp";

}  // namespace

Restorer::Restorer(server::Node& node, SnapshotBucket& bucket)
    : x_node(node), x_bucket(bucket), x_options(node.options().bucket) {}

Restorer::~Restorer() {
    x_node.loop().cancel(x_timer);
}

std::string Restorer::download_path() const {
    return runtime::join_path(x_node.database().directory().snapshots, kDownloadName);
}

std::string_view Restorer::state() const {
    if (!x_node.database().is_blank()) {
        return "done";
    }
    if (!problem().empty()) {
        return "failed";
    }
    return x_attempt.size() > 0 ? "reading" : "waiting";
}

void Restorer::read(std::function<void(std::int64_t)> then) {
    x_then = std::move(then);
    if (x_attempt.size() == 0 && x_timer == TimerId::none) {
        x_timer = x_node.loop().run_after(Duration::zero(), [this] { step(); });
    }
}

void Restorer::step() {
    x_timer = TimerId::none;
    if (!x_tree) {
        x_attempt.start(attempt(), [this](Result<Tree> tree) { end_attempt(std::move(tree)); });
    } else if (const auto then = std::exchange(x_then, nullptr)) {
        then(x_tree->last_zxid());
    }
}

std::unique_ptr<tree::NodeTree> Restorer::take() {
    CHECK(x_tree != nullptr, "no snapshot has been read");
    return std::move(x_tree);
}

void Restorer::forget() {
    if (x_attempt.size() > 0) {
        x_attempt.clear();
        x_bucket.remove_file(download_path());
    }
    x_node.loop().cancel(std::exchange(x_timer, TimerId::none));
    x_then = nullptr;
    x_tree.reset();
    x_problem.clear();
    x_obstacle.clear();
}

void Restorer::end_attempt(Result<Tree> restored) {
    x_bucket.remove_file(download_path());
    if (restored) {
        x_tree = std::move(*restored);
        x_problem.clear();
        x_retry.succeeded();
    } else {
        x_problem = restored.error().message;
        log_error("backup", "no client is served, because the restore from {} has failed: {}",
                  x_options.origin, x_problem);
    }
    x_timer = x_node.loop().run_after(restored ? Duration() : x_retry.failed(), [this] { step(); });
}

Job<Restorer::Tree> Restorer::attempt() {
    CO_TRY(co_await check_own_name());
    const Catalog catalog = CO_TRY(co_await x_bucket.list(x_options.origin));
    Result<Tree> loaded = co_await load(catalog);
    if (loaded || !is_unusable(loaded.error()) || catalog.snapshots().empty()) {
        co_return loaded;
    }
    const Result<std::string> other = co_await alternative(catalog);
    co_return fail(loaded.error().code,
                   fmt::format("{}; {}", loaded.error().message,
                               other.value_or("the other snapshots could not be checked")));
}

// An ensemble that has lost all its disks still has the setting that it was once made with.
Job<> Restorer::check_own_name() {
    if (x_options.name.empty()) {
        co_return {};
    }
    const Catalog own = CO_TRY(co_await x_bucket.list(x_options.name));
    if (own.snapshots().empty()) {
        co_return {};
    }
    co_return fail(Errc::conflict,
                   fmt::format("the name {0} in millrace.backup.name has snapshots already, which "
                               "may be later than those of {1}; choose an unused name, and set "
                               "millrace.restore.from={0} if they are the ones to start from",
                               x_options.name, x_options.origin));
}

Job<Restorer::Tree> Restorer::load(const Catalog& catalog) {
    const SnapshotId id = CO_TRY(catalog.choose(x_options.origin_time, x_node.loop().wall_now()));
    const std::int64_t zxid = CO_TRY(catalog.zxid_after_restore());
    CO_TRY(co_await x_bucket.read(catalog, id, download_path()));
    Tree tree = CO_TRY(co_await jobs::Future<Tree>(
        [this](const auto& done) { x_node.database().load_backup(download_path(), done); }));
    tree->raise_zxid(zxid);
    tree->set_config("", 0);  // a standalone server has no members; an ensemble puts in its own
    x_snapshot_time = id.time;
    log_info("backup", "read the snapshot of {} from {}", exact_time(id.time),
             key_of(catalog.name(), id, kSnapshotSuffix));
    co_return tree;
}

Job<std::string> Restorer::alternative(const Catalog& catalog) {
    for (const auto& [id, size] : catalog.snapshots() | std::views::reverse) {
        const Status whole = co_await x_bucket.read(catalog, id, "");
        if (whole) {
            co_return fmt::format(
                "the newest snapshot that is whole is the one for millrace.restore.time={}",
                exact_time(id.time));
        }
        if (!is_unusable(whole.error())) {
            co_return fail(whole.error());
        }
    }
    co_return "no snapshot under this name can be read";
}

}  // namespace millrace::coordinator::backup
