// Compares the positions that a link has read at its source with those of the groups that this broker
// coordinates, and writes those that follow. It also lowers positions beyond the end of a copy.
#include <map>

#include "broker/api/call/handlers.h"
#include "broker/api/call/links.h"
#include "broker/drivers/share_service.h"
#include "lib/base/collections.h"
#include "lib/kafka/link_positions.h"
#include "lib/kafka/links.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::api {
namespace {

using kafka::CommitLinkOffsetsRequest;
using kafka::ErrorCode;

// Unchanged offsets are committed again this often, so that they do not expire here.
constexpr Duration kRecommitMax = 600s;
// A failover goes on without a queue whose state cannot be read, and lowers it later.
constexpr Duration kQueueStateWait = 10s;

// One request. The callbacks that it waits for keep it alive.
class LinkCommits : public std::enable_shared_from_this<LinkCommits> {
 public:
    LinkCommits(Services& services, CommitLinkOffsetsRequest request)
        : x_services(services), x_request(std::move(request)) {}

    void start(const Call<CommitLinkOffsetsRequest>& call) {
        runtime::CountDown open;
        for (const Asked& asked : x_request.groups) {
            // A group without offsets is a question for its positions, whatever its type is.
            asked.offsets.empty() ? serve({asked.group_id, &asked, open.add()})
                                  : serve_offsets({asked.group_id, &asked, open.add()});
        }
        for (const Asked& asked : x_request.share_groups) {
            read_queue({asked.group_id, &asked, open.add()});
        }
        for (const auto* limits : {&x_request.limits, &x_request.late_limits}) {
            for (const Limit& limit : *limits) {
                x_limits[{limit.topic, kafka::PartitionId(limit.partition)}] = limit;
            }
        }
        // A broker that still knows a deleted topic confirms nothing, and is asked again.
        const bool knows_deleted_topic =
            std::ranges::any_of(x_request.limits, [&](const Limit& limit) {
                return limit.offset < 0 && x_services.metadata.topic(limit.topic) != nullptr;
            });
        if (!x_limits.empty() && !knows_deleted_topic) {
            lower_all(open);
        }
        std::move(open).wait([self = shared_from_this(), call] { call.respond(self->x_response); });
    }

 private:
    using Asked = CommitLinkOffsetsRequest::Group;
    using Limit = CommitLinkOffsetsRequest::Limit;
    using Changes = std::vector<group::OffsetCommit>;
    struct Position {
        group::FetchedOffset own;
        bool is_stale = false;      // it is written again even if it stays the same
        bool has_finished = false;  // a share group has finished records beyond it
    };
    struct Work {
        std::string group_id;
        const Asked* asked;  // null: the group is lowered to the limits
        std::function<void()> done;
        std::map<kafka::TopicPartition, group::CommittedOffset> commits = {};  // if it is lowered
        bool has_members = false;
        std::map<kafka::TopicPartition, Position> positions = {};
        ErrorCode error = ErrorCode::none;

        void note(ErrorCode other) { error = error == ErrorCode::none ? other : error; }
    };

    void serve(Work work) {
        const bool is_queue = x_core.find(work.group_id, group::GroupType::share).group != nullptr;
        is_queue ? read_queue(std::move(work)) : serve_offsets(std::move(work));
    }

    void lower_all(runtime::CountDown& open) {
        std::vector<Work> all;
        x_core.for_each_group([&](const group::GroupSummary& summary) {
            all.push_back({summary.id, nullptr, open.add(), summary.offsets.committed()});
        });
        std::ranges::for_each(all, [&](Work& work) { serve(std::move(work)); });
        for (const auto* partition :
             x_services.replicas.of_topic(std::string(kafka::kGroupTopic))) {
            const std::int32_t number = partition->id().partition.value();
            if (partition->leads() && !x_core.is_loading(number)) {
                x_response.coordinated_partitions.push_back(number);
            }
        }
    }

    Changes followed(const Work& work) {
        using enum kafka::PositionStep;
        Changes changes;
        auto unasked = work.positions;
        for (const auto& theirs : work.asked->offsets) {
            const kafka::TopicPartition at{theirs.topic, kafka::PartitionId(theirs.partition)};
            const auto [own, is_stale, has_finished] = value_or(work.positions, at, {{.at = at}});
            unasked.erase(at);
            const auto step = kafka::compare_positions(own.offset, own.linked, theirs.offset);
            const bool is_renewed =
                step == equal && !has_finished && !work.has_members &&
                (is_stale || own.linked != own.offset || own.metadata != theirs.metadata ||
                 own.leader_epoch != theirs.leader_epoch);
            if ((step == follow || is_renewed) && own.error == ErrorCode::none &&
                x_services.metadata.partition(at.topic, theirs.partition) != nullptr) {
                changes.push_back(
                    {at, theirs.offset, theirs.leader_epoch, theirs.metadata, {}, theirs.offset});
            } else if (step != equal) {
                report(work, own, theirs.offset);
            }
        }
        for (const auto& [at, position] : unasked) {
            report(work, position.own, -1);
        }
        return changes;
    }

