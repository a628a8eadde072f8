#include "cli/kafka/link/copy_back.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "cli/kafka/link/copy_back_groups.h"
#include "lib/kafka/link_positions.h"
#include "lib/kafka/record.h"

namespace millrace::cli::copy_back_test {
namespace {

using Catch::Contains;

constexpr CutOver kCut{.offset = 10, .epoch = 4, .id_base = 1LL << 62};

// Each record's timestamp is 1000 more than its offset.
Bytes batch_at(const std::vector<std::int64_t>& offsets, kafka::BatchOptions options = {},
               const std::string& value = "v") {
    options.base_offset = kafka::Offset(offsets.front());
    kafka::RecordBatchBuilder builder(options);
    for (const std::int64_t offset : offsets) {
        builder.add_at({.offset = offset, .timestamp = 1000 + offset, .value = as_bytes(value)});
    }
    return builder.build();
}

kafka::BatchOptions in_transaction(std::int64_t producer) {
    return {.partition_leader_epoch = kafka::LeaderEpoch(10'004),
            .producer_id = kafka::ProducerId(producer),
            .transactional = true};
}

Bytes placed(Bytes batch, std::int64_t offset) {
    for (std::size_t i = 0; i < sizeof offset; ++i) {
        batch[i] = static_cast<std::byte>(offset >> (56 - 8 * i));
    }
    return batch;
}

Bytes marker_at(std::int64_t offset, std::int64_t producer, bool commits) {
    return placed(
        kafka::end_transaction_batch({kafka::ProducerId(producer), kafka::ProducerEpoch(0),
                                      kafka::CoordinatorEpoch(0), commits}),
        offset);
}

struct StoredLog {
    Bytes batches;
    std::vector<FetchedLog::Aborted> aborted;

    operator FetchedLog() const { return {batches, aborted}; }
};

StoredLog log_of(const std::vector<Bytes>& batches, std::vector<FetchedLog::Aborted> aborted = {}) {
    StoredLog log{.aborted = std::move(aborted)};
    for (const Bytes& batch : batches) {
        log.batches.insert(log.batches.end(), batch.begin(), batch.end());
    }
    return log;
}

// Such as "fill 10+1, put 11+2". It checks that each batch is one that Produce takes, and that each
// record would get the offset that it has here.
std::string outline(const std::vector<CopyStep>& steps) {
    std::string out;
    for (const CopyStep& step : steps) {
        out += fmt::format("{}{} {}+{}", out.empty() ? "" : ", ",
                           step.batch.empty() ? "fill" : "put", step.offset, step.count);
        if (step.batch.empty()) {
            continue;
        }
        const auto batch = kafka::BatchView::parse(step.batch).value();
        REQUIRE(batch.checksum_holds());
        REQUIRE_FALSE(batch.is_transactional());
        REQUIRE(batch.partition_leader_epoch() == kafka::kNoLeaderEpoch);
        REQUIRE(batch.timestamp_type() == kafka::TimestampType::create_time);
        REQUIRE(batch.record_count() == step.count);
        auto reader = kafka::RecordReader::open(batch, 1 << 20).value();
        for (std::int64_t i = 0; reader.next(); ++i) {
            REQUIRE(reader.record().offset == i);
            REQUIRE(reader.record().timestamp == 1000 + step.offset + i);
        }
    }
    return out;
}

std::vector<CopyStep> steps_for(const FetchedLog& log, std::int64_t from, std::int64_t end) {
    CopyPosition position{from};
    return plan_copy(kCut, position, log, end).value();
}

std::string refusal_of(const SourceTail& tail) {
    const auto position = resume_position(kCut, tail);
    return position ? "accepted" : position.error().message;
}

StoredLog with_transactions() {
    return log_of(
        {batch_at({10}, {.control = true}), batch_at({11, 12}, in_transaction(1)),
         batch_at({13}, in_transaction(2)), batch_at({14}), marker_at(15, 1, false),
         marker_at(16, 2, true), batch_at({17}, in_transaction(1)), marker_at(18, 1, true)},
        {{1, 11}});
}

TEST_CASE("Copying back keeps committed records and fills all other offsets") {
    const StoredLog log = with_transactions();
    REQUIRE(outline(steps_for(log, 10, 19)) ==
            "fill 10+3, put 13+2, fill 15+2, put 17+1, fill 18+1");
    REQUIRE(outline(steps_for(log, 12, 15)) == "fill 12+1, put 13+2");
    REQUIRE(outline(steps_for(log, 14, 15)) == "put 14+1");
}

TEST_CASE("Copying back splits a compacted batch at its gaps") {
    const std::string value(GENERATE(1U, 5000U), 'x');
    const Bytes batch = batch_at({12, 13, 16}, {.last_offset = kafka::Offset(18)}, value);
    REQUIRE(outline(steps_for(log_of({batch}), 10, 30)) ==
            "fill 10+2, put 12+2, fill 14+2, put 16+1, fill 17+2");
}

TEST_CASE("Copying back keeps the bytes of a large batch, and the codec of small ones") {
    const Bytes large = batch_at({10, 11}, in_transaction(1), std::string(5000, 'x'));
    const StoredLog log = log_of({large, batch_at({12}, {.codec = kafka::Codec::zstd}),
                                  batch_at({13}, {.codec = kafka::Codec::zstd}),
                                  batch_at({14}, {.log_append_time = 1014})});
    const auto steps = steps_for(log, 10, 15);
    REQUIRE(outline(steps) == "put 10+2, put 12+2, put 14+1");
    REQUIRE(as_text(kafka::BatchView::parse(steps[0].batch)->records()) ==
            as_text(kafka::BatchView::parse(large)->records()));
    REQUIRE(kafka::BatchView::parse(steps[1].batch)->codec() == kafka::Codec::zstd);
    REQUIRE(outline(steps_for(log, 11, 12)) == "put 11+1");
}

TEST_CASE("Copying back leaves a cut batch for the next fetch, and refuses a damaged one") {
    StoredLog log = log_of({batch_at({10}), batch_at({11})});
    log.batches.pop_back();
    REQUIRE(outline(steps_for(log, 10, 12)) == "put 10+1");
    log.batches[kafka::kBatchHeaderSize + 1] ^= std::byte{1};
    CopyPosition position{10};
    REQUIRE(plan_copy(kCut, position, log, 12).error().code == Errc::malformed);
}

TEST_CASE("A gap is filled in bounded requests, up to a limit") {
    CopyPosition position{10};
    REQUIRE(outline(plan_gap(position, 2015).value()) ==
            "fill 10+1000, fill 1010+1000, fill 2010+5");
    REQUIRE(plan_gap(position, 2016 + kGapMax).error().code == Errc::too_large);
}

TEST_CASE("Copying back resumes after each of its own steps, but not after a shifted one") {
    for (const CopyStep& step : steps_for(with_transactions(), 10, 19)) {
        const std::int64_t end = step.offset + step.count;
        const auto tail_shifted_by = [&](std::int64_t shift) {
            return SourceTail{end + shift, 4, 10,
                              step.batch.empty()
                                  ? marker_at(end - 1 + shift, kCut.id_base + end - 1, false)
                                  : placed(step.batch, step.offset + shift)};
        };
        REQUIRE(resume_position(kCut, tail_shifted_by(0))->offset == end);
        REQUIRE_THAT(refusal_of(tail_shifted_by(1)), Contains("another producer"));
    }
}

TEST_CASE("A resumed copy sends the same sequence numbers, so that the source drops a duplicate") {
    const std::string value(5000, 'x');
    const StoredLog log = log_of({batch_at({10, 11}, {}, value), batch_at({12}, {}, value)});
    const auto steps = steps_for(log, 10, 13);
    CopyPosition position = resume_position(kCut, {12, 4, 12, placed(steps[0].batch, 10)}).value();
    REQUIRE(as_text(plan_copy(kCut, position, log, 13)->front().batch) == as_text(steps[1].batch));
}

TEST_CASE("A source that has changed since the cut-over is refused") {
    REQUIRE(resume_position(kCut, {10, 4, 10})->offset == 10);
    REQUIRE(resume_position({}, {})->offset == 0);
    REQUIRE_THAT(refusal_of({9, 4, 9}), Contains("lost records"));
    REQUIRE_THAT(refusal_of({10, 4, 8}), Contains("leader epoch 4"));
    REQUIRE_THAT(refusal_of({10, 3, 10}), Contains("leader epoch 4"));
    REQUIRE_THAT(refusal_of({11, 4, 11, batch_at({10})}), Contains("another producer"));
    REQUIRE_THAT(refusal_of({11, 4, 11, marker_at(10, 7, false)}), Contains("another producer"));
    REQUIRE_THAT(refusal_of({11, 4, 11, marker_at(10, kCut.id_base + 5000, false)}),
                 Contains("another producer"));
    REQUIRE_THAT(refusal_of({11, 4, 11}), Contains("are deleted"));
}

TEST_CASE("Only promoted topics go back, and only to the topic that they came from") {
    const kafka::Uuid id{{std::byte{1}}};
    LinkView link{.name = "old", .source_cluster_id = "abc"};
    link.topics = {{.name = "a", .source_topic_id = id, .state = "promoted"},
                   {.name = "b", .state = "mirroring"}};
    link.topics[0].partitions = {{.cut_over_offset = 10, .cut_over_epoch = 4}};
    kafka::MetadataResponse here{.cluster_id = "abc"};
    here.topics = {{.name = "a", .topic_id = id, .partitions = {{}, {}}}};
    kafka::MetadataResponse source = here;
    const auto refusal = [&](const std::string& pattern = "") {
        const auto found = returning_partitions(link, pattern, here, source);
        return found ? "accepted" : found.error().message;
    };
    const auto partitions = returning_partitions(link, "", here, source).value();
    REQUIRE(partitions.size() == 2);
    REQUIRE(partitions[0].cut.offset == 10);
    REQUIRE(partitions[1].cut.offset == 0);
    REQUIRE_THAT(refusal("b"), Contains("no promoted topic"));
    link.topics[1].state = "failed-over";
    REQUIRE_THAT(refusal(), Contains("topic b cannot go back: it was failed over"));
    REQUIRE(refusal("a") == "accepted");
    source.topics[0].partitions.pop_back();
    REQUIRE_THAT(refusal("a"), Contains("2 partitions here and 1 at the source"));
    source.topics[0].topic_id = {};
    REQUIRE_THAT(refusal("a"), Contains("created again"));
    source.cluster_id = "other";
    REQUIRE_THAT(refusal("a"), Contains("belongs to other"));
}

TEST_CASE(
    "The offsets of a group go back unless it has moved at the source, and not beyond the end") {
    const auto at = [](int index) { return kafka::TopicPartition{"t", kafka::PartitionId(index)}; };
    const OffsetsToCommit wanted = offsets_to_commit(
        {{at(0), {15, 1000, "note"}}, {at(1), {99}}, {at(2), {5}}, {at(3), {7}}},
        {{at(0), {10}}, {at(2), {6}}}, {{at(0), 20}, {at(1), 20}, {at(2), 20}}, {});
    REQUIRE(wanted.offsets.size() == 2);
    REQUIRE(wanted.offsets.at(at(0)).offset == 15);
    REQUIRE(wanted.offsets.at(at(0)).leader_epoch == -1);
    REQUIRE(wanted.offsets.at(at(0)).metadata == "note");
    REQUIRE(wanted.offsets.at(at(1)).offset == 20);
    REQUIRE(wanted.kept == std::vector<std::string>{"t-2 at 6, not 5"});
    const OffsetsToCommit reset =
        offsets_to_commit({{at(0), {2}}}, {{at(0), {10}}}, {{at(0), 20}}, {{at(0), 10}});
    REQUIRE(reset.offsets.at(at(0)).offset == 2);
}

TEST_CASE("A position follows the side that has changed") {
    using enum kafka::PositionStep;
    REQUIRE(kafka::compare_positions(7, 5, 7) == equal);
    REQUIRE(kafka::compare_positions(-1, 5, 5) == follow);
    REQUIRE(kafka::compare_positions(5, 5, 2) == follow);
    REQUIRE(kafka::compare_positions(7, 5, 9) == follow);
    REQUIRE(kafka::compare_positions(2, 5, 5) == keep);
    REQUIRE(kafka::compare_positions(9, 5, 7) == keep);
    REQUIRE(kafka::compare_positions(9, -1, 7) == keep);
    REQUIRE(kafka::compare_positions(5, 5, -1) == keep);
    REQUIRE(kafka::compare_positions(9, 5, 2) == conflict);
    REQUIRE(kafka::compare_positions(2, 5, 9) == conflict);
}

}  // namespace
}  // namespace millrace::cli::copy_back_test
