// DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets (KIP-932, KIP-1226).
#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/api/call/links.h"
#include "broker/drivers/share_service.h"

namespace millrace::broker::api {
namespace {

using group::ShareStateChange;

void set_share_error(auto& answer, ErrorCode error, std::string_view message = {}) {
    answer.error_code = wire_code(error);
    if (error != ErrorCode::none) {
        answer.error_message = message.empty() ? message_of(error) : message;
    }
}

// Moves some topics of a response behind the others, and keeps the order within both parts.
template <class Topic>
void move_behind(std::vector<Topic>& topics, const auto& is_later) {
    std::vector<Topic> later;
    for (Topic& topic : std::exchange(topics, {})) {
        (is_later(topic) ? later : topics).push_back(std::move(topic));
    }
    std::ranges::move(later, std::back_inserter(topics));
}

ErrorCode check_share_group(const Services& services, const Access& access, AclOperation operation,
                            const std::string& group_id) {
    if (!services.features.has(kafka::Feature::share)) {
        return ErrorCode::unsupported_version;
    }
    return access.may(operation, ResourceType::group, group_id)
               ? ErrorCode::none
               : ErrorCode::group_authorization_failed;
}

// Zero if there is no such topic.
kafka::Uuid id_of_topic(const Services& services, const std::string& name) {
    const controller::CachedTopic* topic = services.metadata.topic(name);
    return topic == nullptr ? kafka::Uuid() : topic->id;
}

// One DescribeShareGroupOffsets. It asks the share coordinators for the start offsets, and then the
// leaders for the high watermarks. The callbacks that it waits for keep it alive.
class ShareOffsetListing : public std::enable_shared_from_this<ShareOffsetListing> {
 public:
    using Request = kafka::DescribeShareGroupOffsetsRequest;

    ShareOffsetListing(Services& services, Call<Request> call)
        : x_services(services), x_call(std::move(call)) {}

    void start(const Request& request) {
        const Access access(x_services, x_call);
        std::set<std::string_view> listed_fully;
        for (const Request::Group& asked : request.groups) {
            if (asked.topics || listed_fully.insert(asked.group_id).second) {
                x_response.groups.push_back(outline(access, asked));
            }
        }
        for (Group& group : x_response.groups) {
            for (Topic& topic : group.topics) {
                for (std::size_t i = 0; !topic.topic_id.is_zero() && i < topic.partitions.size();
                     ++i) {
                    summarize(group.group_id, topic, topic.partitions[i]);
                }
            }
        }
        on_summary();
    }

 private:
    using Group = kafka::DescribeShareGroupOffsetsResponse::Group;
    using Topic = Group::Topic;
    using Partition = Topic::Partition;
    struct End {
        ErrorCode error = ErrorCode::leader_not_available;
        std::int64_t offset = -1;
    };
    struct Lagging {
        Partition* answer;
        std::int32_t finished;  // records at or above the start offset
        const End* end;
    };

    static Topic unstarted(const std::string& name, const kafka::Uuid& id,
                           const std::vector<std::int32_t>& partitions, ErrorCode error) {
        Topic topic{.topic_name = name, .topic_id = id};
        for (const std::int32_t partition : partitions) {
            topic.partitions.push_back({.partition_index = partition, .start_offset = -1});
            set_share_error(topic.partitions.back(), error);
        }
        return topic;
    }

    Group outline(const Access& access, const Request::Group& asked) const {
        Group group{.group_id = asked.group_id};
        group.error_code = wire_code(
            check_share_group(x_services, access, AclOperation::describe, asked.group_id));
        if (group.error_code != 0) {
            return group;
        }
        if (!asked.topics) {
            outline_all(access, group);
            return group;
        }
        for (const auto& topic : *asked.topics) {
            const bool may = access.may_on_topic(AclOperation::describe, topic.topic_name);
            group.topics.push_back(unstarted(
                topic.topic_name, may ? id_of_topic(x_services, topic.topic_name) : kafka::Uuid(),
                topic.partitions, may ? ErrorCode::none : ErrorCode::topic_authorization_failed));
        }
        // As in Kafka: the known topics, then the unknown ones, then the forbidden ones.
        move_behind(group.topics, [](const Topic& topic) { return topic.topic_id.is_zero(); });
        move_behind(group.topics, [](const Topic& topic) {
            return !topic.partitions.empty() && topic.partitions[0].error_code != 0;
        });
        return group;
    }

