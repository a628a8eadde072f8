// Holds all brokers at once, and collects where their partitions stood.
#pragma once

#include "broker/archive/cut_draft.h"
#include "broker/backup/control_context.h"

namespace millrace::broker::backup {

struct HeldInstant {
    std::int64_t time_ms = 0;
    archive::Reports reports = {};
    std::vector<archive::KnownTopic> topics = {};
};

// A broker that fails only has an error in its report.
Job<HeldInstant> hold_cluster(ControlContext& context);

}  // namespace millrace::broker::backup
