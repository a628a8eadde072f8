// Members of both protocols come and go in one group, while answers are lost, appends fail, the
// topic grows and the coordinator moves. No partition may ever have two owners, and the group must
// settle when the faults end.
#include "tests/unit/broker/group/consumer_world.h"

namespace consumer_random_test {

using namespace millrace;
using namespace millrace::broker::group;
using namespace millrace::broker::group::testing;

namespace {

struct Client {
    bool is_classic = false;
    std::optional<std::string> instance_id = {};
    std::string id = {};
    std::int32_t epoch = 0;
    Numbers owned = {};
    bool must_send_all = true;
    enum class Next { join, sync, heartbeat } next = Next::join;  // of a classic member
    std::vector<JoinedMember> followers = {};                     // of a classic leader
    std::optional<Token> waiting = {};
};

class Run {
 public:
    explicit Run(std::uint64_t seed) : x_random(seed) {
        x_world.cluster.settings.defaults.consumer_assignment_interval = seed % 2 == 0 ? 0s : 1s;
        x_world.cluster.settings.may_downgrade = seed % 3 != 0;
        x_has_classic = seed % 4 != 0;
        for (std::size_t i = 0; i < x_clients.size(); ++i) {
            restart(i);
        }
    }

    void step_with_faults() {
        const std::size_t index = pick(x_clients.size());
        const std::size_t event = pick(100);
        if (event < 55) {
            act(x_clients[index], pick(12) == 0);
        } else if (event < 90 && !x_world.appends.empty()) {
            constexpr std::array kErrors{ErrorCode::request_timed_out,
                                         ErrorCode::not_enough_replicas};
            x_world.finish_append(pick(15) == 0 ? kErrors.at(pick(2)) : ErrorCode::none);
        } else if (event < 95) {
            x_world.pass(std::chrono::milliseconds(pick(1500)));
        } else if (event < 98) {
            leave(index);
        } else if (event < 99) {
            x_world.cluster.set_topic("t", ++x_partitions);
        } else {
            x_world.compact();
            x_world.load();
        }
        check_owners();
    }

    void settle() {
        for (int round = 0; round < 40; ++round) {
            for (Client& client : x_clients) {
                act(client, false);
                x_world.persist();
                check_owners();
            }
            x_world.pass(3s);
        }
        x_world.persist();
        REQUIRE(x_world.summary().ends_with("Stable 5"));
        if (const auto before = description()) {
            REQUIRE(check_owners() == static_cast<std::size_t>(x_partitions));
            x_world.load();
            REQUIRE(description() == before);
        }
    }

 private:
    std::size_t pick(std::size_t count) { return x_random.next() % count; }

    std::optional<kafka::ConsumerGroupDescribeResponse::Group> description() const {
        const ModernGroup* group = x_world.core->find("g", GroupType::consumer).group;
        if (group == nullptr) {
            return std::nullopt;
        }
        return static_cast<const ConsumerGroup*>(group)->describe(x_world.cluster);
    }

    // The classic protocol can give out a partition whose owner has not yet noticed that it is
    // fenced. Only members that the coordinator has not removed are promised exclusive ownership.
    std::size_t check_owners() const {
        const ModernGroup* group = x_world.core->find("g", GroupType::consumer).group;
        std::set<std::int32_t> owned;
        for (const Client& client : x_clients) {
            if (group == nullptr ||
                static_cast<const ConsumerGroup*>(group)->roster().find(client.id) == nullptr) {
                continue;
            }
            for (const std::int32_t partition : client.owned) {
                if (!owned.insert(partition).second) {
                    FAIL("partition " << partition << " has a second owner: " << client.id);
                }
            }
        }
        return owned.size();
    }

    void restart(std::size_t index) {
        Client& client = x_clients[index] = {.is_classic = x_has_classic && pick(2) == 0};
        if (index < 2 && !x_has_classic) {
            client.instance_id = std::to_string(index);
        }
        client.id = client.is_classic ? "" : std::to_string(++x_ids);
    }

    void leave(std::size_t index) {
        const Client& client = x_clients[index];
        if (pick(4) == 0) {
            // It crashes.
        } else if (client.is_classic) {
            x_world.take(
                x_world.core->leave(x_world.token(), {"g", {{client.id, {}}}}, x_world.at));
        } else {
            x_world.send({.member_id = client.id,
                          .member_epoch = client.instance_id ? -2 : -1,
                          .instance_id = client.instance_id});
        }
        restart(index);
    }

