#include "console/group_probe.h"

#include <memory>
#include <string>
#include <vector>

#include "lib/kafka/group_records.h"
#include "lib/kafka/versioned.h"

namespace millrace::console {
namespace {

constexpr std::size_t kGroupsPerRequest = 200;
constexpr std::int16_t kOffsetFetchOfMany = 8;

Member member_of(const kafka::DescribeGroupsResponse::Group::Member& described, bool is_consumer) {
    Member member{described.member_id,
                  described.group_instance_id,
                  described.client_id,
                  described.client_host,
                  {}};
    // The assignment may be empty during a rebalance, and other protocols have their own formats.
    const auto assignment =
        kafka::decode_newest_known<kafka::ConsumerProtocolAssignment>(described.member_assignment);
    if (assignment && is_consumer) {
        for (const auto& topic : assignment->assigned_partitions) {
            member.assignment.push_back({topic.topic, topic.partitions});
        }
    }
    return member;
}

void take_members(Group& group, const kafka::DescribeGroupsResponse::Group& described) {
    group.assignor = described.protocol_data;
    for (const auto& member : described.members) {
        group.members.push_back(member_of(member, described.protocol_type == "consumer"));
    }
}

// For the groups of ConsumerGroupDescribe and ShareGroupDescribe.
template <class Described>
void take_members(Group& group, const Described& described) {
    group.assignor = described.assignor_name;
    for (const auto& one : described.members) {
        group.members.push_back({one.member_id, {}, one.client_id, one.client_host, {}});
        if constexpr (requires { one.instance_id; }) {
            group.members.back().instance = one.instance_id;
        }
        for (const auto& topic : one.assignment.topic_partitions) {
            group.members.back().assignment.push_back({topic.topic_name, topic.partitions});
        }
    }
}

// A partition with an error is kept without an offset, so that the group's lag counts as partial.
template <class Topics>
Positions committed_positions(const Topics& topics) {
    Positions positions;
    for (const auto& topic : topics) {
        for (const auto& partition : topic.partitions) {
            if (partition.committed_offset >= 0 || partition.error_code != 0) {
                positions[{topic.name, kafka::PartitionId(partition.partition_index)}] = {
                    partition.error_code == 0 ? partition.committed_offset : kUnknown};
            }
        }
    }
    return positions;
}

Positions share_positions(const kafka::DescribeShareGroupOffsetsResponse::Group& fetched) {
    Positions positions;
    for (const auto& topic : fetched.topics) {
        for (const auto& partition : topic.partitions) {
            positions[{topic.topic_name, kafka::PartitionId(partition.partition_index)}] =
                partition.error_code == 0 ? Position{partition.start_offset, partition.lag}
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
        x_link.ask(x_broker, kafka::ListGroupsRequest{},
                   [self = shared_from_this()](const kafka::ListGroupsResponse* response,
                                               const Trouble& trouble) {
                       self->take_list(response, trouble);
                   });
    }

 private:
    void take_list(const kafka::ListGroupsResponse* response, const Trouble& trouble) {
        x_state.brokers[x_broker.value()].groups_trouble = trouble;
        if (response != nullptr) {
            x_state.take(x_broker.value(), *response);
            for (const auto& listed : response->groups) {
                x_waiting[x_state.groups[listed.group_id].type].push_back(listed.group_id);
            }
        }
        x_batch_size =
            x_link.offers(x_broker.value(), kafka::ApiKey::offset_fetch, kOffsetFetchOfMany)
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
            describe(kafka::DescribeGroupsRequest{.groups = x_batch});
        } else if (x_type == "consumer") {
            describe(kafka::ConsumerGroupDescribeRequest{.group_ids = x_batch});
        } else if (x_type == "share") {
            describe(kafka::ShareGroupDescribeRequest{.group_ids = x_batch});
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

    void take_positions(const std::string& id, std::int16_t error, Positions positions) {
        if (Group* const group = accept(id, &Group::offsets_trouble, kafka_trouble(error))) {
            x_state.take_positions(*group, std::move(positions), x_loop.now());
        }
    }

    template <class Request>
    void describe(Request request) {
        x_link.ask(
            x_broker, std::move(request),
            [this, self = shared_from_this()](const kafka::ResponseOf<Request>* response,
                                              const Trouble& trouble) {
                if (trouble) {
                    mark(&Group::members_trouble, trouble);
                    return give_up(trouble);
                }
                for (const auto& described : response->groups) {
                    if (Group* const group = accept(described.group_id, &Group::members_trouble,
                                                    kafka_trouble(described.error_code))) {
                        group->is_described = true;
                        group->state = described.group_state;
                        group->members.clear();
                        take_members(*group, described);
                    }
                }
                x_type == "share" ? fetch_share_offsets() : fetch_offsets();
            });
    }

    // The other batches are not tried, because each might wait for the same timeout.
    void give_up(const Trouble& trouble) {
        x_state.brokers[x_broker.value()].groups_trouble = trouble;
        mark(&Group::offsets_trouble, trouble);
        trouble.kind == Trouble::unreachable ? x_done() : next_batch();
    }

    void fetch_offsets() {
        kafka::OffsetFetchRequest request;
        if (x_batch_size == 1) {
            request.group_id = x_batch[0];
            request.topics.reset();
        } else {
            for (const std::string& id : x_batch) {
                request.groups.push_back({.group_id = id, .topics = std::nullopt});
            }
        }
        x_link.ask(x_broker, std::move(request),
                   [this, self = shared_from_this()](const kafka::OffsetFetchResponse* response,
                                                     const Trouble& trouble) {
                       if (trouble) {
                           return give_up(trouble);
                       }
                       if (x_batch_size == 1) {
                           take_positions(x_batch[0], 0, committed_positions(response->topics));
                       }
                       for (const auto& fetched : response->groups) {
                           take_positions(fetched.group_id, fetched.error_code,
                                          committed_positions(fetched.topics));
                       }
                       next_batch();
                   });
    }

    void fetch_share_offsets() {
        kafka::DescribeShareGroupOffsetsRequest request;
        for (const std::string& id : x_batch) {
            request.groups.push_back({.group_id = id, .topics = std::nullopt});
        }
        x_link.ask(
            x_broker, std::move(request),
            [this, self = shared_from_this()](
                const kafka::DescribeShareGroupOffsetsResponse* response, const Trouble& trouble) {
                if (trouble) {
                    return give_up(trouble);
                }
                for (const auto& fetched : response->groups) {
                    take_positions(fetched.group_id, fetched.error_code, share_positions(fetched));
                }
                next_batch();
            });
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
