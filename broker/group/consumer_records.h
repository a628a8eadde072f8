// The values of the records of a consumer group's members, byte for byte as Kafka 4 writes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "broker/group/reconciliation.h"
#include "broker/group/subscriptions.h"
#include "lib/base/result.h"

namespace millrace::broker::group {

// What a member that uses the classic protocol has said in its JoinGroup.
struct ClassicProtocols {
    Duration session_timeout{};
    std::vector<Protocol> protocols;  // never empty

    bool operator==(const ClassicProtocols&) const = default;
};

// What a member has said about itself, besides its subscription.
struct MemberProfile {
    std::optional<std::string> instance_id = {};
    std::optional<std::string> rack_id = {};
    std::string client_id = {};
    std::string client_host = {};
    std::int32_t rebalance_timeout_ms = -1;
    std::optional<std::string> assignor = {};
    std::optional<ClassicProtocols> classic = {};  // nullopt: it uses the consumer protocol

    bool operator==(const MemberProfile&) const = default;
};

struct MemberMetadata {
    MemberProfile profile;
    Subscription subscription;
};

Bytes encode_member_metadata(const MemberProfile& profile, const Subscription& subscription);
Bytes encode_target_assignment(const Assignment& target);
Bytes encode_current_assignment(const CurrentAssignment& current);

// Lists come back sorted and distinct. Errors: malformed, unsupported (the version).
Result<MemberMetadata> decode_member_metadata(BytesView bytes);
Result<Assignment> decode_target_assignment(BytesView bytes);
Result<CurrentAssignment> decode_current_assignment(BytesView bytes);

std::vector<std::string> sorted_distinct(std::vector<std::string> names);

}  // namespace millrace::broker::group
