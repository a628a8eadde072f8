// The controller's reads, against a coordinator played by the test.
#include "broker/cluster/controller_driver.h"

#include <catch2/catch.hpp>

#include "broker/metadata/zk_paths.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/scripted_network.h"
#include "tests/support/zk_frames.h"

namespace millrace::broker::server::controller_driver_test {
namespace {

namespace paths = controller::paths;
using millrace::testing::answer_to;
using millrace::testing::ZkRequest;

// The results of the multi that creates /controller and raises the epoch.
struct Election {
    void encode(wire::Writer& out) const {
        zk::MultiHeader{static_cast<std::int32_t>(zk::OpCode::create), false, 0}.encode(out);
        zk::CreateResponse{std::string(paths::kController)}.encode(out);
        zk::MultiHeader{static_cast<std::int32_t>(zk::OpCode::set_data), false, 0}.encode(out);
        zk::Stat{}.encode(out);
        zk::MultiHeader{-1, true, -1}.encode(out);
    }
};

std::string path_of(const ZkRequest& request) {
    wire::Reader in(request.body);
    return request.op == zk::OpCode::multi ? "" : zk::GetDataRequest::decode(in).value().path;
}

// The cluster has no controller, no broker and the topic "t".
Bytes answer(const ZkRequest& request) {
    const auto with = [&](const auto& body) {
        return answer_to(request.xid, 9, zk::ErrorCode::ok, body);
    };
    const std::string path = path_of(request);
    if (request.op == zk::OpCode::multi) {
        return with(Election{});
    }
    if (path == paths::kControllerEpoch) {
        return with(zk::GetDataResponse{controller::encode_controller_epoch(1), {}});
    }
    if (path == paths::kTopics) {
        return with(zk::GetChildren2Response{{"t"}, {}});
    }
    if (path == paths::topic("t")) {
        return with(zk::GetDataResponse{to_bytes(R"({"version":1,"partitions":{"0":[1]}})"), {}});
    }
    return answer_to(request.xid, 9, zk::ErrorCode::no_node);
}

struct ScriptedController {
    ScriptedController() {
        client.start();
        connect();
        driver.start(client, reads);
    }
    void connect() {
        loop.run_until_idle();
        while (!network.attempt()) {
            loop.advance(100ms);
        }
        peer = network.accept();
        peer->received.clear();
        peer->send(millrace::testing::greeting_answer(5, 18'000));
        loop.run_until_idle();
    }
    std::vector<ZkRequest> requests() {
        loop.run_until_idle();
        auto sent = millrace::testing::split_requests(std::exchange(peer->received, {}));
        REQUIRE(!sent.empty());
        return sent;
    }

    bool unclean_election = false;
    millrace::testing::ManualLoop loop;
    millrace::testing::ScriptedNetwork network{loop};
    millrace::testing::MemoryFileSystem files;
    millrace::testing::ManualDiskPool disk{loop};
    zk::Client client{loop, network,
                      zk::ClientOptions{.servers = zk::ConnectString::parse("a:1").value()},
                      [](zk::SessionEvent) {}};
    std::shared_ptr<millrace::testing::ScriptedPeer> peer;
    CoordinatorReads reads{loop, client};
    ControllerDriver driver{{.loop = loop, .network = network, .files = files, .disk = disk},
                            {.core = {.broker_id = 0},
                             .unclean_election = [this](const auto&) { return unclean_election; },
                             .on_controller = [](std::int32_t) {},
                             .on_step = [] {}}};
};

}  // namespace

TEST_CASE_METHOD(ScriptedController,
                 "the controller follows a setting that arrives while it reads a new topic") {
    const bool wanted = GENERATE(true, false);
    unclean_election = !wanted;
    while (driver.core().state().topic("t") == nullptr) {
        for (const ZkRequest& request : requests()) {
            if (path_of(request) == paths::partitions("t")) {
                unclean_election = wanted;
                driver.settings_changed("t");
            }
            peer->send(answer(request));
        }
        loop.run_until_idle();
    }
    REQUIRE(driver.core().state().topic("t")->unclean_election == wanted);
}

TEST_CASE_METHOD(ScriptedController,
                 "after a write without an answer the controller reads nothing before a sync") {
    for (ZkRequest next = requests().back(); next.op != zk::OpCode::multi;
         next = requests().back()) {
        peer->send(answer(next));
    }
    for (int losses = 0; losses < 2; ++losses) {
        peer->hang_up();
        connect();
        const auto sent = requests();
        const auto first = std::ranges::find_if(sent, [](const auto& one) { return one.xid > 0; });
        REQUIRE(first != sent.end());
        REQUIRE(first->op == zk::OpCode::sync);
    }
}

}  // namespace millrace::broker::server::controller_driver_test
