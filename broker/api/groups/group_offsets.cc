#include <algorithm>
#include <set>

#include "broker/api/call/access.h"
#include "broker/api/call/backups.h"
#include "broker/api/call/distinct.h"
#include "broker/api/call/handlers.h"
#include "broker/api/call/refusals.h"
#include "broker/drivers/group_service.h"
#include "broker/drivers/transaction_service.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;

constexpr std::int16_t kMemberEpochsFrom = 9;     // OffsetCommit
constexpr std::int16_t kOffsetTopicIdsFrom = 10;  // OffsetCommit and OffsetFetch
constexpr std::int16_t kTxnOffsetTopicIdsFrom = 6;

// Calls visit(i) for every partition of a request in order, and opens a topic of the answer where the request does.
template <class Response, class Topics>
Response commit_answer(const Topics& topics, const std::vector<ErrorCode>& errors) {
    Response response;
    std::size_t at = 0;
    for (const auto& topic : topics) {
        auto& answers = response.topics.emplace_back();
        answers.name = topic.name;
        if constexpr (requires { topic.topic_id; }) {
            answers.topic_id = topic.topic_id;
        }
        for (const auto& partition : topic.partitions) {
            auto& answer = answers.partitions.emplace_back();
            answer.partition_index = partition.partition_index;
            answer.error_code =
                wire_code(at < errors.size() ? errors[at] : ErrorCode::unknown_server_error);
            ++at;
        }
    }
    return response;
}

// The partitions of a request that a group is asked about; those of forbidden and unknown topics are answered without it.
struct Split {
    std::vector<ErrorCode> errors;   // for each partition of the request in its order
    std::vector<std::size_t> asked;  // places in errors of those that the group decides

    void add(ErrorCode denied, bool known) {
        errors.push_back(
            denied != ErrorCode::none || known ? denied : ErrorCode::unknown_topic_or_partition);
        if (errors.back() == ErrorCode::none) {
            asked.push_back(errors.size() - 1);
        }
    }
    // With the outcomes of those asked about.
    std::vector<ErrorCode> with(const std::vector<ErrorCode>& outcomes) const {
        std::vector<ErrorCode> all = errors;
        for (std::size_t i = 0; i < asked.size(); ++i) {
            all[asked[i]] = i < outcomes.size() ? outcomes[i] : ErrorCode::unknown_server_error;
        }
        return all;
    }
};

// Adds the offsets of partitions that the client may read, and that exist, to the commit.
template <class Topics>
Split collect_offsets(const Services& services, const Access& access, const Topics& topics,
                      bool is_by_id, group::CommitRequest& commit) {
    Split split;
    for (const auto& topic : topics) {
        // A transactional commit has waited for its verification since the id was looked up.
        const bool is_gone = is_by_id && services.metadata.topic_name(topic.topic_id) == nullptr;
        const ErrorCode denied = is_gone
                                     ? ErrorCode::unknown_topic_id
                                     : access.check_topic(AclOperation::read, topic.name, is_by_id);
        for (const auto& partition : topic.partitions) {
            split.add(denied, services.metadata.partition(topic.name, partition.partition_index) !=
                                  nullptr);
            if (split.errors.back() != ErrorCode::none) {
                continue;
            }
            commit.offsets.push_back(
                {.at = {topic.name, kafka::PartitionId(partition.partition_index)},
                 .offset = partition.committed_offset,
                 .leader_epoch = partition.committed_leader_epoch,
                 .metadata = partition.committed_metadata.value_or("")});
            if constexpr (requires { partition.commit_timestamp; }) {
                if (partition.commit_timestamp >= 0) {
                    commit.offsets.back().commit_timestamp = partition.commit_timestamp;
                }
            }
        }
    }
    return split;
}

// By the default client ids of Java's admin client, of our tools and of the console.
bool is_tool(std::string_view client_id) {
    return client_id.starts_with("adminclient") || client_id == "millrace" ||
           client_id == "millrace-console";
}