    void report(const Work& work, const group::FetchedOffset& own, std::int64_t source) {
        x_response.positions.push_back({work.group_id, own.at.topic, own.at.partition.value(),
                                        own.offset, own.linked, source});
    }

    // Two brokers' clocks decide only within the epoch that the coordinator had at the cut-over.
    // A queue has no commits. It is later only if a leader has loaded it since the cut-over.
    bool is_later(const Work& work, const group::FetchedOffset& own, const Limit& limit) const {
        if (!work.commits.contains(own.at)) {
            return own.linked <= limit.offset &&
                   (x_services.links == nullptr ||
                    own.leader_epoch >= x_services.links->epoch_floor(limit.topic));
        }
        const kafka::TopicPartition home = x_services.groups.partition_of(work.group_id);
        const auto index = static_cast<std::size_t>(home.partition.value());
        const replica::Partition* partition = x_services.replicas.find(home);
        const std::int64_t at = work.commits.at(own.at).log_offset;
        const auto epoch = partition == nullptr ? -1 : partition->log().epochs().epoch_at(at);
        return epoch >= 0 && index < limit.group_epochs.size() && epoch != limit.group_epochs[index]
                   ? epoch > limit.group_epochs[index]
                   : own.commit_timestamp >= limit.before_ms;
    }

    // The offset -1 concerns all partitions of a deleted topic.
    const Limit* limit_of(const kafka::TopicPartition& at) const {
        const Limit* first =
            find_value(x_limits, kafka::TopicPartition{at.topic, kafka::PartitionId(0)});
        return first != nullptr && first->offset < 0 ? first : find_value(x_limits, at);
    }

    Changes lowered(const Work& work) const {
        Changes changes;
        for (const auto& [at, position] : work.positions) {
            const group::FetchedOffset& own = position.own;
            const Limit* limit = limit_of(at);
            if (limit == nullptr || (limit->before_ms >= 0 && is_later(work, own, *limit))) {
                continue;
            }
            const std::int64_t offset = std::min(own.offset, limit->offset);
            const std::int64_t linked =
                limit->is_attached ? offset : std::min(own.linked, limit->offset);
            if (offset != own.offset || linked != own.linked || position.has_finished) {
                // Metadata above a limit that was lowered since would make the removal fail.
                changes.push_back(
                    {at, offset, -1, limit->offset < 0 ? "" : own.metadata, {}, linked});
            }
        }
        return changes;
    }

    // Finishes the work if there are none.
    Changes changes_of(const Work& work) {
        Changes changes;
        if (work.error == ErrorCode::none) {
            changes = work.asked == nullptr ? lowered(work) : followed(work);
        }
        if (changes.empty()) {
            finish(work);
        }
        return changes;
    }

    void finish(const Work& work) {
        if (work.error != ErrorCode::none) {
            x_response.groups.push_back({work.group_id, wire_code(work.error)});
        }
        work.done();
    }

    void serve_offsets(Work work) {
        GroupService& groups = x_services.groups;
        const group::FetchResponse stored = x_core.fetch({.group_id = work.group_id});
        const auto* consumers = x_core.find(work.group_id, group::GroupType::consumer).group;
        work.note(stored.error);
        work.has_members = !x_core.describe(work.group_id).members.empty() ||
                           (consumers != nullptr && consumers->size() > 0);
        const std::int64_t renewed_until =
            groups.moment().wall.millis -
            to_millis(std::min<Duration>(x_services.config.values().groups.offsets_retention / 4,
                                         kRecommitMax));
        for (const group::FetchedOffset& own : stored.offsets) {
            work.positions[own.at] = {own, own.commit_timestamp <= renewed_until};
        }
        // A commit that is under way must not be overwritten.
        for (const auto& own : x_core.fetch({work.group_id, std::nullopt, true}).offsets) {
            work.positions[own.at].own.error = own.error;
        }
        group::CommitRequest commit{.group_id = work.group_id,
                                    .offsets = changes_of(work),
                                    .is_from_tool = true,
                                    .overrides_members = work.asked == nullptr};
        if (commit.offsets.empty()) {
            return;
        }
        if (std::ranges::any_of(commit.offsets, [&](const auto& one) {
                return one.offset < work.positions[one.at].own.offset;
            })) {
            commit.by = x_asker;
        }
        const group::Token token = groups.expect(
            [self = shared_from_this(), work = std::move(work)](const auto& answer) mutable {
                for (const ErrorCode error : std::get<group::CommitResponse>(answer).offsets) {
                    work.note(error);
                }
                self->finish(work);
            });
        groups.perform(x_core.commit(token, commit, groups.moment()));
    }

