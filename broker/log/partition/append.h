// What an append to a log asks for and answers.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/log/format/validation.h"
#include "lib/base/bytes.h"
#include "lib/base/shared_bytes.h"
#include "lib/kafka/error_code.h"

namespace millrace::broker::log {

enum class AppendOrigin {
    client,       // everything is checked
    coordinator,  // written by this broker: what is in the batch is right
};

struct LeaderAppend {
    BytesView records;  // one whole batch; borrowed for the call only
    std::int32_t leader_epoch = 0;
    AppendOrigin origin = AppendOrigin::client;
    // A client's batch that was validated before the call, on another thread; records is not looked at then.
    const ValidBatch* validated = nullptr;
    // The buffer that holds the batch, which spares a large one the copy. May be empty.
    SharedBytes owner = {};
    // The batch is a marker of transaction version 2, whose epoch is above that of its records.
    bool bumps_epoch = false;
};

struct AppendResult {
    kafka::ErrorCode error = kafka::ErrorCode::none;
    std::string message = {};  // for the log and for error_message of the response; empty when none
    std::vector<RecordError> record_errors = {};
    std::int64_t first_offset = -1;     // of the first batch
    std::int64_t last_offset = -1;      // of the last batch
    std::int64_t log_append_time = -1;  // milliseconds; -1 for a new batch with CreateTime
    std::int64_t log_start_offset = -1;
    // True for a repetition of a batch that is in the log already: the offsets are those of then, nothing was written.
    bool duplicate = false;

    bool ok() const { return error == kafka::ErrorCode::none; }
};

inline constexpr const char* kPausedLog = "the log is being moved or closed; try again";

class LogParts;
// Records enter a log only through these two, which are the appends of PartitionLog.
AppendResult append_records(LogParts& log, const LeaderAppend& append);
AppendResult append_replicated(LogParts& log, BytesView records, std::int32_t leader_epoch,
                               const SharedBytes& owner, std::size_t checked_bytes);

}  // namespace millrace::broker::log
