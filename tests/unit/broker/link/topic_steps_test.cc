#include <catch2/catch.hpp>

#include "broker/link/copy/drain_watch.h"
#include "broker/link/model/topic_status.h"

namespace millrace::broker::link::topic_steps_test {
namespace {

using mirror::MirrorRecord;
using mirror::Phase;
using mirror::StopCause;

// A topic of two partitions whose leaders have caught up.
struct Reported {
    TopicFacts facts() const {
        TopicFacts facts{
            .highest_epoch = local_epoch, .source_epoch = source_epoch, .now_millis = 5};
        for (const PartitionReport& report : reports) {
            facts.partitions.push_back({report.index, &report, report.high_watermark,
                                        report.source_end_offset, report.source_age_ms,
                                        report.lag_ms});
        }
        return facts;
    }
    void stop(StopCause cause, std::int64_t first, std::int64_t end) {
        reports[1].stop_cause = std::to_underlying(cause);
        reports[1].stop_first = first;
        reports[1].stop_end = end;
    }
    LinkStatus::Topic status(const TopicSurroundings& around) const {
        return topic_status("orders", record, facts(), around);
    }

    static PartitionReport caught_up(std::int32_t index) {
        return {.index = index,
                .high_watermark = 30,
                .is_done = true,
                .source_end_offset = 30,
                .source_age_ms = 10,
                .lag_ms = 10,
                .copied_end = 30,
                .copied_epoch = 4};
    }

