#include <atomic>
#include <future>
#include <latch>

#include "lib/runtime/posix/thread_disk_pool.h"
#include "tests/unit/lib/runtime/turns.h"

namespace millrace::runtime::disk_pool_test {

TEST_CASE("work of one lane runs in order while another lane is held up") {
    EpollLoop loop;
    std::latch gate(1);
    std::vector<int> done;
    bool held_done = false;
    {
        ThreadDiskPool pool(loop, 2);
        const DiskLane held = pool.new_lane();
        const DiskLane free = pool.new_lane();
        pool.submit(held, [&] { gate.wait(); }, [&] { held_done = true; });
        std::vector<int> worked;
        for (int i = 0; i < 100; ++i) {
            pool.submit(
                free, [&worked, i] { worked.push_back(i); }, [&done, i] { done.push_back(i); });
        }
        run_until(loop, [&] { return done.size() == 100; });
        REQUIRE(std::ranges::is_sorted(worked));
        REQUIRE(std::ranges::is_sorted(done));
        REQUIRE_FALSE(held_done);
        gate.count_down();
        run_until(loop, [&] { return held_done; });
    }
}

TEST_CASE("one thread serves all lanes in turn") {
    EpollLoop loop;
    ThreadDiskPool pool(loop, 1);
    std::latch gate(1);
    std::string order;
    const DiskLane a = pool.new_lane();
    const DiskLane b = pool.new_lane();
    int finished = 0;
    pool.submit(
        a,
        [&] {
            gate.wait();
            order += 'a';
        },
        [&] { finished += 1; });
    pool.submit(a, [&] { order += 'A'; }, [&] { finished += 1; });
    pool.submit(b, [&] { order += 'b'; }, [&] { finished += 1; });
    gate.count_down();
    run_until(loop, [&] { return finished == 3; });
    REQUIRE(order == "abA");
}

TEST_CASE("a group whose threads all hang holds up no other group") {
    EpollLoop loop;
    std::latch gate(1);
    std::atomic<int> hanging = 0;
    ThreadDiskPool pool(loop, 1);
    const ThreadGroup hung = pool.new_group("hung", 3);
    const ThreadGroup healthy = pool.new_group("healthy", 1);
    int released = 0;
    for (int i = 0; i < 5; ++i) {
        const auto hang = [&] {
            hanging += 1;
            loop.post([] {});
            gate.wait();
        };
        pool.submit_to(hung, hang, [&] { released += 1; });
    }
    run_until(loop, [&] { return hanging == 3; });
    int served = 0;
    pool.submit_to(healthy, [] {}, [&] { served += 1; });
    pool.submit(pool.new_lane_in(healthy), [] {}, [&] { served += 1; });
    pool.submit(pool.new_lane(), [] {}, [&] { served += 1; });
    run_until(loop, [&] { return served == 3; });
    REQUIRE(hanging == 3);
    gate.count_down();
    run_until(loop, [&] { return released == 5; });
}

TEST_CASE("work that is started at once does not wait for the end of the turn") {
    EpollLoop loop;
    std::promise<void> ran;
    ThreadDiskPool pool(loop, 1);
    const ThreadGroup group = pool.new_group("urgent", 1);
    pool.submit_to(group, [&] { ran.set_value(); }, nullptr);
    pool.start_now(group);
    REQUIRE(ran.get_future().wait_for(20s) == std::future_status::ready);
}

TEST_CASE("work submitted by other threads is neither lost nor left waiting") {
    constexpr int kPieces = 5000;
    EpollLoop loop;
    ThreadDiskPool pool(loop, 2);
    const ThreadGroup group = pool.new_group("second", 4);
    int finished = 0;
    for (int i = 0; i < kPieces; ++i) {
        const auto pass_on = [&] { pool.submit_to(group, [] {}, [&] { finished += 1; }); };
        pool.submit_to(ThreadGroup::shared, pass_on, nullptr);
    }
    run_until(loop, [&] { return finished == kPieces; });
}

TEST_CASE("a pool finishes what was submitted before it goes") {
    EpollLoop loop;
    int worked = 0;
    {
        ThreadDiskPool pool(loop, 1);
        const DiskLane lane = pool.new_lane();
        for (int i = 0; i < 50; ++i) {
            pool.submit(lane, [&] { worked += 1; }, [] {});
        }
    }
    REQUIRE(worked == 50);
}

}  // namespace millrace::runtime::disk_pool_test
