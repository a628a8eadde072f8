#include "broker/cluster/clock_watch.h"

#include <fmt/format.h>

#include "lib/base/limited_log.h"
#include "lib/base/text.h"

namespace millrace::broker::server {
namespace {

constexpr std::string_view kClockPath = "/cluster/millrace_clock";
constexpr std::string_view kDissentPath = "/cluster/millrace_clock_behind";
constexpr Duration kClockReviewedEvery = 1s;
constexpr Duration kClockComparedWhileHeld = 5s;
constexpr Duration kClockComparedInDoubt = 60s;
constexpr Duration kClockComparedEvery = std::chrono::minutes(30);  // within a hold
constexpr std::int64_t kVouchedWithinMs = 60'000;
constexpr std::int64_t kDissentMs = 300'000;  // the least difference, and how long it counts

constexpr events::Kind kClockDoubted{"clock_doubted", "broker", LogLevel::warning,
                                     events::Weight::audit};
constexpr events::Kind kClockTrusted{"clock_trusted", "broker", LogLevel::info,
                                     events::Weight::audit};

// A znode has a time, and may go on with the start and the end of each gap.
std::optional<std::int64_t> millis_in(const Znodes::Node& node, std::size_t place = 0) {
    constexpr std::int64_t kYear10000 = 253'402'300'800'000;
    const std::vector<std::string> words = words_of(as_text(data_of(node)), " ");
    const auto millis = parse_integer<std::int64_t>(place < words.size() ? words[place] : "");
    return millis >= 0 && millis < kYear10000 ? millis : std::nullopt;
}

std::int64_t wall_lead_ms(const runtime::Loop& loop) {
    return loop.wall_now().millis - to_millis(loop.now().since_start);
}

}  // namespace

ClockWatch::ClockWatch(runtime::Loop& loop, Znodes znodes, events::Sink events)
    : x_loop(loop), x_znodes(std::move(znodes)), x_events(events) {
    x_loop.clock_verdict().await_coordinators();
}

void ClockWatch::attach(std::int32_t broker_id) {
    begin_comparison();
    if (std::exchange(x_broker_id, broker_id) < 0) {
        tick();
    }
}

void ClockWatch::tick() {
    x_loop.run_after(kClockReviewedEvery, x_life.guard([this] { tick(); }));
    if (!x_compared_at) {
        return;
    }
    review();
    const Duration pause = !x_loop.expiry_now() ? kClockComparedWhileHeld
                           : x_has_stored_time  ? kClockComparedEvery
                                                : kClockComparedInDoubt;
    if (x_znodes.is_attached() && x_loop.now() - *x_compared_at >= pause) {
        begin_comparison();
    }
}

void ClockWatch::begin_comparison() {
    if (x_comparison.size() > 0) {
        return;
    }
    x_comparison.start(compare(), [this](const Status& compared) {
        x_compared_at = x_loop.now();
        x_has_stored_time = compared && x_loop.clock_doubt().empty();
        if (!compared && x_znodes.is_attached()) {
            log_limited(LogLevel::warning, "broker", x_loop.now(),
                        "cannot compare the clock with the coordinators': {}",
                        compared.error().message);
        }
    });
}

jobs::Job<> ClockWatch::compare() {
    const Znodes::Node before = CO_TRY(co_await x_znodes.get(std::string(kClockPath)));
    if (const auto agreed = millis_in(before)) {
        // With the present time, a person or another broker vouches for this clock.
        if (x_is_doubted && std::abs(x_loop.wall_now().millis - *agreed) < kVouchedWithinMs) {
            x_loop.clock_verdict().await_coordinators();
        }
        ClockVerdict::Gaps gaps;
        for (std::size_t i = 1; millis_in(before, i).value_or(INT64_MAX) < millis_in(before, i + 1);
             i += 2) {
            gaps.emplace_back(*millis_in(before, i), *millis_in(before, i + 1));
        }
        x_loop.clock_verdict().recall({*agreed}, x_loop.now(), std::move(gaps));
    }
    const bool was_doubted = !x_loop.clock_doubt().empty();
    CO_TRY(co_await write(before));
    const Znodes::Node after = CO_TRY(co_await x_znodes.get(std::string(kClockPath)));
    if (!after) {
        co_return fail(Errc::not_found, std::string(kClockPath) + " was deleted meanwhile");
    }
    // A broker may share a wrong clock with the coordinators, so those that are behind it say so.
    // Only a broker with doubts of its own listens, or one slow clock would fill all disks.
    // It stops listening when its clock is back where it was last trusted.
    WallTime heard{after->stat.mtime};
    const Znodes::Node dissent = CO_TRY(co_await x_znodes.get(std::string(kDissentPath)));
    const bool is_back =
        x_trusted_lead_ms && std::abs(wall_lead_ms(x_loop) - *x_trusted_lead_ms) < kDissentMs;
    if (const WallTime own = x_loop.wall_now(); own.millis < heard.millis - kDissentMs) {
        (void)co_await x_znodes.write(
            put(kDissentPath, dissent, to_bytes(std::to_string(own.millis))));
    } else if (x_is_doubted && !is_back && !x_loop.clock_doubt().empty() && millis_in(dissent) &&
               std::abs(heard.millis - dissent->stat.mtime) < kDissentMs) {
        heard.millis -= dissent->stat.mtime - *millis_in(dissent);
    }
    x_loop.clock_verdict().hear(ClockVerdict::Witness::coordinators, heard, x_loop.now());
    review();
    if (was_doubted && !x_is_doubted) {
        co_return co_await write(after);
    }
    co_return {};
}

// If another broker has written the znode meanwhile, its write serves as well.
jobs::Job<> ClockWatch::write(const Znodes::Node& node) {
    Bytes agreed = node ? node->data : Bytes();
    if (x_loop.clock_doubt().empty()) {
        std::string text = std::to_string(x_loop.wall_now().millis);
        for (const auto& [from, to] : x_loop.clock_verdict().gaps()) {
            text += fmt::format(" {} {}", from, to);
        }
        agreed = to_bytes(text);
    }
    const Status written = co_await x_znodes.write(put(kClockPath, node, std::move(agreed)));
    co_return was_outrun(zk_code_of(written)) ? Status() : written;
}

void ClockWatch::review() {
    x_loop.clock_verdict().review(x_loop.wall_now(), x_loop.now());
    const std::string doubt = x_loop.clock_doubt();
    if (doubt.empty()) {
        x_trusted_lead_ms = wall_lead_ms(x_loop);
    }
    if (std::exchange(x_is_doubted, !doubt.empty()) == !doubt.empty()) {
        return;
    }
    if (x_is_doubted) {
        x_events.emit(
            {kClockDoubted, events::of_broker(x_broker_id), "expiry by age is held",
             fmt::format(
                 "for an hour; correct the wrong clock, or if all are right, set the znode {} to the present time in milliseconds",
                 kClockPath),
             doubt});
    } else {
        x_events.emit({kClockTrusted, events::of_broker(x_broker_id), "expiry goes on", "",
                       "the clocks agree"});
    }
}

}  // namespace millrace::broker::server
