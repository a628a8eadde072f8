#include "broker/backup/take/cut_taker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "broker/api/call/links.h"
#include "broker/backup/context/cluster_facts.h"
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
constexpr Duration kWaitAfterFailureMax = 2s;
constexpr Duration kSilentBrokerTime = 30s;
constexpr std::int64_t kClockJumpMillis = 1000;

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
    out.lost_partitions = static_cast<std::int32_t>(x_shrunk.waiting_count());
    out.warnings = x_chain.warnings();
    if (x_chain.last() != nullptr) {
        out.key_fingerprint = x_chain.last()->header.key_fingerprint;
        out.key_since_ms = x_chain.last()->header.key_since_ms;
    }
    out.problem = x_problem.empty() ? x_shrunk.problem() : x_problem;
    out.problem = out.problem.empty() ? x_key_problem : out.problem;
    x_check.describe(out);
    out.problem = out.problem.empty() ? x_keeper.problem() : out.problem;
}

archive::Currency CutTaker::currency() const {
    return {x_chain.last() == nullptr ? archive::CutName() : x_chain.last()->name,
            x_current_until_ms};
}

Future<kafka::BackupCut> CutTaker::cut_now(Duration limit) {
    return Future<kafka::BackupCut>([&](const auto& done) {
        x_context.broker.loop().run_after(
            x_problem.empty() ? limit : std::min(limit, kWaitAfterFailureMax),
            [done, why = x_problem] {
                done(fail(Errc::timed_out,
                          why.empty() ? "the bucket has not taken the cut in time" : why));
            });
        if (x_askers.size() < kCutWaitersMax) {
            x_askers.emplace_back(done);
        }
        x_wake.notify();
    });
}

void CutTaker::tell_askers(const Status& taken) {
    for (const auto& then : std::exchange(x_askers_of_round, {})) {
        Result<kafka::BackupCut> cut =
            taken ? Result<kafka::BackupCut>(x_chain.last()->name.summary()) : fail(taken.error());
        if (taken && x_misses.count > 0) {
            cut = fail(Errc::conflict, fmt::format("the cut has missed {}, such as {}",
                                                   archive::counted(x_misses.count, "partition"),
                                                   x_misses.causes.front()));
        }
        x_context.broker.loop().post([then, cut] { then(cut); });
    }
}

void CutTaker::tell_waiters(std::size_t count) {
    const auto end = x_waiters.begin() + static_cast<std::ptrdiff_t>(count);
    std::for_each(x_waiters.begin(), end,
                  [this](const auto& then) { x_context.broker.loop().post(then); });
    x_waiters.erase(x_waiters.begin(), end);
    x_answered_waiters = 0;
}

bool CutTaker::retries_soon() const {
    return x_failures > 0 && x_failures <= kSoonRetriesMax;
}

