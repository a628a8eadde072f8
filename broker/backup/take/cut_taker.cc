#include "broker/backup/take/cut_taker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "broker/backup/take/instant.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::backup {
namespace {

constexpr std::size_t kOrdersPerRequest = 20'000;
constexpr Duration kRequestTimeUsual = 5s;
// What is not uploaded by then goes on in the next cut, and this one is partial.
constexpr Duration kUploadTimeMax = 60s;
constexpr Duration kSoonRetry = 1s;
constexpr int kSoonRetriesMax = 5;
constexpr Duration kWaitForCutMax = 5s;
constexpr std::size_t kCutWaitersMax = 1000;
constexpr Duration kCollectorTick = 1s;
constexpr Duration kCollectorRetry = 60s;

void note_problem(std::string& problem, const Status& status, Instant now) {
    const std::string before = std::exchange(problem, status ? "" : status.error().message);
    if (!status) {
        log_limited(LogLevel::error, "backup", now, "{}", problem);
    } else if (!before.empty()) {
        log_info("backup", "the backup goes on");
    }
}

}  // namespace

CutTaker::CutTaker(ControlContext& context, archive::Backup backup)
    : x_context(context), x_backup(std::move(backup)) {
    x_jobs.start(keep_cutting(), [](const Status& /*never*/) {});
    x_jobs.start(keep_collecting(), [](const Status& /*never*/) {});
}

CutTaker::~CutTaker() {
    tell_waiters(x_waiters.size());
}

void CutTaker::describe(kafka::DescribeBackupResponse& out) const {
    out.last_cut = x_chain.last() == nullptr ? kafka::BackupCut() : x_chain.last()->name.summary();
    out.last_whole_cut = x_chain.last_whole().value_or(archive::CutName()).summary();
    out.whole_at_ms = std::max(x_whole_at_ms, out.last_whole_cut.time_ms);
    out.missed_count = static_cast<std::int32_t>(x_misses.count);
    out.missed = x_misses.causes;
    out.problem = x_problem.empty() ? x_collector_problem : x_problem;
}

void CutTaker::tell_waiters(std::size_t count) {
    const auto end = x_waiters.begin() + static_cast<std::ptrdiff_t>(count);
    std::for_each(x_waiters.begin(), end,
                  [this](const auto& then) { x_context.broker.loop().post(then); });
    x_waiters.erase(x_waiters.begin(), end);
    x_answered_waiters = 0;
}

void CutTaker::after_next_cut(std::function<void()> then) {
    if (!x_problem.empty() || x_waiters.size() >= kCutWaitersMax) {
        then();
        return;
    }
    const auto once = [waiting = std::make_shared<std::function<void()>>(std::move(then))] {
        if (const auto call = std::exchange(*waiting, nullptr)) {
            call();
        }
    };
    x_context.broker.loop().run_after(kWaitForCutMax, once);
    x_waiters.emplace_back(once);
    x_wake.notify();
}

// After a new beginning, nothing tells which topics the earlier cuts have.
bool CutTaker::may_need_topic(const kafka::Uuid& id) const {
    if (!x_pinned_topics || x_pinned_topics->contains(id) || x_state->topics.contains(id)) {
        return true;
    }
    return std::ranges::any_of(x_state->departures,
                               [&](const kafka::CutDeparture& gone) {
                                   return gone.topic_id == id && gone.last_number >= x_kept_from;
                               }) ||
           std::ranges::any_of(x_state->header.void_ranges,
                               [this](const auto& range) { return range.end > x_kept_from; });
}

void CutTaker::note_lost(const std::set<archive::ObjectId>& objects) {
    x_lost.insert(objects.begin(), objects.end());
    x_chain.doubt_last();
}

Job<> CutTaker::keep_cutting() {
    runtime::Loop& loop = x_context.broker.loop();
    for (int failures = 0;;) {
        const Instant began = loop.now();
        x_answered_waiters = x_waiters.size();
        const Status taken = co_await take_cut();
        note_problem(x_problem, with_context("no cut was taken", taken), loop.now());
        failures = taken && x_misses.count == 0 ? 0 : std::min(failures, kSoonRetriesMax) + 1;
        if (taken && failures > kSoonRetriesMax) {
            log_limited(LogLevel::warning, "backup", loop.now(),
                        "the cuts miss {} partitions, such as {}", x_misses.count,
                        x_misses.causes.front());
        }
        const Duration interval = x_context.broker.settings().interval;
        const bool retries = failures > 0 && failures <= kSoonRetriesMax;
        // A partial cut may have missed the very topic that is about to be deleted.
        if (!taken || !retries) {
            tell_waiters(x_answered_waiters);
        }
        const Instant due = retries              ? loop.now() + std::min(interval, kSoonRetry)
                            : !x_waiters.empty() ? loop.now()
                                                 : began + interval;
        CO_TRY(co_await x_wake.wait(std::max(due - loop.now(), Duration())));
    }
}

