// The operation codes and system nodes that ClickHouse Keeper adds to ZooKeeper's protocol.
#pragma once

#include <string_view>

#include "lib/zk/op_code.h"

namespace millrace::coordinator::tree {

inline constexpr auto kFilteredList = static_cast<zk::OpCode>(500);
inline constexpr auto kCheckNotExists = static_cast<zk::OpCode>(501);
inline constexpr auto kCreateIfNotExists = static_cast<zk::OpCode>(502);
inline constexpr auto kRemoveRecursive = static_cast<zk::OpCode>(503);
// A multi that may contain Keeper's operations. Servers use this code among themselves, and only after they have agreed on the extensions.
inline constexpr auto kKeeperMulti = static_cast<zk::OpCode>(0x4d520e);

inline constexpr std::string_view kKeeperPath = "/keeper";
inline constexpr std::string_view kKeeperVersionPath = "/keeper/api_version";
inline constexpr std::string_view kKeeperFlagsPath = "/keeper/feature_flags";

}  // namespace millrace::coordinator::tree
