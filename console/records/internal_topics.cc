#include "console/records/internal_topics.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/base64.h"
#include "lib/base/json_writer.h"
#include "lib/kafka/group_records.h"
#include "lib/kafka/message_codec.h"
#include "lib/kafka/share.h"
#include "lib/kafka/topic_name.h"
#include "lib/kafka/transaction_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::console {
namespace {

// The records name a topic by its name, its ID or both.
template <class Entry>
std::vector<std::string> topic_list(const std::vector<Entry>& entries) {
    std::vector<std::string> list;
    for (const Entry& entry : entries) {
        ObjectText out;
        if constexpr (requires { entry.topic; }) {
            out.shown("topic", entry.topic);
        } else {
            out.shown("topicId", entry.topic_id.to_string());
        }
        if constexpr (requires { entry.topic_name; }) {
            out.shown("topic", entry.topic_name);
        }
        if constexpr (requires { entry.partitions; }) {
            out.numbers("partitions", entry.partitions);
        } else if constexpr (requires { entry.partition_ids; }) {
            out.numbers("partitions", entry.partition_ids);
        }
        list.push_back(out.close());
    }
    return list;
}

Status write_offset(BytesView bytes, ObjectText& out) {
    const auto value = TRY(kafka::decode_versioned<kafka::OffsetCommitValue>(bytes));
    out.number("offset", value.offset)
        .number("leaderEpoch", value.leader_epoch)
        .shown("metadata", value.metadata)
        .number("commitTimestamp", value.commit_timestamp);
    if (value.expire_timestamp >= 0) {
        out.number("expireTimestamp", value.expire_timestamp);
    }
    if (!value.topic_id.is_zero()) {
        out.shown("topicId", value.topic_id.to_string());
    }
    return {};
}

std::string classic_member(const kafka::GroupMetadataValue::Member& member, bool is_consumer) {
    ObjectText out;
    out.shown("memberId", member.member_id)
        .shown("groupInstanceId", member.group_instance_id)
        .shown("clientId", member.client_id)
        .shown("clientHost", member.client_host)
        .number("rebalanceTimeout", member.rebalance_timeout)
        .number("sessionTimeout", member.session_timeout);
    const auto wanted =
        kafka::decode_newest_known<kafka::ConsumerProtocolSubscription>(member.subscription);
    const auto given =
        kafka::decode_newest_known<kafka::ConsumerProtocolAssignment>(member.assignment);
    if (is_consumer && wanted && given) {
        out.shown_list("subscription", wanted->topics)
            .json_list("assignment", topic_list(given->assigned_partitions));
    } else {
        out.shown("subscription", to_base64(as_text(member.subscription)))
            .shown("assignment", to_base64(as_text(member.assignment)));
    }
    return out.close();
}

Status write_classic_group(BytesView bytes, ObjectText& out) {
    const auto value = TRY(kafka::decode_versioned<kafka::GroupMetadataValue>(bytes));
    std::vector<std::string> members;
    members.reserve(value.members.size());
    for (const auto& member : value.members) {
        members.push_back(classic_member(member, value.protocol_type == "consumer"));
    }
    out.shown("protocolType", value.protocol_type)
        .number("generation", value.generation)
        .shown("protocol", value.protocol)
        .shown("leader", value.leader)
        .number("currentStateTimestamp", value.current_state_timestamp)
        .json_list("members", members);
    return {};
}

template <class Value>
Status write_group_epoch(BytesView bytes, ObjectText& out) {
    const auto value = TRY(kafka::decode_versioned<Value>(bytes));
    out.number("epoch", value.epoch).number("metadataHash", value.metadata_hash);
    return {};
}

// This value has no generated decoder, because of the form of its tagged field.
Status write_consumer_member(BytesView bytes, ObjectText& out) {
    constexpr std::string_view kName = "ConsumerGroupMemberMetadataValue";
    wire::Reader in(bytes);
    if (const std::int16_t version = in.int16(); version != 0) {
        return kafka::version_outside(kName, 0, 0, version);
    }
    for (const char* const name : {"instanceId", "rackId", "clientId", "clientHost"}) {
        out.shown(name, kafka::read_optional_string(in, true, true));
    }
    std::vector<std::string> topics;
    kafka::read_array(in, true, topics, 1,
                      [&in](std::string& name) { name = kafka::read_string(in, true); });
    out.shown_list("subscribedTopicNames", topics);
    out.shown("subscribedTopicRegex", kafka::read_optional_string(in, true, true));
    out.number("rebalanceTimeoutMs", in.int32());
    out.shown("serverAssignor", kafka::read_optional_string(in, true, true));
    return in.ok() ? Status() : kafka::malformed_message(kName, 0, in);
}

Status write_share_member(BytesView bytes, ObjectText& out) {
    const auto value = TRY(kafka::decode_versioned<kafka::ShareGroupMemberMetadataValue>(bytes));
    out.shown("rackId", value.rack_id)
        .shown("clientId", value.client_id)
        .shown("clientHost", value.client_host)
        .shown_list("subscribedTopicNames", value.subscribed_topic_names);
    return {};
}

Status write_target_epoch(BytesView bytes, ObjectText& out) {
    const auto value =
        TRY(kafka::decode_versioned<kafka::ConsumerGroupTargetAssignmentMetadataValue>(bytes));
    out.number("assignmentEpoch", value.assignment_epoch)
        .number("assignmentTimestamp", value.assignment_timestamp);
    return {};
}

Status write_target(BytesView bytes, ObjectText& out) {
    const auto value =
        TRY(kafka::decode_versioned<kafka::ConsumerGroupTargetAssignmentMemberValue>(bytes));
    out.json_list("topicPartitions", topic_list(value.topic_partitions));
    return {};
}

template <class Value>
Status write_assignment(BytesView bytes, ObjectText& out) {
    const auto value = TRY(kafka::decode_versioned<Value>(bytes));
    out.number("memberEpoch", value.member_epoch)
        .number("previousMemberEpoch", value.previous_member_epoch)
        .number("state", value.state)
        .json_list("assignedPartitions", topic_list(value.assigned_partitions));
    if constexpr (requires { value.partitions_pending_revocation; }) {
        out.json_list("partitionsPendingRevocation",
                      topic_list(value.partitions_pending_revocation));
    }
    return {};
}

Status write_share_topics(BytesView bytes, ObjectText& out) {
    const auto value =
        TRY(kafka::decode_versioned<kafka::ShareGroupStatePartitionMetadataValue>(bytes));
    out.json_list("initializingTopics", topic_list(value.initializing_topics))
        .json_list("initializedTopics", topic_list(value.initialized_topics))
        .json_list("deletingTopics", topic_list(value.deleting_topics));
    return {};
}

Status write_matched_topics(BytesView bytes, ObjectText& out) {
    const auto value =
        TRY(kafka::decode_versioned<kafka::ConsumerGroupRegularExpressionValue>(bytes));
    out.shown_list("topics", value.topics)
        .number("version", value.version)
        .number("timestamp", value.timestamp);
    return {};
}

Status write_transaction(BytesView bytes, ObjectText& out) {
    constexpr std::array kStates{"Empty",        "Ongoing",          "PrepareCommit",
                                 "PrepareAbort", "CompleteCommit",   "CompleteAbort",
                                 "Dead",         "PrepareEpochFence"};
    const auto value = TRY(kafka::decode_versioned<kafka::TransactionLogValue>(bytes));
    const auto state = static_cast<std::uint8_t>(value.transaction_status);
    out.shown("state", state < kStates.size() ? kStates[state] : "Unknown")
        .number("producerId", value.producer_id)
        .number("producerEpoch", value.producer_epoch)
        .number("timeoutMs", value.transaction_timeout_ms)
        .number("startTimestamp", value.transaction_start_timestamp_ms)
        .number("lastUpdateTimestamp", value.transaction_last_update_timestamp_ms);
    if (value.transaction_partitions) {
        out.json_list("topics", topic_list(*value.transaction_partitions));
    }
    return {};
}

struct InternalKind {
    std::int16_t number;
    const char* name;
    Status (*write_value)(BytesView, ObjectText&);  // null if the value is not decoded
    const char* second_key = nullptr;               // the field of the key after the group
};

constexpr InternalKind kTransactionKind{0, "Transaction", write_transaction};
constexpr auto kGroupKinds = std::to_array<InternalKind>({
    {0, "OffsetCommit", write_offset, "topic"},
    {1, "OffsetCommit", write_offset, "topic"},
    {2, "GroupMetadata", write_classic_group},
    {3, "ConsumerGroupMetadata", write_group_epoch<kafka::ConsumerGroupMetadataValue>},
    {4, "ConsumerGroupPartitionMetadata", nullptr},
    {5, "ConsumerGroupMemberMetadata", write_consumer_member, "memberId"},
    {6, "ConsumerGroupTargetAssignmentMetadata", write_target_epoch},
    {7, "ConsumerGroupTargetAssignmentMember", write_target, "memberId"},
    {8, "ConsumerGroupCurrentMemberAssignment",
     write_assignment<kafka::ConsumerGroupCurrentMemberAssignmentValue>, "memberId"},
    {10, "ShareGroupMemberMetadata", write_share_member, "memberId"},
    {11, "ShareGroupMetadata", write_group_epoch<kafka::ShareGroupMetadataValue>},
    {12, "ShareGroupTargetAssignmentMetadata", write_target_epoch},
    {13, "ShareGroupTargetAssignmentMember", write_target, "memberId"},
    {14, "ShareGroupCurrentMemberAssignment",
     write_assignment<kafka::ShareGroupCurrentMemberAssignmentValue>, "memberId"},
    {15, "ShareGroupStatePartitionMetadata", write_share_topics},
    {16, "ConsumerGroupRegularExpression", write_matched_topics, "regularExpression"},
});

Result<InternalKind> internal_kind(std::string_view topic, BytesView key) {
    const std::int16_t number = TRY(kafka::peek_version(key));
    for (const InternalKind& kind :
         topic == kafka::kGroupTopic ? kGroupKinds : std::span(&kTransactionKind, 1)) {
        if (kind.number == number) {
            return kind;
        }
    }
    return fail(Errc::unsupported, fmt::format("records of type {} are not known", number));
}

}  // namespace

bool has_internal_records(std::string_view topic) {
    return topic == kafka::kGroupTopic || topic == kafka::kTransactionTopic;
}

Result<std::string> internal_key_json(std::string_view topic, BytesView key) {
    const InternalKind kind = TRY(internal_kind(topic, key));
    wire::Reader in(key.subspan(sizeof kind.number));
    ObjectText out;
    out.shown(topic == kafka::kGroupTopic ? "group" : "transactionalId",
              kafka::read_string(in, false));
    if (kind.second_key != nullptr) {
        out.shown(kind.second_key, kafka::read_string(in, false));
    }
    if (kind.write_value == write_offset) {
        out.number("partition", in.int32());
    }
    if (!in.ok()) {
        return fail(Errc::malformed, "the key ends early");
    }
    return out.shown("type", kind.name).close();
}

Result<std::string> internal_value_json(std::string_view topic, BytesView key, BytesView value) {
    const InternalKind kind = TRY(internal_kind(topic, key));
    if (kind.write_value == nullptr) {
        return fail(Errc::unsupported, fmt::format("values of {} are not known", kind.name));
    }
    ObjectText out;
    TRY(kind.write_value(value, out));
    return out.close();
}

}  // namespace millrace::console
