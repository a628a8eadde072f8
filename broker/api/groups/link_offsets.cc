// Writes the offsets that a link has read at its source into the groups that this broker
// coordinates, and lowers offsets that lie beyond the end of a copy.
#include <map>

#include "broker/api/call/handlers.h"
#include "broker/drivers/group_service.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::api {
namespace {

using kafka::CommitLinkOffsetsRequest;
using kafka::CommitLinkOffsetsResponse;
using kafka::ErrorCode;

class LinkCommits {
 public:
    explicit LinkCommits(Services& services) : x_services(services) {}

    // A group that has had members here may have read further than it did at the source.
    void copy(const CommitLinkOffsetsRequest::Group& asked) {
        const group::Coordinator& core = x_services.groups.core();
        const group::FetchResponse stored = core.fetch({.group_id = asked.group_id});
        if (stored.error != ErrorCode::none) {
            x_response->groups.push_back({asked.group_id, wire_code(stored.error)});
            return;
        }
        std::map<kafka::TopicPartition, std::int64_t> least;
        const auto classic = core.describe(asked.group_id);
        const auto* consumers = core.find(asked.group_id, group::GroupType::consumer).group;
        const bool has_members =
            !classic.members.empty() || (consumers != nullptr && consumers->size() > 0);
        if (!classic.protocol_type.empty() || consumers != nullptr) {
            for (const group::FetchedOffset& offset : stored.offsets) {
                least.emplace(offset.at, offset.offset);
            }
        }
        group::CommitRequest commit{.group_id = asked.group_id};
        for (const auto& offset : asked.offsets) {
            const kafka::TopicPartition at{offset.topic, kafka::PartitionId(offset.partition)};
            const auto own = least.find(at);
            if (x_services.metadata.partition(offset.topic, offset.partition) != nullptr &&
                (own == least.end() || own->second < offset.offset ||
                 (own->second == offset.offset && !has_members))) {
                commit.offsets.push_back(
                    {at, offset.offset, offset.leader_epoch, offset.metadata, {}});
            }
        }
        submit(commit);
    }

    void lower(const std::vector<CommitLinkOffsetsRequest::Limit>& asked) {
        std::map<kafka::TopicPartition, std::int64_t> limits;
        for (const auto& limit : asked) {
            limits.emplace(kafka::TopicPartition{limit.topic, kafka::PartitionId(limit.partition)},
                           limit.offset);
        }
        const group::Coordinator& core = x_services.groups.core();
        std::vector<group::CommitRequest> commits;
        core.for_each_group([&](const group::GroupSummary& summary) {
            group::CommitRequest commit{
                .group_id = summary.id, .by = {"a cluster link"}, .is_from_tool = true};
            for (const auto& offset : core.fetch({.group_id = summary.id}).offsets) {
                const auto limit = limits.find(offset.at);
                if (limit != limits.end() && offset.offset > limit->second) {
                    commit.offsets.push_back({offset.at, limit->second, -1, offset.metadata, {}});
                }
            }
            commits.push_back(std::move(commit));
        });
        std::ranges::for_each(commits, [this](const auto& commit) { submit(commit); });
        for (const auto* partition :
             x_services.replicas.of_topic(std::string(kafka::kGroupTopic))) {
            const std::int32_t number = partition->id().partition.value();
            if (partition->leads() && !core.is_loading(number)) {
                x_response->coordinated_partitions.push_back(number);
            }
        }
    }

    void respond_to(const Call<CommitLinkOffsetsRequest>& call) && {
        std::move(x_open).wait([response = x_response, call] { call.respond(*response); });
    }

 private:
    void submit(const group::CommitRequest& commit) {
        if (commit.offsets.empty()) {
            return;
        }
        GroupService& groups = x_services.groups;
        const group::Token token = groups.expect([response = x_response, id = commit.group_id,
                                                  done = x_open.add()](const auto& answer) {
            const auto& errors = std::get<group::CommitResponse>(answer).offsets;
            const auto failed =
                std::ranges::find_if(errors, [](auto error) { return error != ErrorCode::none; });
            if (failed != errors.end()) {
                response->groups.push_back({id, wire_code(*failed)});
            }
            done();
        });
        groups.perform(groups.core().commit(token, commit, groups.moment()));
    }

    Services& x_services;
    std::shared_ptr<CommitLinkOffsetsResponse> x_response =
        std::make_shared<CommitLinkOffsetsResponse>();
    runtime::CountDown x_open;
};

}  // namespace

void handle_commit_link_offsets(Services& services, CommitLinkOffsetsRequest request,
                                Call<CommitLinkOffsetsRequest> call) {
    LinkCommits commits(services);
    for (const auto& group : request.groups) {
        commits.copy(group);
    }
    if (!request.limits.empty()) {
        commits.lower(request.limits);
    }
    std::move(commits).respond_to(call);
}

}  // namespace millrace::broker::api
