#include "broker/group/records.h"

#include <algorithm>
#include <array>
#include <utility>

#include "lib/kafka/message_codec.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::group {
namespace {

constexpr std::int16_t kOffsetKeyVersion = 1;
constexpr std::int16_t kGroupKeyVersion = 2;
constexpr std::int16_t kOffsetValueVersion = 3;
constexpr std::int16_t kOffsetValueVersionWithExpiry = 1;  // the only one that carries it
constexpr std::int16_t kOffsetValueVersionWithTopicId = 4;
constexpr std::int16_t kGroupValueVersion = 3;
constexpr std::int16_t kFirstShareRecord = 10;
constexpr std::int16_t kLastShareRecord = 15;

bool key_has_name(std::int16_t type) {
    constexpr std::array<std::int16_t, 7> kTypes{5, 7, 8, 10, 13, 14, 16};
    return std::ranges::count(kTypes, type) > 0;
}

}  // namespace

GroupType group_type_of(std::int16_t record_type) {
    if (record_type >= kFirstShareRecord && record_type <= kLastShareRecord) {
        return GroupType::share;
    }
    const bool is_consumer =
        (record_type >= kConsumerEpochRecord && record_type <= kConsumerAssignmentRecord) ||
        record_type == kConsumerRegexRecord;
    return is_consumer ? GroupType::consumer : GroupType::classic;
}

Bytes encode_modern_key(std::string_view group_id, const ModernKey& key) {
    wire::Writer out;
    out.int16(key.type);
    kafka::write_string(out, group_id, false);
    if (key_has_name(key.type)) {
        kafka::write_string(out, key.name, false);
    }
    return out.take();
}

Bytes encode_offset_key(const OffsetKey& key) {
    kafka::OffsetCommitKey message;
    message.group = key.group_id;
    message.topic = key.at.topic;
    message.partition = key.at.partition.value();
    return kafka::encode_versioned(message, kOffsetKeyVersion);
}

Bytes encode_offset_value(const OffsetValue& value) {
    if (value.expire_timestamp != -1) {
        return kafka::encode_versioned(value, kOffsetValueVersionWithExpiry);
    }
    return kafka::encode_versioned(
        value, value.topic_id.is_zero() ? kOffsetValueVersion : kOffsetValueVersionWithTopicId);
}

GroupRecord offset_record(const OffsetKey& key, OffsetValue value, GroupType type) {
    const kafka::Uuid in_header =
        type == GroupType::classic ? std::exchange(value.topic_id, {}) : kafka::Uuid();
    const std::int64_t linked = std::exchange(value.linked, -1);
    return {encode_offset_key(key), encode_offset_value(value), in_header, linked};
}

Bytes encode_group_key(const std::string& group_id) {
    kafka::GroupMetadataKey message;
    message.group = group_id;
    return kafka::encode_versioned(message, kGroupKeyVersion);
}

Bytes encode_group_value(const GroupValue& value) {
    return kafka::encode_versioned(value, kGroupValueVersion);
}

Result<RecordKey> decode_key(BytesView bytes) {
    wire::Reader in(bytes);
    const std::int16_t version = in.int16();
    if (!in.ok()) {
        return fail(Errc::malformed, "a key of __consumer_offsets ends early");
    }
    if (version >= 0 && version <= kOffsetKeyVersion) {
        kafka::OffsetCommitKey key = TRY(kafka::OffsetCommitKey::decode(in, version));
        return RecordKey(
            OffsetKey{std::move(key.group),
                      TopicPartition{std::move(key.topic), kafka::PartitionId(key.partition)}});
    }
    if (version == kGroupKeyVersion) {
        kafka::GroupMetadataKey key = TRY(kafka::GroupMetadataKey::decode(in, version));
        return RecordKey(GroupKey{std::move(key.group)});
    }
    if (group_type_of(version) == GroupType::classic) {
        return RecordKey(UnknownKey{version});
    }
    ModernGroupKey key{kafka::read_string(in, false), {version}};
    if (key_has_name(version)) {
        key.key.name = kafka::read_string(in, false);
    }
    if (!in.ok()) {
        return fail(Errc::malformed, "a key of __consumer_offsets ends early");
    }
    return RecordKey(std::move(key));
}

Result<OffsetValue> decode_offset_value(BytesView bytes) {
    return kafka::decode_versioned<OffsetValue>(bytes);
}

Result<GroupValue> decode_group_value(BytesView bytes) {
    GroupValue value = TRY(kafka::decode_versioned<GroupValue>(bytes));
    for (MemberValue& member : value.members) {
        if (member.rebalance_timeout == -1) {
            member.rebalance_timeout = member.session_timeout;
        }
    }
    return value;
}

Result<std::vector<std::string>> decode_subscribed_topics(BytesView subscription) {
    // A client's bytes: each empty name takes 2 of them, and 32 in memory.
    constexpr std::size_t kDecodedBytesMax = 16 << 20;
    wire::Reader in(subscription);
    in.limit_memory(kDecodedBytesMax);
    (void)in.int16();
    return TRY(kafka::ConsumerProtocolSubscription::decode(in, 0)).topics;
}

}  // namespace millrace::broker::group
