// The access lists that Kafka gives its znodes with zookeeper.set.acl=true. Paths are those below the chroot.
#pragma once

#include <array>
#include <string_view>
#include <vector>

#include "lib/zk/zookeeper.h"

namespace millrace::zk {

// The subtrees that Kafka protects.
inline constexpr auto kKafkaRoots = std::to_array<std::string_view>(
    {"/admin", "/brokers", "/cluster", "/config", "/controller", "/controller_epoch",
     "/isr_change_notification", "/latest_producer_id_block", "/log_dir_event_notification",
     "/delegation_token", "/feature", "/kafka-acl", "/kafka-acl-changes", "/kafka-acl-extended",
     "/kafka-acl-extended-changes"});
// Millrace's own subtree, which exists only once a feature level was raised.
inline constexpr std::string_view kFeatureLevelsRoot = "/millrace_features";

// All rights for the identities of who sets it. Everybody may read, except where credentials are kept. /consumers stays open.
std::vector<Acl> kafka_acl(std::string_view path);

}  // namespace millrace::zk
