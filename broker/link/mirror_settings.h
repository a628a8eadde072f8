// Which settings a mirror topic gets from its source. Pure.
#pragma once

#include <string>
#include <vector>

#include "broker/api/call/config_entries.h"
#include "broker/api/call/services.h"
#include "lib/kafka/configs.h"

namespace millrace::broker::link {

struct MirrorSettings {
    // Every setting that the link decides. One without a value is left to this cluster's default,
    // which equals the source's value.
    api::ConfigChanges values;
    std::vector<std::string> left_out;  // "name=value" of what differs from here and is not copied
};

// The values in force at the source count, because its defaults may differ from `defaults`. What
// decides on deletions is always set, and if the source does not tell it, nothing is deleted.
MirrorSettings mirror_settings(
    const std::vector<kafka::DescribeConfigsResponse::Resource::Config>& source,
    const std::vector<api::ConfigEntry>& defaults);

}  // namespace millrace::broker::link