void report_commit(events::Sink sink, const auto& call, const std::string& group_id,
                   const std::vector<ErrorCode>& outcomes) {
    if (const auto refused = std::ranges::find_if(outcomes, is_reported);
        refused != outcomes.end()) {
        report_refusal(sink, call, events::of_group(group_id), *refused);
    }
}

// The part of TxnOffsetCommit that follows verification.
void commit_verified(Services& services, const kafka::TxnOffsetCommitRequest& request,
                     const TransactionalWrite& write,
                     const Call<kafka::TxnOffsetCommitRequest>& call) {
    constexpr std::int16_t kRetriesLoadingFrom = 2;  // KAFKA-7296
    constexpr std::int16_t kAbortableFrom = 4;
    group::CommitRequest commit;
    commit.group_id = request.group_id;
    commit.generation = request.generation_id;
    commit.knows_member_epochs = call.version() >= kTxnOffsetTopicIdsFrom;
    commit.member_id = request.member_id;
    commit.group_instance_id = request.group_instance_id;
    const Split split = collect_offsets(services, Access(services, call), request.topics,
                                        call.version() >= kTxnOffsetTopicIdsFrom, commit);
    const auto respond = [call, topics = request.topics, split, sink = services.events,
                          id = request.group_id](std::vector<ErrorCode> outcomes) {
        report_commit(sink, call, id, outcomes);
        if (call.version() < kRetriesLoadingFrom) {
            std::ranges::replace(outcomes, ErrorCode::coordinator_load_in_progress,
                                 ErrorCode::coordinator_not_available);
        }
        call.respond(commit_answer<kafka::TxnOffsetCommitResponse>(topics, split.with(outcomes)));
    };
    ErrorCode error =
        request.producer_id < 0 || request.producer_epoch < 0
            ? ErrorCode::invalid_producer_id_mapping
            : services.transactions.verifier().admit(write, call.version() >= kAbortableFrom);
    // Java does not expect an unknown id here, and Streams would end. It replaces a fenced producer.
    if (error == ErrorCode::invalid_producer_id_mapping && services.backups != nullptr &&
        services.backups->is_from_before_restore(request.producer_id)) {
        error = ErrorCode::invalid_producer_epoch;
    }
    if (error != ErrorCode::none || split.asked.empty()) {
        respond(std::vector(split.asked.size(), error));
        return;
    }
    GroupService& groups = services.groups;
    const group::Token token = groups.expect([respond](const group::Response& response) {
        respond(std::get<group::CommitResponse>(response).offsets);
    });
    groups.perform(groups.core().commit_transactional(
        token, {std::move(commit), request.producer_id, request.producer_epoch}, groups.moment()));
}

// One group as versions 8 and later ask for it; older versions are turned into one.
using AskedGroup = kafka::OffsetFetchRequest::Group;
using AnsweredGroup = kafka::OffsetFetchResponse::Group;

AnsweredGroup::GroupTopic without_offsets(const AskedGroup::GroupTopic& topic,
                                          std::int16_t error_code) {
    AnsweredGroup::GroupTopic answers{.name = topic.name, .topic_id = topic.topic_id};
    for (const std::int32_t partition : topic.partition_indexes) {
        answers.partitions.push_back({.partition_index = partition,
                                      .committed_offset = -1,
                                      .committed_leader_epoch = -1,
                                      .metadata = "",
                                      .error_code = error_code});
    }
    return answers;
}

