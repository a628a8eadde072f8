#include <catch2/catch.hpp>

#include "broker/link/partition/copy_progress.h"
#include "tests/unit/broker/link/partition/batches.h"

namespace millrace::broker::mirror::copy_test {
namespace {

// A copy with the offsets 0 to 9 in epoch 2, and 10 to 14 in epoch 4.
struct Copied {
    Copied() { take(joined({batch_at(0, 10, 2), batch_at(10, 5, 4)})); }

    OwnLog own() const { return {start, end, epochs}; }
    Copy::Step take(const Bytes& records, std::int64_t high_watermark = 100) {
        const Copy::Step step =
            copy.answered({.high_watermark = high_watermark, .records = records}, own(), rules);
        const auto* append = std::get_if<Copy::Append>(&step);
        for (BytesView rest = append != nullptr ? append->records : BytesView(); !rest.empty();) {
            const auto header = log::parse_batch_header(rest).value();
            epochs.assign(header.leader_epoch, header.base_offset);
            end = header.next_offset();
            rest = rest.subspan(header.size);
        }
        return step;
    }

    Copy copy;
    Copy::Rules rules{.epoch_floor = 10'000};
    log::LeaderEpochs epochs;
    std::int64_t start = 0;
    std::int64_t end = 0;
};

std::string problem_of(const Copy::Step& step) {
    return std::get<Copy::Wait>(step).problem;
}

TEST_CASE("Whole batches are copied, and a cut one is left for the next answer") {
    Copied mirror;
    REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{15, 4});
    Bytes records = joined({batch_at(15, 2, 4), batch_at(17, 3, 5)});
    records.resize(records.size() - GENERATE(1U, 40U, 80U));
    mirror.take(records);
    REQUIRE(mirror.end == 17);
}

TEST_CASE("A bad batch is reported when it comes first, and nothing behind it is copied") {
    Bytes damaged = batch_at(17, 3, 4);
    damaged.back() ^= std::byte{1};
    const auto [bad, problem] = GENERATE_COPY(
        table<Bytes, std::string>({{damaged, "wrong checksum"},
                                   {batch_at(16, 3, 4), "the offsets 16 to 18, where 17 to 99"},
                                   {batch_at(99, 3, 4), "the offsets 99 to 101"},
                                   {batch_at(17, 3, 10'000), "leader epoch 10000"},
                                   {Bytes(100, std::byte{0xff}), "damaged or cut"}}));
    Copied mirror;
    mirror.take(joined({batch_at(15, 2, 4), bad, batch_at(20, 1, 4)}));
    REQUIRE(mirror.end == 17);
    REQUIRE_THAT(problem_of(mirror.take(joined({bad, batch_at(20, 1, 4)}))),
                 Catch::Contains(problem));
    REQUIRE(mirror.end == 17);
}

TEST_CASE("An epoch that goes back stops the copy when it comes a second time") {
    Copied mirror;
    REQUIRE(problem_of(mirror.take(batch_at(15, 1, 3))).empty());
    REQUIRE(std::get<Stop>(mirror.take(batch_at(15, 1, 3))) ==
            Stop{StopCause::epoch_went_back, 3, 4});
}

TEST_CASE("A divergence stops the copy where both logs part") {
    Copied mirror;
    const auto [epoch, end, common] = GENERATE(
        table<std::int32_t, std::int64_t, std::int64_t>({{4, 12, 12}, {3, 30, 10}, {2, 7, 7}}));
    const auto step = mirror.copy.answered({.diverging = {epoch, end}}, mirror.own(), mirror.rules);
    REQUIRE(std::get<Stop>(step) == Stop{StopCause::diverged, common, 15});
}

TEST_CASE("Records that a diverged source has deleted do not count as common") {
    Copied mirror;
    const Stop whole{StopCause::diverged, 0, 15};
    const auto stop_for = [&](const Copy::Response& answer) {
        return std::get<Stop>(mirror.copy.answered(answer, mirror.own(), mirror.rules));
    };
    REQUIRE(stop_for({.diverging = {4, 12}, .log_start = 11}).first == 12);
    REQUIRE(stop_for({.diverging = {4, 12}, .log_start = 12}) == whole);
    REQUIRE(std::get<Stop>(mirror.copy.range_known(12, 12, mirror.own())) == whole);
    mirror.copy.reconnected();
    const Bytes other = batch_at(10, 5, 5);
    REQUIRE(stop_for({.high_watermark = 20, .records = other, .log_start = 10}) == whole);
}

TEST_CASE("Only an equal batch refutes a divergence that was found before") {
    Copied mirror;
    mirror.copy.reconnected();
    mirror.copy.doubt_from(12);
    SECTION("the source has the batch again") {
        mirror.take(batch_at(10, 5, 4));
        REQUIRE(mirror.copy.is_verified(mirror.own()));
    }
    SECTION("the source has deleted or compacted it") {
        const bool is_deleted = GENERATE(true, false);
        is_deleted ? mirror.copy.range_known(15, 20, mirror.own())
                   : mirror.take(batch_at(15, 1, 4));
        REQUIRE_FALSE(mirror.copy.is_verified(mirror.own()));
        REQUIRE(std::get<Stop>(mirror.take(batch_at(15, 1, 4))) ==
                Stop{StopCause::diverged, 12, 15});
    }
}

TEST_CASE("After a new connection the last batch is fetched again and compared") {
    Copied mirror;
    mirror.copy.reconnected();
    REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{14, 4});
    SECTION("the same batch is passed over") {
        mirror.take(joined({batch_at(10, 5, 4), batch_at(15, 1, 4)}));
        REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{16, 4});
    }
    SECTION("a compacted form of it is the same") {
        mirror.take(batch_at(10, 1, 4, {.last_offset = kafka::Offset(14)}));
        REQUIRE(mirror.copy.is_verified(mirror.own()));
    }
    SECTION("other records at the same offsets and epoch stop the copy") {
        const auto step = mirror.take(joined({batch_at(10, 5, 4, {}, "w"), batch_at(15, 1, 4)}));
        REQUIRE(std::get<Stop>(step) == Stop{StopCause::records_differ, 10});
    }
    SECTION("a source that has compacted it away is asked where its epoch ends") {
        mirror.take(batch_at(15, 1, 5));
        REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{15, 4});
    }
    SECTION("an empty answer proves nothing") {
        mirror.take({});
        REQUIRE_FALSE(mirror.copy.is_verified(mirror.own()));
    }
    SECTION("a source that has deleted it is believed") {
        mirror.copy.range_known(15, 20, mirror.own());
        REQUIRE(mirror.copy.position(mirror.own()).offset == 15);
    }
}

TEST_CASE("A source that does not serve the last batch is asked at the end of the copy") {
    Copied mirror;
    mirror.copy.reconnected();
    mirror.take({}, 14);
    REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{15, 4});
    SECTION("it has lost the last offset") {
        const auto step = mirror.copy.answered({.diverging = {4, 14}}, mirror.own(), mirror.rules);
        REQUIRE(std::get<Stop>(step) == Stop{StopCause::diverged, 14, 15});
    }
    SECTION("its high watermark was behind, and the last batch is still compared") {
        mirror.take({}, 14);
        REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{15, 4});
        mirror.take(batch_at(15, 1, 4));
        REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{14, 4});
        mirror.take(joined({batch_at(10, 5, 4), batch_at(15, 1, 4)}));
        REQUIRE(mirror.copy.position(mirror.own()) == Copy::Position{16, 4});
    }
}

