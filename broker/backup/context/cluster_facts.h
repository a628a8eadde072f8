// What a cut says about its cluster, so that a person can recognize it and a restore can compare.
#pragma once

#include "broker/backup/context/control_context.h"

namespace millrace::broker::backup {

// The values in force that decide what becomes of topics and groups, by their names in the file.
std::vector<kafka::CutSetting> defaults_in(const Config& config);

// Fills in the interval, the name, the origin and the defaults.
void describe_cluster(const ControlContext& context, kafka::CutHeader& header);

}  // namespace millrace::broker::backup
