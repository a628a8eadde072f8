#include "lib/jobs/turns.h"

#include <catch2/catch.hpp>

#include "tests/support/manual_loop.h"

namespace turns_test {

using namespace millrace;
using namespace millrace::jobs;

namespace {

using Callback = std::function<void(Status)>;

Job<int> work(Turns& turns, std::vector<Callback>& started, int number) {
    const Turns::Turn turn = CO_TRY(co_await turns.take());
    CO_TRY(co_await Future<>([&](const auto& done) { started.emplace_back(done); }));
    co_return number;
}

Job<> send(Pace& pace, std::int64_t rate, int& count) {
    for (; count < 5; ++count) {
        CO_TRY(co_await pace.admit(1000, rate));
    }
    co_return {};
}

}  // namespace

TEST_CASE("Jobs take turns in order, and one that fails or is destroyed gives its turn back") {
    millrace::testing::ManualLoop loop;
    Turns turns(loop, 1);
    std::vector<Callback> started;
    std::vector<int> results;
    const auto note = [&](const Result<int>& result) { results.push_back(result.value_or(-1)); };
    jobs::Jobs jobs;
    jobs::Jobs doomed;
    jobs.start(work(turns, started, 1), note);
    doomed.start(work(turns, started, 2), note);
    doomed.start(work(turns, started, 3), note);
    jobs.start(work(turns, started, 4), note);
    REQUIRE(started.size() == 1);
    started[0](fail(Errc::busy, "refused"));
    loop.run_until_idle();
    REQUIRE(started.size() == 2);
    doomed.clear();
    started[1]({});
    loop.run_until_idle();
    REQUIRE(started.size() == 3);
    started[2]({});
    REQUIRE(results == std::vector{-1, 4});
    REQUIRE(jobs.size() == 0);
}

TEST_CASE("Transfers keep to a rate, and never wait without one") {
    millrace::testing::ManualLoop loop;
    Pace pace(loop);
    jobs::Jobs jobs;
    int count = 0;
    jobs.start(send(pace, 1000, count), [](const Status&) {});
    REQUIRE(count == 1);
    loop.advance(1s);
    REQUIRE(count == 2);
    jobs.clear();
    jobs.start(send(pace, INT64_MAX, count), [](const Status&) {});
    REQUIRE(count == 5);
}

}  // namespace turns_test
