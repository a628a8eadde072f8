// What lets a broker notice that the coordinators were set back to an earlier state: a record in
// the coordinators, and what each broker remembers of it on its own disks.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/metadata/feature_records.h"

namespace millrace::broker::controller {

// A partition may use so many leader epochs while it waits for its first leader after a restore.
inline constexpr std::int32_t kWaitingEpochs = 1'000;

// The least leader epochs that the controller gives to partitions.
struct EpochFloors {
    std::int32_t leader_epoch = 0;
    // The last restore has set these two, which are 0 without one. States of earlier controllers
    // come from the backup. Such a partition first loses its leader in the waiting epoch, in which
    // the logs of its replicas are compared.
    std::int32_t waiting_epoch = 0;
    std::int32_t controller_epoch = 0;

    bool operator==(const EpochFloors&) const = default;
};

// The znode paths::kHistory.
struct HistoryRecord {
    std::int64_t restores = 0;  // how many restores the brokers have recognized
    EpochFloors floors;
    // The number of each broker's last write. The writes of all brokers are numbered together.
    std::map<std::int32_t, std::int64_t> writes;
    std::int64_t forgotten = 0;  // the highest number that was dropped to keep the znode small
    // For each of those brokers, the write that each of its log directories is known to have stored.
    std::map<std::int32_t, std::vector<std::int64_t>> stored = {};

    bool operator==(const HistoryRecord&) const = default;
};
Bytes encode(const HistoryRecord& record);
// Errors: malformed; unsupported for a version of a later release.
Result<HistoryRecord> decode_history(BytesView json);

// The highest numbers that a broker has seen in use.
struct HighestNumbers {
    std::int32_t controller_epoch = 0;
    std::int32_t leader_epoch = 0;
    std::int64_t next_producer_id = 0;

    bool operator==(const HighestNumbers&) const = default;
};

// What a broker stores in each log directory after a write of the HistoryRecord.
struct BrokerMemory {
    std::string cluster_id;
    std::int32_t broker_id = -1;
    std::int64_t write = 0;  // the number of that write
    std::int64_t restores = 0;
    HighestNumbers highest;
    LevelsRecord levels;

    bool operator==(const BrokerMemory&) const = default;
};
Bytes encode(const BrokerMemory& memory);
// Errors: malformed; unsupported for a version or a feature level of a later release.
Result<BrokerMemory> decode_memory(BytesView json);

}  // namespace millrace::broker::controller