Job<> CutTaker::run_orders_of(archive::CutDraft& draft, std::int32_t broker, Instant deadline) {
    do {
        kafka::UploadOrders orders{.birth = x_chain.next_number(),
                                   .orders = draft.orders_for(broker, kOrdersPerRequest)};
        if (orders.orders.empty()) {
            co_return {};
        }
        orders.time_ms = static_cast<std::int32_t>(to_millis(std::clamp<Duration>(
            deadline - x_context.broker.loop().now(), 1ms, kRequestTimeUsual)));
        const auto body = co_await x_context.call(broker, Work::upload, body_of(orders));
        const auto answer = body ? message_in<kafka::UploadResults>(*body) : fail(body.error());
        if (!answer) {
            draft.drop(broker, fmt::format("broker {}: {}", broker, answer.error().message));
            co_return {};
        }
        draft.take(broker, answer->results);
    } while (x_context.broker.loop().now() < deadline);
    draft.drop(broker, "its upload is still under way");
    co_return {};
}

Job<> CutTaker::run_orders(archive::CutDraft& draft, Instant deadline) {
    const std::vector<std::int32_t> brokers = draft.busy_brokers();
    co_return co_await jobs::in_parallel(brokers.size(), brokers.size(), [&](std::size_t i) {
        return run_orders_of(draft, brokers[i], deadline);
    });
}

// New producer ids alone are no reason, since a restore adds a large step to them.
bool CutTaker::needs_writing(const archive::Cut& cut, bool is_whole, std::int64_t time_ms) const {
    const Shared<archive::Cut>& last = x_chain.last();
    return x_chain.is_in_doubt() || last->name.is_whole != is_whole || last->topics != cut.topics ||
           last->metadata() != cut.metadata() || last->header.levels != cut.header.levels ||
           std::abs(time_ms - last->name.time_ms) >= idle_millis_max(x_context.broker.settings());
}

// The state is kept whatever fails, so that no upload is repeated.
Job<> CutTaker::upload_and_append(archive::CutDraft& draft, std::int64_t time_ms) {
    Status checked;
    const bool has_orders = !draft.busy_brokers().empty();
    if (has_orders) {
        checked = co_await x_chain.check_latest();
    }
    if (checked) {
        CO_TRY(co_await run_orders(draft, x_context.broker.loop().now() + kUploadTimeMax));
    }
    x_state = std::make_shared<const archive::Cut>(draft.cut());
    CO_TRY(checked);
    const bool is_whole = draft.misses().count == 0;
    if (needs_writing(*x_state, is_whole, time_ms)) {
        if (!has_orders) {
            CO_TRY(co_await x_chain.check_latest());
        }
        CO_TRY(co_await x_chain.append(*x_state, is_whole, time_ms, x_kept_from));
        x_state = x_chain.last();
    }
    x_misses = draft.misses();
    x_whole_at_ms = is_whole ? time_ms : x_whole_at_ms;
    co_return {};
}

Job<> CutTaker::take_cut() {
    const Instant began = x_context.broker.loop().now();
    if (!x_context.wants_cuts()) {
        co_return fail(Errc::shutting_down, "the backup has ended");
    }
    CO_TRY(co_await x_context.broker.raise_level(kafka::Feature::backup, 1));
    if (x_state == nullptr) {
        x_state = std::make_shared<const archive::Cut>(CO_TRY(co_await x_chain.open()));
    }
    if (const auto lost = std::exchange(x_lost, {}); !lost.empty()) {
        archive::Cut mended = *x_state;
        archive::forget_objects(mended, lost);
        if (lost.contains(mended.metadata())) {
            x_export.forget();
        }
        x_state = std::make_shared<const archive::Cut>(std::move(mended));
    }
    const HeldInstant instant = CO_TRY(co_await hold_cluster(x_context));
    archive::CutDraft draft(*x_state, instant.topics, instant.reports);
    CO_TRY(co_await x_export.bring_up_to_date(draft, x_backup, x_chain.next_number()));
    CO_TRY(co_await upload_and_append(draft, instant.time_ms));
    if (x_misses.count == 0) {
        tell_waiters(x_answered_waiters);
    }

    // The next cut should begin on time.
    const settings::BackupSettings& settings = x_context.broker.settings();
    draft.plan_rewrites({x_context.broker.now_ms(), settings.retention_ms});
    if (!draft.busy_brokers().empty()) {
        CO_TRY(co_await run_orders(
            draft, std::max(began + settings.interval * 3 / 4,
                            x_context.broker.loop().now() + settings.interval / 4)));
        archive::Cut rewritten = *x_state;
        rewritten.topics = draft.cut().topics;
        x_state = std::make_shared<const archive::Cut>(std::move(rewritten));
    }
    co_return {};
}

