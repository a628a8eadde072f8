// ClickHouse Keeper's additions, as a client of one server sees them.
#include "coordinator/clients/keeper.h"

#include "coordinator/tree/prepare.h"
#include "tests/support/hex.h"
#include "tests/unit/coordinator/server/fixture.h"

namespace millrace::coordinator::server::keeper_test {
namespace {

using tree::kCheckNotExists;
using tree::kCreateIfNotExists;
using tree::kFilteredList;
using tree::kRemoveRecursive;
using zk::ErrorCode;
using zk::OpCode;

struct Op {
    OpCode code;
    Bytes body;

    void encode(wire::Writer& out) const { out.bytes(body); }
};

// In hexadecimal, as the expected responses are.
std::string text(std::string_view value) {
    return fmt::format("{:08x}{}", value.size(), to_hex(as_bytes(value)));
}
std::string number(auto value) {
    return fmt::format("{:08x}", static_cast<std::uint32_t>(value));
}
std::string header(auto code, ErrorCode error = ErrorCode::ok) {
    return number(code) + "00" + number(error);
}
const std::string kEnd = "ffffffff01ffffffff";

Op on(OpCode code, std::string_view path, std::string_view rest) {
    return {code, from_hex(text(path) + std::string(rest))};
}
Op create(std::string_view path, OpCode code = OpCode::create, int flags = 0, int perms = 31) {
    return on(
        code, path,
        text("") + number(1) + number(perms) + text("world") + text("anyone") + number(flags));
}
Op remove_all(std::string_view path, std::uint32_t limit = 100) {
    return on(kRemoveRecursive, path, number(limit));
}
Op absent(std::string_view path, int version = -1) {
    return on(kCheckNotExists, path, number(version));
}
Op multi(const std::vector<Op>& ops, OpCode code = OpCode::multi) {
    std::string body;
    for (const Op& op : ops) {
        body += number(op.code) + "00ffffffff" + to_hex(op.body);
    }
    return {code, from_hex(body + kEnd)};
}

struct Keeper : ServerWorld {
    explicit Keeper(ServerOptions given = {.keeper_extensions = true})
        : ServerWorld(std::move(given)) {}

    Reply ask(const Op& op) {
        user.ask(op.code, op);
        run();
        return user.must();
    }
    ErrorCode error(const Op& op) { return static_cast<ErrorCode>(ask(op).error); }
    std::string body(const Op& op) {
        const Reply reply = ask(op);
        REQUIRE(reply.error == 0);
        return to_hex(reply.body);
    }
    void make(std::initializer_list<std::string_view> paths) {
        for (const std::string_view path : paths) {
            REQUIRE(error(create(path)) == ErrorCode::ok);
        }
    }
    bool has(std::string_view path) const { return node->nodes().find(path) != nullptr; }