    MirrorRecord record{.link = "old", .epoch_floor = 10'004};
    std::int32_t local_epoch = 10'006;
    std::int32_t source_epoch = 4;
    std::array<PartitionReport, 2> reports{caught_up(0), caught_up(1)};
};

TEST_CASE("The floor stays above the source's epochs and close below the local ones") {
    Reported topic;
    REQUIRE_FALSE(routine_step(topic.record, topic.facts()));
    topic.source_epoch = 6000;
    REQUIRE(routine_step(topic.record, topic.facts()).value().epoch_floor == 16'000);
    topic.local_epoch = 30'000;
    REQUIRE(routine_step(topic.record, topic.facts()).value().epoch_floor == 30'000);
}

TEST_CASE("A compacted log that its cut has emptied waits for all replicas") {
    Reported topic;
    topic.record.phase = Phase::rewinding;
    topic.record.rewinds = {{0, {30, 4}}, {1, {30, 4}}};
    topic.reports[1].high_watermark = 0;
    TopicFacts facts = topic.facts();
    facts.is_compacted = GENERATE(false, true);
    const MirrorRecord next = routine_step(topic.record, facts).value();
    REQUIRE(next.unconfirmed_cuts == (facts.is_compacted ? std::set{1} : std::set<int>{}));
}

TEST_CASE("A cut-over waits for every leader in each phase, and for the groups at its end") {
    Reported topic;
    topic.reports[1].source_end_offset = 44;
    topic.record = begin_cut_over(topic.record, topic.facts(), true).value();
    REQUIRE(topic.record.epoch_floor == 1'000'000);
    topic.reports[0].is_done = false;
    REQUIRE_FALSE(routine_step(topic.record, topic.facts()));
    topic.reports[0].is_done = true;
    topic.reports[0].open_transactions = {{9, 25}};
    topic.record = routine_step(topic.record, topic.facts()).value();
    REQUIRE(topic.record.phase == Phase::sealing);
    REQUIRE_FALSE(routine_step(topic.record, topic.facts()));
    topic.reports[1].copied_end = 28;
    REQUIRE(group_limits(topic.record, topic.facts()) ==
            std::map<std::int32_t, std::int64_t>{{0, 30}, {1, 28}});
    topic.record = after_group_limits(topic.record, topic.facts());
    REQUIRE(topic.record.cut_overs.at(0).aborted == std::vector<mirror::OpenTransaction>{{9, 25}});
    REQUIRE(topic.record.cut_overs.at(1) == mirror::CutOver{28, 4, 44, 10});
    REQUIRE_FALSE(begin_cut_over(topic.record, topic.facts(), true));

    const LinkRecord link;
    REQUIRE(topic.status({.link = link, .broker_behind = 2}).waiting_for ==
            "broker 2 to accept writes");
    REQUIRE(topic.status({.link = link}).state == "failed-over");
}

TEST_CASE("The open transactions of a partition that joins during the sealing are listed") {
    Reported topic;
    TopicFacts facts = topic.facts();
    facts.partitions[1] = {.index = 1, .has_leader = false};
    MirrorRecord record =
        routine_step(begin_cut_over(topic.record, facts, true).value(), facts).value();
    topic.reports[1].is_done = false;
    topic.reports[1].open_transactions = {{9, 25}};
    record = routine_step(record, topic.facts()).value();
    REQUIRE(record.cut_overs.at(1).aborted == std::vector<mirror::OpenTransaction>{{9, 25}});
    REQUIRE(record.cut_overs.at(1).offset == 30);
    REQUIRE_FALSE(routine_step(record, topic.facts()));

    topic.reports[1].copied_end = 35;  // a replica with a longer copy is elected
    topic.reports[1].open_transactions = {{9, 33}};
    record = routine_step(record, topic.facts()).value();
    REQUIRE(record.cut_overs.at(1).aborted == std::vector<mirror::OpenTransaction>{{9, 33}});
    REQUIRE(record.aborted_count == 1);
}

TEST_CASE("An attachment whose cut is called off stays stopped where the records differ") {
    Reported topic;
    Attachment found;
    found.partitions = {{0, {30, 30}}, {1, {7, 30}}};
    topic.reports[1].problem = "cannot change the log";
    MirrorRecord record = attached(topic.record, topic.facts(), found, true);
    record = after_group_limits(resume(record, topic.facts(), kafka::LinkRemedy::none).value(),
                                topic.facts());
    REQUIRE(record.stops ==
            std::map<std::int32_t, mirror::Stop>{{1, {StopCause::records_differ, 7}}});
    REQUIRE_FALSE(resume(record, topic.facts(), kafka::LinkRemedy::none));
}

TEST_CASE("Lost tombstones stop a topic that is detached and attached again") {
    Reported topic;
    topic.stop(StopCause::tombstones_lost, 20, 5000);
    MirrorRecord detached = begin_cut_over(topic.record, topic.facts(), true).value();
    detached.phase = Phase::promoted;
    Attachment found;
    found.before = std::make_shared<const MirrorRecord>(detached);
    REQUIRE(attached(topic.record, topic.facts(), found, true).stops.contains(1));
    found.is_reversal = true;
    REQUIRE(attached(topic.record, topic.facts(), found, true).stops.empty());
}

TEST_CASE("An attachment for the stop of one partition keeps the lost tombstones of another") {
    Reported topic;
    topic.record.stops = {{0, {StopCause::records_differ, 7}},
                          {1, {StopCause::tombstones_lost, 20}}};
    const Attachment found{.before = std::make_shared<const MirrorRecord>(topic.record)};
    const MirrorRecord next = attached({}, topic.facts(), found, true);
    REQUIRE((next.stops.size() == 1 && next.stops.contains(1)));
}

TEST_CASE("An attachment does not cut what a running mirror has copied since the comparison") {
    const Reported topic;
    const Attachment found{.before = std::make_shared<const MirrorRecord>(),
                           .partitions = {{0, {30, 30}}, {1, {7, 30}}}};
    REQUIRE(attached({}, topic.facts(), found, true).rewinds ==
            std::map<std::int32_t, mirror::Rewind>{{0, {INT64_MAX - 1}}, {1, {7}}});
}

TEST_CASE("A log that is cut below its cut-over is as old as its last common batch") {
    const Reported topic;
    Attachment found{
        .cut_overs = {{0, {20, 4}}}, .complete_at = 900, .partitions = {{0, {20, 30, 10, 100}}}};
    REQUIRE(attached({}, topic.facts(), found, true).behind_since == 900);
    found.partitions[0].common_end = 15;
    REQUIRE(attached({}, topic.facts(), found, true).behind_since == 100);
}

TEST_CASE("A partition without a leader, and groups without a coordinator, follow later") {
    using Limits = std::map<std::int32_t, std::int64_t>;
    const Reported topic;
    TopicFacts facts = topic.facts();
    facts.partitions[1] = {.index = 1, .has_leader = false};
    MirrorRecord record = begin_cut_over(topic.record, facts, true).value();
    record = routine_step(record, facts).value();
    REQUIRE(group_limits(record, facts) == Limits{{0, 30}});
    record = after_group_limits(record, facts);
    REQUIRE(record.released == std::set{0});
    facts.partitions[0].report = nullptr;
    REQUIRE_FALSE(routine_step(record, facts));

    facts.partitions[1] = topic.facts().partitions[1];
    facts.now_millis = 99;
    record = routine_step(record, facts).value();
    REQUIRE(group_limits(record, facts) == Limits{{1, 30}});
    record = after_group_limits(record, facts);
    REQUIRE((record.phase == Phase::promoted && record.promoted_at == 5));
    record.owes_limits = true;
    REQUIRE(group_limits(record, facts) == Limits{{0, 30}, {1, 30}});
    REQUIRE_FALSE(group_limits(after_group_limits(record, facts), facts));
}

TEST_CASE("Only the stops that the source could hide later are stored") {
    Reported topic;
    topic.stop(StopCause::topic_deleted, -1, -1);
    REQUIRE_FALSE(routine_step(topic.record, topic.facts()));
    topic.stop(StopCause::diverged, 20, 30);
    REQUIRE(routine_step(topic.record, topic.facts()).value().stops.at(1).first == 20);
}

TEST_CASE("A remedy applies only to its own cause, and the topic reopens in a new epoch") {
    Reported topic;
    topic.stop(StopCause::diverged, 20, 30);
    REQUIRE_FALSE(resume(topic.record, topic.facts(), kafka::LinkRemedy::skip_lost));
    REQUIRE_FALSE(resume(topic.record, topic.facts(), kafka::LinkRemedy::accept_gaps));
    REQUIRE(resume(topic.record, topic.facts(), kafka::LinkRemedy::none).value().rewinds.empty());
    topic.record = resume(topic.record, topic.facts(), kafka::LinkRemedy::set_aside_tail).value();
    REQUIRE(topic.record.rewinds == std::map<std::int32_t, mirror::Rewind>{{1, {20}}});
    REQUIRE_FALSE(group_limits(topic.record, topic.facts()));
    topic.record = routine_step(topic.record, topic.facts()).value();
    REQUIRE(topic.record.role() == log::MirrorRole::closed);
    REQUIRE(topic.record.epoch_floor == 10'007);
    REQUIRE(group_limits(topic.record, topic.facts()).value().size() == 1);
    REQUIRE(after_group_limits(topic.record, topic.facts()).phase == Phase::mirroring);
}

TEST_CASE("Only a remedy ends the stop for lost tombstones") {
    Reported topic;
    topic.stop(StopCause::tombstones_lost, 30, 90'000'000);
    REQUIRE_FALSE(resume(topic.record, topic.facts(), kafka::LinkRemedy::none));
    const NextRecord next = resume(topic.record, topic.facts(), kafka::LinkRemedy::accept_gaps);
    REQUIRE(next.value().stops.empty());
}

TEST_CASE("A partition whose tail was set aside waits until all its replicas are cut") {
    Reported topic;
    topic.stop(StopCause::diverged, 20, 30);
    topic.record = resume(topic.record, topic.facts(), kafka::LinkRemedy::set_aside_tail).value();
    topic.record = after_group_limits(topic.record, topic.facts());
    REQUIRE(mirror::decode_mirror(encode(topic.record)).value().unconfirmed_cuts == std::set{1});
    topic.stop(StopCause::none, -1, -1);
    topic.reports[1].copied_end = -1;
    REQUIRE_FALSE(routine_step(topic.record, topic.facts()));
    topic.reports[1].copied_end = 20;
    REQUIRE(routine_step(topic.record, topic.facts()).value().unconfirmed_cuts.empty());
}

TEST_CASE("A cut is repeated when a replica that has missed it becomes the leader") {
    Reported topic;
    topic.record.phase = Phase::rewinding;
    topic.record.rewinds = {{0, {10, 4}}, {1, {20, 4}}};
    topic.record = after_group_limits(topic.record, topic.facts());
    REQUIRE(mirror::decode_mirror(encode(topic.record)).value() == topic.record);
    REQUIRE_FALSE(routine_step(topic.record, topic.facts()));
    topic.stop(StopCause::cut_undone, -1, -1);
    NextRecord next = routine_step(topic.record, topic.facts());
    SECTION("at once") {}
    SECTION("during a promotion only on an order") {
        topic.record.phase = Phase::draining;
        REQUIRE_FALSE(routine_step(topic.record, topic.facts()));
        next = resume(topic.record, topic.facts(), kafka::LinkRemedy::none);
    }
    REQUIRE(next.value().phase == Phase::rewinding);
    REQUIRE(next.value().rewinds == std::map<std::int32_t, mirror::Rewind>{{1, {20, 4}}});
}

TEST_CASE("A later cut replaces an earlier one, and is forgotten when all replicas have made it") {
    Reported topic;
    topic.record.past_cuts = {{1, {5, 4}}};
    topic.stop(StopCause::diverged, 20, 30);
    topic.record = resume(topic.record, topic.facts(), kafka::LinkRemedy::set_aside_tail).value();
    REQUIRE(topic.record.past_cuts.empty());
    topic.record = after_group_limits(topic.record, topic.facts());
    REQUIRE(topic.record.past_cuts == std::map<std::int32_t, mirror::Rewind>{{1, {20}}});
    topic.stop(StopCause::none, -1, -1);
    REQUIRE(routine_step(topic.record, topic.facts()).value().past_cuts.empty());
}

TEST_CASE("An attachment cuts no log unless it may set a tail aside") {
    const Reported topic;
    const Attachment found{.is_reversal = true,
                           .cut_overs = {{0, {20, 4}}, {1, {20, 4}}},
                           .partitions = {{0, {20, 30, 10}}, {1, {15, 30, 15}}}};
    const MirrorRecord cutting = attached({}, topic.facts(), found, true);
    REQUIRE(cutting.rewinds == std::map<std::int32_t, mirror::Rewind>{{0, {20, 4}}, {1, {15}}});
    REQUIRE(cutting.unconfirmed_cuts == std::set{1});
    REQUIRE(attached({}, topic.facts(), found, false).rewinds.at(0) ==
            mirror::Rewind{INT64_MAX - 1});
}

TEST_CASE("An order to truncate is forgotten when the topic gets another source") {
    const Reported topic;
    Attachment found{
        .before = std::make_shared<const MirrorRecord>(MirrorRecord{.truncations = {{0, {5, 7}}}})};
    REQUIRE(attached({}, topic.facts(), found, false).truncations == found.before->truncations);
    found.source_id = {{std::byte{1}}};
    REQUIRE(attached({}, topic.facts(), found, false).truncations.empty());
}

TEST_CASE("The record of a compacted topic knows its age to a quarter of delete.retention.ms") {
    Reported topic;
    TopicFacts facts = topic.facts();
    facts.is_compacted = true;
    facts.delete_retention_ms = 40'000;
    facts.now_millis = 1010;
    topic.record = routine_step(topic.record, facts).value();
    REQUIRE(topic.record.behind_since == 1000);
    facts.now_millis += 10'000;
    REQUIRE_FALSE(routine_step(topic.record, facts));
    ++facts.now_millis;
    REQUIRE(routine_step(topic.record, facts).value().behind_since == 11'001);
}

TEST_CASE("Only a change of a log that fails can be called off") {
    Reported topic;
    topic.record.phase = Phase::rewinding;
    topic.record.rewinds = {{0, {10}}, {1, {20}}};
    REQUIRE_FALSE(resume(topic.record, topic.facts(), kafka::LinkRemedy::none));
    topic.reports[1].problem = "the disk has too little room";
    REQUIRE(resume(topic.record, topic.facts(), kafka::LinkRemedy::none).value().rewinds ==
            std::map<std::int32_t, mirror::Rewind>{{0, {10}}});
}

TEST_CASE("A restore of the coordinators does not make a promoted topic's records look copied") {
    Reported topic;
    topic.local_epoch = 30'000;
    TopicFacts unreported = topic.facts();
    unreported.partitions[1].report = nullptr;
    REQUIRE_FALSE(routine_step(topic.record, unreported));
    topic.stop(StopCause::own_records, -1, -1);
    topic.record = routine_step(topic.record, topic.facts()).value();
    REQUIRE(mirror::decode_mirror(encode(topic.record)).value() == topic.record);
    REQUIRE(topic.record.role() == log::MirrorRole::promoting);
    REQUIRE_FALSE(resume(topic.record, topic.facts(), kafka::LinkRemedy::none));
    REQUIRE(begin_cut_over(topic.record, topic.facts(), true).value().epoch_floor == 10'004);
}

TEST_CASE("The record notes that the link has seen an empty partition") {
    Reported topic;
    topic.reports[1].source_end_offset = topic.reports[1].high_watermark = 0;
    REQUIRE(routine_step(topic.record, topic.facts()).value().has_begun);
}

TEST_CASE("A lag is unknown while the source's end is old, or the link is paused or stopped") {
    Reported topic;
    LinkRecord link;
    topic.reports[0].source_end_offset = 37;
    REQUIRE(topic.status({.link = link}).lag_records == 7);
    const int accident = GENERATE(0, 1, 2, 3);
    link.is_paused = accident == 0;
    topic.reports[1].source_age_ms = accident == 1 ? 6000 : 10;
    topic.reports[1].problem = accident == 2 ? "no connection" : "";
    topic.stop(accident == 3 ? StopCause::range_lost : StopCause::none, 30, 50);
    REQUIRE(topic.status({.link = link}).lag_records == -1);
}

TEST_CASE("A promotion needs a quiet source, no open transaction and a whole copy") {
    const kafka::TopicPartition id{"orders", kafka::PartitionId(0)};
    DrainWatch watch;
    DrainWatch::Look look{{{id, 30}}, 1, {{id, 30}}, {{id, 30}}};
    const auto see = [&](Duration at) {
        return watch.see(look, Instant{at}, Instant{at}, 3s).value_or("nothing");
    };
    REQUIRE(see(0s) != "nothing");
    REQUIRE(see(2s) != "nothing");
    SECTION("all is well") {
        REQUIRE(see(3s) == "nothing");
    }
    SECTION("a record or a commit starts the quiet time again") {
        look = GENERATE_COPY(DrainWatch::Look{{{id, 31}}, 1, {{id, 31}}, {{id, 31}}},
                             DrainWatch::Look{{{id, 30}}, 2, {{id, 30}}, {{id, 30}}});
        REQUIRE_THAT(see(3s), Catch::Contains("at the source to stop"));
        REQUIRE(see(5s) != "nothing");
        REQUIRE(see(6s) == "nothing");
    }
    SECTION("a transaction is open") {
        look.stable[id] = 29;
        REQUIRE_THAT(see(9s), Catch::Contains("transaction"));
    }
    SECTION("the copy is behind") {
        look.copied[id] = 29;
        REQUIRE_THAT(see(9s), Catch::Contains("offset 29 of 30"));
    }
    SECTION("a look has failed") {
        watch.forget();
        REQUIRE(see(9s) != "nothing");
    }
}

}  // namespace
}  // namespace millrace::broker::link::topic_steps_test
