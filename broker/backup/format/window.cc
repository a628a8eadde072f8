#include "broker/backup/format/window.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "lib/base/java_values.h"

namespace millrace::broker::archive {
namespace {

// The coordinators log all of them with every cut.
constexpr std::size_t kClaimsMax = 8;
constexpr std::int64_t kDelaysPerWindow = 4;
constexpr std::int64_t kDelayMillisMax = to_millis(std::chrono::hours(6));

}  // namespace

std::string Window::to_string() const {
    return spared < 0 ? fmt::format("{:012}", first) : fmt::format("{:012}-{:012}", first, spared);
}

std::optional<Window> Window::parse(std::string_view text) {
    const std::size_t dash = text.find('-');
    const Window window{java::parse_int64(text.substr(0, dash)).value_or(0),
                        dash == std::string_view::npos
                            ? -1
                            : java::parse_int64(text.substr(dash + 1)).value_or(-1)};
    return window.to_string() == text ? std::optional(window) : std::nullopt;
}

bool is_contested(CutNames cuts, std::int64_t number) {
    return std::ranges::equal_range(cuts, number, {}, &CutName::number).size() > 1;
}

std::optional<CutName> choose_oldest_kept(CutNames cuts, const kafka::CutHeader& newest,
                                          std::int64_t window_start_ms, std::int64_t now_ms) {
    // A clock that was set back must not make a later cut look old. A cut from a clock that was ahead
    // says nothing about its age, and must not keep all later ones until its time has come.
    const auto inside = std::ranges::find_if(cuts, [&](const CutName& cut) {
        return cut.time_ms > window_start_ms &&
               cut.time_ms <= std::max(now_ms, cuts.back().time_ms);
    });
    for (const CutName& cut : std::ranges::subrange(cuts.begin(), inside) | std::views::reverse) {
        if (cut.is_full && cut.time_ms <= window_start_ms && !is_void(cut, newest) &&
            !is_contested(cuts, cut.number)) {
            return cut;
        }
    }
    return std::nullopt;
}

Window move_window(const Window& before, CutNames cuts, std::int64_t first) {
    if (first <= before.first) {
        return before;
    }
    const std::int64_t whole = last_whole(cuts).value_or(CutName()).number;
    return {first, whole < first && before.keeps(whole) ? whole : -1};
}

void note_window(kafka::CutHeader& header, std::int64_t number, std::int64_t window_ms,
                 std::int64_t kept_from) {
    if (window_ms >= header.longest_window_ms || header.longest_window_cut < kept_from) {
        header.longest_window_ms = std::max(window_ms, header.longest_window_ms / 2);
        header.longest_window_cut = number;
    }
}

Duration deletion_delay(std::int64_t longest_window_ms) {
    return 1ms * std::min(kDelayMillisMax, longest_window_ms / kDelaysPerWindow);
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
    while (head.claims.size() > kClaimsMax) {
        head.trusted_below = CutName::parse(head.claims.front()).value_or(CutName()).number + 1;
        head.claims.erase(head.claims.begin());
    }
}

}  // namespace millrace::broker::archive
