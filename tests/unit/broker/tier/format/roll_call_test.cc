#include "broker/tier/format/roll_call.h"

#include <catch2/catch.hpp>

#include "broker/tier/format/head_rules.h"
#include "broker/tier/format/segment_index.h"
#include "lib/kafka/record.h"

namespace roll_call_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::bucket;

TEST_CASE("Only an answer to its own call makes a cluster the copy") {
    const std::string own = mark_name(1, 7);
    const std::string other = mark_name(2, 8);
    Roll roll;
    roll.note({own}, true);
    const MarkNames listed{own, other, other + ".answer", mark_name(3, 9) + ".copy", "new"};
    const RollNews news = compare_roll(roll, listed);
    REQUIRE(news.unknown_calls == MarkNames{other});
    REQUIRE(news.copy_marks.size() == 1);
    REQUIRE(news.next_number == 4);
    REQUIRE_FALSE(news.is_answered);
    roll.note({other}, false);
    REQUIRE(compare_roll(roll, listed).unknown_calls.empty());
    REQUIRE_FALSE(compare_roll(roll, listed).is_answered);
    REQUIRE(compare_roll(roll, {own + ".answer"}).is_answered);
    REQUIRE_FALSE(compare_roll(roll, {"new"}).has_call);
    REQUIRE(compare_roll(roll, {}).next_number == 3);
}

TEST_CASE("Calls that a bucket does not delete never pass for those of a copy") {
    MarkNames listed;
    for (std::int64_t number = 1; number <= 600; ++number) {
        listed.insert(mark_name(number, 1));
    }
    Roll roll{.urls = {{3, "s3://records"}}, .is_copy = true};
    roll.note(listed, true);
    REQUIRE(roll.calls.size() == Roll::kCallsMax);
    listed.insert(mark_name(300, 2));
    const RollNews news = compare_roll(roll, listed);
    REQUIRE(news.unknown_calls == MarkNames{mark_name(300, 2)});
    REQUIRE(news.outdated.size() == 592);
    REQUIRE(*news.outdated.rbegin() == mark_name(592, 1));
    REQUIRE(decode_roll(encode_roll(roll)) == roll);
    REQUIRE(decode_roll({}) == Roll());
}

TEST_CASE("A head does not fit records that were written without a look at the bucket") {
    log::LeaderEpochs epochs;
    epochs.assign(1, 0);
    epochs.assign(3, 50);
    Head head{.figures = {0, 80, 3, 800, 8}};
    REQUIRE(fits_log(head, epochs, 100));
    head.unchecked = {2, 70};
    REQUIRE(unchecked_start(decode_head(encode_head(head)).value(), epochs) == 50);
    REQUIRE_FALSE(fits_log(head, epochs, 100));
    head.unchecked = {3, 70};
    REQUIRE(unchecked_start(decode_head(encode_head(head)).value(), epochs) == 70);
    head.unchecked = {4, 5};
    REQUIRE(fits_log(head, epochs, 100));
}

TEST_CASE("Batches contradict a block by their content, but not by what compaction has removed") {
    const Bytes block =
        kafka::end_transaction_batch({.producer_id = kafka::ProducerId(1),
                                      .producer_epoch = kafka::ProducerEpoch(0),
                                      .coordinator_epoch = kafka::CoordinatorEpoch(0),
                                      .commit = true,
                                      .timestamp = 1});
    std::vector own{log::parse_batch_header(block).value()};
    REQUIRE_FALSE(contradicts(block, own));
    ++own[0].crc;
    REQUIRE(contradicts(block, own));
    own[0].record_count = 0;
    REQUIRE_FALSE(contradicts(block, own));
    own[0].last_offset_delta = 1;
    REQUIRE(contradicts(block, own));
    own[0].base_offset = 1;
    REQUIRE_FALSE(contradicts(block, own));
}

}  // namespace roll_call_test