Job<> CutTaker::keep_collecting() {
    runtime::Loop& loop = x_context.broker.loop();
    for (std::optional<Instant> ran_at;;) {
        CO_TRY(co_await jobs::after(x_context.broker.loop(), kCollectorTick));
        const Duration usual = 1ms * idle_millis_max(x_context.broker.settings());
        const Duration pause =
            x_collector_problem.empty() ? usual : std::min(usual, kCollectorRetry);
        if (x_state == nullptr || x_chain.last() == nullptr ||
            (ran_at && loop.now() - *ran_at < pause)) {
            continue;
        }
        const Status collected = co_await collect();
        note_problem(x_collector_problem, with_context("old cuts are not deleted", collected),
                     loop.now());
        ran_at = loop.now();
    }
}

// The last cut decides, and not the state: another controller would go on from it.
Job<> CutTaker::collect() {
    const Shared<archive::Cut> newest = x_chain.last();
    auto cuts = CO_TRY(co_await x_chain.list_checked(x_backup.keys().cuts()));
    std::erase_if(cuts, [&](const auto& cut) { return cut.number > newest->name.number; });
    const bool is_held = x_context.services.config.values().cleaner.is_held;
    const std::int64_t window_start =
        is_held ? -1 : x_context.broker.now_ms() - x_context.broker.settings().retention_ms;
    archive::Collection result =
        CO_TRY(co_await archive::collect(x_backup, cuts, newest, window_start));
    const auto is_listed = [&](const auto& cut) { return std::ranges::binary_search(cuts, cut); };
    if (!is_listed(newest->name) || !std::ranges::all_of(newest->parents, is_listed)) {
        x_chain.doubt_last();
    }
    if (!result.lost.empty()) {
        log_error("backup",
                  "{} objects of {} are missing or short, such as {}; their records are "
                  "uploaded again",
                  result.lost.size(), newest->name.describe(), result.lost.begin()->to_string());
        note_lost(result.lost);
    }
    CO_TRY(co_await release_stray_pins(result.pins));
    if (!result.oldest_kept) {
        co_return {};
    }
    x_kept_from = result.oldest_kept->number;
    x_pinned_topics = std::move(result.pinned_topics);
    if (result.deleted_count > 0) {
        constexpr events::Kind kExpired{"backup_expired", "backup", LogLevel::info,
                                        events::Weight::change};
        x_context.services.events.emit(
            {kExpired, events::of_cluster("backup"), "old cuts are deleted",
             fmt::format("{} objects that are older than {}", result.deleted_count,
                         result.oldest_kept->describe()),
             fmt::format("of millrace.backup.retention.ms={}",
                         x_context.broker.settings().retention_ms)});
    }
    if (!result.reads_other_clusters && result.oldest_kept->is_whole) {
        CO_TRY(co_await release_origin(*result.oldest_kept));
    }
    co_return {};
}

Job<> CutTaker::release_origin(archive::CutName oldest_kept) {
    const std::vector<kafka::RestoreOrder> orders = x_context.watch.value().restores;
    for (const kafka::RestoreOrder& order : orders) {
        if (order.origins.empty() || order.opened_ms < 0 ||
            order.opened_ms >= oldest_kept.time_ms) {
            continue;
        }
        const std::string owner = pin_of(order, x_backup.cluster_id(), true).owner;
        for (const std::string& id : order.origins) {
            const archive::Backup origin(x_backup.store(), id);
            CO_TRY(co_await origin.unpin_all(
                [&](const archive::Pin& pin) { return pin.owner == owner; }));
            log_info("backup", "this cluster needs no object of the cluster {} any more", id);
        }
        CO_TRY(co_await x_context.watch.change_order(
            x_context.znodes, order.id, [](kafka::RestoreOrder& own) { own.origins.clear(); }));
    }
    co_return {};
}

// A controller that has died in the middle of an order leaves such a pin. One that is found twice
// belongs to no order that is about to be stored.
Job<> CutTaker::release_stray_pins(std::vector<archive::Pin> pins) {
    const std::string own = bucket::cluster_directory(x_backup.cluster_id()) + ".";
    const auto is_needed = [&](const archive::Pin& pin) {
        return !pin.owner.starts_with(own) ||
               std::ranges::any_of(x_context.watch.value().restores, [&](const auto& order) {
                   return is_running(order) &&
                          pin_of(order, x_backup.cluster_id(), false).owner == pin.owner;
               });
    };
    std::erase_if(pins, is_needed);
    const std::set<std::string> before = std::exchange(x_stray_pins, {});
    for (const archive::Pin& pin : pins) {
        x_stray_pins.insert(pin.owner);
        if (before.contains(pin.owner)) {
            CO_TRY(co_await x_backup.unpin(pin));
        }
    }
    co_return {};
}

}  // namespace millrace::broker::backup
