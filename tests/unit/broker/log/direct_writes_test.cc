// Followers that write past the page cache.
#include "broker/log/partition/record_reader.h"
#include "tests/unit/broker/log/fixture.h"

namespace direct_writes_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

constexpr std::size_t kDirectBytes = 200;
constexpr std::size_t kRunBytes = kDirectBytes * CacheBypass::kRunFactor;
constexpr const char* kSegment = "/logs/t-0/00000000000000000000.log";

struct Follower : World {
    explicit Follower(const LogConfig& config = {}, std::size_t direct_bytes = kDirectBytes) {
        LogContext own = context();
        own.direct_write_bytes = direct_bytes;
        log = PartitionLog::open(own, partition_of("t"), "/logs/t-0", config, {}).value();
        files.set_fault([this](std::string_view operation, const std::string&) {
            direct_writes += operation == "write_directly" ? 1 : 0;
            return operation == "write_directly" ? fault : std::nullopt;
        });
    }

    void follow(std::size_t value_bytes = kRunBytes) {
        const Bytes batch = make_batch({.value_bytes = value_bytes}, {}, log->log_end_offset());
        REQUIRE(log->append_as_follower(batch, 0).ok());
        received += as_text(batch);
        log->durability().make_durable_soon();
        settle();
    }
    Result<Records> read_on_loop(std::int64_t offset) const {
        return RecordReader(*log).read_fresh(
            {.range = {.offset = offset, .upper_bound = offset + 1, .max_bytes = 1 << 20},
             .may_verify_on_loop = true});
    }

    std::string stored() const { return to_text(files.contents(kSegment)); }

    std::unique_ptr<PartitionLog> log;
    std::string received;
    int direct_writes = 0;
    std::optional<Error> fault;
};

}  // namespace

TEST_CASE("Only a long run of large writes bypasses the page cache") {
    Follower follower;
    follower.follow(kRunBytes / 2);
    const std::string_view between = GENERATE("nothing", "a pause", "a small write");
    if (between == "a pause") {
        follower.loop.advance(CacheBypass::kPause);
    } else if (between == "a small write") {
        follower.follow(10);
    }
    follower.follow(kRunBytes / 2);
    REQUIRE(follower.direct_writes == (between == "nothing" ? 1 : 0));
}

TEST_CASE("The zeros behind a direct write do not outlast the run") {
    Follower follower({.segment_bytes = 4 * kRunBytes});
    follower.follow();
    follower.follow(1'000);
    if (GENERATE(false, true)) {
        follower.follow(10);
        follower.follow();
        follower.follow(10);
    }
    const std::string whole = follower.received;
    REQUIRE(follower.stored().size() > whole.size());
    SECTION("it ends") {
        follower.loop.advance(CacheBypass::kPause);
        follower.settle();
    }
    SECTION("the log rolls, and crashes before its next sync") {
        const Bytes batch =
            make_batch({.value_bytes = 3 * kRunBytes}, {}, follower.log->log_end_offset());
        REQUIRE(follower.log->append_as_follower(batch, 0).ok());
        follower.log->durability().write_soon();
        follower.files.set_fault([](std::string_view operation, const std::string& path) {
            const bool is_next = operation == "write" && path.ends_with(".log") && path != kSegment;
            return is_next ? std::optional(Error{Errc::io_error, "crash"}) : std::nullopt;
        });
        follower.settle();
        REQUIRE(follower.log->failed());
    }
    SECTION("the log is closed") {
        REQUIRE(follower.log->durability().sync_all(SyncBy::log));
    }
    follower.files.crash();
    REQUIRE((follower.stored() == whole));
}

TEST_CASE("A start after a crash cuts the zeros off, and finds nothing wrong") {
    Follower follower;
    follower.follow();
    const std::size_t size = follower.received.size();
    // The padding is shorter than a length, shorter than a header, or longer.
    const std::size_t zeros = GENERATE(1U, 30U, 3'000U);
    std::size_t value_bytes = 9'000;
    while ((size + make_batch({.value_bytes = value_bytes}).size() + zeros) % 4096 != 0) {
        ++value_bytes;
    }
    follower.follow(value_bytes);
    follower.log.reset();
    follower.files.crash();
    REQUIRE(follower.stored().size() == follower.received.size() + zeros);
    const auto log = follower.open({}, {.recovery_point = GENERATE(0, 2)});
    REQUIRE(log->log_end_offset() == 2);
    REQUIRE_FALSE(log->is_suspect());
    REQUIRE((follower.stored() == follower.received));
    REQUIRE(follower.files.list("/logs").value().size() == 1);
}

TEST_CASE("The loop does not read what has bypassed the page cache") {
    Follower follower;
    follower.follow();
    follower.follow();
    follower.follow(10);
    REQUIRE(follower.read_on_loop(1).error().code == Errc::would_block);
    REQUIRE(follower.read_on_loop(2).value().size > 0);
}

TEST_CASE("A log that is read again keeps its writes in the page cache") {
    const std::string_view reader = GENERATE("consumer", "cleaner", "setting");
    LogConfig config;
    config.cleanup_compact = reader == "cleaner";
    Follower follower(config, reader == "setting" ? 0 : kDirectBytes);
    if (reader == "consumer") {
        REQUIRE(follower.read_on_loop(0));
    }
    follower.follow();
    REQUIRE(follower.direct_writes == 0);
}

TEST_CASE("A failed direct write takes the log offline, and nothing of it counts as durable") {
    Follower follower;
    follower.fault = Error{Errc::io_error, "the disk failed"};
    follower.follow();
    REQUIRE(follower.log->failed());
    REQUIRE(follower.log->durability().durable_end() == 0);
}

}  // namespace direct_writes_test
