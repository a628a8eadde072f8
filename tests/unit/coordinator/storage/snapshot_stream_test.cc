#include "coordinator/storage/history_files.h"
#include "coordinator/storage/snapshot_encoder.h"
#include "coordinator/storage/snapshot_receiver.h"
#include "coordinator/storage/snapshot_writer.h"
#include "coordinator/storage/txn_log_writer.h"
#include "tests/support/golden_file.h"
#include "tests/support/hex.h"
#include "tests/support/manual_loop.h"
#include "tests/support/silent_network.h"
#include "tests/unit/coordinator/storage/history.h"

namespace millrace::coordinator::storage::snapshot_stream_test {
namespace {

const std::string kDirectory = "/data/version-2";
constexpr std::int64_t kZxid = 0x14;

// What a Java leader sends: the body of its file and the closing word.
Bytes java_stream() {
    constexpr std::size_t kHeader = 16;
    constexpr std::size_t kSealAndSections = 13 + 33 + 21;
    const Bytes file = testing::read_golden("zk/snapshot.14.hex");
    wire::Writer out;
    out.bytes(BytesView(file).subspan(kHeader, file.size() - kHeader - kSealAndSections));
    tree::write_text(out, "BenWasHere");
    return out.take();
}

Bytes stream_of(tree::NodeTree& tree, std::size_t slice) {
    SnapshotStream stream(tree);
    wire::Writer out;
    while (const std::optional<Bytes> bytes = stream.next(slice)) {
        out.bytes(*bytes);
    }
    return out.take();
}

struct Learner {
    testing::MemoryFileSystem files;
    testing::ManualLoop loop;
    testing::ManualDiskPool pool{loop};
    testing::SilentNetwork network;
    runtime::Runtime runtime{loop, network, files, pool};
    runtime::DiskLane lane = pool.new_lane();
    std::optional<Result<ReceivedSnapshot>> received;
    int written = 0;
    std::unique_ptr<SnapshotReceiver> receiver;