AnsweredGroup fetch_group(Services& services, const Access& access, const AskedGroup& asked,
                          const kafka::OffsetFetchRequest& request, bool is_by_id) {
    if (!access.may(AclOperation::describe, ResourceType::group, asked.group_id)) {
        return {.group_id = asked.group_id,
                .error_code = wire_code(ErrorCode::group_authorization_failed)};
    }
    group::FetchRequest fetch{.group_id = asked.group_id,
                              .partitions = std::nullopt,
                              .require_stable = request.require_stable,
                              .member_id = asked.member_id,
                              .member_epoch = asked.member_epoch};
    std::vector<AnsweredGroup::GroupTopic> forbidden;
    if (asked.topics) {
        fetch.partitions.emplace();
        for (const auto& topic : *asked.topics) {
            const ErrorCode denied =
                access.check_topic(AclOperation::describe, topic.name, is_by_id);
            if (denied != ErrorCode::none) {
                forbidden.push_back(without_offsets(topic, wire_code(denied)));
                continue;
            }
            for (const std::int32_t partition : topic.partition_indexes) {
                fetch.partitions->push_back({topic.name, kafka::PartitionId(partition)});
            }
        }
    }
    group::FetchResponse found = services.groups.core().fetch(fetch);
    AnsweredGroup answer;
    answer.group_id = asked.group_id;
    answer.error_code = wire_code(found.error);
    for (group::FetchedOffset& offset : found.offsets) {
        if (answer.topics.empty() || answer.topics.back().name != offset.at.topic) {
            const controller::CachedTopic* topic = services.metadata.topic(offset.at.topic);
            answer.topics.push_back({.name = offset.at.topic,
                                     .topic_id = topic == nullptr ? kafka::Uuid() : topic->id});
        }
        if (is_by_id && asked.topics && !offset.topic_id.is_zero() &&
            offset.topic_id != answer.topics.back().topic_id) {
            offset = {.at = offset.at};  // it was committed for an earlier topic of this name
        }
        answer.topics.back().partitions.push_back(
            {.partition_index = offset.at.partition.value(),
             .committed_offset = offset.offset,
             .committed_leader_epoch = offset.leader_epoch,
             .metadata = offset.metadata,
             .error_code = wire_code(offset.error),
             .commit_time_ms = request.with_times ? offset.commit_timestamp : -1});
    }
    if (!asked.topics) {
        std::erase_if(answer.topics, [&](const auto& topic) {
            return (is_by_id && topic.topic_id.is_zero()) ||
                   !access.has(AclOperation::describe, ResourceType::topic, topic.name);
        });
    } else if (found.error == ErrorCode::none) {
        std::ranges::move(forbidden, std::back_inserter(answer.topics));
    }
    return answer;
}

// A partition that is named again gets no second answer: each may hold kilobytes of metadata.
void drop_repeated_offsets(AskedGroup& asked, NamedPartitions& named) {
    if (asked.topics) {
        for (auto& topic : *asked.topics) {
            drop_named_before(topic.partition_indexes,
                              named[topic.name.empty() ? std::string(as_text(topic.topic_id.bytes))
                                                       : topic.name]);
        }
    }
}

// Versions 0 and 1 have no error of the whole: it is repeated for each partition.
void spread_error(const AskedGroup& asked, AnsweredGroup& answer) {
    if (answer.error_code == 0 || !asked.topics || !answer.topics.empty()) {
        return;
    }
    for (const auto& topic : *asked.topics) {
        answer.topics.push_back(without_offsets(topic, answer.error_code));
    }
}

}  // namespace

void handle_offset_commit(Services& services, kafka::OffsetCommitRequest request,
                          Call<kafka::OffsetCommitRequest> call) {
    GroupService& groups = services.groups;
    group::CommitRequest commit;
    commit.group_id = request.group_id;
    commit.generation = request.generation_id_or_member_epoch;
    commit.knows_member_epochs = call.version() >= kMemberEpochsFrom;
    commit.member_id = request.member_id;
    commit.group_instance_id = request.group_instance_id;
    if (commit.generation < 0) {
        commit.by = call.asker();
        commit.is_from_tool = is_tool(call.client_id());
    }
    if (request.retention_time_ms >= 0) {
        commit.retention_ms = std::min(request.retention_time_ms, settings::kCenturyMs);
    }
    const Split split = collect_offsets(services, Access(services, call), request.topics,
                                        call.version() >= kOffsetTopicIdsFrom, commit);
    if (split.asked.empty() && !split.errors.empty()) {
        call.respond(commit_answer<kafka::OffsetCommitResponse>(request.topics, split.errors));
        return;
    }
    const group::Token token =
        groups.expect([call, topics = std::move(request.topics), split, sink = services.events,
                       id = std::move(request.group_id)](const group::Response& response) {
            const auto& outcomes = std::get<group::CommitResponse>(response).offsets;
            report_commit(sink, call, id, outcomes);
            call.respond(commit_answer<kafka::OffsetCommitResponse>(topics, split.with(outcomes)));
        });
    groups.perform(groups.core().commit(token, commit, groups.moment()));
}

