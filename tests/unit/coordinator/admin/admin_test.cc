// The operators' pages and four-letter words, over names that any client can choose.
#include <nlohmann/json.hpp>

#include "coordinator/admin/admin.h"
#include "tests/support/admin_pages.h"
#include "tests/unit/coordinator/server/fixture.h"

namespace millrace::coordinator::server::admin_test {
namespace {

const std::vector<std::string> kCommands{"configuration",
                                         "connections",
                                         "connection_stat_reset",
                                         "dirs",
                                         "dump",
                                         "environment",
                                         "get_trace_mask",
                                         "hash",
                                         "initial_configuration",
                                         "is_read_only",
                                         "last_snapshot",
                                         "leader",
                                         "monitor",
                                         "observers",
                                         "observer_connection_stat_reset",
                                         "ruok",
                                         "server_stats",
                                         "set_trace_mask",
                                         "stats",
                                         "stat_reset",
                                         "system_properties",
                                         "voting_view",
                                         "watches",
                                         "watches_by_path",
                                         "watch_summary",
                                         "zabstate",
                                         "caf\xe9",
                                         "\xff"};
const std::vector<std::string> kWords{"conf", "cons", "crst", "dirs", "dump", "envi",
                                      "gtmk", "hash", "isro", "mntr", "ruok", "srst",
                                      "srvr", "stat", "stmk", "wchc", "wchp", "wchs"};

struct KeptReply final : runtime::AdminReply {
    void send(runtime::AdminResponse sent) override { response = std::move(sent); }
    void take_body(std::shared_ptr<runtime::File>, std::uint64_t,
                   std::function<void(const Status&)>) override {}

    std::optional<runtime::AdminResponse> response;
};

}  // namespace

TEST_CASE("commands that show files wait for the disk pool, but not for long") {
    ServerOptions options;
    options.four_letter.all = true;
    ServerWorld world(options);
    world.run();
    testing::AdminPages pages;
    add_admin_routes(*world.node, pages);
    std::uint64_t expected = world.node->database().file_survey().figures().log_directory_bytes;
    REQUIRE(expected > 0);
    world.files.put("data/version-2/other", Bytes(1'000));

    const auto page = std::make_shared<KeptReply>();
    pages.ask("dirs", page);
    TestClient asking = world.open();
    asking.send_raw(as_bytes("dirs"));
    world.run_loop();
    REQUIRE_FALSE(page->response);
    REQUIRE(asking.paused());
    SECTION("the disk answers") {
        world.run();
        expected += 1'000;
    }
    SECTION("the disk hangs") {
        world.loop.advance(FileSurvey::kWaitMax);
        world.run_loop();
    }
    REQUIRE(page->response);
    REQUIRE(nlohmann::json::parse(page->response->body)["logdir_size"] == expected);
    REQUIRE(asking.text() == fmt::format("datadir_size: {0}\nlogdir_size: {0}\n", expected));
    REQUIRE(asking.closed());
}

TEST_CASE("every page is JSON and every word is answered, whatever clients watch and create") {
    ServerOptions options;
    options.four_letter.all = true;
    ServerWorld world(options);
    testing::AdminPages pages;
    add_admin_routes(*world.node, pages);
    TestClient client = world.client();
    for (const std::string name :
         {"/caf\xe9", "/\xff\xfe", "/\xed\xa0\x80", "/\n{}\"", "no slash", ""}) {
        client.exists(name, true);
        client.create(name, 1);
        client.ask(zk::OpCode::add_watch, zk::AddWatchRequest{.path = name, .mode = 1});
    }
    world.run();
    for (const std::string& command : kCommands) {
        INFO(command);
        const runtime::AdminResponse page = pages.get(command);
        REQUIRE(page.status == 200);
        REQUIRE(nlohmann::json::accept(page.body));
    }
    REQUIRE(pages.get("watches").body.find("caf") != std::string::npos);
    REQUIRE(pages.get("set_trace_mask").body.find("\"tracemask\": 306") != std::string::npos);
    for (const std::string& word : kWords) {
        TestClient asking = world.open();
        asking.send_raw(as_bytes(word));
        world.run();
        INFO(word);
        REQUIRE(asking.closed());
        REQUIRE(asking.text().find("not executed") == std::string::npos);
    }
}

TEST_CASE("hash shows the digest after every 128th zxid, as Java does") {
    ServerOptions options;
    options.four_letter.words = {"hash"};
    ServerWorld world(options);
    TestClient client = world.client();
    for (int i = 0; i < 200; ++i) {
        client.create(fmt::format("/n{}", i));
    }
    world.run();
    const auto& past = world.node->nodes().past_digests();
    REQUIRE(past.size() == 1);
    TestClient asking = world.open();
    asking.send_raw(as_bytes("hash"));
    world.run();
    REQUIRE(asking.text() == fmt::format("80: {}\n", past.front().digest));
}

}  // namespace millrace::coordinator::server::admin_test
