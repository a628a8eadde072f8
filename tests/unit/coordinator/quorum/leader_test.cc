// The leader's order of writes, as its own clients and learners see it.
#include "coordinator/quorum/leader_server.h"

#include <deque>

#include "tests/unit/coordinator/server/member.h"

namespace millrace::coordinator::server::leader_test {
namespace {

constexpr auto kLearner = tree::SessionOwner{1};
constexpr std::int64_t kOfFollower =
    (std::int64_t{2} << 56) + 5;  // sessions begin with the id of their server
constexpr std::int64_t kOfLeader = (std::int64_t{1} << 56) + 5;

// Its followers say when the test wants it that they follow still.
struct Leading : Member {
    std::deque<std::function<void()>> questions;
    ClientService clients{loop, options, statistics, *database,
                          [](std::string_view, const ClientService::WordReply&) { return false; }};
    LeaderServer server{
        loop,
        options,
        statistics,
        *database,
        clients,
        0,
        {.proposed = {},
         .confirm = [this](std::function<void()> then) { questions.push_back(std::move(then)); },
         .reconfigure = {}}};

    Leading() {
        options.server_id = 1;
        options.local_sessions = true;
        database->set_events(
            {.synced = [](std::int64_t) {},
             .applied = [this](const tree::Txn& txn, const tree::Outcome&) { server.applied(txn); },
             .settled = [] {}});
    }

    // What becomes of a write that a learner forwards.
    tree::TxnType order(std::int64_t session) {
        wire::Writer body;
        zk::CreateRequest{.path = fmt::format("/{:x}", session),
                          .data = Bytes(),
                          .acl = {{.perms = 31, .id = {"world", "anyone"}}},
                          .flags = 0}
            .encode(body);
        const tree::Identities nobody;
        server.order({.session = session,
                      .cxid = 1,
                      .op = zk::OpCode::create,
                      .body = body.view(),
                      .who = nobody},
                     kLearner);
        return std::prev(database->history().end())->header.type;
    }
};

}  // namespace

// A Java learner takes an answer for that to its oldest request.
TEST_CASE("answers leave in the order of what they wait for, however late the followers answer") {
    Leading leader;
    std::string told;
    leader.server.begin_session(kOfFollower, 10'000, kLearner);
    leader.server.when_current([&told] { told += "sync "; });
    leader.server.begin_session(kOfFollower + 1, 10'000, kLearner);
    leader.server.when_applied([&told] { told += "session "; });
    leader.questions.front()();
    leader.pool.run_until_idle();
    REQUIRE(told.empty());
    leader.database->commit(1);
    REQUIRE(told == "sync ");
    leader.database->commit(2);
    REQUIRE(told == "sync session ");
}

TEST_CASE("a sync is answered once the followers have said that they follow still") {
    Leading leader;
    bool told = false;
    leader.server.when_current([&told] { told = true; });
    REQUIRE_FALSE(told);
    leader.questions.front()();
    REQUIRE(told);
}

TEST_CASE(
    "an unknown session may be known to its learner alone, but not one that the leader made") {
    Leading leader;
    REQUIRE(leader.order(kOfFollower) == tree::TxnType::create);
    REQUIRE(leader.order(kOfLeader) == tree::TxnType::error);
}

}  // namespace millrace::coordinator::server::leader_test
