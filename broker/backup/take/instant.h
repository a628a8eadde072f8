// Holds all brokers at once, and collects where their partitions stood.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/format/cut_draft.h"

namespace millrace::broker::backup {

struct HeldInstant {
    std::int64_t time_ms = 0;
    archive::Reports reports = {};
    std::vector<archive::KnownTopic> topics = {};
    archive::Fingerprints keys = {};
};

// Whether a cut leaves out a topic that has the mark of a restore. The cached settings keep the mark
// for a while after clients may write to the topic, so the order decides. It may be null.
bool is_being_restored(std::string_view mark, const kafka::RestoreOrder* order);

// A broker that fails only has an error in its report.
Job<HeldInstant> hold_cluster(ControlContext& context);

}  // namespace millrace::broker::backup
