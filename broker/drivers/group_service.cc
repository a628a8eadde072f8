#include "broker/drivers/group_service.h"

#include <algorithm>

#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/kafka/record.h"
#include "lib/kafka/record_batch.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::api {

using group::Moment;
using kafka::ErrorCode;

GroupService::GroupService(runtime::Loop& loop, replica::ReplicaSet& replicas,
                           const settings::BrokerConfig& config,
                           const controller::MetadataCache& metadata, Features& features)
    : x_loop(loop),
      x_replicas(replicas),
      x_settings(config.values()),
      x_group_configs(config.groups()),
      x_metadata(metadata),
      x_features(features),
      x_logs(loop, replicas),
      x_core(config.values().groups, loop.random(), *this),
      x_commit_timeout(config.values().groups.commit_timeout) {
    features.add({.feature = kafka::Feature::group,
                  .report = [this](kafka::Dependents& out) { x_core.report_consumer_groups(out); },
                  .clean_up = [this] { perform(x_core.force_classic(moment())); }});
    for (const kafka::Feature feature : {kafka::Feature::group, kafka::Feature::share}) {
        features.add({.feature = feature,
                      .on_level = [this] { warn_of_unserved_groups(std::nullopt); },
                      .report = [this](kafka::Dependents& out) { report_uncommitted_loads(out); }});
    }
}

// A restore of the coordinators can set the levels back without the cleanup of a lowering.
void GroupService::warn_of_unserved_groups(std::optional<std::int32_t> partition) const {
    for (const auto& [feature, type] :
         {std::pair(kafka::Feature::group, group::GroupType::consumer),
          std::pair(kafka::Feature::share, group::GroupType::share)}) {
        if (x_features.has(feature) || x_features.is_being_lowered(feature)) {
            continue;
        }
        kafka::Dependents::List unserved;
        x_core.for_each_group([&](const group::GroupSummary& summary) {
            if (summary.type == type &&
                (!partition || x_core.partition_of(summary.id) == *partition)) {
                unserved.add(fmt::format("{:.200}", summary.id));
            }
        });
        if (unserved.count > 0) {
            log_warning("group",
                        "{0} is 0, so these {1} groups of Kafka 4 are not served: {2}. The "
                        "coordinators may have been restored from before the level was raised. "
                        "Raise it with kafka-features.sh upgrade --feature {0}=1, or clean up "
                        "with kafka-features.sh downgrade --feature {0}=0",
                        kafka::info_of(feature).name, name_of(type), unserved.to_string());
        }
    }
}

// A load also reads uncommitted tombstones. The next leader may lack them, and have the group again.
void GroupService::report_uncommitted_loads(kafka::Dependents& out) const {
    for (const auto& [number, end] : x_load_ends) {
        const replica::Partition* partition = x_replicas.find(kafka::kGroupTopic, number);
        if (partition != nullptr && partition->leads() && partition->high_watermark() < end) {
            out.leftovers.add(fmt::format("{}-{} has records that are not committed yet",
                                          kafka::kGroupTopic, number));
        }
    }
}

GroupService::~GroupService() {
    x_loop.cancel(x_timer);
}

Moment GroupService::moment() const {
    return {x_loop.now(), x_loop.stamp_now()};
}

kafka::TopicPartition GroupService::partition_of(const std::string& group_id) const {
    return {std::string(kafka::kGroupTopic), kafka::PartitionId(x_core.partition_of(group_id))};
}

std::optional<group::TopicFacts> GroupService::topic(std::string_view name) const {
    const controller::CachedTopic* found = x_metadata.topic(name);
    if (found == nullptr || found->id.is_zero()) {
        return std::nullopt;
    }
    return group::TopicFacts{found->id, static_cast<std::int32_t>(found->partitions.size())};
}

bool GroupService::uses_regex(const std::string& group_id, const std::string& regex) const {
    const auto* found = static_cast<const group::ConsumerGroup*>(
        x_core.find(group_id, group::GroupType::consumer).group);
    return found != nullptr && found->roster().subscriptions().has_regex(regex);
}

group::Token GroupService::expect(Reply reply) {
    x_waiting.emplace(x_next_token, std::move(reply));
    return group::Token(x_next_token++);
}

void GroupService::perform(std::vector<group::Effect> effects) {
    for (group::Effect& effect : effects) {
        if (const auto* respond = std::get_if<group::Respond>(&effect)) {
            auto waiting = x_waiting.extract(respond->token.value());
            CHECK(!waiting.empty(), "a group request is answered twice");
            waiting.mapped()(respond->response);
        } else if (auto* event = std::get_if<events::Event>(&effect)) {
            x_replicas.surroundings().events.emit(std::move(*event));
        } else {
            append(std::get<group::Append>(effect));
        }
    }
    arm_timer();
}