    Learner() {
        REQUIRE(files.make_directories(kDirectory));
        begin();
    }
    void begin() {
        receiver = std::make_unique<SnapshotReceiver>(
            runtime, lane,
            SnapshotReceiverOptions{.directory = kDirectory, .zxid = kZxid, .extended_types = true},
            [this] { ++written; },
            [this](Result<ReceivedSnapshot> result) { received = std::move(result); });
    }
    std::size_t add(BytesView piece) {
        const Result<std::size_t> taken = receiver->add(piece);
        REQUIRE(taken);
        return *taken;
    }
    // The end of a stream that is expected to fail; the error of the receiver or of the file.
    Errc error_of(BytesView stream) {
        const Result<std::size_t> taken = receiver->add(stream);
        if (!taken) {
            return taken.error().code;
        }
        pool.run_until_idle();
        REQUIRE(received);
        REQUIRE_FALSE(*received);
        return received->error().code;
    }
    std::size_t file_count() { return files.list(kDirectory)->size(); }
};

}  // namespace

TEST_CASE("a snapshot from a Java leader is found in the stream wherever its pieces end") {
    const Bytes stream = java_stream();
    Bytes followed = stream;
    followed.resize(stream.size() + 100);
    for (std::size_t cut = 0; cut <= followed.size(); ++cut) {
        Learner learner;
        const std::size_t first = learner.add(BytesView(followed).first(cut));
        REQUIRE(first == std::min(cut, stream.size()));
        REQUIRE(learner.receiver->ended() == (cut >= stream.size()));
        REQUIRE(first + learner.add(BytesView(followed).subspan(cut)) == stream.size());
        REQUIRE(learner.receiver->ended());
        learner.pool.run_until_idle();
        REQUIRE(learner.received);
        REQUIRE(*learner.received);
    }
}

TEST_CASE("a captured stream of an older and of a newer Java leader goes on behind its snapshot") {
    for (const char* name : {"java_3.4_quorum_2_to_3", "java_3.9_quorum_2_to_3"}) {
        constexpr std::size_t kPacketsBefore = 24 + 20;  // LEADERINFO and SNAP
        const Bytes captured = testing::read_golden(fmt::format("zab/{}.hex", name));
        const BytesView stream = BytesView(captured).subspan(kPacketsBefore);
        Learner learner;
        REQUIRE(learner.add(stream) == as_text(stream).find("BenWasHere") + 10);
        learner.pool.run_until_idle();
        REQUIRE(*learner.received);
        REQUIRE((**learner.received).tree->node_count() == 4);
    }
}

TEST_CASE("a received snapshot is the tree of the leader and becomes the history of the learner") {
    Learner learner;
    for (const std::byte byte : java_stream()) {
        REQUIRE(learner.add({&byte, 1}) == 1);
    }
    learner.pool.run_until_idle();
    REQUIRE(*learner.received);
    const ReceivedSnapshot& snapshot = **learner.received;
    snapshot.tree->invariants();
    REQUIRE(snapshot.tree->last_zxid() == kZxid);
    REQUIRE(as_text(snapshot.tree->find("/plain")->data()) == "hello again");
    REQUIRE(learner.files.contents(snapshot.file.path).size() ==
            testing::read_golden("zk/snapshot.14.hex").size() - 33 - 21);
    learner.receiver.reset();
    learner.pool.run_until_idle();
    REQUIRE(replace_history(learner.files, {kDirectory, kDirectory}, snapshot.file));
    learner.files.crash();
    tree::NodeTree recovered;
    recovered.set_extended_types(true);
    const RecoveryOptions options{.snapshot_directory = kDirectory, .log_directory = kDirectory};
    REQUIRE(recover(learner.files, options, recovered)->zxid == kZxid);
    REQUIRE(recovered.digest() == snapshot.tree->digest());
}

TEST_CASE(
    "what a leader of ours sends is what a Java leader sends, but for the order of siblings") {
    Learner learner;
    learner.add(java_stream());
    learner.pool.run_until_idle();
    tree::NodeTree& tree = *(**learner.received).tree;
    const Bytes ours = stream_of(tree, 1 << 20);
    REQUIRE(ours.size() == java_stream().size());
    REQUIRE(stream_of(tree, 1) == ours);
    const auto digest = tree.digest();  // the next snapshot replaces the tree
    learner.begin();
    REQUIRE(learner.add(ours) == ours.size());
    learner.pool.run_until_idle();
    REQUIRE((**learner.received).tree->digest() == digest);
}

TEST_CASE("a leader's snapshot arrives while the learner writes its own of the same zxid") {
    Learner learner;
    learner.add(java_stream());
    learner.pool.run_until_idle();
    const std::unique_ptr<tree::NodeTree> tree = std::move((**learner.received).tree);
    TxnLogWriter log(learner.runtime, {.directory = kDirectory});
    SnapshotWriter own(learner.runtime, log, {.directory = kDirectory});
    std::optional<std::int64_t> written;
    own.start(*tree, [&](const Result<std::int64_t>& zxid) { written = zxid.value(); });
    learner.received.reset();
    learner.begin();
    learner.add(java_stream());
    learner.pool.run_until_idle();
    REQUIRE(written == kZxid);
    REQUIRE(learner.received);
    REQUIRE(*learner.received);
    const SnapshotFile& file = (**learner.received).file;
    // Java's server would start from it, before the history is replaced.
    REQUIRE_FALSE(file.path.starts_with(kDirectory + "/snapshot."));
    REQUIRE(replace_history(learner.files, {kDirectory, kDirectory}, file));
}

TEST_CASE("a stream that is no snapshot is refused and leaves nothing") {
    const Bytes good = java_stream();
    const auto patched = [&](std::size_t at, std::string_view hex) {
        Bytes bytes = good;
        std::ranges::copy(from_hex(hex), bytes.begin() + static_cast<std::ptrdiff_t>(at));
        return bytes;
    };
    const std::vector<Bytes> streams{
        patched(0, "ffffffff"),                     // sessions
        patched(16, "80000000"),                    // access lists, behind the one session
        patched(good.size() - 1, "00"),             // the closing word
        patched(good.size() - 14, "0000000b"),      // its length
        from_hex("00000000 00000000 00000001 61"),  // a relative path
        from_hex("00000000 00000000 7fffffff"),     // a path of 2 GiB
        from_hex("00000000 00000000 fffffffe"),
    };
    for (const Bytes& stream : streams) {
        Learner learner;
        REQUIRE(learner.error_of(stream) == Errc::malformed);
        learner.receiver.reset();
        learner.pool.run_until_idle();
        REQUIRE(learner.file_count() == 0);
    }
}

TEST_CASE("a snapshot that no server could start on does not get as far as to replace anything") {
    wire::Writer out;
    out.int32(0);
    out.int32(0);
    tree::write_text(out, "/child/without/parent");
    out.int32(-1);
    out.int64(-1);
    out.bytes(Bytes(kNodeStatSize));
    tree::write_text(out, "/");
    tree::write_text(out, kStreamEnd);
    Learner learner;
    REQUIRE(learner.error_of(out.view()) == Errc::malformed);
    REQUIRE(learner.file_count() == 0);
}

TEST_CASE("bytes that wait for the disk are counted, and the owner hears when there are fewer") {
    Learner learner;
    const Bytes stream = java_stream();
    learner.add(BytesView(stream).first(100));
    learner.add(BytesView(stream).subspan(100, 200));
    REQUIRE(learner.receiver->waiting_bytes() == 16 + 300);  // with the header of the file
    REQUIRE(learner.pool.run_one());
    learner.loop.run_until_idle();
    REQUIRE(learner.written == 1);
    REQUIRE(learner.receiver->waiting_bytes() == 200);
    learner.pool.run_until_idle();
    REQUIRE(learner.receiver->waiting_bytes() == 0);
    REQUIRE_FALSE(learner.received);
}

TEST_CASE("a full disk ends a snapshot and gets its space back") {
    Learner learner;
    learner.files.set_fault([](std::string_view operation, const std::string&) {
        return operation == "write" ? std::optional(Error{Errc::disk_full, "no space"})
                                    : std::nullopt;
    });
    REQUIRE(learner.error_of(java_stream()) == Errc::disk_full);
    REQUIRE(learner.file_count() == 0);
}

TEST_CASE("a snapshot that is given up leaves nothing, also when a step of it was under way") {
    Learner learner;
    const Bytes stream = java_stream();
    learner.add(BytesView(stream).first(300));
    learner.pool.run_until_idle();
    REQUIRE(learner.file_count() == 1);
    learner.add(BytesView(stream).subspan(300));
    learner.receiver.reset();
    learner.pool.run_until_idle();
    REQUIRE(learner.file_count() == 0);
    REQUIRE_FALSE(learner.received);
}

}  // namespace millrace::coordinator::storage::snapshot_stream_test