void CutTaker::after_next_cut(std::function<void()> then) {
    if ((!x_problem.empty() && !retries_soon()) || x_waiters.size() >= kCutWaitersMax) {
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

void CutTaker::note_lost(const std::set<archive::ObjectId>& objects) {
    (x_lost ? *x_lost : x_lost.emplace()).insert(objects.begin(), objects.end());
}

Job<> CutTaker::keep_cutting() {
    runtime::Loop& loop = x_context.broker.loop();
    for (;;) {
        const Instant began = loop.now();
        x_answered_waiters = x_waiters.size();
        x_askers_of_round = std::exchange(x_askers, {});
        const Status taken = co_await take_cut();
        tell_askers(taken);
        note_problem(x_problem, with_context("no cut was taken", taken), loop.now());
        x_failures = taken && x_misses.count == 0 ? 0 : std::min(x_failures, kSoonRetriesMax) + 1;
        if (taken && x_failures > kSoonRetriesMax) {
            log_limited(LogLevel::warning, "backup", loop.now(),
                        "the cuts miss {} partitions, such as {}", x_misses.count,
                        x_misses.causes.front());
        }
        const Duration interval = x_context.broker.settings().interval;
        // A failed or partial cut may have missed the very topic that is about to be deleted.
        if (!retries_soon()) {
            tell_waiters(x_answered_waiters);
        }
        const Instant due = !x_askers.empty()    ? loop.now()
                            : retries_soon()     ? loop.now() + std::min(interval, kSoonRetry)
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
    } while (x_context.broker.loop().now() < deadline && !(x_is_rewriting && !x_askers.empty()));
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
           last->header.longest_window_ms != cut.header.longest_window_ms ||
           last->header.defaults != cut.header.defaults ||
           last->header.is_unconfirmed != cut.header.is_unconfirmed ||
           std::abs(time_ms - last->name.time_ms) >= idle_millis_max(x_context.broker.settings());
}

// While brokers stop one after another, or after they have come back empty, a partial cut has nothing
// that the last whole one lacks. A broker that does not answer may be taking writes, though.
bool CutTaker::would_hide_whole_cut(const HeldInstant& instant) const {
    const Shared<archive::Cut>& last = x_chain.last();
    const bool is_sealed = x_context.services.replicas.hold().is_sealed();
    std::set<kafka::Uuid> mirrors;  // a seal does not stop them
    for (const auto& [id, topic] : x_state->topics) {
        if (is_sealed && x_context.services.links->is_mirror(topic->name)) {
            mirrors.insert(id);
        }
    }
    if (last == nullptr || !last->name.is_whole || x_check.has_damage() ||
        archive::has_news(*last, *x_state, mirrors)) {
        return false;
    }
    const Duration age = x_context.broker.loop().now() - x_was_whole_at;
    const auto has_answered = [](const auto& report) { return report.second.has_value(); };
    return is_sealed || x_shrunk.waiting_count() > 0 ||
           (to_millis(age) < idle_millis_max(x_context.broker.settings()) &&
            (age < kSilentBrokerTime || std::ranges::all_of(instant.reports, has_answered)));
}

// A jump of the clock gets a cut of its own, from which a restore learns of it.
void CutTaker::fill_header(kafka::CutHeader& header) {
    const std::int64_t offset =
        x_context.broker.now_ms() - to_millis(x_context.broker.loop().now() - Instant());
    if (std::abs(offset - std::exchange(x_clock_offset_ms, offset)) > kClockJumpMillis) {
        x_chain.doubt_last();
    }
    header.previous_number = x_chain.last() == nullptr ? -1 : x_chain.last()->name.number;
    header.previous_until_ms = x_current_until_ms;
    describe_cluster(x_context, header);
    x_keeper.note_window(header);
}

// The state is kept whatever fails, so that no upload is repeated.
Job<> CutTaker::upload_and_append(archive::CutDraft& draft, const HeldInstant& instant) {
    const std::int64_t time_ms = instant.time_ms;
    Status checked;
    const bool has_orders = !draft.busy_brokers().empty();
    if (has_orders) {
        checked = co_await x_chain.check_latest();
    }
    if (checked) {
        CO_TRY(co_await run_orders(draft, x_context.broker.loop().now() + kUploadTimeMax));
    }
    x_state = std::make_shared<const archive::Cut>(draft.cut());
    CO_TRY(co_await x_shrunk.judge(x_state, draft));
    CO_TRY(checked);
    const bool is_whole = draft.misses().count == 0;
    if (!is_whole && would_hide_whole_cut(instant)) {
        x_misses = draft.misses();
        co_return {};
    }
    if (needs_writing(*x_state, is_whole, time_ms)) {
        if (!has_orders) {
            CO_TRY(co_await x_chain.check_latest());
        }
        CO_TRY(co_await x_chain.append(*x_state, is_whole, time_ms, x_keeper.kept_from()));
        x_state = x_chain.last();
        x_current_until_ms = time_ms;
    }
    x_current_until_ms = std::max(x_current_until_ms, time_ms);
    x_was_whole_at = is_whole ? x_context.broker.loop().now() : x_was_whole_at;
    x_misses = draft.misses();
    x_whole_at_ms = is_whole ? time_ms : x_whole_at_ms;
    (void)co_await x_shrunk.forget_settled();  // the cut counts, and the next round tries again
    co_return {};
}

Job<> CutTaker::take_cut() {
    const Instant began = x_context.broker.loop().now();
    if (!x_context.wants_cuts()) {
        co_return fail(Errc::shutting_down, "the backup has ended");
    }
    CO_TRY(co_await x_context.broker.raise_level(kafka::Feature::backup, 1));
    if (x_state == nullptr) {
        CO_TRY(co_await x_shrunk.load());
        x_state = std::make_shared<const archive::Cut>(CO_TRY(co_await x_chain.open()));
        x_shrunk.complete_from(*x_state);
    }
    if (const auto lost = std::exchange(x_lost, {})) {
        x_chain.doubt_last();
        archive::Cut mended = *x_state;
        archive::forget_objects(mended, *lost);
        if (lost->contains(mended.metadata())) {
            x_export.forget();
        }
        x_state = std::make_shared<const archive::Cut>(std::move(mended));
    }
    const HeldInstant instant = CO_TRY(co_await hold_cluster(x_context));
    x_key_problem = archive::key_disagreement(instant.keys);
    // Brokers before format 12 name no keys, and neither does one that is down or alone.
    if (std::ranges::all_of(instant.keys, [this](const auto& broker) {
            return broker.first == x_context.services.broker_id || !broker.second.empty();
        })) {
        x_chain.end_plain_form();
    }
    x_is_rewriting = false;
    archive::CutDraft draft(*x_state, instant.topics, instant.reports, x_shrunk.losses(),
                            x_shrunk.kept_batches());
    fill_header(draft.header());
    CO_TRY(co_await x_export.bring_up_to_date(draft, x_backup, x_chain.next_number()));
    CO_TRY(co_await upload_and_append(draft, instant));
    tell_askers({});
    if (!x_lost) {
        x_check.round_ended();
    }
    if (x_misses.count == 0) {
        tell_waiters(x_answered_waiters);
    }

    // The next cut should begin on time.
    const settings::BackupSettings& settings = x_context.broker.settings();
    x_is_rewriting = true;
    draft.plan_rewrites(
        {x_context.broker.now_ms(), settings.retention_ms, archive::is_crowded(*x_state)});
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

}  // namespace millrace::broker::backup