void GroupService::append(const group::Append& append) {
    kafka::RecordBatchBuilder builder(
        {.producer_id = kafka::ProducerId(append.producer_id),
         .producer_epoch = kafka::ProducerEpoch(append.producer_epoch),
         // As Kafka writes it: its log cleaner fails on a producer id without a sequence.
         .base_sequence = append.producer_id >= 0 ? 0 : kafka::kNoSequence,
         .transactional = append.producer_id >= 0});
    for (const group::GroupRecord& record : append.records) {
        kafka::Record made{
            .timestamp = append.timestamp.millis,
            .key = BytesView(record.key),
            .value = record.value ? std::optional(BytesView(*record.value)) : std::nullopt};
        if (!record.topic_id.is_zero()) {
            made.headers.push_back({group::kTopicIdHeader, BytesView(record.topic_id.bytes)});
        }
        const std::string linked = std::to_string(record.linked);
        if (record.linked >= 0) {
            made.headers.push_back({group::kLinkedHeader, as_bytes(linked)});
        }
        builder.add(made);
    }
    x_logs.append(
        {std::string(kafka::kGroupTopic), kafka::PartitionId(append.partition)}, builder.build(),
        x_commit_timeout,
        [this, ticket = append.ticket](ErrorCode error, std::int64_t offset) {
            perform(x_core.appended(ticket, error, offset, moment()));
        },
        {.acks = append.is_deletion ? replica::Acks::all_after_append : replica::Acks::all});
}

void GroupService::lead(replica::Partition& partition) {
    const std::int32_t number = partition.id().partition.value();
    const std::int32_t epoch = partition.leadership().leader_epoch;
    if (!x_core.begin_load(number, epoch)) {
        return;
    }
    const std::int64_t end = partition.log().log_end_offset();
    x_load_ends[number] = end;
    // The log begins with so many records that are no tombstones, and have no gap between them.
    const auto unbroken = std::make_shared<std::int64_t>(0);
    CoordinatorLogs::Replay load;
    load.is_wanted = [this, number, epoch] { return x_core.is_loading(number, epoch); };
    load.on_record = [this, number, unbroken](const kafka::BatchView& batch,
                                              const kafka::Record& record) {
        *unbroken += record.value && record.offset == *unbroken ? 1 : 0;
        return replay(number, batch, record);
    };
    load.on_end = [this, number, end, unbroken] {
        if (*unbroken < end) {
            x_core.note_deletions(number, end);
        }
        perform(x_core.finish_load(number, moment()));
        warn_of_unserved_groups(number);
    };
    x_logs.replay(partition, std::move(load));
}

Status GroupService::replay(std::int32_t partition, const kafka::BatchView& batch,
                            const kafka::Record& record) {
    if (batch.is_control()) {
        const kafka::EndTransaction marker = TRY(kafka::read_end_transaction(batch));
        x_core.replay_marker(partition, marker.producer_id.value(), marker.commit);
        return {};
    }
    kafka::Uuid topic_id;
    std::int64_t linked = -1;
    for (const auto& [name, value] : record.headers) {
        if (name == group::kTopicIdHeader && value && value->size() == topic_id.bytes.size()) {
            std::ranges::copy(*value, topic_id.bytes.begin());
        } else if (name == group::kLinkedHeader && value) {
            linked = parse_integer<std::int64_t>(as_text(*value)).value_or(-1);
        }
    }
    return x_core.replay(partition, {.batch_offset = batch.base_offset().value(),
                                     .transactional = batch.is_transactional(),
                                     .producer_id = batch.producer_id().value(),
                                     .key = *record.key,
                                     .value = record.value,
                                     .topic_id = topic_id,
                                     .linked = linked});
}

void GroupService::resign(std::int32_t partition, std::optional<std::int32_t> leader_epoch) {
    perform(x_core.unload(partition, leader_epoch, moment()));
}

void GroupService::arm_timer() {
    const std::optional<Instant> deadline = x_core.next_deadline();
    if (deadline == x_timer_at) {
        return;
    }
    x_loop.cancel(x_timer);
    x_timer = runtime::TimerId::none;
    x_timer_at = deadline;
    if (deadline) {
        x_timer = x_loop.run_at(*deadline, [this] {
            x_timer_at.reset();
            perform(x_core.expire(moment()));
        });
    }
}

}  // namespace millrace::broker::api
