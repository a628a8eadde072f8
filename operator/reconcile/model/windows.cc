#include "operator/reconcile/model/windows.h"

#include <algorithm>
#include <array>

#include "operator/api/metadata.h"

namespace millrace::kube_operator::reconcile {
namespace {

constexpr std::int64_t kMinuteMillis = 60'000;
constexpr std::int64_t kDayMillis = kMinuteMillis * 60 * 24;
constexpr std::int64_t kWeekMillis = 7 * kDayMillis;
// The clock begins on a Thursday.
constexpr std::array<std::string_view, 7> kDays{"Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"};

}  // namespace

std::optional<WallTime> next_window(const std::vector<api::MaintenanceWindow>& windows,
                                    WallTime now) {
    std::optional<std::int64_t> next;
    for (const api::MaintenanceWindow& window : windows) {
        // The API has checked its form.
        std::int64_t opens =
            api::parse_time("1970-01-01T" + window.start + ":00Z").value_or(WallTime{}).millis;
        for (const std::string_view day : kDays) {
            const std::int64_t since = (now.millis + kWeekMillis - opens) % kWeekMillis;
            opens += kDayMillis;
            if (!window.days.empty() && !window.days.contains(day)) {
                continue;
            }
            if (since < window.minutes * kMinuteMillis) {
                return std::nullopt;
            }
            const std::int64_t again = now.millis - since + kWeekMillis;
            next = std::min(next.value_or(again), again);
        }
    }
    return next ? std::optional(WallTime{*next}) : std::nullopt;
}

}  // namespace millrace::kube_operator::reconcile
