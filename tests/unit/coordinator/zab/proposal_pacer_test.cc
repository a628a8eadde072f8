#include "coordinator/zab/proposal_pacer.h"

namespace millrace::coordinator::zab::proposal_pacer_test {

constexpr Instant kStart{1s};

TEST_CASE("proposals do not wait behind a small batch") {
    ProposalPacer pacer(32);
    REQUIRE_FALSE(pacer.waits_until(kStart));
    pacer.sent(31, 31, kStart);
    REQUIRE_FALSE(pacer.waits_until(kStart));
}

TEST_CASE("proposals wait behind a large batch until the next commit") {
    ProposalPacer pacer(32);
    pacer.sent(32, 32, kStart);
    REQUIRE(pacer.waits_until(kStart + 1ms) == kStart + ProposalPacer::kWaitMax);
    pacer.committed();
    REQUIRE_FALSE(pacer.waits_until(kStart + 1ms));
}

TEST_CASE("a slow disk or a distant quorum holds proposals up only briefly") {
    ProposalPacer pacer(32);
    pacer.sent(100, 50, kStart);
    REQUIRE_FALSE(pacer.waits_until(kStart + ProposalPacer::kWaitMax));
    pacer.synced(50, kStart + 10us);  // of an earlier batch
    pacer.synced(100, kStart + 200us);
    REQUIRE(pacer.waits_until(kStart + 200us) == kStart + 800us);
    REQUIRE_FALSE(pacer.waits_until(kStart + 800us));
}

}  // namespace millrace::coordinator::zab::proposal_pacer_test
