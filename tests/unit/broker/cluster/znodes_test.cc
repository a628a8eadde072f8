// Changes of znodes, against a coordinator played by the test.
#include "broker/cluster/znodes.h"

#include <catch2/catch.hpp>

#include "broker/cluster/clock_watch.h"
#include "broker/cluster/config_writer.h"
#include "broker/cluster/watched_node.h"
#include "broker/link/model/link_store.h"
#include "tests/support/manual_loop.h"
#include "tests/support/scripted_network.h"
#include "tests/support/zk_frames.h"
#include "tests/support/zk_multi.h"

namespace millrace::broker::server::znodes_test {
namespace {

using millrace::testing::answer_to;

constexpr const char* kEpoch = "/controller_epoch";
constexpr const char* kLinks = "/millrace_links";

std::string one_link(bool is_paused = false) {
    return to_text(link::encode(
        link::LinkRecords{{"east", {.upstream = {"source"}, .is_paused = is_paused}}}));
}

Status pause_link(link::LinkRecords& links) {
    links.at("east").is_paused = true;
    return {};
}

struct JumpingLoop : millrace::testing::ManualLoop {
    std::int64_t right_ms() const { return ManualLoop::wall_now().millis; }
    WallTime wall_now() const override { return {right_ms() + to_millis(error)}; }

    Duration error{};
};

struct Coordinated {
    JumpingLoop loop;
    millrace::testing::ScriptedNetwork network{loop};
    std::shared_ptr<millrace::testing::ScriptedPeer> peer;
    zk::Client client{loop, network,
                      zk::ClientOptions{.servers = zk::ConnectString::parse("a:1").value()},
                      [](zk::SessionEvent) {}};
    CoordinatorReads reads{loop, client};
    std::int32_t own_epoch = 7;
    Znodes znodes{loop, [this] { return own_epoch; }};
    jobs::Jobs running;
    std::function<void()> on_change = [] {};
    link::LinkStore links{znodes, link::links_format(), [this] { on_change(); }};

    std::map<std::string, zk::GetDataResponse> nodes;
    std::function<void()> before_write = [] {};
    zk::ErrorCode refusal = zk::ErrorCode::ok;  // of every write
    int writes = 0;