    void outline_all(const Access& access, Group& group) const {
        const auto found = x_services.groups.core().find(group.group_id, group::GroupType::share);
        if (found.group == nullptr) {
            // A group that does not exist has no offsets.
            if (found.error != ErrorCode::group_id_not_found &&
                found.error != ErrorCode::invalid_group_id) {
                set_share_error(group, found.error);
            }
            return;
        }
        for (const auto& [id, partitions] :
             static_cast<const group::ShareGroup*>(found.group)->topics().initialized()) {
            const std::string* name = x_services.metadata.topic_name(id);
            if (name != nullptr && access.has(AclOperation::describe, ResourceType::topic, *name)) {
                group.topics.push_back(unstarted(*name, id, partitions, ErrorCode::none));
            }
        }
    }

    void summarize(const std::string& group_id, const Topic& topic, Partition& answer) {
        if (group_id.empty() ||
            x_services.metadata.partition(topic.topic_name, answer.partition_index) == nullptr) {
            return;
        }
        ++x_open;
        x_services.share.client().submit(
            {share_state::Operation::summarize, {group_id, topic.topic_id, answer.partition_index}},
            [self = shared_from_this(), &topic, &answer](const share_state::Outcome& outcome) {
                self->take_summary(topic, answer, outcome);
                self->on_summary();
            });
    }

    void take_summary(const Topic& topic, Partition& answer, const share_state::Outcome& outcome) {
        if (outcome.error != ErrorCode::none) {
            set_share_error(answer, outcome.error);
            return;
        }
        answer.start_offset = outcome.state.start_offset;
        answer.leader_epoch = outcome.state.leader_epoch;
        if (x_call.version() > 0 && answer.start_offset >= 0 &&
            outcome.state.delivery_complete_count >= 0) {
            x_lagging.push_back(
                {&answer, outcome.state.delivery_complete_count,
                 &x_ends[{topic.topic_name, kafka::PartitionId(answer.partition_index)}]});
        }
    }

    void on_summary() {
        if (--x_open > 0) {
            return;
        }
        std::map<std::int32_t, kafka::ListOffsetsRequest> by_leader;
        for (auto& [at, end] : x_ends) {
            const std::int32_t number = at.partition.value();
            if (const auto* led = find_led(x_services, at.topic, number, -1).partition) {
                end = {ErrorCode::none, led->high_watermark()};
            } else if (const auto* known = x_services.metadata.partition(at.topic, number)) {
                auto& topics = by_leader[known->leader].topics;
                if (topics.empty() || topics.back().name != at.topic) {
                    topics.emplace_back().name = at.topic;
                }
                topics.back().partitions.push_back({.partition_index = number, .timestamp = -1});
            }
        }
        x_open = 1;
        for (auto& [leader, request] : by_leader) {
            if (kafka::Client* client = x_services.share.leaders().find(leader)) {
                ++x_open;
                request.replica_id = -1;  // a consumer is told the high watermark
                client->send(std::move(request), [self = shared_from_this()](
                                                     Result<kafka::ListOffsetsResponse> ends) {
                    self->on_ends(std::move(ends).value_or(kafka::ListOffsetsResponse()));
                });
            }
        }
        on_ends({});
    }

    void on_ends(const kafka::ListOffsetsResponse& response) {
        for (const auto& topic : response.topics) {
            for (const auto& partition : topic.partitions) {
                x_ends[{topic.name, kafka::PartitionId(partition.partition_index)}] = {
                    kafka::error_from_wire(partition.error_code), partition.offset};
            }
        }
        if (--x_open > 0) {
            return;
        }
        for (const auto& [answer, finished, end] : x_lagging) {
            set_share_error(*answer, end->error);
            if (end->error == ErrorCode::none) {
                // A start offset that was altered may be beyond the end.
                const std::int64_t unread =
                    std::max(end->offset, answer->start_offset) - answer->start_offset;
                answer->lag = std::max<std::int64_t>(unread - finished, 0);
            }
        }
        x_call.respond(x_response);
    }

