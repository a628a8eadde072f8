#include "broker/backup/restore/offset_import.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/handlers.h"
#include "broker/backup/format/selection.h"
#include "broker/backup/restore/intact_reader.h"
#include "broker/drivers/group_service.h"
#include "lib/kafka/admin/groups.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {

// A partial cut can have offsets beyond the records that it has.
void OffsetImport::take(const TopicOffsets& offsets, const archive::Topic& topic,
                        const std::string& new_name) {
    for (const auto& [key, commit] : offsets.committed()) {
        const std::int32_t index = key.at.partition.value();
        if (commit.offset < 0 || index < 0 || index >= std::ssize(topic.partitions)) {
            continue;
        }
        if (x_groups.empty() || x_groups.back().group_id != key.group_id) {
            x_groups.push_back({.group_id = key.group_id});
        }
        const std::int64_t end = archive::restored_end(*topic.partitions.begin()[index]);
        x_groups.back().offsets.push_back(
            {new_name, index, std::min(commit.offset, end), -1, commit.metadata});
    }
}

Job<std::size_t> OffsetImport::read(const archive::Backup& backup, const kafka::RestoreOrder& order,
                                    const archive::Cut& cut, const OpenTransactions& transactions) {
    const kafka::Uuid id = archive::topic_named(cut, kafka::kGroupTopic);
    if (id.is_zero()) {
        co_return 0;
    }
    for (std::int32_t index = 0; const auto& image : cut.topics.at(id)->partitions) {
        const auto offsets = std::make_shared<TopicOffsets>(order.topic);
        IntactReader reader(backup, {id, index++}, image, order.terms.lost, 0);
        CO_TRY(co_await reader.replay(std::bind_front(&TopicOffsets::replay, offsets)));
        for (const auto& [name, transaction] : transactions.all()) {
            offsets->end_transaction(transaction.producer.id,
                                     transaction.state == txn::State::prepare_commit);
        }
        take(*offsets, *cut.topics.at(order.source_topic_id), order.new_name);
    }
    co_return x_groups.size();
}

Job<kafka::Client*> OffsetImport::coordinator_of(const std::string& group_id) {
    api::Services& services = x_context.services;
    CO_TRY(co_await jobs::next_turn(services.loop));
    if (services.metadata.topic(kafka::kGroupTopic) == nullptr) {
        api::create_group_topic(services);
    }
    const kafka::TopicPartition home = services.groups.partition_of(group_id);
    const auto* partition = services.metadata.partition(home.topic, home.partition.value());
    kafka::Client* client = partition == nullptr ? nullptr : x_clients.find(partition->leader);
    if (client == nullptr) {
        co_return fail(Errc::busy, "it has no coordinator");
    }
    co_return client;
}

// A coordinator that does not know the topic yet leaves its offsets out without an error.
Job<> OffsetImport::commit_group(const Group& group) {
    kafka::Client* client = CO_TRY(co_await coordinator_of(group.group_id));
    const auto answer =
        CO_TRY(co_await Future<kafka::CommitLinkOffsetsResponse>([&](const auto& done) {
            client->send<kafka::CommitLinkOffsetsRequest>({.groups = {group}}, done);
        }));
    const kafka::ErrorCode error = kafka::error_from_wire(
        answer.groups.empty() ? answer.error_code : answer.groups.front().error_code);
    if (error != kafka::ErrorCode::none) {
        co_return fail(Errc::busy,
                       fmt::format("{}; if it has members, stop them or cancel the restore",
                                   kafka::name_of(error)));
    }
    client = CO_TRY(co_await coordinator_of(group.group_id));
    const auto stored = co_await Future<kafka::admin::GroupOffsets>([&](const auto& done) {
        kafka::admin::fetch_offsets(group.group_id).retries(0).send(*client, done);
    });
    const auto is_ours = [&](const auto& own) { return own.first.topic == group.offsets[0].topic; };
    if (kafka::admin::refusal_of(stored) == kafka::ErrorCode::group_authorization_failed ||
        (stored && std::ranges::any_of(*stored, is_ours))) {
        co_return {};
    }
    co_return fail(Errc::busy, "its coordinator does not show them");
}

Job<> OffsetImport::commit() {
    for (; !x_groups.empty(); x_groups.pop_back()) {
        const Status committed = co_await commit_group(x_groups.back());
        CO_TRY(with_context(
            fmt::format("cannot set the offsets of the group {:.200}", x_groups.back().group_id),
            committed));
    }
    co_return {};
}

}  // namespace millrace::broker::backup