    void act(Client& client, bool loses_answer) {
        if (client.waiting) {
            const auto answer = x_world.answers.extract(*client.waiting);
            if (answer.empty()) {
                return;
            }
            client.waiting.reset();
            client.must_send_all = loses_answer;
            if (!loses_answer) {
                receive(client, answer.mapped());
            }
        }
        if (client.is_classic) {
            send_classic(client);
            return;
        }
        HeartbeatFields request = ConsumerWorld::joining(client.id, client.instance_id);
        request.member_epoch = client.epoch;
        if (client.epoch != 0) {
            request.topic_partitions = {{x_world.topic_id, client.owned}};
        }
        if (!client.must_send_all && client.epoch != 0) {
            request.subscribed_topic_names.reset();
        }
        client.waiting = x_world.send(std::move(request));
    }

    // An eager member, which gives up all partitions before it joins.
    void send_classic(Client& client) {
        Coordinator& core = *x_world.core;
        if (client.next == Client::Next::heartbeat) {
            on_classic_error(client,
                             core.heartbeat({"g", client.epoch, client.id, {}}, x_world.at));
            return;
        }
        client.waiting = x_world.token();
        if (client.next == Client::Next::join) {
            JoinRequest request = ConsumerWorld::classic(client.id);
            request.require_known_member_id = true;
            x_world.take(core.join(*client.waiting, request, x_world.at));
            return;
        }
        SyncRequest request{.group_id = "g", .generation = client.epoch, .member_id = client.id};
        for (std::size_t i = 0; i < client.followers.size(); ++i) {
            Numbers share;
            for (auto partition = static_cast<std::int32_t>(i); partition < x_partitions;
                 partition += static_cast<std::int32_t>(client.followers.size())) {
                share.push_back(partition);
            }
            request.assignments[client.followers[i].member_id] =
                ConsumerWorld::classic_assignment(share);
        }
        x_world.take(core.sync(*client.waiting, request, x_world.at));
    }

    static void on_classic_error(Client& client, ErrorCode error) {
        if (error != ErrorCode::none) {
            client.owned.clear();
            client.next = Client::Next::join;
            client.id = error == ErrorCode::unknown_member_id ? "" : client.id;
        }
    }

    static void receive(Client& client, const Response& response) {
        if (const auto* joined = std::get_if<JoinResponse>(&response)) {
            client.id = joined->member_id.empty() ? client.id : joined->member_id;
            client.epoch = joined->generation;
            client.followers = joined->members;
            client.next = Client::Next::sync;
            on_classic_error(client, joined->error);
        } else if (const auto* synced = std::get_if<SyncResponse>(&response)) {
            const auto got =
                kafka::decode_versioned<kafka::ConsumerProtocolAssignment>(synced->assignment);
            if (got && !got->assigned_partitions.empty()) {
                client.owned = got->assigned_partitions[0].partitions;
            }
            client.next = Client::Next::heartbeat;
            on_classic_error(client, synced->error);
        } else {
            receive_heartbeat(client, std::get<ConsumerHeartbeatResponse>(response));
        }
    }

    static void receive_heartbeat(Client& client, const ConsumerHeartbeatResponse& response) {
        using enum ErrorCode;
        client.must_send_all = response.error != none;
        if (response.error == none) {
            if (response.member_epoch < client.epoch) {
                FAIL("the epoch of " << client.id << " goes back");
            }
            client.epoch = response.member_epoch;
            if (response.assignment) {
                const auto& topics = response.assignment->topic_partitions;
                client.owned = topics.empty() ? Numbers{} : topics[0].partitions;
            }
        } else if (response.error != coordinator_not_available &&
                   response.error != not_coordinator) {
            client.epoch = 0;
            client.owned.clear();
        }
    }

    ConsumerWorld x_world;
    Random x_random;
    std::array<Client, 5> x_clients;
    bool x_has_classic = false;
    std::int32_t x_partitions = 4;
    int x_ids = 0;
};

}  // namespace

TEST_CASE("A consumer group under faults never has two owners of a partition, and settles") {
    for (std::uint64_t seed = 1; seed <= 120; ++seed) {
        CAPTURE(seed);
        Run run(seed);
        for (int step = 0; step < 600; ++step) {
            run.step_with_faults();
        }
        run.settle();
    }
}

}  // namespace consumer_random_test
