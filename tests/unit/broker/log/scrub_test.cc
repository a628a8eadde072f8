// The scrub finds damage that no client reads, keeps to its rate, and survives restarts.
#include "broker/log/directory/scrub.h"

#include <catch2/catch.hpp>

#include "tests/unit/broker/log/restarted_directory.h"

namespace millrace::broker::log::testing::restarted::scrub_test {
namespace {

// It has five full segments, and the rate allows one read of a segment in four seconds.
struct Scrubbed : Disk {
    explicit Scrubbed(std::int64_t interval_ms) {
        options.scrub = {.interval_ms = interval_ms, .bytes_per_second = 1024};
        options.knows_assignment = [] { return false; };  // so that retention deletes nothing
        fill(55);
        restart();
    }
    void restart() {
        stop(true);
        start();
        directory->start();
        fill(1);  // an idle active segment would be read too
    }
    void pass(int seconds) {
        for (settle(); seconds > 0; --seconds) {
            loop.advance(1s);
            settle();
        }
    }
    const Scrub& scrub() const { return directory->scrub(); }
    ScrubProgress progress() const { return scrub().progress().value_or(ScrubProgress{}); }
    std::uint64_t segments_read() const { return scrub().read_bytes() / (10 * batch_bytes); }
};

}  // namespace

TEST_CASE("the scrub finds damage in every closed segment within the interval") {
    Scrubbed disk(100'000);
    disk.pass(45);
    REQUIRE(disk.segments_read() == 5);
    REQUIRE(disk.log().damage().empty());
    disk.zero_batch(3);
    disk.zero_batch(49);
    disk.pass(100);
    REQUIRE(disk.log().damage().size() == 2);
    REQUIRE_FALSE(disk.scrub().is_overdue());
}

TEST_CASE("the scrub finds a removed segment long before it reads the log") {
    Scrubbed disk(100'000'000);
    disk.pass(35);
    REQUIRE(disk.files.remove(file_of(10)));
    disk.pass(35);
    REQUIRE(disk.segments_read() == 0);
    REQUIRE(disk.log().damage().size() == 1);
}

TEST_CASE("the scrub continues its pass after a restart") {
    Scrubbed disk(100'000);
    disk.pass(25);
    REQUIRE(disk.progress().is_running());
    disk.restart();
    REQUIRE(disk.scrub().remaining_bytes() / (10 * disk.batch_bytes) == 2);
    disk.pass(30);  // each restart has closed a short segment too
    REQUIRE(disk.segments_read() == 2);
    REQUIRE(disk.progress().verified_millis > 0);
}

TEST_CASE("a scrub that its rate holds back is overdue") {
    Scrubbed disk(10'000);
    disk.pass(15);
    REQUIRE(disk.segments_read() <= 4);
    REQUIRE(disk.scrub().is_overdue());
}

TEST_CASE("a damaged checkpoint or one from a wrong clock does not stop the scrub") {
    Scrubbed disk(100'000);
    const std::string text = GENERATE("0\n1\nt x", "0\n1\nt 0 50 99999999999999 99999999999999\n");
    REQUIRE(disk.files.replace_file(runtime::join_path("/logs", kScrubFile), as_bytes(text)));
    disk.restart();
    disk.pass(45);
    REQUIRE(disk.segments_read() == 5);
}

TEST_CASE("a scrub that is off reads and writes nothing") {
    Scrubbed disk(0);
    disk.pass(45);
    REQUIRE(disk.scrub().read_bytes() == 0);
    REQUIRE_FALSE(disk.files.exists(runtime::join_path("/logs", kScrubFile)));
}

}  // namespace millrace::broker::log::testing::restarted::scrub_test
