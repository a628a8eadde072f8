#include "lib/base/clock_verdict.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace millrace {
namespace {

constexpr Duration kClockTolerance = std::chrono::minutes(5);
constexpr Duration kClockHold = std::chrono::hours(1);
// A longer stop of the whole cluster cannot be told from a jump of all its clocks.
constexpr Duration kUsualStopMax = std::chrono::hours(24);
constexpr Duration kWitnessForgottenAfter = std::chrono::hours(24);
constexpr std::size_t kClockGapsMax = 64;

}  // namespace

bool ClockVerdict::Reading::contradicts(WallTime own, Instant now) const {
    return std::abs(own.millis - time_at(now).millis) > to_millis(tolerance);
}

void ClockVerdict::hear(Witness witness, WallTime time, Instant now) {
    x_witnesses[witness] = {time, now, kClockTolerance};
    x_awaits_coordinators &= witness != Witness::coordinators;
}

void ClockVerdict::recall(WallTime agreed, Instant now, Gaps gaps) {
    if (x_awaits_coordinators) {
        x_agreed = {agreed, now, kUsualStopMax};
        x_gaps = std::move(gaps);
    }
}

void ClockVerdict::review(WallTime own, Instant now) {
    std::erase_if(x_witnesses, [now](const auto& heard) {
        return heard.first == Witness::store && now - heard.second.at > kWitnessForgottenAfter;
    });
    const WallTime expected = x_agreed ? x_agreed->time_at(now) : own;
    if (!x_doubted || x_doubted->contradicts(own, now)) {
        x_doubted = {own, now, kClockTolerance};
    } else if (now - x_doubted->at >= kClockHold) {
        x_agreed.reset();
    }
    if (!doubt(own, now).empty()) {
        return;
    }
    x_agreed = {own, now, kClockTolerance};
    x_doubted.reset();
    // A jump back has undone the gaps that end in the future.
    std::erase_if(x_gaps, [own](const auto& gap) {
        return gap.second > own.millis + to_millis(kClockTolerance);
    });
    if (own.millis - expected.millis > to_millis(kClockHold)) {
        x_gaps.erase(x_gaps.begin(), x_gaps.begin() + (x_gaps.size() < kClockGapsMax ? 0 : 1));
        x_gaps.emplace_back(expected.millis, own.millis);
    }
}

std::string ClockVerdict::doubt(WallTime own, Instant now) const {
    const auto differs_from = [&](const Reading& reading, std::string_view other) {
        const std::int64_t lead = own.millis - reading.time_at(now).millis;
        return fmt::format("the clock of this machine is {} s {} {}", std::abs(lead) / 1000,
                           lead > 0 ? "ahead of" : "behind", other);
    };
    for (const auto& [witness, reading] : x_witnesses) {
        if (reading.contradicts(own, now)) {
            return differs_from(reading,
                                witness == Witness::store ? "the store's" : "the coordinators'");
        }
    }
    if (x_agreed && x_agreed->contradicts(own, now)) {
        return differs_from(*x_agreed, "the expected time, after a jump or a long stop");
    }
    return x_awaits_coordinators ? "the clock has not been compared with the coordinators'" : "";
}

std::optional<WallTime> ClockVerdict::expiry_time(WallTime own, Instant now,
                                                  std::int64_t lifetime_ms) const {
    if (!doubt(own, now).empty()) {
        // It is `review` that ends the hold, and it forgets the agreed time then.
        if (x_agreed || !x_doubted || x_doubted->contradicts(own, now) ||
            now - x_doubted->at < kClockHold) {
            return std::nullopt;
        }
        for (const auto& [witness, reading] : x_witnesses) {
            own = std::min(own, reading.time_at(now));
        }
    }
    for (const auto& [from, to] : x_gaps | std::views::reverse) {
        own.millis -= lifetime_ms > std::max<std::int64_t>(own.millis - to, 0) ? to - from : 0;
    }
    return own;
}

WallTime ClockVerdict::stamp_time(WallTime own, Instant now) const {
    return x_agreed && x_agreed->contradicts(own, now) ? std::max(own, x_agreed->time_at(now))
                                                       : own;
}

}  // namespace millrace
