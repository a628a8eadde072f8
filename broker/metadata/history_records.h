// What lets a broker notice that the coordinators were set back to an earlier state: a record in
// the coordinators, and what each broker remembers of it on its own disks.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>

#include "broker/metadata/feature_records.h"

namespace millrace::broker::controller {

// The least leader epochs that the controller gives to any partition.
struct EpochFloors {
    std::int32_t any = 0;
    // The state of a partition below this epoch comes from a backup, so its leader and ISR may be
    // out of date. The partition reaches the epoch with the first leader after the restore.
    std::int32_t restored = 0;

    std::int32_t with_leader() const { return std::max(any, restored); }
    bool operator==(const EpochFloors&) const = default;
};

// The znode paths::kHistory.
struct HistoryRecord {
    std::int64_t restores = 0;  // how many restores the brokers have recognized
    EpochFloors floors;
    // The number of each broker's last write. The writes of all brokers are numbered together.
    std::map<std::int32_t, std::int64_t> writes;
    std::int64_t forgotten = 0;  // the highest number that was dropped to keep the znode small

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
