// What a replica does when its leader has lost records, and when its own disk hangs.
#include <catch2/catch.hpp>

#include "broker/replica/follower.h"
#include "broker/replica/hung_disks.h"
#include "lib/kafka/record.h"
#include "lib/kafka/record_batch.h"

namespace accidents_test {

using namespace millrace;
using namespace millrace::broker::replica;

TEST_CASE("committed records leave a follower only after an unclean election, and are set aside") {
    using enum TailVerdict;
    Tail tail{.first = 10, .high_watermark = 11, .end = 100, .last_epoch = 4};
    tail.is_in_sync = GENERATE(false, true);
    REQUIRE(judge_tail(tail, std::nullopt) == inquire);
    REQUIRE(judge_tail(tail, PastElections{}) == keep);
    REQUIRE(judge_tail(tail, PastElections{.unclean_epoch = 4}) == keep);
    REQUIRE(judge_tail(tail, PastElections{.unclean_epoch = 5}) == set_aside);
    REQUIRE(judge_tail(tail, PastElections{.allows_unclean = true}) == set_aside);
    REQUIRE(judge_tail(tail, PastElections{.may_be_forgotten = true}) == set_aside);
    tail.may_be_compacted = true;
    REQUIRE(judge_tail(tail, PastElections{}) == probe);
    REQUIRE(judge_tail(tail, PastElections{.unclean_epoch = 5}) == set_aside);
    tail.is_probed = true;
    REQUIRE(judge_tail(tail, PastElections{}) == set_aside);
    tail.is_held = true;
    REQUIRE(judge_tail(tail, PastElections{.unclean_epoch = 5}) == hold);
}

TEST_CASE("records above the high watermark are saved only if an election was unclean") {
    Tail tail{.first = 10, .high_watermark = 10, .end = 100, .last_epoch = 4};
    REQUIRE(judge_tail(tail, PastElections{.allows_unclean = true}) == TailVerdict::truncate);
    REQUIRE(judge_tail(tail, PastElections{.unclean_epoch = 5}) == TailVerdict::set_aside);
    tail.has_crashed = true;
    REQUIRE(judge_tail(tail, PastElections{.leader_epoch = 5}) == TailVerdict::truncate);
    REQUIRE(judge_tail(tail, PastElections{.leader_epoch = 6}) == TailVerdict::offer);
    tail.is_in_sync = true;
    REQUIRE(judge_tail(tail, std::nullopt) == TailVerdict::truncate);
}

TEST_CASE("committed records stay if the leader has only a gap in their place") {
    const auto probe = [](std::int64_t leaders_next, std::int64_t own_end) {
        kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(leaders_next)});
        builder.add({.timestamp = 1, .key = {}, .value = {}, .headers = {}});
        const Bytes batch = builder.build();
        Follower follower(1s);
        follower.probe({.end = 17, .leader_epoch_end = 22});
        return follower.answered({.diverging = {}, .high_watermark = 30, .records = batch},
                                 {.end = own_end, .same_epoch = {}, .high_watermark = 20}, {});
    };
    REQUIRE(std::holds_alternative<Follower::Append>(probe(20, 20)));
    REQUIRE(std::get<Follower::Cut>(probe(22, 21)).end == 20);
    REQUIRE(std::get<Follower::Cut>(probe(19, 20)).end == 17);
    REQUIRE(std::get<Follower::Cut>(probe(19, 20)).is_probed);
}

TEST_CASE("an empty log and a mirror follow their leader without an inquiry") {
    REQUIRE(judge_tail({.first = 9, .high_watermark = 9, .end = 9}, {}) == TailVerdict::truncate);
    REQUIRE(judge_tail({.high_watermark = 9, .end = 9, .is_mirror = true}, {}) ==
            TailVerdict::set_aside);
}

TEST_CASE(
    "a compacted log is copied again if compaction may have relied on what the leader lacks") {
    using enum TailVerdict;
    const Tail plain{.first = 50, .end = 100, .is_compacted = true};
    Tail tail = plain;
    REQUIRE(must_start_anew(tail, set_aside));
    REQUIRE_FALSE(must_start_anew(tail, truncate));
    REQUIRE_FALSE(must_start_anew(tail, offer));
    tail.compaction_reach = 51;
    REQUIRE(must_start_anew(tail, truncate));

    // After a crash, the high watermark does not show that the tail was committed.
    tail = plain;
    tail.is_mirror = GENERATE(false, true);
    tail.has_crashed = true;
    REQUIRE_FALSE(must_start_anew(tail, truncate));
    tail.has_missed_cut_over = true;
    REQUIRE(must_start_anew(tail, truncate));
    tail.is_in_sync = tail.is_compacted = GENERATE(false, true);
    REQUIRE_FALSE(must_start_anew(tail, set_aside));
}

TEST_CASE("an unfinished copy of a compacted log starts anew if a link may have cut the original") {
    Tail tail{.first = 50, .end = 50, .is_mirror = true, .compaction_reach = 51};
    REQUIRE_FALSE(must_start_anew(tail, TailVerdict::truncate));
    tail.has_missed_cut_over = true;
    REQUIRE(must_start_anew(tail, TailVerdict::truncate));
    tail.compaction_reach = 50;
    REQUIRE_FALSE(must_start_anew(tail, TailVerdict::truncate));
}

TEST_CASE("a disk hangs from the second check that finds old work until that work is done") {
    using enum DiskState;
    REQUIRE(next_disk_state(answering, 15s, 30s) == answering);
    REQUIRE(next_disk_state(answering, 90s, 30s) == slow);
    REQUIRE(next_disk_state(slow, 30s, 30s) == slow);
    REQUIRE(next_disk_state(slow, 31s, 30s) == hanging);
    REQUIRE(next_disk_state(hanging, 20s, 30s) == hanging);
    REQUIRE(next_disk_state(hanging, 0s, 30s) == answering);
}

}  // namespace accidents_test