    TestClient user = client();
};

}  // namespace

TEST_CASE("without keeperExtensions, Keeper's nodes and operations do not exist", "[keeper]") {
    Keeper world{ServerOptions()};
    REQUIRE(world.error(on(OpCode::get_data, "/keeper/feature_flags", "00")) == ErrorCode::no_node);
    world.make({"/keeper"});
    REQUIRE(world.error(multi({remove_all("/keeper")})) == ErrorCode::marshalling_error);
    const Op op = GENERATE(remove_all("/keeper"), absent("/a"), create("/a", kCreateIfNotExists),
                           on(kFilteredList, "/", "0000"));
    REQUIRE(world.error(op) == ErrorCode::unimplemented);
    REQUIRE(world.has("/keeper"));
}

TEST_CASE("Keeper's system nodes can be read, and are not stored", "[keeper]") {
    Keeper world;
    REQUIRE(
        world.body(on(OpCode::get_data, "/keeper/feature_flags", "00")).starts_with("00000001f8"));
    REQUIRE(world.body(on(OpCode::get_data, "/keeper/api_version", "00")).starts_with(text("2")));
    REQUIRE(world.body(on(OpCode::get_children, "/keeper", "00")) ==
            number(2) + text("api_version") + text("feature_flags"));
    for (const Op& op : {create("/keeper"), create("/keeper/a"), remove_all("/keeper")}) {
        REQUIRE(world.error(op) == ErrorCode::bad_arguments);
    }
    world.make({"/keepers"});
    REQUIRE(!world.has("/keeper"));
}

TEST_CASE("a client cannot send the code that servers use among themselves", "[keeper]") {
    Keeper world;
    REQUIRE(world.error(multi({create("/a")}, tree::kKeeperMulti)) == ErrorCode::unimplemented);
}

TEST_CASE("a filtered list has the persistent or the ephemeral children", "[keeper]") {
    Keeper world;
    world.make({"/a", "/a/p"});
    world.ask(create("/a/e", OpCode::create, 1));
    REQUIRE(world.body(on(kFilteredList, "/a", "0000")) ==
            world.body(on(OpCode::get_children2, "/a", "00")));
    REQUIRE(world.body(on(kFilteredList, "/a", "0001")).starts_with(number(1) + text("p")));
    REQUIRE(world.body(on(kFilteredList, "/a", "0102")).starts_with(number(1) + text("e")));
    REQUIRE(world.ask(create("/a/watched")).xid == zk::kNotificationXid);
}

TEST_CASE("Keeper's operations report Keeper's errors", "[keeper]") {
    Keeper world;
    world.make({"/a", "/a/b", "/a/b/c", "/locked"});
    world.ask(create("/locked/kept", OpCode::create, 0, 23));
    world.ask(create("/hidden", OpCode::create, 0, 4));
    world.make({"/hidden/child"});
    const std::vector<std::pair<Op, ErrorCode>> cases{
        {absent("/none/none"), ErrorCode::ok},
        {absent("/a"), ErrorCode::node_exists},
        {absent("/a", 0), ErrorCode::node_exists},
        {absent("/a", 1), ErrorCode::ok},
        {absent("/"), ErrorCode::node_exists},
        {absent("a"), ErrorCode::bad_arguments},
        {absent("/hidden/none"), ErrorCode::no_auth},
        {absent("/hidden", 1), ErrorCode::no_auth},
        {create("/a", kCreateIfNotExists), ErrorCode::ok},
        {create("/none/a", kCreateIfNotExists), ErrorCode::no_node},
        {create("/a/n", kCreateIfNotExists, 2), ErrorCode::bad_arguments},
        {remove_all("/none/none"), ErrorCode::ok},
        {remove_all("/a", 2), ErrorCode::not_empty},
        {remove_all("/a/b/c", 0), ErrorCode::not_empty},
        {remove_all("/"), ErrorCode::bad_arguments},
        {remove_all("/zookeeper"), ErrorCode::bad_arguments},
        {remove_all("/a/"), ErrorCode::bad_arguments},
        {remove_all("/locked"), ErrorCode::no_auth},
        {remove_all("/hidden/child"), ErrorCode::no_auth},
        {on(kRemoveRecursive, "/a", "00"), ErrorCode::marshalling_error},
        {on(kRemoveRecursive, "/a/b",
            number(9) + header(kRemoveRecursive) + text("/a") + number(9)),
         ErrorCode::marshalling_error},
        {on(kFilteredList, "/a", "0003"), ErrorCode::bad_arguments},
        {on(kFilteredList, "/a", "00"), ErrorCode::marshalling_error},
        {on(kFilteredList, "/hidden", "0000"), ErrorCode::no_auth}};
    const std::uint64_t digest = world.node->nodes().digest();
    for (const auto& [op, error] : cases) {
        CAPTURE(number(op.code), to_hex(op.body));
        REQUIRE(world.error(op) == error);
        REQUIRE(world.node->nodes().digest() == digest);
    }
}

TEST_CASE("a multi with Keeper's operations has one result for each, and survives a crash",
          "[keeper]") {
    Keeper world;
    world.make({"/a", "/a/b", "/a/b/c", "/a-b"});
    REQUIRE(world.body(create("/a", kCreateIfNotExists)) == text("/a"));
    REQUIRE(world.body(multi({create("/a", kCreateIfNotExists), create("/a/b/new"),
                              on(OpCode::remove, "/a/b/c", number(-1)), remove_all("/a", 3),
                              absent("/a"), remove_all("/a"), create("/a", kCreateIfNotExists),
                              create("/z")})) == header(502) + text("/a") + header(1) +
                                                     text("/a/b/new") + header(2) + header(503) +
                                                     header(501) + header(503) + header(502) +
                                                     text("/a") + header(1) + text("/z") + kEnd);
    const auto failed = [](ErrorCode error) { return header(-1, error) + number(error); };
    REQUIRE(world.body(multi({remove_all("/a"), absent("/z"), create("/y")})) ==
            failed(ErrorCode::ok) + failed(ErrorCode::node_exists) +
                failed(ErrorCode::runtime_inconsistency) + kEnd);
    world.crash();
    REQUIRE((world.has("/a") && world.has("/a-b") && !world.has("/a/b")));
}

TEST_CASE("a recursive removal includes nodes that are not durable yet, and fires all watches",
          "[keeper]") {
    Keeper world;
    TestClient other = world.client();
    world.make({"/a", "/a/b"});
    other.exists("/a", true);
    other.exists("/a/b", true);
    other.create("/a/b/ephemeral", 1);
    world.run_loop();
    REQUIRE(world.body(remove_all("/a", 3)).empty());
    REQUIRE(!world.has("/a"));
    std::string events;
    while (const auto reply = other.next()) {
        events += reply->xid == zk::kNotificationXid ? to_hex(reply->body) : "";
    }
    REQUIRE(events == number(2) + number(3) + text("/a/b") + number(2) + number(3) + text("/a"));
    other.ask_bare(9, static_cast<std::int32_t>(OpCode::close_session));
    world.run();
    REQUIRE(other.must().error == 0);
}

TEST_CASE("a recursive removal must fit into jute.maxbuffer", "[keeper]") {
    Keeper world({.frame_bytes_max = 500, .keeper_extensions = true});
    const std::string top = "/" + std::string(200, 'a');
    world.make({top, top + "/1", top + "/2"});
    REQUIRE(world.error(remove_all(top)) == ErrorCode::not_empty);
    REQUIRE(world.error(remove_all(top + "/1")) == ErrorCode::ok);
    REQUIRE(world.error(remove_all(top)) == ErrorCode::ok);
}

TEST_CASE("a multi-read has Keeper's form only for a client that has read the feature flags",
          "[keeper]") {
    Keeper world;
    const Op missing = on(OpCode::get_data, "/none", "00");
    REQUIRE(world.body(multi({missing}, OpCode::multi_read)) ==
            header(-1, ErrorCode::no_node) + number(ErrorCode::no_node) + kEnd);
    world.body(on(OpCode::get_data, "/keeper/feature_flags", "00"));
    const Op list = on(kFilteredList, "/", "0001");
    const Op exists = on(OpCode::exists, "/", "00");
    const std::string expected = header(4, ErrorCode::no_node) + header(12) + world.body(list) +
                                 header(3) + world.body(exists) + kEnd;
    REQUIRE(world.body(multi({missing, list, exists}, OpCode::multi_read)) == expected);
}

}  // namespace millrace::coordinator::server::keeper_test
