#include "broker/group/consumer_records.h"

#include <algorithm>

#include "lib/kafka/message_codec.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::group {
namespace {

// Kafka writes this tag for every member. Without it, it would read a classic member without
// protocols. The mark for null is a varint here, unlike that of a structure that is not tagged.
void write_classic_tag(wire::Writer& out, const std::optional<ClassicProtocols>& classic) {
    wire::Writer body;
    body.unsigned_varint(classic ? 1 : 0);
    if (classic) {
        kafka::ClassicMemberMetadata value;
        value.session_timeout_ms = static_cast<std::int32_t>(to_millis(classic->session_timeout));
        for (const Protocol& protocol : classic->protocols) {
            value.supported_protocols.push_back({protocol.name, protocol.metadata});
        }
        value.encode(body, 0);
    }
    kafka::TaggedFields tags;
    tags.add(0, body.view());
    tags.write_to(out);
}

std::optional<ClassicProtocols> read_classic_tag(wire::Reader& body) {
    if (body.unsigned_varint() == 0) {
        return std::nullopt;
    }
    Result<kafka::ClassicMemberMetadata> value = kafka::ClassicMemberMetadata::decode(body, 0);
    if (!value || value->supported_protocols.empty()) {
        return std::nullopt;
    }
    ClassicProtocols classic{std::chrono::milliseconds(value->session_timeout_ms), {}};
    for (auto& protocol : value->supported_protocols) {
        classic.protocols.push_back({std::move(protocol.name), std::move(protocol.metadata)});
    }
    return classic;
}

std::vector<kafka::PartitionsWithEpochs> held_to_record(const HeldPartitions& held) {
    std::vector<kafka::PartitionsWithEpochs> topics;
    for (const auto& [key, epoch] : held) {
        if (topics.empty() || topics.back().topic_id != key.first) {
            topics.push_back({key.first, {}, std::vector<std::int32_t>()});
        }
        topics.back().partitions.push_back(key.second);
        topics.back().assignment_epochs->push_back(epoch);
    }
    return topics;
}

// Kafka 4.2 and older store no epochs. The member's epoch stands in for them.
HeldPartitions held_from_record(const std::vector<kafka::PartitionsWithEpochs>& topics,
                                std::int32_t member_epoch) {
    HeldPartitions held;
    for (const kafka::PartitionsWithEpochs& topic : topics) {
        const bool has_epochs =
            topic.assignment_epochs && topic.assignment_epochs->size() == topic.partitions.size();
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            held.emplace(PartitionKey{topic.topic_id, topic.partitions[i]},
                         has_epochs ? (*topic.assignment_epochs)[i] : std::max(member_epoch, 0));
        }
    }
    return held;
}

}  // namespace

std::vector<std::string> sorted_distinct(std::vector<std::string> names) {
    std::ranges::sort(names);
    names.erase(std::unique(names.begin(), names.end()), names.end());
    return names;
}

Bytes encode_member_metadata(const MemberProfile& profile, const Subscription& subscription) {
    wire::Writer out;
    out.int16(0);
    kafka::write_optional_string(out, profile.instance_id, true, true);
    kafka::write_optional_string(out, profile.rack_id, true, true);
    kafka::write_string(out, profile.client_id, true);
    kafka::write_string(out, profile.client_host, true);
    kafka::write_array(out, subscription.names, true,
                       [&](const std::string& name) { kafka::write_string(out, name, true); });
    kafka::write_string(out, subscription.regex, true);
    out.int32(profile.rebalance_timeout_ms);
    kafka::write_optional_string(out, profile.assignor, true, true);
    write_classic_tag(out, profile.classic);
    return out.take();
}

Result<MemberMetadata> decode_member_metadata(BytesView bytes) {
    constexpr std::string_view kName = "ConsumerGroupMemberMetadataValue";
    wire::Reader in(bytes);
    if (const std::int16_t version = in.int16(); version != 0) {
        return kafka::version_outside(kName, 0, 0, version);
    }
    MemberMetadata member;
    member.profile.instance_id = kafka::read_optional_string(in, true, true);
    member.profile.rack_id = kafka::read_optional_string(in, true, true);
    member.profile.client_id = kafka::read_string(in, true);
    member.profile.client_host = kafka::read_string(in, true);
    std::vector<std::string> names;
    const std::size_t count = in.checked_count(kafka::read_array_length(in, true), 1);
    while (names.size() < count && in.ok()) {
        names.push_back(kafka::read_string(in, true));
    }
    member.subscription.names = sorted_distinct(std::move(names));
    member.subscription.regex = kafka::read_optional_string(in, true, true).value_or("");
    member.profile.rebalance_timeout_ms = in.int32();
    member.profile.assignor = kafka::read_optional_string(in, true, true);
    kafka::for_each_tag(in, [&](std::uint32_t tag, wire::Reader& body) {
        if (tag == 0) {
            member.profile.classic = read_classic_tag(body);
        }
        return tag == 0;
    });
    if (!in.ok()) {
        return kafka::malformed_message(kName, 0, in);
    }
    return member;
}

Bytes encode_target_assignment(const Assignment& target) {
    kafka::ConsumerGroupTargetAssignmentMemberValue value;
    for (const auto& [topic, partitions] : target) {
        value.topic_partitions.push_back({topic, partitions});
    }
    return kafka::encode_versioned(value, 0);
}

Result<Assignment> decode_target_assignment(BytesView bytes) {
    const auto value =
        TRY(kafka::decode_versioned<kafka::ConsumerGroupTargetAssignmentMemberValue>(bytes));
    HeldPartitions distinct;
    for (const auto& topic : value.topic_partitions) {
        for (const std::int32_t partition : topic.partitions) {
            distinct.emplace(PartitionKey{topic.topic_id, partition}, 0);
        }
    }
    return by_topic(distinct);
}

Bytes encode_current_assignment(const CurrentAssignment& current) {
    return kafka::encode_versioned(
        kafka::ConsumerGroupCurrentMemberAssignmentValue{
            .member_epoch = current.epoch,
            .previous_member_epoch = current.previous_epoch,
            .state = static_cast<std::int8_t>(current.state),
            .assigned_partitions = held_to_record(current.assigned),
            .partitions_pending_revocation = held_to_record(current.revoking)},
        0);
}

Result<CurrentAssignment> decode_current_assignment(BytesView bytes) {
    const auto value =
        TRY(kafka::decode_versioned<kafka::ConsumerGroupCurrentMemberAssignmentValue>(bytes));
    const bool is_known =
        value.state >= 0 && value.state <= static_cast<std::int8_t>(MemberState::unreleased);
    return CurrentAssignment{
        .epoch = value.member_epoch,
        .previous_epoch = value.previous_member_epoch,
        .state = is_known ? static_cast<MemberState>(value.state) : MemberState::unknown,
        .assigned = held_from_record(value.assigned_partitions, value.member_epoch),
        .revoking = held_from_record(value.partitions_pending_revocation, value.member_epoch)};
}

}  // namespace millrace::broker::group
