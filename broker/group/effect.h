// What a step of the group coordinator asks its owner to do.
#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "broker/group/requests.h"

namespace millrace::broker::group {

using Response =
    std::variant<JoinResponse, SyncResponse, LeaveResponse, CommitResponse, DeleteGroupResponse,
                 DeleteOffsetsResponse, ConsumerHeartbeatResponse, StoredResponse>;

// A response of the same type that has nothing but the error.
Response with_error(Response response, ErrorCode error);

// One record for __consumer_offsets. No value is a tombstone.
struct GroupRecord {
    Bytes key;
    std::optional<Bytes> value;
    kafka::Uuid topic_id = {};  // unless it is zero, it goes into the header kTopicIdHeader
    std::int64_t linked = -1;   // unless it is negative, it goes into kLinkedHeader
};

struct Respond {
    Token token;
    Response response;
};

// Append one batch to a partition of __consumer_offsets with acks=all, then call Coordinator::appended with the outcome.
struct Append {
    Ticket ticket;
    std::int32_t partition = 0;
    WallTime timestamp;  // of every record of the batch
    std::vector<GroupRecord> records;
    std::int64_t producer_id = -1;  // set for a transactional batch
    std::int16_t producer_epoch = -1;
    // Tombstones of offsets that memory no longer has. Nobody could repeat them, so they are
    // written even while too few replicas are in sync.
    bool is_deletion = false;
};

using Effect = std::variant<Respond, Append, events::Event>;

void append_effects(std::vector<Effect>& to, std::vector<Effect> more);

}  // namespace millrace::broker::group
