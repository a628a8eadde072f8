#include "cli/kafka/records/internal_records.h"

#include <fmt/format.h>

#include <array>
#include <nlohmann/json.hpp>

#include "lib/base/base64.h"
#include "lib/kafka/group_records.h"
#include "lib/kafka/transaction_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::cli {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::int16_t kGroupKeyVersion = 2;

Json or_null(const std::optional<std::string>& text) {
    return text ? Json(*text) : Json(nullptr);
}

// What is not UTF-8 becomes U+FFFD.
std::string dumped(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

Json json_of(const kafka::OffsetCommitKey& key, std::int16_t) {
    return {{"group", key.group}, {"topic", key.topic}, {"partition", key.partition}};
}

Json json_of(const kafka::GroupMetadataKey& key, std::int16_t) {
    return {{"group", key.group}};
}

Json json_of(const kafka::TransactionLogKey& key, std::int16_t) {
    return {{"transactionalId", key.transactional_id}};
}

// The fields that the version has.
Json json_of(const kafka::OffsetCommitValue& value, std::int16_t version) {
    Json json{{"offset", value.offset}};
    if (version >= 3) {
        json["leaderEpoch"] = value.leader_epoch;
    }
    json["metadata"] = value.metadata;
    json["commitTimestamp"] = value.commit_timestamp;
    if (version == 1) {
        json["expireTimestamp"] = value.expire_timestamp;
    }
    return json;
}

Json json_of(const kafka::GroupMetadataValue& value, std::int16_t version) {
    Json json{{"protocolType", value.protocol_type},
              {"generation", value.generation},
              {"protocol", or_null(value.protocol)},
              {"leader", or_null(value.leader)}};
    if (version >= 2) {
        json["currentStateTimestamp"] = value.current_state_timestamp;
    }
    json["members"] = Json::array();
    for (const auto& member : value.members) {
        Json row{{"memberId", member.member_id}};
        if (version >= 3) {
            row["groupInstanceId"] = or_null(member.group_instance_id);
        }
        row["clientId"] = member.client_id;
        row["clientHost"] = member.client_host;
        if (version >= 1) {
            row["rebalanceTimeout"] = member.rebalance_timeout;
        }
        row["sessionTimeout"] = member.session_timeout;
        row["subscription"] = to_base64(as_text(member.subscription));
        row["assignment"] = to_base64(as_text(member.assignment));
        json["members"].push_back(std::move(row));
    }
    return json;
}

Json json_of(const kafka::TransactionLogValue& value, std::int16_t) {
    Json partitions;
    if (value.transaction_partitions) {
        partitions = Json::array();
        for (const auto& row : *value.transaction_partitions) {
            partitions.push_back({{"topic", row.topic}, {"partitionIds", row.partition_ids}});
        }
    }
    return {{"producerId", value.producer_id},
            {"producerEpoch", value.producer_epoch},
            {"transactionTimeoutMs", value.transaction_timeout_ms},
            {"transactionStatus", value.transaction_status},
            {"transactionPartitions", std::move(partitions)},
            {"transactionLastUpdateTimestampMs", value.transaction_last_update_timestamp_ms},
            {"transactionStartTimestampMs", value.transaction_start_timestamp_ms}};
}

// {"version":1,"data":{…}}; what has another version than the message is "unknown".
template <class Message>
Result<Json> versioned_json(BytesView bytes) {
    const std::int16_t version = TRY(kafka::peek_version(bytes));
    Json data = "unknown";
    if (version >= Message::kMinVersion && version <= Message::kMaxVersion) {
        data = json_of(TRY(kafka::decode_versioned<Message>(bytes)), version);
    }
    return Json{{"version", version}, {"data", std::move(data)}};
}

Result<Json> key_json(InternalRecords kind, BytesView key) {
    return kind == InternalRecords::offsets  ? versioned_json<kafka::OffsetCommitKey>(key)
           : kind == InternalRecords::groups ? versioned_json<kafka::GroupMetadataKey>(key)
                                             : versioned_json<kafka::TransactionLogKey>(key);
}

Result<Json> value_json(InternalRecords kind, BytesView value) {
    return kind == InternalRecords::offsets  ? versioned_json<kafka::OffsetCommitValue>(value)
           : kind == InternalRecords::groups ? versioned_json<kafka::GroupMetadataValue>(value)
                                             : versioned_json<kafka::TransactionLogValue>(value);
}

// The versions of the keys of consumer groups, share groups and streams groups. 9 was withdrawn.
bool is_of_new_group(std::int16_t version) {
    return version > kGroupKeyVersion && version <= 23 && version != 9;
}

// The version of a key in __consumer_offsets tells its kind.
Result<bool> is_of_other_kind(InternalRecords kind, BytesView key) {
    const std::int16_t version = TRY(kafka::peek_version(key));
    return (kind != InternalRecords::transactions && is_of_new_group(version)) ||
           (kind == InternalRecords::offsets && version == kGroupKeyVersion) ||
           (kind == InternalRecords::groups && version >= 0 && version < kGroupKeyVersion);
}

// Option.toString of Scala.
std::string some(const std::optional<std::string>& text) {
    return text ? fmt::format("Some({})", *text) : "None";
}

std::string text_of(const std::string&, const kafka::OffsetCommitValue& value) {
    const bool expires = value.expire_timestamp != -1;
    return fmt::format(
        "OffsetAndMetadata(offset={}, leaderEpoch={}, metadata={}, commitTimestamp={}, "
        "expireTimestamp={})",
        value.offset,
        value.leader_epoch == -1 ? "Optional.empty"
                                 : fmt::format("Optional[{}]", value.leader_epoch),
        value.metadata, value.commit_timestamp,
        some(expires ? std::optional(std::to_string(value.expire_timestamp)) : std::nullopt));
}

std::string text_of(const std::string& group, const kafka::GroupMetadataValue& value) {
    std::vector<std::string> members;
    for (const auto& member : value.members) {
        const std::int32_t rebalance =
            member.rebalance_timeout == -1 ? member.session_timeout : member.rebalance_timeout;
        members.push_back(fmt::format(
            "{0} -> MemberMetadata(memberId={0}, groupInstanceId={1}, clientId={2}, clientHost={3}, "
            "sessionTimeoutMs={4}, rebalanceTimeoutMs={5}, supportedProtocols=List({6}))",
            member.member_id, some(member.group_instance_id), member.client_id, member.client_host,
            member.session_timeout, rebalance, value.protocol.value_or("null")));
    }
    return fmt::format(
        "GroupMetadata(groupId={}, generation={}, protocolType={}, currentState={}, "
        "members=HashMap({}))",
        group, value.generation,
        some(value.protocol_type.empty() ? std::nullopt : std::optional(value.protocol_type)),
        members.empty() ? "Empty" : "Stable", fmt::join(members, ", "));
}

std::string_view state_name(const kafka::TransactionLogValue& value) {
    constexpr std::array<std::string_view, 8> kStates{
        "Empty",          "Ongoing",       "PrepareCommit", "PrepareAbort",
        "CompleteCommit", "CompleteAbort", "Dead",          "PrepareEpochFence"};
    const auto state = static_cast<std::size_t>(value.transaction_status);
    return state < kStates.size() ? kStates[state] : "Unknown";
}

std::vector<std::string> partitions_of(const kafka::TransactionLogValue& value) {
    std::vector<std::string> partitions;
    if (value.transaction_partitions && value.transaction_status != 0) {
        for (const auto& row : *value.transaction_partitions) {
            for (const std::int32_t partition : row.partition_ids) {
                partitions.push_back(fmt::format("{}-{}", row.topic, partition));
            }
        }
    }
    return partitions;
}

std::string text_of(const std::string& id, const kafka::TransactionLogValue& value) {
    return fmt::format(
        "TransactionMetadata(transactionalId={}, producerId={}, producerEpoch={}, txnTimeoutMs={}, "
        "state={}, pendingState=None, topicPartitions=HashSet({}), txnStartTimestamp={}, "
        "txnLastUpdateTimestamp={})",
        id, value.producer_id, value.producer_epoch, value.transaction_timeout_ms,
        state_name(value), fmt::join(partitions_of(value), ", "),
        value.transaction_start_timestamp_ms, value.transaction_last_update_timestamp_ms);
}

// "key::value" and a line end.
template <class Value>
Result<std::string> line_with(const std::string& key, const std::optional<BytesView>& value) {
    return fmt::format("{}::{}\n", key,
                       value ? text_of(key, TRY(kafka::decode_versioned<Value>(*value))) : "NULL");
}

Result<std::string> line_of(InternalRecords kind, BytesView key,
                            const std::optional<BytesView>& value) {
    if (kind == InternalRecords::offsets) {
        const auto of = TRY(kafka::decode_versioned<kafka::OffsetCommitKey>(key));
        return line_with<kafka::OffsetCommitValue>(
            fmt::format("[{},{},{}]", of.group, of.topic, of.partition), value);
    }
    if (kind == InternalRecords::groups) {
        const auto of = TRY(kafka::decode_versioned<kafka::GroupMetadataKey>(key));
        return line_with<kafka::GroupMetadataValue>(of.group, value);
    }
    const auto of = TRY(kafka::decode_versioned<kafka::TransactionLogKey>(key));
    return line_with<kafka::TransactionLogValue>(of.transactional_id, value);
}

// What a member told the group, instead of its bytes.
Json json_of(const kafka::ConsumerProtocolSubscription& value, std::int16_t version) {
    Json json{{"topics", value.topics},
              {"userData", value.user_data ? Json(to_base64(as_text(*value.user_data))) : Json()}};
    if (version >= 1) {
        json["ownedPartitions"] = Json::array();
        for (const auto& row : value.owned_partitions) {
            json["ownedPartitions"].push_back(
                {{"topic", row.topic}, {"partitions", row.partitions}});
        }
    }
    if (version >= 2) {
        json["generationId"] = value.generation_id;
    }
    if (version >= 3) {
        json["rackId"] = or_null(value.rack_id);
    }
    return json;
}

Json json_of(const kafka::ConsumerProtocolAssignment& value, std::int16_t) {
    Json partitions = Json::array();
    for (const auto& row : value.assigned_partitions) {
        partitions.push_back({{"topic", row.topic}, {"partitions", row.partitions}});
    }
    return {{"assignedPartitions", std::move(partitions)},
            {"userData", value.user_data ? Json(to_base64(as_text(*value.user_data))) : Json()}};
}

template <class Message>
void decode_member_field(Json& field, BytesView bytes) {
    const auto version = kafka::peek_version(bytes);
    const auto message = kafka::decode_versioned<Message>(bytes);
    if (version && message) {
        field = json_of(*message, *version);
    }
}

Result<Json> decoded_group_value(BytesView bytes) {
    Json json = TRY(versioned_json<kafka::GroupMetadataValue>(bytes));
    const auto group = TRY(kafka::decode_versioned<kafka::GroupMetadataValue>(bytes));
    for (std::size_t i = 0; i < group.members.size() && group.protocol_type == "consumer"; ++i) {
        Json& member = json["data"]["members"][i];
        decode_member_field<kafka::ConsumerProtocolSubscription>(member["subscription"],
                                                                 group.members[i].subscription);
        decode_member_field<kafka::ConsumerProtocolAssignment>(member["assignment"],
                                                               group.members[i].assignment);
    }
    return json;
}

Result<std::string> decoded_offsets(const std::optional<BytesView>& key,
                                    const std::optional<BytesView>& value) {
    const std::int16_t version = TRY(kafka::peek_version(key.value_or(BytesView())));
    if (is_of_new_group(version)) {
        // These keys all begin with the group's id.
        wire::Reader fields(key->subspan(sizeof version));
        const std::int16_t length = fields.int16();
        const BytesView group = fields.bytes(static_cast<std::size_t>(std::max<int>(length, 0)));
        const Json shown{
            {"type", std::to_string(version)},
            {"data", fields.ok() ? Json{{"groupId", as_text(group)}} : Json("unknown")}};
        return fmt::format(
            " key: {} payload: {}", dumped(shown),
            value ? fmt::format("<{} bytes, not decoded>", value->size()) : "<DELETE>");
    }
    const bool is_group = version == kGroupKeyVersion;
    const Json of =
        TRY(key_json(is_group ? InternalRecords::groups : InternalRecords::offsets, *key));
    const Json shown_key{{"type", std::to_string(version)}, {"data", of["data"]}};
    std::string payload = "<DELETE>";
    if (value) {
        Json json = TRY(is_group ? decoded_group_value(*value)
                                 : versioned_json<kafka::OffsetCommitValue>(*value));
        json["version"] = json["version"].dump();
        payload = dumped(json);
    }
    return fmt::format(" key: {} payload: {}", dumped(shown_key), payload);
}

Result<std::string> decoded_transaction(const std::optional<BytesView>& key,
                                        const std::optional<BytesView>& value) {
    const auto of =
        TRY(kafka::decode_versioned<kafka::TransactionLogKey>(key.value_or(BytesView())));
    std::string payload = "<DELETE>";
    if (value) {
        const auto transaction = TRY(kafka::decode_versioned<kafka::TransactionLogValue>(*value));
        payload = fmt::format(
            "producerId:{},producerEpoch:{},state={},partitions=[{}],txnLastUpdateTimestamp={},"
            "txnTimeoutMs={}",
            transaction.producer_id, transaction.producer_epoch, state_name(transaction),
            fmt::join(partitions_of(transaction), ","),
            transaction.transaction_last_update_timestamp_ms, transaction.transaction_timeout_ms);
    }
    return fmt::format(" key: transaction_metadata::transactionalId={} payload: {}",
                       of.transactional_id, payload);
}

}  // namespace

