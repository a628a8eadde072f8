#include "broker/backup/take/window_keeper.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/limited_log.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kKeeperTick = 1s;
constexpr std::int64_t kCollectionsPerWindow = 8;
constexpr std::int64_t kCollectionPauseMillisMax = 3'600'000;
constexpr std::int64_t kCollectionRetryMillis = 60'000;

constexpr events::Kind kCutsExpired{"backup_expired", "backup", LogLevel::info,
                                    events::Weight::change};
constexpr events::Kind kCutsCondemned{"backup_cuts_condemned", "backup", LogLevel::warning,
                                      events::Weight::audit};

}  // namespace

WindowKeeper::WindowKeeper(ControlContext& context, archive::Backup backup, CutChain& chain)
    : x_context(context), x_backup(std::move(backup)), x_chain(chain) {
    x_jobs.start(keep_collecting(), [](const Status& /*never*/) {});
}

// After a new beginning, nothing in the state tells which topics the earlier cuts have.
bool WindowKeeper::may_need_topic(const kafka::Uuid& id, const archive::Cut* state) const {
    if (state == nullptr || !x_pinned_topics || x_pinned_topics->contains(id) ||
        state->topics.contains(id)) {
        return true;
    }
    return std::ranges::any_of(state->departures,
                               [&](const kafka::CutDeparture& gone) {
                                   return gone.topic_id == id && gone.last_number >= x_kept_from;
                               }) ||
           std::ranges::any_of(state->header.void_ranges,
                               [this](const auto& range) { return range.end > x_kept_from; });
}

void WindowKeeper::note_window(kafka::CutHeader& header) {
    const std::int64_t window_ms = x_context.broker.settings().retention_ms;
    archive::note_window(header, x_chain.next_number(), window_ms, x_kept_from);
    const Instant now = x_context.broker.loop().now();
    if (std::exchange(x_longest_window_ms, header.longest_window_ms) < 0 &&
        header.condemned_until_ms >= 0) {
        x_pending = Pending{
            header.condemned_until_ms,
            now - 1ms * std::clamp<std::int64_t>(header.condemned_for_ms, 0, to_millis(delay()))};
        (void)x_condemnation.renew(x_pending->start_ms, x_pending->since, delay());
    }
    header.condemned_until_ms = x_pending ? x_pending->start_ms : -1;
    header.condemned_for_ms = x_pending ? to_millis(now - x_pending->since) : 0;
    if (std::exchange(x_noted_window_ms, window_ms) != window_ms &&
        window_ms < x_longest_window_ms) {
        x_context.services.events.emit(
            {kCutsCondemned, events::of_cluster("backup"), "its window is shorter",
             fmt::format("older cuts are deleted in {} s, unless the setting is raised again",
                         to_millis(delay()) / 1000),
             fmt::format("of millrace.backup.retention.ms={}", window_ms)});
    }
}

Duration WindowKeeper::delay() const {
    return archive::deletion_delay(
        std::max(x_longest_window_ms, x_context.broker.settings().retention_ms));
}

// A hold, a clock in doubt and a longer window each withdraw what was condemned.
std::optional<std::int64_t> WindowKeeper::due_window_start() {
    runtime::Loop& loop = x_context.broker.loop();
    const auto now = loop.expiry_now(x_context.broker.settings().retention_ms);
    if (!now || x_context.services.config.values().cleaner.is_held) {
        x_pending.reset();
        return x_condemnation.renew(std::nullopt, loop.now(), delay());
    }
    const std::int64_t start = now->millis - x_context.broker.settings().retention_ms;
    x_pending = x_pending.value_or(Pending{start, loop.now()});
    x_pending->start_ms = std::min(x_pending->start_ms, start);
    // A cut goes as it leaves the window, if the clock and the setting have foretold that for the delay.
    const auto earlier = x_condemnation.renew(start, loop.now(), delay());
    return earlier ? std::optional(std::min(start, *earlier + to_millis(delay()))) : std::nullopt;
}

Job<> WindowKeeper::keep_collecting() {
    runtime::Loop& loop = x_context.broker.loop();
    for (std::optional<Instant> ran_at;;) {
        CO_TRY(co_await jobs::after(loop, kKeeperTick));
        if (x_longest_window_ms < 0 || x_chain.last() == nullptr) {
            continue;
        }
        (void)due_window_start();
        const std::int64_t pause_ms =
            std::min(x_longest_window_ms / kCollectionsPerWindow,
                     x_problem.empty() ? kCollectionPauseMillisMax : kCollectionRetryMillis);
        if (ran_at && to_millis(loop.now() - *ran_at) < pause_ms) {
            continue;
        }
        const Status collected = co_await collect();
        x_problem = collected ? "" : collected.error().message;
        if (!collected) {
            log_limited(LogLevel::error, "backup", loop.now(), "{}", x_problem);
        }
        ran_at = loop.now();
    }
}

// The last cut decides, and not the state: another controller would go on from it.
Job<> WindowKeeper::collect() {
    constexpr std::string_view kFailure = "old cuts are not deleted";
    archive::CollectorOrder order{.newest = x_chain.last()};
    order.cuts =
        CO_TRY(with_context(kFailure, co_await x_chain.list_checked(x_backup.keys().cuts())));
    std::erase_if(order.cuts,
                  [&](const auto& cut) { return cut.number > order.newest->name.number; });
    const Instant now = x_context.broker.loop().now();
    if (const auto start = due_window_start()) {
        const auto end = std::ranges::find_if(
            order.cuts, [this](const auto& cut) { return x_chain.would_pass_check(cut.number); });
        order.oldest = archive::choose_oldest_kept({order.cuts.begin(), end}, order.newest->header,
                                                   *start, x_context.broker.now_ms());
    }
    order.blanks = !x_blanked_at ||
                   to_millis(now - *x_blanked_at) >= x_longest_window_ms / kCollectionsPerWindow;
    const Status alone = x_context.broker.tier.may_remove();
    order.keeps_tiered = !alone;
    if (!alone && alone.error().code == Errc::already_exists) {
        order.oldest.reset();  // tiered storage has found a copy of this cluster, and reports that
    }
    archive::Collection result =
        CO_TRY(with_context(kFailure, co_await archive::collect(x_backup, order, x_blanked)));
    if (x_pending && now - x_pending->since >= delay()) {
        x_pending.reset();
    }
    if (result.oldest_kept) {
        x_blanked_at = order.blanks ? now : x_blanked_at;
        x_kept_from = result.oldest_kept->number;
        x_pinned_topics = result.pinned_topics;
        report(result);
    }
    CO_TRY(co_await release_stray_pins(result.pins));
    if (result.oldest_kept && !result.reads_other_clusters && result.oldest_kept->is_whole) {
        CO_TRY(co_await release_origin(*result.oldest_kept));
    }
    co_return {};
}

void WindowKeeper::report(const archive::Collection& result) const {
    if (result.deleted_count + result.blanked_count > 0) {
        x_context.services.events.emit(
            {kCutsExpired, events::of_cluster("backup"), "old cuts are deleted",
             fmt::format("{} objects that are older than {}, and parts of {} others",
                         result.deleted_count, result.oldest_kept->describe(),
                         result.blanked_count),
             fmt::format("of millrace.backup.retention.ms={}",
                         x_context.broker.settings().retention_ms)});
    }
}

Job<> WindowKeeper::release_origin(archive::CutName oldest_kept) {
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
Job<> WindowKeeper::release_stray_pins(std::vector<archive::Pin> pins) {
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
