// Weeks of a cluster under the real decisions, planner and executor. See ../README.md.
#include <CLI/CLI.hpp>

#include "tests/sim/balance/week.h"

int main(int argc, char** argv) try {
    using namespace millrace::rebalance::weeks;
    std::uint64_t first = 1;
    std::uint64_t seeds = 1;
    bool is_verbose = false;
    bool expects_all = false;
    CLI::App app("Simulates weeks of a cluster that balances, grows and scales itself.");
    app.add_option("--first,--seed", first, "The seed of the first week");
    app.add_option("--seeds", seeds, "The number of weeks");
    app.add_flag("--verbose", is_verbose, "Print the events and decisions");
    app.add_flag("--expect-all", expects_all, "Fail if a check never applies");
    CLI11_PARSE(app, argc, argv);
    return run_weeks(first, seeds, is_verbose, expects_all) ? 0 : 1;
} catch (...) {
    std::terminate();
}
