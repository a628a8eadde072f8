// Stored settings that cannot be read must not delete records: the default that would take their
// place may keep less than they were meant to.
#pragma once

#include <array>
#include <string_view>

namespace millrace::broker::settings {

// A setting that decides which records are deleted.
struct DeletionSetting {
    std::string_view topic_name;
    std::string_view broker_name;
    std::string_view keeps_all;  // the value with which it deletes nothing
};

inline constexpr std::array<DeletionSetting, 5> kDeletionSettings{{
    {"retention.ms", "log.retention.ms", "-1"},
    {"retention.bytes", "log.retention.bytes", "-1"},
    {"cleanup.policy", "log.cleanup.policy", ""},
    {"delete.retention.ms", "log.cleaner.delete.retention.ms", "9223372036854775807"},
    {"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", "9223372036854775807"},
}};

}  // namespace millrace::broker::settings
