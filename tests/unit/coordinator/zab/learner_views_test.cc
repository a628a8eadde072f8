// What a learner does when the members of the ensemble change.
#include "tests/unit/coordinator/zab/learner_server.h"

namespace learner_views_test {

using namespace millrace;
using namespace millrace::coordinator;
using namespace millrace::coordinator::zab;
using namespace millrace::coordinator::zab::testing;

TEST_CASE("configurations come into force with the transaction that sets them") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.agree_on(5);
    server.receive(Type::diff, at(4, 1));
    server.receive(Type::new_leader, at(5, 0), to_bytes("server.1=z:1:2\nversion=500000000"));
    REQUIRE(server.last->proposed_view->version() == at(5, 0));
    REQUIRE(server.last->epochs.has_value());
    REQUIRE_FALSE(server.last->view.has_value());
    server.receive(Type::up_to_date, -1);
    REQUIRE(server.last->view->version() == at(5, 0));
    REQUIRE(server.last->serve);

    const Bytes leader = activation(0);
    server.receive(Type::proposal, at(5, 1), transaction(at(5, 1), tree::TxnType::reconfig));
    server.receive(Type::commit_and_activate, at(5, 1), leader);
    REQUIRE(server.committed == at(5, 1));
    REQUIRE(server.last->view->version() == at(5, 1));
    REQUIRE(server.last->view->voters() == std::set<ServerId>{1, 3});
    server.receive(Type::inform_and_activate, at(5, 2), activation(at(5, 2)));
    REQUIRE(server.committed == at(5, 2));
    REQUIRE(server.last->view->version() == at(5, 2));
    REQUIRE_FALSE(server.has_ended());
    SECTION("which is of that type") {
        server.propose(at(5, 3));
        server.receive(Type::commit_and_activate, at(5, 3), leader);
        server.check_end("the configuration of transaction 0x500000003, which has none");
    }
    SECTION("and names a leader") {
        server.receive(Type::proposal, at(5, 3), transaction(at(5, 3), tree::TxnType::reconfig));
        server.receive(Type::commit_and_activate, at(5, 3), Bytes(7));
        server.check_end("COMMITANDACTIVATE with 7 bytes of data");
    }
    SECTION("whom the learner follows next") {
        server.receive(Type::inform_and_activate, at(5, 3), activation(at(5, 3), 3));
        REQUIRE(server.committed == at(5, 3));
        REQUIRE(server.last->view->version() == at(5, 3));
        REQUIRE(server.last->successor == 3);
        server.check_end("reconfigured");
    }
}

TEST_CASE("a learner leaves to take the place that a configuration gives it") {
    Server observer(LearnerType::observer, {.accepted = 4, .current = 4}, {at(4, 1)});
    SECTION("by a reconfiguration") {
        observer.serve(5);
        observer.receive(Type::inform_and_activate, at(5, 1), activation(at(5, 1)));
        REQUIRE(observer.last->view->version() == at(5, 1));
        REQUIRE(observer.last->successor == 1);
    }
    SECTION("by what was in force before it came") {
        observer.agree_on(5);
        observer.receive(Type::diff, at(4, 1));
        observer.receive(Type::new_leader, at(5, 0),
                         to_bytes("server.1=a:1:2\nserver.3=c:1:2\nversion=400000001"));
        observer.receive(Type::up_to_date, -1);
        REQUIRE(observer.last->view.has_value());
        REQUIRE_FALSE(observer.last->serve);
        REQUIRE_FALSE(observer.last->successor.has_value());
    }
    REQUIRE(observer.has_ended());
}

TEST_CASE("a configuration that is under way when a learner comes waits for its commit") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.agree_on(5);
    server.receive(Type::diff, at(4, 1));
    server.receive(Type::proposal, at(5, 1), transaction(at(5, 1), tree::TxnType::reconfig));
    server.receive(Type::new_leader, at(5, 0),
                   to_bytes("server.1=a:1:2\nserver.3=c:1:2\nversion=500000001"));
    REQUIRE(server.last->proposed_view->version() == at(5, 1));
    server.sync();
    server.receive(Type::up_to_date, -1);
    REQUIRE(server.last->serve);
    REQUIRE_FALSE(server.last->view.has_value());
    server.receive(Type::commit_and_activate, at(5, 1), activation(0));
    REQUIRE(server.last->view->version() == at(5, 1));
}

TEST_CASE("a configuration of an earlier epoch comes into force without its transaction") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.agree_on(5);
    server.receive(Type::diff, at(4, 1));
    server.receive(Type::new_leader, at(5, 0),
                   to_bytes("server.1=a:1:2\nserver.3=c:1:2\nversion=400000002"));
    server.sync();
    server.receive(Type::up_to_date, -1);
    REQUIRE(server.last->serve);
    REQUIRE(server.last->view.has_value());
    REQUIRE(server.last->view->version() == at(4, 2));
}

TEST_CASE("an observer does not take a configuration that is under way for one in force") {
    Server observer(LearnerType::observer, {.accepted = 4, .current = 4}, {at(4, 1)});
    observer.agree_on(5);
    observer.receive(Type::diff, at(4, 1));
    // A Java leader names it, though it proposes nothing to observers.
    observer.receive(Type::new_leader, at(5, 0),
                     to_bytes("server.1=a:1:2\nserver.4=d:1:2\nversion=500000001"));
    observer.receive(Type::up_to_date, -1);
    REQUIRE(observer.last->serve);
    REQUIRE_FALSE(observer.last->view.has_value());
    observer.receive(Type::inform_and_activate, at(5, 1), activation(at(5, 1)));
    REQUIRE(observer.last->view->version() == at(5, 1));
}

TEST_CASE(
    "a configuration that is activated before UPTODATE takes the place of that of NEWLEADER") {
    Server server(LearnerType::participant, {.accepted = 4, .current = 4}, {at(4, 1)});
    server.agree_on(5);
    server.receive(Type::diff, at(4, 1));
    server.receive(Type::new_leader, at(5, 0),
                   to_bytes("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nversion=400000001"));
    server.receive(Type::proposal, at(5, 1), transaction(at(5, 1), tree::TxnType::reconfig));
    server.receive(Type::commit_and_activate, at(5, 1), activation(0));
    REQUIRE_FALSE(server.last->view.has_value());
    server.receive(Type::up_to_date, -1);
    REQUIRE(server.last->view->version() == at(5, 1));
    REQUIRE(server.last->serve);
}

}  // namespace learner_views_test
