#include "broker/backup/format/choice.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

namespace millrace::broker::archive {
namespace {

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

// The cuts up to the wanted time, without those from a clock that was wrong.
Result<std::vector<CutName>> cuts_up_to(CutNames cuts, std::int64_t time_ms, std::int64_t end_ms) {
    std::vector<CutName> fitting;
    std::int64_t highest = -1;
    for (const CutName& cut : cuts) {
        if (cut.time_ms - kImplausibleLeadMs > end_ms) {
            continue;
        }
        if (cut.time_ms <= time_ms && cut.time_ms >= highest) {
            fitting.push_back(cut);
        }
        highest = std::max(highest, cut.time_ms);
    }
    for (const CutName& cut : cuts | std::views::reverse) {
        if (cut.time_ms <= time_ms && (fitting.empty() || cut.time_ms > fitting.back().time_ms)) {
            return fail(
                Errc::not_found,
                fmt::format("the controller's clock has gone back before {}, so that cut may have "
                            "records from after {}. Choose it{} with --cut",
                            cut.describe(), exact_time(time_ms),
                            fitting.empty() ? "" : " or " + fitting.back().describe()));
        }
    }
    return fitting;
}

// The last cut before the window's start is kept. That may be a partial one, which is not among these.
std::int64_t first_kept_time(CutNames whole, std::int64_t start_ms) {
    const auto inside =
        std::ranges::upper_bound(whole.begin() + 1, whole.end(), start_ms, {}, &CutName::time_ms);
    const CutName& before = *std::prev(inside);
    const bool may_be_gone =
        before.time_ms < start_ms && inside != whole.end() && inside->number > before.number + 1;
    return may_be_gone ? inside->time_ms : before.time_ms;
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
    const std::int64_t end_ms = std::max(cuts.back().time_ms, wanted.current_until_ms);
    if (wanted.time_ms > end_ms) {
        return fail(Errc::not_found,
                    fmt::format("the time {} is outside the window: {}. Leave the time out to get "
                                "the latest state",
                                exact_time(wanted.time_ms), window_of(cuts)));
    }
    std::vector fitting(cuts.begin(), cuts.end());
    if (wanted.time_ms >= 0 && wanted.number < 0) {
        fitting = TRY(cuts_up_to(cuts, wanted.time_ms, end_ms));
    }
    bool has_partial = false;
    for (const CutName& cut : fitting | std::views::reverse) {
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

std::optional<std::int64_t> restorable_start(CutNames checked, const CutName& newest_whole,
                                             std::int64_t start_ms, std::int64_t until_ms) {
    if (checked.empty() || checked.front().time_ms > until_ms) {
        return std::nullopt;
    }
    // The cuts before the last one at the start of the window may be deleted before the next check.
    const bool has_outrun =
        newest_whole.number > checked.back().number && checked.back().time_ms < start_ms;
    const std::int64_t from =
        has_outrun ? newest_whole.time_ms : first_kept_time(checked, start_ms);
    return from <= until_ms ? std::optional(from) : std::nullopt;
}

bool has_more(const Cut& later, const Cut& earlier, const kafka::Uuid& topic_id) {
    return std::ranges::any_of(later.topics, [&](const auto& topic) {
        const auto before = earlier.topics.find(topic.first);
        return (topic_id.is_zero() || topic.first == topic_id) &&
               (before == earlier.topics.end() ||
                !std::ranges::equal(topic.second->partitions, before->second->partitions,
                                    std::less_equal(), &Image::end_offset, &Image::end_offset));
    });
}

}  // namespace millrace::broker::archive
