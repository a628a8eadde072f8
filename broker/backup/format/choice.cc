#include "broker/backup/format/choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace millrace::broker::archive {
namespace {

// A write that has timed out arrives within far fewer cuts, or never.
constexpr std::size_t kClaimsMax = 64;

std::string window_of(CutNames cuts) {
    return fmt::format("the backup reaches from {} to {}", cuts.front().describe(),
                       cuts.back().describe());
}

std::string whole_advice(CutNames cuts) {
    const auto whole = last_whole(cuts);
    return fmt::format("{}. --allow-partial takes a cut that lacks partitions",
                       whole ? "The newest whole one is " + whole->describe()
                             : std::string("The backup has no whole cut"));
}

}  // namespace

std::optional<CutName> last_whole(CutNames cuts, std::int64_t below_number) {
    for (const CutName& cut : cuts | std::views::reverse) {
        if (cut.is_whole && cut.number < below_number) {
            return cut;
        }
    }
    return std::nullopt;
}

Result<CutName> choose_cut(CutNames cuts, const WantedCut& wanted) {
    if (cuts.empty()) {
        return fail(Errc::not_found, "the backup has no cut yet");
    }
    if (wanted.time_ms > std::max(cuts.back().time_ms, wanted.current_until_ms)) {
        return fail(Errc::not_found,
                    fmt::format("the time {} is outside the window: {}. Leave the time out to get "
                                "the latest state",
                                exact_time(wanted.time_ms), window_of(cuts)));
    }
    bool has_partial = false;
    for (const CutName& cut : cuts | std::views::reverse) {
        if ((wanted.number >= 0 && cut.number != wanted.number) ||
            (wanted.time_ms >= 0 && cut.time_ms > wanted.time_ms)) {
            continue;
        }
        if (cut.is_whole || wanted.allows_partial) {
            return cut;
        }
        has_partial = true;
    }
    if (has_partial) {
        return fail(Errc::not_found, "only partial cuts fit. " + whole_advice(cuts));
    }
    return fail(Errc::not_found,
                fmt::format("{} is outside the window: {}",
                            wanted.number >= 0 ? fmt::format("cut {}", wanted.number)
                                               : "the time " + exact_time(wanted.time_ms),
                            window_of(cuts)));
}

std::optional<CutName> choose_oldest_kept(CutNames cuts, const kafka::CutHeader& newest,
                                          std::int64_t window_start_ms) {
    const auto is_void = [&](const CutName& cut) {
        return std::ranges::any_of(newest.void_ranges, [&](const auto& range) {
            return range.first <= cut.number && cut.number < range.end;
        });
    };
    // A clock that was set back must not make a later cut look old. A cut from a clock that was ahead
    // says nothing about its age, and must not keep all later ones until its time has come.
    const auto inside = std::ranges::find_if(cuts, [&](const CutName& cut) {
        return cut.time_ms > window_start_ms && cut.time_ms <= cuts.back().time_ms;
    });
    bool has_whole = false;
    for (const CutName& cut : std::ranges::subrange(cuts.begin(), inside) | std::views::reverse) {
        has_whole |= cut.is_whole && !is_void(cut) && cut.time_ms <= window_start_ms;
        if (has_whole && cut.is_full && !is_void(cut)) {
            return cut;
        }
    }
    return std::nullopt;
}

std::optional<CutName> find_foreign(CutNames cuts, const kafka::BackupHead& head) {
    for (const CutName& cut : cuts) {
        if (cut.number >= head.trusted_below &&
            std::ranges::count(head.claims, cut.to_string()) == 0) {
            return cut;
        }
    }
    return std::nullopt;
}

void claim(kafka::BackupHead& head, const CutName& last, const CutName& next) {
    head.last = last.number < 0 ? "" : last.to_string();
    head.next_number = next.number + 1;
    head.claims.push_back(next.to_string());
    if (head.claims.size() > kClaimsMax) {
        head.trusted_below = CutName::parse(head.claims.front()).value_or(CutName()).number + 1;
        head.claims.erase(head.claims.begin());
    }
}

}  // namespace millrace::broker::archive
