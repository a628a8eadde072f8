// DynamicConfigs with a client whose coordinator is a tree in memory that answers at once.
#pragma once

#include <catch2/catch.hpp>

#include "broker/cluster/dynamic_configs.h"
#include "lib/zk/zookeeper.h"
#include "tests/support/manual_loop.h"
#include "tests/support/scripted_network.h"
#include "tests/support/zk_frames.h"

namespace millrace::broker::server::dynamic_configs_test {

using millrace::testing::answer_to;

inline constexpr std::string_view kAll = "/config/brokers/<default>";

struct Node {
    std::string data;
    std::int64_t ctime = 0;
    std::int64_t mzxid = 0;
    std::int32_t version = -1;
};

struct SteppedLoop : millrace::testing::ManualLoop {
    std::int64_t step_ms = 0;
    WallTime wall_now() const override { return {ManualLoop::wall_now().millis + step_ms}; }
};

struct Rig {
    SteppedLoop loop;
    millrace::testing::ScriptedNetwork network{loop};
    std::map<std::string, Node, std::less<>> tree{{"/config/topics", {}}, {"/config/changes", {}}};
    std::vector<std::string> changed;
    std::size_t loaded = 0;
    std::size_t doubts_told = 0;
    std::string hidden;  // by its ACL
    std::map<std::string, zk::ErrorCode> fail_once;
    std::int64_t folder_czxid = 1;  // of /config/changes
    std::int64_t zxid = 0;
    std::int32_t notices_made = 0;
    std::unique_ptr<zk::Client> client;
    std::shared_ptr<millrace::testing::ScriptedPeer> peer;
    std::function<void()> after_answer;
    DynamicConfigs configs{loop, [this](const std::string& entity) { changed.push_back(entity); },
                           [this] { ++doubts_told; }};

    Rig() {
        client = std::make_unique<zk::Client>(
            loop, network, zk::ClientOptions{.servers = zk::ConnectString::parse("a:1").value()},
            [](zk::SessionEvent) {});
        client->start();
        connect();
    }

    void connect() {
        loop.run_until_idle();
        peer = network.accept();
        peer->received.clear();
        peer->send(millrace::testing::greeting_answer(5, 18'000));
        loop.run_until_idle();
    }
    void attach() {
        configs.attach(*client, 1, [this] { ++loaded; });
        loop.run_until_idle();
    }
    void put(const std::string& path, const std::string& settings) {
        Node& node = tree[path];
        node = {R"({"version":1,"config":{)" + settings + "}}", 0, ++zxid, node.version + 1};
    }
    void notify(const std::string& name, const std::string& entity, std::int64_t ctime) {
        ++notices_made;
        tree["/config/changes/" + name] = {R"({"version":2,"entity_path":")" + entity + "\"}",
                                           ctime};
    }
    // Somebody has written below the folder.
    void fire(const std::string& folder = "/config/changes") {
        peer->send(millrace::testing::notification(4, folder, 9));
        serve();
    }
    // Answers until nothing is asked any more.
    void serve() {
        loop.run_until_idle();
        while (!peer->received.empty()) {
            serve_one_round();
        }
    }
    void serve_one_round() {
        REQUIRE_FALSE(peer->received.empty());
        for (const auto& request :
             millrace::testing::split_requests(std::exchange(peer->received, {}))) {
            peer->send(answer(request));
            if (after_answer) {
                loop.run_until_idle();
                after_answer();
            }
        }
        loop.run_until_idle();
    }
    void serve_for(int seconds) {
        for (int i = 0; i < seconds; ++i) {
            serve();
            loop.advance(1s);
        }
        serve();
    }
    Bytes answer(const millrace::testing::ZkRequest& request) {
        if (request.op == zk::OpCode::ping) {
            return answer_to(request.xid, 9);
        }
        wire::Reader in(request.body);
        const auto size = static_cast<std::size_t>(in.int32());
        const std::string path = to_text(in.bytes(size));
        if (const auto failure = fail_once.extract(path)) {
            return answer_to(request.xid, 9, failure.mapped());
        }
        if (path == hidden) {
            return answer_to(request.xid, 9, zk::ErrorCode::no_auth);
        }
        const auto found = tree.find(path);
        if (found == tree.end()) {
            return answer_to(request.xid, 9, zk::ErrorCode::no_node);
        }
        if (request.op == zk::OpCode::remove) {
            tree.erase(found);
            return answer_to(request.xid, 9);
        }
        zk::Stat stat;
        stat.ctime = found->second.ctime;
        stat.mzxid = found->second.mzxid;
        stat.version = found->second.version;
        if (request.op == zk::OpCode::get_data) {
            return answer_to(request.xid, 9, zk::ErrorCode::ok,
                             zk::GetDataResponse{to_bytes(found->second.data), stat});
        }
        // ZooKeeper promises no order of the children, so they are listed backwards.
        std::vector<std::string> names;
        for (const auto& [name, node] : tree) {
            if (name.starts_with(path + "/")) {
                names.insert(names.begin(), name.substr(path.size() + 1));
            }
        }
        stat.czxid = folder_czxid;
        stat.num_children = static_cast<std::int32_t>(names.size());
        stat.cversion = 2 * notices_made - stat.num_children;
        if (request.op == zk::OpCode::exists) {
            return answer_to(request.xid, 9, zk::ErrorCode::ok, zk::ExistsResponse{stat});
        }
        return answer_to(request.xid, 9, zk::ErrorCode::ok, zk::GetChildren2Response{names, stat});
    }
};

}  // namespace millrace::broker::server::dynamic_configs_test
