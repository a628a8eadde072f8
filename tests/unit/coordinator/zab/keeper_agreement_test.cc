#include "coordinator/zab/keeper_agreement.h"

#include "coordinator/zab/learner.h"

namespace millrace::coordinator::zab::keeper_agreement_test {
namespace {

// The learners of server 1, in an ensemble with the voters 1 to 3.
struct Leading {
    Learners learners{{.output_bytes = 1 << 10}};
    QuorumViews views{
        .committed = std::make_shared<const QuorumView>(
            QuorumView::parse("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2").value())};
    KeeperAgreement agreement;

    std::optional<ServerId> join(ServerId server, bool keeper) {
        const Bytes greeting =
            Learner({.me = server, .leader = 1, .keeper = keeper}, {}, {}).take_output();
        BytesView rest = greeting;
        learners.add(id_of(server), {});
        LearnerHandler& handler = *learners.find(id_of(server));
        REQUIRE(handler.introduce(*take_packet(rest, 100).value(), 0));
        handler.enter(LearnerHandler::State::introduced, {});
        const auto lacking = agreement.review(true, learners, views);
        handler.admit({});
        return lacking;
    }
    std::optional<ServerId> leave(ServerId server) {
        learners.remove(id_of(server));
        return agreement.review(true, learners, views);
    }
    // The data of the packets that were sent to it since the last call.
    std::string sent_to(ServerId server) {
        const Bytes output = learners.find(id_of(server))->take_output();
        std::string text;
        for (BytesView rest = output; !rest.empty();) {
            text += fmt::format("[{}]", as_text(take_packet(rest, 100).value()->data));
        }
        return text;
    }
    static LearnerId id_of(ServerId server) { return static_cast<LearnerId>(server); }
};

}  // namespace

TEST_CASE("a voter without Keeper's additions blocks them until it returns with them", "[keeper]") {
    Leading leader;
    REQUIRE(!leader.join(2, true));
    REQUIRE(leader.sent_to(2) == "[keeper/1]");
    REQUIRE(leader.join(3, false) == 3);
    REQUIRE(leader.sent_to(2) == "[]");
    REQUIRE(leader.leave(3) == 3);
    REQUIRE(leader.sent_to(2).empty());
    REQUIRE(!leader.join(3, true));
    REQUIRE(leader.sent_to(2) == "[keeper/1]");
}

TEST_CASE("another learner without Keeper's additions blocks them while it is connected",
          "[keeper]") {
    Leading leader;
    REQUIRE(leader.join(7, false) == 7);
    REQUIRE(leader.join(2, true) == 7);
    REQUIRE(!leader.leave(7));
    REQUIRE(leader.sent_to(2) == "[][keeper/1]");
    REQUIRE(!leader.agreement.review(false, leader.learners, leader.views));
    REQUIRE(leader.sent_to(2) == "[]");
}

}  // namespace millrace::coordinator::zab::keeper_agreement_test