    Services& x_services;
    Call<Request> x_call;
    kafka::DescribeShareGroupOffsetsResponse x_response;
    std::map<kafka::TopicPartition, End> x_ends;
    std::vector<Lagging> x_lagging;
    std::size_t x_open = 1;  // requests under way, and one for the loop that starts them
};

// Returns false if the response has an error for the whole request.
bool admit_share_change(const Services& services, const Access& access, AclOperation operation,
                        const std::string& group_id, auto& response) {
    const ErrorCode error = check_share_group(services, access, operation, group_id);
    set_share_error(response, error == ErrorCode::none && group_id.empty()
                                  ? ErrorCode::invalid_group_id
                                  : error);
    return response.error_code == 0;
}

ErrorCode check_share_topic(const Services& services, const Access& access,
                            const std::string& name) {
    if (!access.may_on_topic(AclOperation::read, name)) {
        return ErrorCode::topic_authorization_failed;
    }
    return id_of_topic(services, name).is_zero() ? ErrorCode::unknown_topic_or_partition
                                                 : ErrorCode::none;
}

void conclude_alteration(kafka::AlterShareGroupOffsetsResponse& response,
                         const ShareStateChange& change) {
    auto performed = change.partitions.begin();
    for (auto& topic : response.responses) {
        for (auto& partition : topic.partitions) {
            if (partition.error_code == 0) {
                set_share_error(partition, (performed++)->error);
            }
        }
    }
    // Kafka lists the topics that it has refused first.
    move_behind(response.responses, [](const auto& topic) { return !topic.topic_id.is_zero(); });
}

void conclude_deletion(kafka::DeleteShareGroupOffsetsResponse& response,
                       const ShareStateChange& change) {
    std::map<kafka::Uuid, ErrorCode> errors;
    for (const ShareStateChange::Partition& item : change.partitions) {
        ErrorCode& error = errors[item.topic_id];
        error = error == ErrorCode::none ? item.error : error;
    }
    for (auto& topic : response.responses) {
        if (const auto found = errors.find(topic.topic_id); found != errors.end()) {
            set_share_error(topic, found->second);
        } else if (topic.error_code == 0) {
            topic.topic_id = {};
            set_share_error(topic, ErrorCode::unknown_topic_or_partition,
                            "There is no offset information to delete.");
        }
    }
    move_behind(response.responses, [](const auto& topic) { return topic.error_code != 0; });
}

void report_share_change(const Services& services, const std::string& group_id,
                         const ShareStateChange& change, ErrorCode error, const events::Asker& by) {
    for (const ShareStateChange::Partition& item : change.partitions) {
        const std::string* topic = services.metadata.topic_name(item.topic_id);
        if (topic != nullptr && item.error == ErrorCode::none) {
            const kafka::TopicPartition at{*topic, kafka::PartitionId(item.partition)};
            events::Event event = change.kind == ShareStateChange::Kind::alter
                                      ? group::offset_reset(group_id, at, -1, item.start_offset, by)
                                      : group::offset_deleted(group_id, at, {.by = by});
            // The group's write can fail before or after that of the partition.
            if (error != ErrorCode::none) {
                event.what =
                    fmt::format("after {}, it is unknown whether {}", name_of(error), event.what);
            }
            services.events.emit(std::move(event));
        }
    }
}

// Answers the call when the task has ended.
template <class Request>
void administer_share_group(Services& services, ShareService::Administration task,
                            Call<Request> call, kafka::ResponseOf<Request> response,
                            void (*conclude)(kafka::ResponseOf<Request>&,
                                             const ShareStateChange&)) {
    task.then = [&services, id = task.group_id, call = std::move(call),
                 response = std::move(response), conclude](const group::StoredResponse& stored,
                                                           const ShareStateChange& change) mutable {
        report_share_change(services, id, change, stored.error, call.asker());
        if (stored.error == ErrorCode::none) {
            conclude(response, change);
        } else {
            response.responses.clear();
            set_share_error(response, stored.error, stored.message);
        }
        call.respond(response);
    };
    services.share.administer(std::move(task));
}

}  // namespace

void handle_describe_share_group_offsets(Services& services,
                                         kafka::DescribeShareGroupOffsetsRequest request,
                                         Call<kafka::DescribeShareGroupOffsetsRequest> call) {
    std::make_shared<ShareOffsetListing>(services, std::move(call))->start(request);
}

void handle_alter_share_group_offsets(Services& services,
                                      kafka::AlterShareGroupOffsetsRequest request,
                                      Call<kafka::AlterShareGroupOffsetsRequest> call) {
    const Access access(services, call);
    kafka::AlterShareGroupOffsetsResponse response;
    if (!admit_share_change(services, access, AclOperation::read, request.group_id, response)) {
        call.respond(response);
        return;
    }
    group::ShareTopics::Partitions wanted;
    std::set<std::pair<kafka::Uuid, std::int32_t>> named;
    for (const auto& topic : request.topics) {
        const ErrorCode refused = check_share_topic(services, access, topic.topic_name);
        auto& answers = response.responses.emplace_back();
        answers.topic_name = topic.topic_name;
        if (refused == ErrorCode::none) {
            answers.topic_id = id_of_topic(services, topic.topic_name);
        }
        for (const auto& asked : topic.partitions) {
            auto& answer = answers.partitions.emplace_back();
            answer.partition_index = asked.partition_index;
            if (refused != ErrorCode::none) {
                set_share_error(answer, refused);
            } else if (!services.metadata.partition(topic.topic_name, asked.partition_index)) {
                set_share_error(answer, ErrorCode::unknown_topic_or_partition);
            } else if (!named.emplace(answers.topic_id, asked.partition_index).second) {
                set_share_error(answer, ErrorCode::invalid_request,
                                "The request names this partition more than once.");
            } else if (services.links != nullptr &&
                       asked.start_offset >
                           services.links->owed_limit(topic.topic_name, asked.partition_index)) {
                set_share_error(
                    answer, ErrorCode::policy_violation,
                    "A cluster link has yet to lower the queues of this topic, which would undo a reset beyond its cut-over; see millrace link status.");
            } else {
                wanted.push_back({answers.topic_id, asked.partition_index, asked.start_offset});
            }
        }
    }
    administer_share_group(
        services,
        {.group_id = request.group_id,
         .kind = ShareStateChange::Kind::alter,
         .choose = [wanted = std::move(wanted)](const auto&, const auto&) { return wanted; }},
        std::move(call), std::move(response), conclude_alteration);
}

void handle_delete_share_group_offsets(Services& services,
                                       kafka::DeleteShareGroupOffsetsRequest request,
                                       Call<kafka::DeleteShareGroupOffsetsRequest> call) {
    const Access access(services, call);
    kafka::DeleteShareGroupOffsetsResponse response;
    if (!admit_share_change(services, access, AclOperation::remove, request.group_id, response)) {
        call.respond(response);
        return;
    }
    std::set<kafka::Uuid> ids;
    for (const auto& topic : request.topics) {
        auto& answer = response.responses.emplace_back();
        answer.topic_name = topic.topic_name;
        set_share_error(answer, check_share_topic(services, access, topic.topic_name));
        if (answer.error_code == 0) {
            answer.topic_id = id_of_topic(services, topic.topic_name);
            ids.insert(answer.topic_id);
        }
    }
    const auto choose = [ids](const group::ShareTopics& topics, const group::ClusterView& cluster) {
        std::set<kafka::Uuid> stored = ids;
        std::erase_if(stored, [&topics](const kafka::Uuid& id) { return !topics.contains(id); });
        return topics.all_of(stored, cluster);
    };
    administer_share_group(services, {.group_id = request.group_id, .choose = choose},
                           std::move(call), std::move(response), conclude_deletion);
}

}  // namespace millrace::broker::api
