#include "lib/runtime/loop_monitor.h"

#include <string>
#include <vector>

#include "tests/unit/lib/runtime/turns.h"

namespace millrace::runtime::loop_monitor_test {

TEST_CASE("the longest turn is forgotten when it leaves the window") {
    LoopMonitor monitor;
    monitor.note_turn(Instant{100s}, 40ms);
    monitor.note_turn(Instant{100s}, 2ms);
    monitor.note_turn(Instant{104s}, 3ms);
    REQUIRE(monitor.longest_turn(Instant{105s}, 5) == 40ms);
    REQUIRE(monitor.longest_turn(Instant{106s}, 5) == 3ms);
    REQUIRE(monitor.longest_turn(Instant{160s}, 60) == 40ms);
    monitor.note_turn(Instant{161s}, 1ms);
    REQUIRE(monitor.longest_turn(Instant{161s}, 60) == 3ms);
    REQUIRE(monitor.longest_turn(Instant{300s}, 60) == 0ms);
}

TEST_CASE("only blocking calls in a turn of a serving loop are reported") {
    EpollLoop loop;
    std::vector<std::string> paths;
    loop.monitor().observe_blocking_calls(
        [&](std::string_view /*call*/, std::string_view path) { paths.emplace_back(path); });
    loop.post([&] {
        note_blocking_call("read", "starting");
        loop.monitor().forbid_blocking_calls(true);
        note_blocking_call("read", "serving");
        const LoopMonitor::Scope worker(nullptr);
        note_blocking_call("read", "on a worker");
    });
    loop.run_turn(0s);
    note_blocking_call("read", "between turns");
    REQUIRE(paths == std::vector<std::string>{"serving"});
    REQUIRE(loop.monitor().blocking_calls() == 1);
    REQUIRE(loop.monitor().longest_turn(loop.now(), 5) > 0s);
}

}  // namespace millrace::runtime::loop_monitor_test
