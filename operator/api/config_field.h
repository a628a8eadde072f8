// The field config of clusters, pools and ensembles, and the settings that the operator reserves.
//
// A map that takes strings, numbers and booleans has no type in CEL, so no rule can list its keys.
// The CRDs therefore reject the reserved keys that can be named, and the operator checks them all.
#pragma once

#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

using ConfigEntries = std::map<std::string, std::string>;

// structured_key receives a key whose value is a list or an object, if there is one.
void describe_broker_config(FieldVisitor& visitor, ConfigEntries& config,
                            std::string& structured_key, std::string_view doc);
void describe_coordinator_config(FieldVisitor& visitor, ConfigEntries& config,
                                 std::string& structured_key, std::string_view doc);

inline constexpr const char* kTierSwitchKey = "remote.log.storage.system.enable";
// Whether spec.bucket stands for this setting of the brokers.
bool is_bucket_key(std::string_view key);

// Whether spec.backup and spec.restoreFrom stand for it.
bool is_backup_key(std::string_view key);

bool is_reserved_broker_key(std::string_view key);
bool is_reserved_coordinator_key(std::string_view key);

}  // namespace millrace::kube_operator::api
