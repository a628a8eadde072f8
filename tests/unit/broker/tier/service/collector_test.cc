#include "broker/tier/service/collector.h"

#include "tests/support/manual_loop.h"

namespace millrace::broker::tier::collector_test {

Collector::Names segments(std::size_t count) {
    Collector::Names names;
    while (names.size() < count) {
        names.push_back({bucket::ObjectKind::segment, {}, std::ssize(names)});
    }
    return names;
}

struct Collecting {
    jobs::Job<> remove(Collector::Names names) {
        ++attempts;
        removed += answer ? names.size() : 0;
        co_return answer;
    }
    void pass(Duration time) {
        for (Duration passed{}; passed < time; passed += 250ms) {
            loop.advance(250ms);
        }
    }

    millrace::testing::ManualLoop loop;
    Status answer;
    std::size_t attempts = 0;
    std::size_t removed = 0;
    std::optional<bool> has_left_out;
    Collector collector{loop, 30s, std::bind_front(&Collecting::remove, this),
                        [this](bool left_out) { has_left_out = left_out; }};
};

TEST_CASE("An object waits for its delay although a sweep finds it, and can be withdrawn") {
    Collecting t;
    t.collector.add(segments(2), 60s);
    t.pass(1s);
    t.collector.add(segments(3), 0s);
    t.pass(58s);
    REQUIRE(t.removed == 1);
    const bool withdraws = GENERATE(false, true);
    if (withdraws) {
        t.collector.withdraw();
    }
    t.pass(2s);
    REQUIRE(t.removed == (withdraws ? 1U : 3U));
    REQUIRE(t.collector.is_empty());
}

TEST_CASE("Refused removals are repeated with pauses, and what does not fit is left to a sweep") {
    Collecting t;
    t.answer = fail(Errc::invalid_argument, "denied");
    t.collector.add(segments(Collector::kNamesMax + 1), 0s);
    t.pass(60s);
    REQUIRE(t.attempts < 10);
    REQUIRE(t.collector.problem() == "denied");
    t.answer = {};
    t.pass(31s);
    REQUIRE(t.removed == Collector::kNamesMax);
    REQUIRE(t.collector.problem().empty());
    REQUIRE(t.has_left_out == true);
}

}  // namespace millrace::broker::tier::collector_test
