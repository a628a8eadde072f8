#include "broker/drivers/share_service.h"

#include <algorithm>

namespace millrace::broker::api {

using group::ShareStateChange;
using kafka::ErrorCode;

namespace {

constexpr Duration kShareGroupBusyPause = 50ms;
constexpr Duration kLeaderAnswerMax = 5s;

}  // namespace

ShareService::ShareService(const Peers& peers, const settings::BrokerConfig& config,
                           Features& features, replica::ReplicaSet& replicas,
                           const controller::MetadataCache& metadata, GroupService& groups,
                           std::function<void()> create_topic)
    : x_loop(peers.runtime.loop),
      x_features(features),
      x_groups(groups),
      x_coordinator(x_loop, config.values(), replicas, metadata),
      x_client(peers, metadata, x_coordinator, std::move(create_topic)),
      x_leaders(with_timeouts(peers, kLeaderAnswerMax), "share-lag") {
    features.add({.feature = kafka::Feature::share,
                  .report = [this](kafka::Dependents& out) { report(out); },
                  .clean_up = [this] { clean_up(); }});
}

void ShareService::change(const std::string& group_id, bool create,
                          const std::function<void(group::ShareGroup&, group::Step&)>& step,
                          Stored then) {
    const group::Token token =
        x_groups.expect(x_life.guard([then = std::move(then)](const group::Response& response) {
            if (then) {
                then(std::get<group::StoredResponse>(response));
            }
        }));
    x_groups.perform(
        x_groups.core().change_share_group(token, group_id, create, x_groups.moment(),
                                           [&step](group::ModernGroup& found, group::Step& now) {
                                               step(static_cast<group::ShareGroup&>(found), now);
                                           }));
}

void ShareService::heartbeat(const kafka::ShareGroupHeartbeatRequest& request,
                             const std::string& client_id, const std::string& client_host,
                             std::function<void(kafka::ShareGroupHeartbeatResponse)> then) {
    struct Outcome {
        kafka::ShareGroupHeartbeatResponse response;
        Change initialization;
        std::optional<std::uint64_t> audit;
    };
    const auto outcome = std::make_shared<Outcome>();
    const auto step = [&](group::ShareGroup& found, group::Step& now) {
        outcome->response = found.heartbeat(request, client_id, client_host, now);
        if (outcome->response.error_code == 0 && request.member_epoch >= 0) {
            if (auto begun = found.begin_initialization(now)) {
                outcome->initialization = std::make_shared<ShareStateChange>(std::move(*begun));
            }
            outcome->audit = found.begin_audit(now);
        }
    };
    change(request.group_id, request.member_epoch == 0, step,
           [this, outcome, id = request.group_id,
            then = std::move(then)](const group::StoredResponse& stored) {
               if (stored.error != ErrorCode::none) {
                   outcome->response = {.error_code = static_cast<std::int16_t>(stored.error)};
                   if (!stored.message.empty()) {
                       outcome->response.error_message = stored.message;
                   }
               }
               if (outcome->initialization) {
                   perform(id, outcome->initialization, stored, nullptr);
               }
               if (outcome->audit) {
                   audit(id, *outcome->audit);
               }
               then(std::move(outcome->response));
           });
}

struct ShareService::Audit {
    std::string group_id;
    std::uint64_t id = 0;
    group::ShareTopics::Partitions left = {};  // the next one is last
    group::ShareTopics::Partitions lost = {};
    bool is_complete = true;
    std::size_t open = 0;  // requests of this slice
};

void ShareService::audit(const std::string& group_id, std::uint64_t id) {
    const group::ShareGroup* found = find(group_id);
    if (found == nullptr) {
        return;
    }
    const auto audit = std::make_shared<Audit>(group_id, id);
    for (const auto& [topic_id, partitions] : found->topics().initialized()) {
        for (const std::int32_t partition : partitions) {
            audit->left.push_back({topic_id, partition});
        }
    }
    std::ranges::reverse(audit->left);
    continue_audit(audit);
}

void ShareService::continue_audit(const std::shared_ptr<Audit>& audit) {
    const auto count_down = [this, audit] {
        if (--audit->open == 0) {
            audit->left.empty()
                ? finish_audit(audit->group_id, audit->id, audit->lost, audit->is_complete)
                : continue_audit(audit);
        }
    };
    // A request would create __share_group_state again after the level has been lowered.
    const auto is_wanted = [this] { return x_features.has(kafka::Feature::share); };
    constexpr std::size_t kAuditedAtOnce = 5'000;  // the client's queue serves other groups too
    audit->open = 1;
    for (; !audit->left.empty() && audit->open <= kAuditedAtOnce; audit->left.pop_back()) {
        const auto partition = audit->left.back();
        share_state::Key key{audit->group_id, partition.topic_id, partition.partition};
        if (!x_coordinator.is_known(key)) {
            continue;
        }
        ++audit->open;
        x_client.submit_while(
            is_wanted, {share_state::Operation::summarize, std::move(key)},
            [audit, count_down, partition](const share_state::Outcome& outcome) {
                // A group's epochs begin at 1, and the summary of missing state has epoch 0.
                if (outcome.error != ErrorCode::none) {
                    audit->is_complete = false;
                } else if (outcome.state.state_epoch == 0 && outcome.state.start_offset < 0) {
                    audit->lost.push_back(partition);
                }
                count_down();
            });
    }
    // In a later turn, since this runs among the effects of a heartbeat.
    x_loop.post(x_life.guard(count_down));
}

void ShareService::finish_audit(const std::string& group_id, std::uint64_t id,
                                const group::ShareTopics::Partitions& lost, bool is_complete) {
    const auto begun = std::make_shared<Change>();
    const auto step = [&](group::ShareGroup& found, group::Step& now) {
        if (auto creation = found.finish_audit(id, lost, is_complete, now)) {
            *begun = std::make_shared<ShareStateChange>(std::move(*creation));
        }
    };
    change(group_id, false, step, [this, group_id, begun](const group::StoredResponse& stored) {
        if (*begun) {
            perform(group_id, *begun, stored, nullptr);
        }
    });
}

void ShareService::administer(Administration task) {
    struct Attempt {
        Administration task;
        bool is_busy = false;
        Change begun = nullptr;
        std::string refusal = {};
    };
    const auto attempt = std::make_shared<Attempt>(Attempt{std::move(task)});
    const auto step = [&attempt](group::ShareGroup& found, group::Step& now) {
        if (attempt->task.overrides_members) {
            found.dismiss_members(now, group::Cause::log_cut);
        }
        attempt->is_busy = found.size() == 0 && found.is_changing_state();
        if (found.size() > 0 || attempt->is_busy) {
            return;
        }
        auto chosen = attempt->task.choose(found.topics(), now.cluster);
        if (attempt->task.kind == ShareStateChange::Kind::alter) {
            attempt->refusal = found.refusal_of_state(chosen, now);
        }
        if (attempt->refusal.empty()) {
            attempt->begun = std::make_shared<ShareStateChange>(
                found.begin_change(attempt->task.kind, std::move(chosen), now));
        }
    };
    const auto stored = [this, attempt](const group::StoredResponse& response) {
        if (attempt->begun) {
            perform(attempt->task.group_id, attempt->begun, response,
                    [attempt](const group::StoredResponse& finished) {
                        attempt->task.then(finished, *attempt->begun);
                    });
        } else if (response.error != ErrorCode::none) {
            attempt->task.then(response, {});
        } else if (!attempt->refusal.empty()) {
            attempt->task.then({ErrorCode::group_max_size_reached, attempt->refusal}, {});
        } else if (attempt->is_busy) {
            // The other change ends when the client gives up, at the latest.
            x_loop.run_after(kShareGroupBusyPause, x_life.guard([this, attempt] {
                administer(std::move(attempt->task));
            }));
        } else {
            attempt->task.then({ErrorCode::non_empty_group}, {});
        }
    };
    const bool may_create = attempt->task.kind == ShareStateChange::Kind::alter;
    change(attempt->task.group_id, may_create, step, stored);
}

void ShareService::perform(const std::string& group_id, const Change& state_change,
                           const group::StoredResponse& stored, Stored then) {
    if (stored.error != ErrorCode::none || state_change->partitions.empty()) {
        // In a later turn, since this runs among the effects of the step that began the change.
        x_loop.post(x_life.guard([=, this] { finish(group_id, state_change, nullptr); }));
        if (then) {
            then(stored);
        }
        return;
    }
    const bool removes = state_change->kind == ShareStateChange::Kind::remove;
    const auto open = std::make_shared<std::size_t>(state_change->partitions.size());
    const auto at_end = std::make_shared<std::function<void()>>(
        [=, this, then = std::move(then)] { finish(group_id, state_change, then); });
    // A late removal could delete the state that the group's next coordinator has created.
    const auto is_wanted = [this, group_id, state_change] {
        return is_performing(group_id, *state_change);
    };
    for (ShareStateChange::Partition& item : state_change->partitions) {
        x_client.submit_while(
            is_wanted,
            {removes ? share_state::Operation::remove : share_state::Operation::initialize,
             {group_id, item.topic_id, item.partition},
             {.state_epoch = state_change->state_epoch, .start_offset = item.start_offset}},
            [&item, removes, open, at_end](const share_state::Outcome& outcome) {
                // The partition of a deleted topic has no state left.
                const bool is_gone = outcome.error == ErrorCode::unknown_topic_or_partition;
                item.error = removes && is_gone ? ErrorCode::none : outcome.error;
                if (--*open == 0) {
                    (*at_end)();
                }
            });
    }
}

void ShareService::finish(const std::string& group_id, const Change& state_change, Stored then) {
    const auto step = [&](group::ShareGroup& found, group::Step& now) {
        found.finish_change(*state_change, now);
    };
    change(group_id, false, step,
           [=, this, then = std::move(then)](const group::StoredResponse& stored) {
               // The group accepts no change while its log fails, and it waits for this one.
               if (is_performing(group_id, *state_change)) {
                   x_loop.run_after(kShareGroupBusyPause, x_life.guard([=, this] {
                       finish(group_id, state_change, nullptr);
                   }));
               }
               if (then) {
                   then(stored);
               }
           });
}

void ShareService::delete_group(const std::string& group_id, const events::Asker& by,
                                GroupService::Reply reply) {
    // At level 0 no share coordinator serves. The next lowering deletes what is left of their topic.
    if (!x_features.has(kafka::Feature::share)) {
        x_groups.perform(x_groups.core().delete_group(x_groups.expect(std::move(reply)), group_id,
                                                      x_groups.moment(), by));
        return;
    }
    Administration task{.group_id = group_id};
    task.choose = [](const group::ShareTopics& topics, const group::ClusterView& cluster) {
        return topics.all_of(topics.ids(), cluster);
    };
    task.then = [this, group_id, by, reply = std::move(reply)](const group::StoredResponse& stored,
                                                               const ShareStateChange& removal) {
        ErrorCode error = stored.error;
        for (const ShareStateChange::Partition& item : removal.partitions) {
            error = error == ErrorCode::none ? item.error : error;
        }
        if (error != ErrorCode::none) {
            reply(group::DeleteGroupResponse{error});
            return;
        }
        // A member may have joined, and even left, while the end of the removal was being written.
        const group::ShareGroup* found = find(group_id);
        if (found != nullptr && !found->topics().ids().empty()) {
            reply(group::DeleteGroupResponse{ErrorCode::non_empty_group});
            return;
        }
        x_groups.perform(
            x_groups.core().delete_group(x_groups.expect(reply), group_id, x_groups.moment(), by));
    };
    administer(std::move(task));
}

const group::ShareGroup* ShareService::find(const std::string& group_id) const {
    return static_cast<const group::ShareGroup*>(
        x_groups.core().find(group_id, group::GroupType::share).group);
}

bool ShareService::is_performing(const std::string& group_id,
                                 const ShareStateChange& change) const {
    const group::ShareGroup* found = find(group_id);
    return found != nullptr && found->awaits(change);
}

std::vector<std::string> ShareService::group_ids() const {
    std::vector<std::string> ids;
    x_groups.core().for_each_group([&ids](const group::GroupSummary& summary) {
        if (summary.type == group::GroupType::share) {
            ids.emplace_back(summary.id);
        }
    });
    return ids;
}

void ShareService::forget_topics(const std::set<kafka::Uuid>& topic_ids) {
    if (topic_ids.empty()) {
        return;
    }
    x_coordinator.forget_topics(topic_ids);
    for (const std::string& id : group_ids()) {
        change(
            id, false,
            [&](group::ShareGroup& found, group::Step& now) {
                found.forget_topics(topic_ids, now);
            },
            nullptr);
    }
}

void ShareService::report(kafka::Dependents& out) const {
    // A release without dead-letter topics would archive the records that wait for their letters.
    if (x_features.has(kafka::Feature::share) &&
        x_features.is_being_lowered(kafka::Feature::share)) {
        x_coordinator.report_archiving(out);
    }
    x_groups.core().report_writes(group::GroupType::share, out);
    x_groups.core().for_each_group([&out](const group::GroupSummary& summary) {
        if (summary.type == group::GroupType::share && summary.members > 0) {
            out.clients.add(fmt::format("share group {:.255} has {} member{}", summary.id,
                                        summary.members, summary.members == 1 ? "" : "s"));
        } else if (summary.type == group::GroupType::share) {
            out.state.add(fmt::format("share group {:.255}", summary.id));
        }
    });
}

// The controller deletes __share_group_state as a whole when no share group is left.
void ShareService::clean_up() {
    if (x_features.has(kafka::Feature::share)) {
        return;  // from level 2 to level 1, the groups stay
    }
    for (const std::string& id : group_ids()) {
        change(
            id, false,
            [](group::ShareGroup& found, group::Step& now) { found.dismiss_members(now); },
            nullptr);
        const group::Token unheard = x_groups.expect([](const group::Response&) {});
        x_groups.perform(x_groups.core().delete_group(unheard, id, x_groups.moment(),
                                                      {"the lowering of share.version"}));
    }
}

}  // namespace millrace::broker::api