    void read_queue(Work begun) {
        const auto work = std::make_shared<Work>(std::move(begun));
        const auto found = x_core.find(work->group_id, group::GroupType::share);
        const auto* queue = static_cast<const group::ShareGroup*>(found.group);
        work->note(found.error == ErrorCode::group_id_not_found ? ErrorCode::none : found.error);
        work->has_members = queue != nullptr && queue->size() > 0;
        runtime::CountDown open;
        for (const auto& [id, partitions] :
             queue == nullptr ? group::Assignment() : queue->topics().initialized()) {
            const std::string* name = x_services.metadata.topic_name(id);
            for (const std::int32_t index : partitions) {
                const kafka::TopicPartition at{name == nullptr ? "" : *name,
                                               kafka::PartitionId(index)};
                if (name == nullptr || (work->asked == nullptr && !x_limits.contains(at))) {
                    continue;
                }
                work->positions[at].own = {.at = at, .linked = queue->topics().linked(id, index)};
                read_state(work, at,
                           {share_state::Operation::summarize, {work->group_id, id, index}},
                           open.add());
            }
        }
        std::move(open).wait([self = shared_from_this(), work] { self->write_queue(work); });
    }

    // At a cut-over, delivered records count only beyond the limit, which a summary does not tell.
    void read_state(const std::shared_ptr<Work>& work, const kafka::TopicPartition& at,
                    const share_state::Request& request, const std::function<void()>& done) {
        using share_state::Operation;
        const bool is_cut_over = work->asked == nullptr && !x_limits.at(at).is_cut;
        const auto then = [=, this, self = shared_from_this()](const share_state::Outcome& got) {
            if (is_cut_over && got.error != ErrorCode::none) {
                work->positions.erase(at);  // the other partitions are lowered all the same
                x_response.groups.push_back({work->group_id, wire_code(got.error)});
                return done();
            }
            Position& position = work->positions[at];
            work->note(got.error);
            position.own.offset = got.state.start_offset;
            position.has_finished = got.state.delivery_complete_count > 0;
            if (request.operation == Operation::read) {  // its answer has no count and no epoch
                position.own.leader_epoch = request.state.leader_epoch;
                position.has_finished =
                    !got.state.batches.empty() &&
                    got.state.batches.back().last_offset >= x_limits.at(at).offset;
            } else if (is_cut_over && position.own.offset >= 0) {
                return read_state(work, at, {Operation::read, request.key, got.state}, done);
            }
            done();
        };
        const Instant until = x_services.loop.now() + kQueueStateWait;
        x_services.share.client().submit_while(
            [=, this] { return !is_cut_over || x_services.loop.now() < until; }, request, then);
    }

    void write_queue(const std::shared_ptr<Work>& work) {
        group::ShareTopics::Partitions wanted;
        const Changes changes = changes_of(*work);
        if (changes.empty()) {
            return;
        }
        for (const group::OffsetCommit& change : changes) {
            if (const auto topic = x_services.groups.topic(change.at.topic)) {
                wanted.push_back({.topic_id = topic->id,
                                  .partition = change.at.partition.value(),
                                  .start_offset = change.offset,
                                  .linked = change.linked.value_or(-1)});
            }
        }
        const auto then = [this, self = shared_from_this(), work, changes](const auto& stored,
                                                                           const auto& made) {
            work->note(stored.error);
            std::ranges::for_each(made.partitions, [&](const auto& one) { work->note(one.error); });
            for (const group::OffsetCommit& change : changes) {
                const std::int64_t from = work->positions[change.at].own.offset;
                if (work->error == ErrorCode::none && change.offset < from) {
                    x_services.events.emit(group::offset_reset(work->group_id, change.at, from,
                                                               change.offset, x_asker));
                }
            }
            finish(*work);
        };
        x_services.share.administer({work->group_id, group::ShareStateChange::Kind::alter,
                                     [wanted](const auto&, const auto&) { return wanted; }, then,
                                     work->asked == nullptr});
    }

    Services& x_services;
    group::Coordinator& x_core = x_services.groups.core();
    const events::Asker x_asker{"a cluster link"};
    const CommitLinkOffsetsRequest x_request;
    std::map<kafka::TopicPartition, Limit> x_limits;
    kafka::CommitLinkOffsetsResponse x_response{.knows_share_groups =
                                                    x_services.features.has(kafka::Feature::share)};
};

}  // namespace

void handle_commit_link_offsets(Services& services, CommitLinkOffsetsRequest request,
                                Call<CommitLinkOffsetsRequest> call) {
    if (!services.features.has(kafka::Feature::share)) {
        request.share_groups.clear();
    }
    std::make_shared<LinkCommits>(services, std::move(request))->start(call);
}

}  // namespace millrace::broker::api
