#include "broker/events/recorder.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/support/captured_log.h"
#include "tests/support/manual_loop.h"

namespace recorder_test {

using namespace millrace;
using namespace millrace::broker::events;

namespace {

constexpr Kind kChange{"change", "controller"};
constexpr Kind kOtherChange{"other", "controller"};
constexpr Kind kRemoval{"removal", "log", LogLevel::info, Weight::audit};
constexpr Kind kLoss{"loss", "controller", LogLevel::warning, Weight::loss};

struct World {
    World() { configure_log(LogLevel::info, LogFormat::text); }
    std::ptrdiff_t lines() const { return std::ranges::count(log.text(), '\n'); }
    std::size_t kept(const Kind& kind) const {
        std::size_t count = 0;
        for (const auto& [position, summary] : recorder.recent().all()) {
            count += summary.kind.name == kind.name ? summary.items.size() : 0;
        }
        return count;
    }

    millrace::testing::CapturedLog log;
    millrace::testing::ManualLoop loop;
    Recorder recorder{loop};
    Sink sink = recorder.sink();
};

Subject partition(std::string topic, int number = 0) {
    return of_partition({std::move(topic), kafka::PartitionId(number)});
}

}  // namespace

TEST_CASE_METHOD(World, "A failover of 10,000 partitions over many turns is a few short lines") {
    for (int i = 0; i < 10'000; ++i) {
        sink.emit({kChange, partition(fmt::format("t{}", i)), "moved", "leader 3", "2 is down"});
        loop.advance(200us);
    }
    loop.advance(Recorder::kSummaryInterval);
    REQUIRE(lines() <= 5);
    REQUIRE(log.text().size() < 5000);
    REQUIRE(kept(kChange) == 10'000);
}

TEST_CASE_METHOD(World, "Losses are logged in their turn, with every partition") {
    const bool have_one_text = GENERATE(false, true);
    for (int i = 0; i < 2000; ++i) {
        sink.emit({kLoss, partition(fmt::format("t{}", i)), std::to_string(have_one_text ? 0 : i)});
    }
    loop.run_until_idle();
    const std::string text = log.text();
    for (int i = 0; i < 2000; ++i) {
        REQUIRE(text.contains(fmt::format(" t{}-0", i)));
    }
    REQUIRE(lines() == (have_one_text ? 3 : 2000));
}

TEST_CASE_METHOD(World, "A summary groups its subjects by detail, and shortens long runs") {
    for (int i = 0; i < 52; ++i) {
        sink.emit({kLoss, partition("t", i), "lost", i < 50 ? "a" : "b", "why", {"User:u", "::1"}});
    }
    loop.run_until_idle();
    REQUIRE(
        log.text().contains("52 partitions: lost, because why; requested by User:u from ::1: "
                            "t-0..49 (a); t-50, t-51 (b)\n"));
}

TEST_CASE_METHOD(World, "Summaries keep the order of the events of a subject") {
    sink.emit({kChange, partition("b"), "offline"});
    sink.emit({kChange, partition("a"), "online"});
    sink.emit({kChange, partition("a"), "offline"});
    loop.run_until_idle();
    REQUIRE(short_line(recorder.recent().all().rbegin()->second) == "a-0: offline");
}

TEST_CASE_METHOD(World, "Noisy subjects are counted, and silence no other subject or kind") {
    for (int i = 0; i < 1000; ++i) {
        sink.emit({kChange, of_group(std::to_string(i % 10)), std::to_string(i)});
    }
    sink.emit({kChange, of_group("quiet"), "heard"});
    sink.emit({kOtherChange, of_group("0"), "heard"});
    loop.advance(RateLimit::kPeriod);
    REQUIRE(lines() == RateLimit::kLinesPerKind + 3);
    REQUIRE(log.text().contains("group quiet: heard"));
    REQUIRE(log.text().contains("group 0: heard"));
    REQUIRE(log.text().contains("group 9 (90 of them)"));
    REQUIRE(log.text().contains("has left out 900 "));
    sink.emit({kChange, of_group("0"), "in the next period"});
    loop.run_until_idle();
    REQUIRE(log.text().contains("in the next period"));
}

TEST_CASE_METHOD(World, "A loss that repeats for one group is summarized, and never left out") {
    for (int i = 0; i < 500; ++i) {
        sink.emit({kLoss, of_group("g", "t", 0), "dropped", std::to_string(i)});
        loop.advance(1ms);
    }
    loop.advance(Recorder::kSummaryInterval);
    REQUIRE(lines() <= 3);
    REQUIRE(kept(kLoss) == 500);
    REQUIRE(log.text().contains("(9); group g on t-0 (10)"));
}

TEST_CASE("A flood of events pushes only its own kind out of memory") {
    RecentEvents recent;
    recent.add(summary_of({kLoss, partition("t"), "lost"}));
    recent.add(summary_of({kOtherChange, partition("t"), "rare"}));
    Summary large = summary_of({kChange, of_group(std::string(30'000, 'g')), "flood"});
    for (int i = 0; i < 1000; ++i) {
        large.kind = i % 2 == 0 ? kChange : kRemoval;
        recent.add(large);
    }
    REQUIRE(recent.all().at(1).what == "lost");
    REQUIRE(recent.all().at(2).what == "rare");
    REQUIRE((recent.all().size() - 2) * large.bytes() <= 2 * RecentEvents::kBytesPerWeight);
    REQUIRE(recent.has_gap_after(2));
    REQUIRE_FALSE(recent.has_gap_after(1000));
}

TEST_CASE("The text of users stays in one line of bounded length") {
    REQUIRE(to_string(Event{kChange, of_group("a\nb"), "{}", "\xff"}) ==
            R"(group a\nb: {} (\xFF))");
    const std::string noise(30'000, '\1');
    REQUIRE(to_string(Event{kChange, of_group(noise), noise, noise, noise, {noise}}).size() < 5000);
}

TEST_CASE_METHOD(World, "A recorder logs what is waiting when it ends") {
    Recorder(loop).sink().emit({kChange, of_broker(1), "last words"});
    REQUIRE(log.text().contains("broker 1: last words"));
    loop.advance(RateLimit::kPeriod);
    REQUIRE(lines() == 1);
}

}  // namespace recorder_test