TEST_CASE("Removed offsets stop a copy only if it is overdue") {
    Copied mirror;
    const Bytes compacted =
        GENERATE(batch_at(20, 1, 4), batch_at(15, 1, 4, {.last_offset = kafka::Offset(20)}));
    mirror.rules.overdue_ms = 5000;
    REQUIRE(std::get<Stop>(mirror.take(compacted)) == Stop{StopCause::tombstones_lost, 15, 5000});
    mirror.rules.overdue_ms.reset();
    mirror.take(compacted);
    REQUIRE(mirror.end == 21);
}

TEST_CASE("Only a new log follows a source whose range has left it") {
    Copied mirror;
    REQUIRE(std::get<Stop>(mirror.copy.range_known(40, 50, mirror.own())) ==
            Stop{StopCause::range_lost, 15, 40});
    REQUIRE(std::get<Stop>(mirror.copy.range_known(0, 3, mirror.own())) ==
            Stop{StopCause::diverged, 3, 15});
    mirror.start = 15;
    REQUIRE(std::holds_alternative<Stop>(mirror.copy.range_known(40, 50, mirror.own())));
    const log::LeaderEpochs none;
    REQUIRE(std::get<Copy::StartAt>(Copy().range_known(40, 50, {0, 0, none})).offset == 40);
    // A restart forgets the epochs of an empty log.
    REQUIRE(std::get<Stop>(Copy().range_known(40, 50, {15, 15, none})).first == 15);
    REQUIRE(std::get<Stop>(Copy().range_known(40, 50, {0, 0, none, true})).first == 0);
}

