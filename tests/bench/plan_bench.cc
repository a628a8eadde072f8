// A rebalance plan for 100 brokers and 200,000 replicas. The memory includes the snapshot.
// Prints a line for each figure: its name, a tab, the number.
#include <fmt/format.h>

#include <fstream>

#include "lib/base/check.h"
#include "lib/runtime/processors.h"
#include "tests/support/skewed_cluster.h"

namespace millrace::rebalance {
namespace {

// With hot keys, the goals cannot be met, so that every search runs to its end.
Snapshot large_cluster(bool has_hot_keys) {
    Snapshot snapshot = testing::skewed_cluster(
        {.brokers = 100, .partitions = 66'667, .factor = 3, .racks = 3, .spread = 10'000}, 1);
    for (auto& [id, broker] : snapshot.brokers) {
        broker.spaces = {{.free_bytes = (20 + id % 2 * 4) * 1'000'000'000'000}};
    }
    Random random(2);
    for (auto& [name, partition] : snapshot.partitions) {
        partition.requests = static_cast<double>(random.below(40));
        if (has_hot_keys && random.below(10'000) == 0) {
            partition.bytes_in = 10'000'000'000;
        }
        for (const std::int32_t id : partition.replicas) {
            partition.log_bytes[id] = partition.bytes;
            snapshot.brokers[id].spaces.front().log_bytes += partition.bytes;
            snapshot.brokers[id].spaces.front().free_bytes -= partition.bytes;
        }
    }
    return snapshot;
}

Plan timed_plan(std::string_view name, const Snapshot& snapshot) {
    const Duration before = runtime::thread_cpu_time();
    Plan made = plan(snapshot, Mode::full, {}).value_or(Plan());
    fmt::print("{}\t{:.2f}\n", name,
               std::chrono::duration<double>(runtime::thread_cpu_time() - before).count());
    return made;
}

// getrusage() cannot be used, because its peak includes that of the process which started this one.
std::uint64_t peak_resident_mebibytes() {
    std::ifstream status("/proc/self/status");
    std::string word;
    while (status >> word && word != "VmHWM:") {
    }
    std::uint64_t kibibytes = 0;
    status >> kibibytes;
    CHECK(kibibytes > 0);
    return kibibytes / 1024;
}

void measure() {
    timed_plan("plan with hot keys, CPU s", large_cluster(true));
    Snapshot snapshot = large_cluster(false);
    const Plan first = timed_plan("plan, CPU s", snapshot);
    const Plan second =
        timed_plan("second plan, CPU s", testing::carried_out(std::move(snapshot), first));
    fmt::print("moves\t{}\nmoves of the second plan\t{}\n", first.moves.size(),
               second.moves.size());
    fmt::print("busiest broker to the mean\t{:.3f}\n",
               testing::busiest_to_mean(first.brokers_after));
    fmt::print("peak RSS MiB\t{}\n", peak_resident_mebibytes());
}

}  // namespace
}  // namespace millrace::rebalance

int main() {
    millrace::rebalance::measure();
}
