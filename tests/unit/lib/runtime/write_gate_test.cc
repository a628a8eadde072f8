#include "lib/runtime/posix/write_gate.h"

#include <catch2/catch.hpp>

#include "lib/runtime/parallel_for.h"

namespace write_gate_test {

using namespace millrace;

TEST_CASE("A reader gives up on a write that hangs, and returns after it") {
    runtime::WriteGate gate;
    for (int round = 0; round < 2; ++round) {
        gate.lock();
        REQUIRE_FALSE(gate.begin_read());
        gate.unlock();
        REQUIRE(gate.begin_read());
        REQUIRE(gate.begin_read());
        gate.end_read();
        gate.end_read();
    }
}

TEST_CASE("No read overlaps a write") {
    runtime::WriteGate gate;
    std::vector<std::size_t> content(10'000);
    const auto work = [&](std::size_t index, std::size_t /*thread*/) -> Status {
        bool is_whole = true;
        if (index % 2 == 0) {
            const std::lock_guard writing(gate);
            std::ranges::fill(content, index);
        } else if (gate.begin_read()) {
            is_whole = content.front() == content.back();
            gate.end_read();
        }
        return is_whole ? Status{} : fail(Errc::conflict, "a write was seen in part");
    };
    REQUIRE(runtime::parallel_for(1000, 4, work, [](std::size_t /*done*/) {}));
}

}  // namespace write_gate_test
