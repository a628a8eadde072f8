// Keys and values of __consumer_offsets, byte for byte as Kafka 3.9 writes them: offset key v1 with value v3 (v1 when a commit
// brings its own expiry), group key v2 with value v3. All older versions and the flexible v4 values are read.
// An offset of a consumer group is written as v4, and the keys of types 3 to 16 are those of Kafka 4.
#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "broker/group/effect.h"
#include "lib/base/result.h"
#include "lib/kafka/group_records.h"

namespace millrace::broker::group {

struct OffsetKey {
    std::string group_id;
    TopicPartition at;

    auto operator<=>(const OffsetKey&) const = default;
};

struct GroupKey {
    std::string group_id;
};

// The key of a record of a consumer group or a share group, without the group id.
struct ModernKey {
    std::int16_t type = 0;
    std::string name = {};  // a member id or a regular expression, for the types that have one

    auto operator<=>(const ModernKey&) const = default;
};

struct ModernGroupKey {
    std::string group_id;
    ModernKey key;
};

// The types of the records of a consumer group.
inline constexpr std::int16_t kConsumerEpochRecord = 3;
inline constexpr std::int16_t kConsumerTopicsRecord =
    4;  // only Kafka 4.0 and older give it a value
inline constexpr std::int16_t kConsumerMemberRecord = 5;
inline constexpr std::int16_t kConsumerTargetEpochRecord = 6;
inline constexpr std::int16_t kConsumerTargetRecord = 7;
inline constexpr std::int16_t kConsumerAssignmentRecord = 8;
inline constexpr std::int16_t kConsumerRegexRecord = 16;

// The type of group that writes records of this type. Classic also stands for all unknown types.
GroupType group_type_of(std::int16_t record_type);

// A key of another type, such as those of streams groups. Such records are skipped.
struct UnknownKey {
    std::int16_t version = 0;
};

using RecordKey = std::variant<OffsetKey, GroupKey, ModernGroupKey, UnknownKey>;
using OffsetValue = kafka::OffsetCommitValue;  // times in milliseconds; expire_timestamp -1: none
using GroupValue = kafka::GroupMetadataValue;  // timeouts in milliseconds
using MemberValue = kafka::GroupMetadataValue::Member;

// Monitors such as Burrow cannot read values of version 4. So the offset of a classic group keeps
// version 3, and has its topic id in this header of the record, which other readers ignore.
inline constexpr std::string_view kTopicIdHeader = "topic.id";
// The offset that a cluster link has last set, as decimal text. Later commits carry it on.
inline constexpr std::string_view kLinkedHeader = "link.offset";
GroupRecord offset_record(const OffsetKey& key, OffsetValue value, GroupType type);

Bytes encode_offset_key(const OffsetKey& key);
Bytes encode_offset_value(const OffsetValue& value);
Bytes encode_group_key(const std::string& group_id);
Bytes encode_group_value(const GroupValue& value);
Bytes encode_modern_key(std::string_view group_id, const ModernKey& key);

// malformed: the bytes end early. unsupported: the version of a value is not known.
Result<RecordKey> decode_key(BytesView bytes);
Result<OffsetValue> decode_offset_value(BytesView bytes);
// A member of a version 0 record gets its session timeout as its rebalance timeout.
Result<GroupValue> decode_group_value(BytesView bytes);

// The topics in a subscription of protocol type "consumer", read by the version 0 prefix that all versions share.
Result<std::vector<std::string>> decode_subscribed_topics(BytesView subscription);

}  // namespace millrace::broker::group
