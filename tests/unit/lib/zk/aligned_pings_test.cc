// The pings of a client that aligns them with those of other sessions.
#include "lib/zk/client.h"
#include "tests/support/manual_loop.h"
#include "tests/support/scripted_network.h"
#include "tests/support/zk_frames.h"

namespace millrace::zk::aligned_pings_test {

TEST_CASE("aligned pings leave at multiples of their interval, whenever the last request left") {
    testing::ManualLoop loop;
    testing::ScriptedNetwork network{loop};
    Client client(loop, network,
                  {.servers = ConnectString::parse("a:1").value(), .aligns_pings = true},
                  [](SessionEvent) {});
    client.start();
    loop.run_until_idle();
    const auto peer = network.accept();
    peer->received.clear();
    peer->send(testing::greeting_answer(1, 9000));
    const auto requests_within = [&](Duration time) {
        loop.advance(time);
        loop.run_until_idle();
        return testing::split_requests(std::exchange(peer->received, {})).size();
    };
    for (int ping = 0; ping < 3; ++ping) {
        REQUIRE(requests_within(3s - loop.now().since_start % 3s - 1ms) == 0);
        REQUIRE(requests_within(1ms) == 1);
        peer->send(testing::answer_to(kPingXid, 9));
        REQUIRE(requests_within(1s) == 0);
        client.get_data("/a", nullptr, [](const Answer<NodeData>&) {});
        REQUIRE(requests_within(1ms) == 1);
    }
}

}  // namespace millrace::zk::aligned_pings_test
