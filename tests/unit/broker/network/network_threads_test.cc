#include "broker/network/network_threads.h"

#include <catch2/catch.hpp>

namespace millrace::broker::server::network_threads_test {

TEST_CASE("network threads are bounded by the processors") {
    REQUIRE(network_thread_count(3, false, 2) == 0);
    REQUIRE(network_thread_count(3, false, 3) == 2);
    REQUIRE(network_thread_count(3, false, 64) == 3);
    REQUIRE(network_thread_count(8, true, 2) == 2);
    REQUIRE(network_thread_count(8, true, 64) == 8);
}

}  // namespace millrace::broker::server::network_threads_test
