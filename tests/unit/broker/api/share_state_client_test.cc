// The limits of the requests that wait for a share coordinator.
#include "broker/drivers/share_state_client.h"

#include <catch2/catch.hpp>

#include "tests/support/lone_broker.h"

namespace share_state_client_test {

using namespace millrace;
using namespace millrace::broker;

namespace {

// The topic of the share coordinators does not exist, so every accepted request waits.
struct WithoutCoordinator : broker::testing::LoneBroker {
    api::ShareStateService local{loop, config.values(), *replicas, metadata};
    api::ShareStateClient client{{.runtime = runtime, .own_id = 1}, metadata, local, [] {}};
    int failed = 0;

    int count_refused(const std::string& group_id, int requests) {
        const int before = failed;
        for (int i = 0; i < requests; ++i) {
            client.submit({share_state::Operation::read, {group_id, {}, i}, {}},
                          [this](const share_state::Outcome&) { ++failed; });
        }
        disk.run_until_idle();
        return failed - before;
    }
};

}  // namespace

TEST_CASE_METHOD(WithoutCoordinator,
                 "Long group ids take bounded memory and leave room for others") {
    const std::string long_id(16 << 10, 'g');
    REQUIRE(count_refused(long_id, 1500) == 1500 - 1024);
    REQUIRE(count_refused("workers", 100) == 0);
    while (failed < 1600) {
        loop.advance(100ms);
    }
    REQUIRE(count_refused(long_id, 1025) == 1);
}

}  // namespace share_state_client_test