TEST_CASE("A tail that has come back is told from what was copied behind the cut") {
    Copied mirror;
    MirrorRecord record;
    const auto is_undone = [&] { return is_cut_undone(record, 0, mirror.own()); };
    REQUIRE_FALSE(is_undone());
    const auto [cut, has_tail] = GENERATE(table<Rewind, bool>(
        {{{12, 4}, true}, {{40, 2}, true}, {{0, -1}, true}, {{15, 4}, false}, {{40, 7}, false}}));
    record.past_cuts[0] = cut;
    REQUIRE(is_undone() == has_tail);
    mirror.rules.epoch_floor = 30'000;
    mirror.take(batch_at(40, 1, 20'004));
    REQUIRE_FALSE(is_undone());
    record.unconfirmed_cuts = {0};
    REQUIRE(is_undone());
    mirror.start = mirror.end;
    REQUIRE_FALSE(is_undone());
}

TEST_CASE("An empty log begins with the batch in which its start lies") {
    const log::LeaderEpochs none;
    const Bytes batch = batch_at(38, 5, 1);
    const auto step =
        Copy().answered({.high_watermark = 43, .records = batch}, {40, 40, none}, {10'000, 1});
    REQUIRE(std::get<Copy::Append>(step).restart_at == 38);
    REQUIRE(std::get<Copy::Append>(step).records.size() == batch.size());
}

Moment at(std::int64_t millis, std::int64_t wall_jump = 0) {
    return {Instant{std::chrono::milliseconds(millis)}, WallTime{millis + wall_jump}};
}

TEST_CASE("The lag counts from the last time at which the copy had all that the source had") {
    CopyProgress progress(at(1000), false);
    progress.heard(50, at(2000), 0);
    progress.heard(80, at(3000), 0);
    REQUIRE(progress.complete_at().wall.millis == 1000);
    progress.committed(60);
    REQUIRE(progress.complete_at().wall.millis == 2000);
    REQUIRE(progress.overdue_ms(500, at(3000)) == 1000);
    progress.committed(80);
    progress.heard(80, at(9000), 80);
    REQUIRE(progress.complete_at().wall.millis == 9000);
    REQUIRE_FALSE(progress.overdue_ms(500, at(9400)));
}

TEST_CASE("A first copy has ten minutes unless it is interrupted") {
    CopyProgress progress(at(0), true);
    REQUIRE_FALSE(progress.overdue_ms(100, at(600'000)));
    REQUIRE(progress.overdue_ms(100, at(600'001)));
    progress.interrupted();
    REQUIRE(progress.overdue_ms(100, at(101)));
}

TEST_CASE("The leader runs ahead of its followers by one large answer at most") {
    CopyProgress progress(at(0), true);
    progress.appended(8 << 20, 100);
    REQUIRE(progress.may_fetch(0));
    progress.appended(8 << 20, 200);
    REQUIRE_FALSE(progress.may_fetch(99));
    REQUIRE(progress.may_fetch(100));
}

TEST_CASE("Neither clock hides a lag") {
    constexpr std::int64_t kHour = 3'600'000;
    CopyProgress progress(at(kHour), false);
    progress.heard(10, at(kHour), 10);
    SECTION("the wall clock is set back, and the source answers again") {
        progress.heard(10, at(kHour + 500, -kHour), 10);
        REQUIRE(progress.overdue_ms(5000, at(kHour + 10'500, -kHour)) == 10'000);
    }
    SECTION("it is set back while the source is silent") {
        const Moment now = at(kHour + 10'000, -kHour);
        REQUIRE(progress.overdue_ms(5000, now) == 10'000);
        REQUIRE(now.millis_since(progress.heard_at()) == 10'000);
    }
    SECTION("the machine is suspended") {
        REQUIRE(progress.overdue_ms(5000, at(kHour, kHour)) == kHour);
    }
}

}  // namespace
}  // namespace millrace::broker::mirror::copy_test
