// A group coordinator for tests of the rebalance protocol: every step is followed by its invariants.
#pragma once

#include "broker/group/coordinator.h"
#include "tests/support/fixed_cluster.h"

namespace millrace::broker::group::testing {

// A coordinator that leads every partition, a clock, and what it answered last under each token.
class World {
 public:
    explicit World(CoordinatorConfig config = fast()) : coordinator(config, random, cluster) {
        for (std::int32_t partition = 0; partition < config.offsets_topic_partitions; ++partition) {
            REQUIRE(coordinator.begin_load(partition, 1));
            take(coordinator.finish_load(partition, at));
        }
    }

    static CoordinatorConfig fast() {
        CoordinatorConfig config;
        config.membership.initial_rebalance_delay = Duration{};
        return config;
    }

    void take(std::vector<Effect> effects) {
        for (Effect& effect : effects) {
            if (auto* respond = std::get_if<Respond>(&effect)) {
                REQUIRE_FALSE(answers.contains(respond->token.value()));
                answers.emplace(respond->token.value(), std::move(respond->response));
            } else if (const auto* event = std::get_if<events::Event>(&effect)) {
                reported.push_back(*event);
            } else {
                appends.push_back(std::get<Append>(std::move(effect)));
            }
        }
        const auto broken = coordinator.invariants();
        INFO(broken.value_or(""));
        REQUIRE_FALSE(broken);
    }

    // The log takes everything asked for so far.
    void persist(ErrorCode error = ErrorCode::none) {
        for (const Append& append : std::exchange(appends, {})) {
            take(coordinator.appended(append.ticket, error, next_offset, at));
            next_offset += 1;
        }
    }

    void pass(Duration time) {
        const Instant end = at.now + time;
        while (coordinator.next_deadline() && *coordinator.next_deadline() <= end) {
            at.now = std::max(at.now, *coordinator.next_deadline());
            take(coordinator.expire(at));
        }
        at.wall.millis += to_millis(time);
        at.now = end;
    }

    std::uint64_t join(JoinRequest request) {
        take(coordinator.join(Token(++token), request, at));
        return token;
    }
    std::uint64_t sync(const JoinResponse& joined, std::map<std::string, Bytes> assignments = {}) {
        SyncRequest request;
        request.group_id = "g";
        request.generation = joined.generation;
        request.member_id = joined.member_id;
        request.assignments = std::move(assignments);
        take(coordinator.sync(Token(++token), request, at));
        return token;
    }
    ErrorCode heartbeat(const JoinResponse& joined) {
        HeartbeatRequest request{"g", joined.generation, joined.member_id, std::nullopt};
        return coordinator.heartbeat(request, at);
    }
    LeaveResponse leave(const std::string& member_id,
                        std::optional<std::string> instance = std::nullopt) {
        take(coordinator.leave(Token(++token), {"g", {{member_id, instance}}}, at));
        return answer<LeaveResponse>(token);
    }
    bool answered(std::uint64_t which) const { return answers.contains(which); }
    template <class T>
    T answer(std::uint64_t which) const {
        REQUIRE(answers.contains(which));
        return std::get<T>(answers.at(which));
    }
    JoinResponse joined(std::uint64_t which) const { return answer<JoinResponse>(which); }
    std::string state() { return coordinator.describe("g").state; }

    Random random{7};
    Moment at{{Duration{std::chrono::hours(1)}}, {1'700'000'000'000}};
    FixedCluster cluster;
    Coordinator coordinator;
    std::map<std::uint64_t, Response> answers;
    std::vector<Append> appends;
    std::vector<events::Event> reported;
    std::uint64_t token = 0;
    std::int64_t next_offset = 0;
};

inline JoinRequest member(std::string id = "", std::string metadata = "m") {
    JoinRequest request;
    request.group_id = "g";
    request.member_id = std::move(id);
    request.client_id = "app";
    request.client_host = "/10.0.0.1";
    request.rebalance_timeout = std::chrono::seconds(60);
    request.session_timeout = std::chrono::seconds(10);
    request.protocol_type = "consumer";
    request.protocols = {{"range", to_bytes(metadata)}, {"roundrobin", to_bytes(metadata)}};
    return request;
}

inline JoinRequest static_member(std::string instance, std::string id = "") {
    JoinRequest request = member(std::move(id));
    request.group_instance_id = std::move(instance);
    return request;
}

// Two members, assigned and stable; the first leads.
struct Pair {
    JoinResponse leader;
    JoinResponse follower;
};

inline Pair stable_pair(World& world) {
    const auto first = world.join(member());
    JoinResponse leader = world.joined(first);
    const auto second = world.join(member());
    const auto again = world.join(member(leader.member_id));
    leader = world.joined(again);
    const JoinResponse follower = world.joined(second);
    world.sync(follower);
    world.sync(leader, {{leader.member_id, to_bytes("L")}, {follower.member_id, to_bytes("F")}});
    world.persist();
    REQUIRE(world.state() == "Stable");
    return {leader, follower};
}

}  // namespace millrace::broker::group::testing
