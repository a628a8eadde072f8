#include "console/group_probe.h"

#include <memory>
#include <string>
#include <vector>

#include "lib/kafka/admin/groups.h"

namespace millrace::console {
namespace {

constexpr std::size_t kGroupsPerRequest = 200;

void take_members(Group& group, const admin::GroupView& view) {
    group.is_described = true;
    group.state = view.state;
    group.assignor = view.assignor;
    group.members.clear();
    for (const admin::GroupMemberView& one : view.members) {
        const auto instance = one.instance.empty() ? std::nullopt : std::optional(one.instance);
        group.members.push_back({one.id, instance, one.client_id, one.host, {}});
        if (group.type == "classic" && group.protocol != "consumer") {
            continue;  // other protocols have their own formats of assignments
        }
        auto& assignment = group.members.back().assignment;
        for (const auto& [topic, partition] : one.partitions) {
            if (assignment.empty() || assignment.back().topic != topic) {
                assignment.push_back({topic, {}});
            }
            assignment.back().partitions.push_back(partition.value());
        }
    }
}

// A partition with an error is kept without an offset, so that the group's lag counts as partial.
Positions positions_of(const admin::GroupOffsets& offsets, bool is_shared) {
    Positions positions;
    for (const auto& [at, fetched] : offsets) {
        if (!fetched || fetched->offset >= 0 || is_shared) {
            positions[at] = fetched
                                ? Position{fetched->offset, fetched->lag, fetched->commit_time_ms}
                                : Position{};
        }
    }
    return positions;
}

// Asks for one batch of groups of the same type after the other, so that few responses are held.
class GroupProbe : public std::enable_shared_from_this<GroupProbe> {
 public:
    GroupProbe(runtime::Loop& loop, KafkaClient& link, ClusterState& state, std::int32_t broker,
               std::function<void()> done)
        : x_loop(loop), x_link(link), x_state(state), x_broker(broker), x_done(std::move(done)) {}

    void list() {
        x_link.ask(admin::list_groups(x_broker),
                   [self = shared_from_this()](const auto* response, const Trouble& trouble) {
                       self->take_list(response, trouble);
                   });
    }

 private:
    void take_list(const admin::ListedGroups* response, const Trouble& trouble) {
        x_state.brokers[x_broker.value()].groups_trouble = trouble;
        if (response != nullptr) {
            x_state.take(x_broker.value(), *response);
            for (const auto& listed : *response) {
                x_waiting[x_state.groups[listed.group_id].type].push_back(listed.group_id);
            }
        }
        x_batch_size =
            x_link.offers(x_broker.value(), kafka::ApiKey::offset_fetch, admin::kOffsetFetchOfMany)
                ? kGroupsPerRequest
                : 1;
        next_batch();
    }

    void next_batch() {
        if (x_waiting.empty()) {
            return x_done();
        }
        auto& [type, ids] = *x_waiting.begin();
        x_type = type;
        x_batch.clear();
        for (; !ids.empty() && x_batch.size() < x_batch_size; ids.pop_back()) {
            x_batch.push_back(std::move(ids.back()));
        }
        if (ids.empty()) {
            x_waiting.erase(x_waiting.begin());
        }
        if (x_type == "classic") {
            describe(admin::describe_classic_groups(x_batch));
        } else if (x_type == "consumer") {
            describe(admin::describe_consumer_groups(x_batch));
        } else if (x_type == "share") {
            describe(admin::describe_share_groups(x_batch));
        } else {
            mark(&Group::members_trouble,
                 {Trouble::failed,
                  "The console cannot read the members of a " + x_type + " group."});
            fetch_offsets();
        }
    }

    void mark(Trouble Group::* field, const Trouble& trouble) {
        for (const std::string& id : x_batch) {
            (void)accept(id, field, trouble);
        }
    }

    // Notes the outcome for a group. Returns the group if it is known and there is no trouble.
    Group* accept(const std::string& id, Trouble Group::* field, const Trouble& trouble) {
        const auto found = x_state.groups.find(id);
        if (found == x_state.groups.end()) {
            return nullptr;
        }
        found->second.*field = trouble;
        return trouble ? nullptr : &found->second;
    }

    void take_positions(const std::string& id, const Result<admin::GroupOffsets>& offsets) {
        if (Group* const group = accept(id, &Group::offsets_trouble, kafka_trouble(offsets))) {
            x_state.take_positions(*group, positions_of(*offsets, x_type == "share"), x_loop.now());
        }
    }

    void describe(admin::Call<admin::GroupViews> call) {
        auto take = [this, self = shared_from_this()](const auto* views, const Trouble& trouble) {
            if (trouble) {
                mark(&Group::members_trouble, trouble);
                return give_up(trouble);
            }
            for (const auto& [id, view] : *views) {
                if (Group* const group = accept(id, &Group::members_trouble, kafka_trouble(view))) {
                    take_members(*group, *view);
                }
            }
            fetch_offsets();
        };
        x_link.ask(std::move(call).to(x_broker), take);
    }

    // The other batches are not tried, because each might wait for the same timeout.
    void give_up(const Trouble& trouble) {
        x_state.brokers[x_broker.value()].groups_trouble = trouble;
        mark(&Group::offsets_trouble, trouble);
        trouble.kind == Trouble::unreachable ? x_done() : next_batch();
    }

    void take_offsets(const admin::GroupOffsets& offsets) { take_positions(x_batch[0], offsets); }
    void take_offsets(const admin::OffsetsByGroup& groups) {
        for (const auto& [id, offsets] : groups) {
            take_positions(id, offsets);
        }
    }

    void fetch_offsets() {
        auto take = [this, self = shared_from_this()](const auto* offsets, const Trouble& trouble) {
            if (trouble) {
                return give_up(trouble);
            }
            take_offsets(*offsets);
            next_batch();
        };
        if (x_type == "share") {
            x_link.ask(admin::fetch_share_offsets(x_batch).to(x_broker), take);
        } else if (x_batch_size == 1) {
            x_link.ask(admin::fetch_offsets(x_batch[0]).to(x_broker), take);
        } else {
            x_link.ask(admin::fetch_offsets_of_many(x_batch).to(x_broker), take);
        }
    }

    runtime::Loop& x_loop;
    KafkaClient& x_link;
    ClusterState& x_state;
    kafka::BrokerId x_broker;
    std::function<void()> x_done;
    std::map<std::string, std::vector<std::string>> x_waiting;  // the IDs of groups by their type
    std::string x_type;
    std::vector<std::string> x_batch;
    std::size_t x_batch_size = 1;
};

}  // namespace

void probe_groups(runtime::Loop& loop, KafkaClient& link, ClusterState& state, std::int32_t broker,
                  std::function<void()> done) {
    std::make_shared<GroupProbe>(loop, link, state, broker, std::move(done))->list();
}

}  // namespace millrace::console