std::string decoded_contents(InternalRecords kind, const std::optional<BytesView>& key,
                             const std::optional<BytesView>& value) {
    const auto text = kind == InternalRecords::transactions ? decoded_transaction(key, value)
                                                            : decoded_offsets(key, value);
    return text ? *text : fmt::format(" key: Error, skipping. {}", text.error().message);
}

Status append_internal_json(std::string& out, InternalRecords kind,
                            const std::optional<BytesView>& key,
                            const std::optional<BytesView>& value) {
    if (key && TRY(is_of_other_kind(kind, *key))) {
        return {};
    }
    Json json{{"key", nullptr}, {"value", nullptr}};
    if (key) {
        json["key"] = TRY(key_json(kind, *key));
    }
    if (value) {
        json["value"] = TRY(value_json(kind, *value));
    }
    out += dumped(json);
    return {};
}

Status append_internal_text(std::string& out, InternalRecords kind,
                            const std::optional<BytesView>& key,
                            const std::optional<BytesView>& value) {
    if (!key) {
        return {};
    }
    const std::int16_t version = TRY(kafka::peek_version(*key));
    if (kind == InternalRecords::transactions && version != 0) {
        out += fmt::format("unknown::version={}\n", version);
    } else if (!TRY(is_of_other_kind(kind, *key)) && version >= 0 && version <= kGroupKeyVersion) {
        out += TRY(line_of(kind, *key, value));
    }
    return {};
}

}  // namespace millrace::cli
