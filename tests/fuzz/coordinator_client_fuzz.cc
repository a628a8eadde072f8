// Bytes of the clients of a whole server, in a world that moves only when the input says so. Steps, each behind a byte: open and
// greet, bytes as they are, a frame, time passes, a client hangs up, a request that can be read, all pages and words of the
// operators, a request with Keeper's additions. At the end the machine fails, and what a server then finds on the disk is the tree that the clients saw.
#include "coordinator/admin/admin.h"
#include "coordinator/admin/four_letter.h"
#include "coordinator/server/node.h"
#include "coordinator/tree/keeper_protocol.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/zk/connect.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/support/admin_pages.h"
#include "tests/support/hex.h"
#include "tests/support/manual_loop.h"
#include "tests/support/memory_file_system.h"
#include "tests/support/wire_network.h"

namespace millrace::coordinator::server {
namespace {

using testing::Wire;
using testing::WireNetwork;
using zk::OpCode;

constexpr std::size_t kClients = 3;
constexpr std::size_t kStepsMax = 64;
// Sent to one client in one step.
constexpr std::size_t kAnswerBytesMax = 1 << 20;

constexpr std::array kOps{OpCode::create,           OpCode::create2,
                          OpCode::create_container, OpCode::create_ttl,
                          OpCode::remove,           OpCode::set_data,
                          OpCode::set_acl,          OpCode::exists,
                          OpCode::get_data,         OpCode::get_acl,
                          OpCode::get_children2,    OpCode::get_ephemerals,
                          OpCode::add_watch,        OpCode::check_watches,
                          OpCode::remove_watches,   OpCode::get_all_children_number};
constexpr std::array<std::string_view, 8> kNames{
    "a", "b", "\xff", "caf\xe9", "zookeeper", "quota", "zookeeper_limits", "zookeeper_stats"};
constexpr std::array<std::string_view, 7> kWords{"cons", "dump", "hash", "mntr",
                                                 "stat", "wchc", "wchp"};
constexpr std::array<std::string_view, 6> kPages{"dump", "hash",    "stats",
                                                 "\xff", "watches", "watches_by_path"};

class World {
 public:
    World() {
        x_options.data_dir = "data";
        x_options.data_log_dir = "data";
        x_options.tick = std::chrono::seconds(2);
        x_options.session_timeout_min_ms = 4'000;
        x_options.session_timeout_max_ms = 40'000;
        x_options.frame_bytes_max = 4096;
        x_options.extended_types = true;
        x_options.keeper_extensions = true;
        x_options.four_letter.all = true;
        start();
    }

    void play(fuzz::Input& input) {
        for (std::size_t i = 0; i < kStepsMax && !input.empty(); ++i) {
            step(input);
            x_disk.run_until_idle();
            x_node->invariants();
        }
    }

    void check_restart() {
        CHECK(!x_failure, "the disk never refused");
        const std::int64_t zxid = x_node->nodes().last_zxid();
        const std::uint64_t digest = x_node->nodes().digest();
        x_node.reset();
        x_files.crash();
        start();
        CHECK(x_node->nodes().last_zxid() == zxid && x_node->nodes().digest() == digest);
        x_node->nodes().invariants();
    }

 private:
    void start() {
        x_node = std::make_unique<Node>(runtime::Runtime{x_loop, x_network, x_files, x_disk},
                                        x_options, answer_four_letter_word,
                                        [this](const Error&) { x_failure = true; });
        CHECK(x_node->start());
    }

    void step(fuzz::Input& input) {
        const std::size_t what = input.choice(8);
        if (what == 3) {
            x_loop.advance(std::chrono::milliseconds(input.byte() * 100));
            return;
        }
        if (what == 6) {
            look();
            return;
        }
        std::shared_ptr<Wire>& client = x_clients[input.choice(kClients)];
        if (!client || client->closed) {
            client = x_network.open(x_loop, "127.0.0.1");
        }
        if (what == 0) {
            greet(*client);
        } else if (what == 1) {
            client->receive(input.piece());
        } else if (what == 2) {
            send_frame(*client, input.piece());
        } else if (what == 5) {
            request(*client, input);
        } else if (what == 7) {
            keeper_request(*client, input);
        } else if (client->handler != nullptr) {
            client->handler->on_closed({});
        }
        CHECK(client->sent.size() <= kAnswerBytesMax);
        client->sent.clear();
    }

    void look() {
        testing::AdminPages pages;
        add_admin_routes(*x_node, pages);
        for (const std::string_view page : kPages) {
            CHECK(pages.get(std::string(page)).status == 200);
        }
        for (const std::string_view word : kWords) {
            (void)answer_four_letter_word(*x_node, word, [](std::string_view) {});
        }
    }