    Coordinated() {
        client.start();
        loop.run_until_idle();
        peer = network.accept();
        peer->received.clear();
        peer->send(millrace::testing::greeting_answer(5, 18'000));
        set(kEpoch, "7");
        set(kLinks, one_link());
        znodes.attach(client, reads);
        links.attach();
        serve();
    }
    void set(const std::string& path, const std::string& data) {
        zk::GetDataResponse& node = nodes[path];
        node.data = to_bytes(data);
        node.stat.mzxid = ++node.stat.version;
    }
    bool holds(const std::string& data) { return nodes[kLinks].data == to_bytes(data); }
    void announce(const std::string& data) {
        constexpr std::int32_t kDataChanged = 3;
        set(kLinks, data);
        peer->send(millrace::testing::notification(kDataChanged, kLinks, 9));
        serve();
    }

    // The first operation sets data, and the others are checks.
    zk::ErrorCode apply(const zk::MultiRequest& multi) {
        ++writes;
        before_write();
        const auto& put = std::get<zk::SetDataRequest>(multi.operations.front().request);
        const auto* check = std::get_if<zk::CheckVersionRequest>(&multi.operations.back().request);
        if (put.version != nodes[put.path].stat.version ||
            (check != nullptr && check->version != nodes[check->path].stat.version)) {
            return zk::ErrorCode::bad_version;
        }
        if (refusal == zk::ErrorCode::ok) {
            set(put.path, "");
            nodes[put.path].data = put.data;
        }
        return refusal;
    }
    Bytes answer(const millrace::testing::ZkRequest& request) {
        wire::Reader in(request.body);
        const auto with = [&](const auto& body) {
            return answer_to(request.xid, 9, zk::ErrorCode::ok, body);
        };
        if (request.op == zk::OpCode::get_data) {
            return with(nodes[zk::GetDataRequest::decode(in)->path]);
        }
        if (request.op != zk::OpCode::multi) {
            return request.op == zk::OpCode::exists ? with(zk::Stat()) : answer_to(request.xid, 9);
        }
        const auto multi = zk::ServedMultiRequest::decode(in).value();
        const zk::ErrorCode error = apply(multi);
        zk::ServedMultiResponse response;
        response.results.resize(
            multi.operations.size(),
            {error == zk::ErrorCode::ok ? zk::OpCode::check : zk::OpCode::error, error, {}});
        return with(response);
    }
    void serve() {
        for (loop.run_until_idle(); !peer->received.empty(); loop.run_until_idle()) {
            for (const auto& request :
                 millrace::testing::split_requests(std::exchange(peer->received, {}))) {
                peer->send(answer(request));
            }
        }
    }
    Status run(jobs::Job<> job) {
        Status result = fail(Errc::timed_out, "the job has not ended");
        running.start(std::move(job), [&](Status status) { result = std::move(status); });
        for (const Instant end = loop.now() + 60s; running.size() > 0 && loop.now() < end;
             loop.advance(100ms)) {
            serve();
        }
        running.clear();
        return result;
    }
    Errc failure_of(jobs::Job<> job) {
        const Status status = run(std::move(job));
        REQUIRE_FALSE(status);
        return status.error().code;
    }
    jobs::Job<> pause() { return links.change(znodes.as_controller(), pause_link); }
};

}  // namespace

TEST_CASE_METHOD(Coordinated, "Znodes: a deposed controller cannot write the record of a link") {
    const Znodes controller = znodes.as_controller();
    SECTION("the election is before its read") {
        set(kEpoch, "8");
    }
    SECTION("the election is between its read and its write") {
        before_write = [this] { set(kEpoch, "8"); };
    }
    SECTION("the same broker has been elected again") {
        set(kEpoch, "9");
        own_epoch = 9;
        REQUIRE(controller.is_deposed());
    }
    REQUIRE(failure_of(links.change(controller, pause_link)) == Errc::shutting_down);
    REQUIRE(holds(one_link()));
}

TEST_CASE_METHOD(Coordinated, "Znodes: a deposed controller cannot change a setting for a link") {
    const events::Asker link = znodes.as_controller().with_fence({"link east"});
    SettingsEvents reports{events::Sink()};
    ConfigWriter writer(znodes, reports);
    const auto is_written = [&](const events::Asker& by) {
        const int before = writes;
        writer.alter("topics/t", {{"retention.ms", "1"}}, true, [](auto, const auto&) {}, by);
        serve();
        return writes > before;
    };
    REQUIRE(is_written(link));
    set(kEpoch, "8");
    REQUIRE_FALSE(is_written(link));
    REQUIRE(is_written({"User:admin"}));
}

TEST_CASE_METHOD(Coordinated, "Znodes: a write of the same epoch does not depose the controller") {
    before_write = [this] { set(writes == 1 ? kEpoch : "/other", "7"); };
    REQUIRE(run(pause()));
    REQUIRE(writes == 2);
    REQUIRE(holds(one_link(true)));
    REQUIRE(links.value().at("east").is_paused);
}

TEST_CASE_METHOD(Coordinated, "Znodes: the attempts at a change are bounded") {
    SECTION("by time while others write") {
        before_write = [this] { set(kLinks, one_link()); };
        const Instant begun = loop.now();
        REQUIRE(failure_of(pause()) == Errc::busy);
        REQUIRE((loop.now() - begun) / 1s == kDefaultRetryTime / 1s);
    }
    SECTION("by their number while nobody does") {
        refusal = zk::ErrorCode::no_node;
        REQUIRE(zk_code_of(run(pause())) == refusal);
        REQUIRE(writes == 11);
    }
    SECTION("to one if the write is denied or may have happened") {
        refusal = GENERATE(zk::ErrorCode::no_auth, zk::ErrorCode::connection_loss);
        REQUIRE(zk_code_of(run(pause())) == refusal);
        REQUIRE(writes == 1);
    }
}

TEST_CASE_METHOD(Coordinated, "Znodes: the end of the session fails the open jobs") {
    before_write = [this] { znodes.detach(); };
    REQUIRE(zk_code_of(run(pause())) == zk::ErrorCode::session_expired);
    REQUIRE(zk_code_of(run(pause())) == zk::ErrorCode::session_expired);
    REQUIRE(writes == 1);
}

TEST_CASE_METHOD(Coordinated, "Znodes: a damaged node is neither forgotten nor overwritten") {
    const std::string damaged =
        GENERATE(as<std::string>(), "{\"version\":1,\"li", "{\"version\":2}");
    announce(damaged);
    REQUIRE(links.is_damaged());
    REQUIRE(links.value().contains("east"));
    REQUIRE(failure_of(pause()) == Errc::malformed);
    REQUIRE(holds(damaged));

    announce(one_link(true));
    REQUIRE(links.status());
    REQUIRE(links.value().at("east").is_paused);
}

TEST_CASE_METHOD(Coordinated, "Znodes: the news of a change may end the job that has made it") {
    on_change = [this] { running.clear(); };
    REQUIRE(failure_of(pause()) == Errc::timed_out);
    REQUIRE(links.value().at("east").is_paused);
}

TEST_CASE("A broker that was behind holds the expiry of another only while that one is wrong") {
    Coordinated world;
    Duration coordinators_error{};
    world.before_write = [&] {
        world.nodes["/cluster/millrace_clock"].stat.mtime =
            world.loop.right_ms() + to_millis(coordinators_error);
    };
    const auto pass = [&](Duration time) {
        for (; time > 0s; time -= 1s) {
            world.loop.advance(1s);
            world.serve();
        }
    };
    ClockWatch watch(world.loop, world.znodes, {});
    watch.attach(1);
    pass(3s);
    REQUIRE(world.loop.expiry_now());

    zk::GetDataResponse& dissent = world.nodes["/cluster/millrace_clock_behind"];
    dissent.data = to_bytes(std::to_string(world.loop.right_ms() - 2'400'000));
    dissent.stat.mtime = world.loop.right_ms();
    world.loop.error = 400s;
    pass(12s);
    REQUIRE_FALSE(world.loop.expiry_now());

    SECTION("its clock is corrected") {
        world.loop.error = {};
        pass(12s);
        REQUIRE(world.loop.expiry_now());
    }
    SECTION("the coordinators share its error, and somebody vouches for it") {
        coordinators_error = world.loop.error;
        dissent.stat.mtime = world.loop.wall_now().millis;
        world.set("/cluster/millrace_clock", std::to_string(world.loop.wall_now().millis));
        pass(12s);
        REQUIRE_FALSE(world.loop.expiry_now());
    }
}

}  // namespace millrace::broker::server::znodes_test
