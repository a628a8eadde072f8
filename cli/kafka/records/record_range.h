// Which records `millrace consume` reads: from its options to offsets in each partition.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "cli/kafka/connection/admin_session.h"
#include "cli/kafka/records/consumer_run.h"

namespace millrace::cli {

struct RecordRange {
    struct Bound {
        enum class Kind { offset, after_start, before_end, time };
        Kind kind = Kind::after_start;
        std::int64_t number = 0;
    };
    std::optional<Bound> from;
    std::optional<Bound> to;  // excluded

    // Adds a value of --offset, as rpk or kcat spell it. Errors: invalid_argument.
    Status add(std::string_view text, WallTime now);
};

// Sets the starts and the ends of the plan. The session's loop must not turn afterwards.
Status locate_range(AdminSession& session, const admin::Partitions& partitions,
                    const RecordRange& range, ConsumerPlan& plan);

}  // namespace millrace::cli