void handle_txn_offset_commit(Services& services, kafka::TxnOffsetCommitRequest request,
                              Call<kafka::TxnOffsetCommitRequest> call) {
    constexpr std::int16_t kAddsPartitionFrom = 5;
    const TransactionalWrite write{.partition = services.groups.partition_of(request.group_id),
                                   .producer = {request.producer_id, request.producer_epoch},
                                   .adds_partition = call.version() >= kAddsPartitionFrom};
    const std::string id = request.transactional_id;
    call.hold_requests(true);  // a later commit must not overtake this one
    services.transactions.verifier().verify(id, {write},
                                            [&services, request = std::move(request), write, call] {
                                                commit_verified(services, request, write, call);
                                                call.hold_requests(false);
                                            });
}

void handle_offset_fetch(Services& services, kafka::OffsetFetchRequest request,
                         Call<kafka::OffsetFetchRequest> call) {
    kafka::OffsetFetchResponse response;
    const Access access(services, call);
    std::map<std::string, NamedPartitions> named;  // by group
    if (call.version() >= 8) {
        std::set<std::string_view> whole;  // groups whose offsets are all in the answer
        for (AskedGroup& asked : request.groups) {
            if (!asked.topics && !whole.insert(asked.group_id).second) {
                continue;
            }
            drop_repeated_offsets(asked, named[asked.group_id]);
            response.groups.push_back(fetch_group(services, access, asked, request,
                                                  call.version() >= kOffsetTopicIdsFrom));
        }
        call.respond(response);
        return;
    }
    AskedGroup asked;
    asked.group_id = request.group_id;
    asked.topics.reset();  // null asks for all
    if (request.topics) {
        asked.topics.emplace();
        for (const auto& topic : *request.topics) {
            asked.topics->push_back(
                {.name = topic.name, .partition_indexes = topic.partition_indexes});
        }
    }
    drop_repeated_offsets(asked, named[asked.group_id]);
    AnsweredGroup answer = fetch_group(services, access, asked, request, false);
    if (call.version() < 2) {
        spread_error(asked, answer);
    }
    response.error_code = answer.error_code;
    for (const auto& topic : answer.topics) {
        auto& answers = response.topics.emplace_back();
        answers.name = topic.name;
        for (const auto& partition : topic.partitions) {
            answers.partitions.push_back({partition.partition_index, partition.committed_offset,
                                          partition.committed_leader_epoch, partition.metadata,
                                          partition.error_code});
        }
    }
    call.respond(response);
}

void handle_offset_delete(Services& services, kafka::OffsetDeleteRequest request,
                          Call<kafka::OffsetDeleteRequest> call) {
    GroupService& groups = services.groups;
    group::DeleteOffsetsRequest remove{.group_id = request.group_id, .by = call.asker()};
    Split split;
    for (const auto& topic : request.topics) {
        const ErrorCode denied =
            Access(services, call).check_topic(AclOperation::read, topic.name, false);
        for (const auto& partition : topic.partitions) {
            split.add(denied, services.metadata.topic(topic.name) != nullptr);
            if (split.errors.back() == ErrorCode::none) {
                remove.partitions.push_back(
                    {topic.name, kafka::PartitionId(partition.partition_index)});
            }
        }
    }
    const group::Token token = groups.expect([call, topics = std::move(request.topics),
                                              split](const group::Response& response) {
        const auto& answer = std::get<group::DeleteOffsetsResponse>(response);
        kafka::OffsetDeleteResponse wire;
        if (answer.error == ErrorCode::none) {
            wire =
                commit_answer<kafka::OffsetDeleteResponse>(topics, split.with(answer.partitions));
        }
        wire.error_code = wire_code(answer.error);
        call.respond(wire);
    });
    groups.perform(groups.core().delete_offsets(token, remove, groups.moment()));
}

}  // namespace millrace::broker::api