    static std::string path(fuzz::Input& input) {
        std::string made;
        for (std::size_t depth = input.choice(4) + 1; depth > 0; --depth) {
            made += fmt::format("/{}", kNames[input.choice(kNames.size())]);
        }
        return made;
    }
    static void write_access(fuzz::Input& input, wire::Writer& out) {
        constexpr std::array<std::string_view, 3> kSchemes{"world", "auth", "ip"};
        constexpr std::array<std::string_view, 3> kIds{"anyone", "", "127.0.0.1"};
        const std::size_t which = input.choice(kSchemes.size());
        out.int32(1);
        out.int32(input.byte());
        tree::write_text(out, kSchemes[which]);
        tree::write_text(out, kIds[which]);
    }
    // Every field can be read; whether it makes sense is another question.
    static void request(Wire& client, fuzz::Input& input) {
        const OpCode op = kOps[input.choice(kOps.size())];
        wire::Writer out;
        out.int32(1);
        out.int32(static_cast<std::int32_t>(op));
        tree::write_text(out, path(input));
        const bool creates = op == OpCode::create || op == OpCode::create2 ||
                             op == OpCode::create_container || op == OpCode::create_ttl;
        if (creates || op == OpCode::set_data) {
            tree::write_buffer(out, input.piece());
        }
        if (creates || op == OpCode::set_acl) {
            write_access(input, out);
        }
        // Flags, a version, a mode, a kind of watch; for reads the first byte is the flag of a watch.
        out.int32(static_cast<std::int8_t>(input.byte()));
        if (op == OpCode::create_ttl) {
            out.int64(input.byte());
        }
        send_frame(client, out.view());
    }

    // One operation, or a multi or a multi-read of up to four. Reading the feature flags changes the form of later multi-reads.
    static void keeper_request(Wire& client, fuzz::Input& input) {
        constexpr std::array kKeeperOps{
            tree::kCreateIfNotExists, tree::kRemoveRecursive, tree::kCheckNotExists, OpCode::create,
            OpCode::remove,           tree::kFilteredList,    OpCode::get_data};
        const std::size_t form = input.choice(3);
        wire::Writer out;
        out.int32(1);
        if (form != 0) {
            out.int32(static_cast<std::int32_t>(form == 1 ? OpCode::multi : OpCode::multi_read));
        }
        for (std::size_t left = form == 0 ? 1 : input.choice(4) + 1; left > 0; --left) {
            const OpCode op = kKeeperOps[input.choice(kKeeperOps.size())];
            out.int32(static_cast<std::int32_t>(op));
            out.bytes(from_hex(form == 0 ? "" : "00ffffffff"));
            tree::write_text(
                out, op == OpCode::get_data ? std::string(tree::kKeeperFlagsPath) : path(input));
            if (op == OpCode::create || op == tree::kCreateIfNotExists) {
                tree::write_text(out, "");
                write_access(input, out);
            }
            if (op == OpCode::get_data || op == tree::kFilteredList) {
                out.bytes(input.take(op == OpCode::get_data ? 1 : 2));
            } else {
                out.int32(static_cast<std::int8_t>(input.byte()));
            }
        }
        out.bytes(from_hex(form == 0 ? "" : "ffffffff01ffffffff"));
        send_frame(client, out.view());
    }

    static void send_frame(Wire& client, BytesView body) {
        wire::Writer frame;
        frame.int32(static_cast<std::int32_t>(body.size()));
        frame.bytes(body);
        client.receive(frame.view());
    }
    static void greet(Wire& client) {
        zk::ConnectRequestFrame greeting;
        greeting.request.time_out = 10'000;
        greeting.request.passwd = Bytes(16);
        greeting.read_only = false;
        wire::Writer body;
        greeting.encode(body);
        send_frame(client, body.view());
    }

    ServerOptions x_options;
    testing::ManualLoop x_loop;
    testing::ManualDiskPool x_disk{x_loop};
    testing::MemoryFileSystem x_files;
    WireNetwork x_network;
    bool x_failure = false;
    std::array<std::shared_ptr<Wire>, kClients> x_clients;
    std::unique_ptr<Node> x_node;
};

}  // namespace
}  // namespace millrace::coordinator::server

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::configure_log(millrace::LogLevel::error, millrace::LogFormat::text);
    millrace::fuzz::Input input(data, size);
    millrace::coordinator::server::World world;
    world.play(input);
    world.check_restart();
    return 0;
}
