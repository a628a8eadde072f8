// The pure parts of compaction: which log is due, the last offset of each key, what survives.
#include "broker/log/segment/survivors.h"

#include "broker/log/format/compaction_plan.h"
#include "lib/kafka/message_set.h"
#include "tests/support/kafka_bytes.h"
#include "tests/unit/broker/log/fixture.h"

namespace survivors_test {

using namespace millrace;
using namespace millrace::broker::log;
using namespace millrace::broker::log::testing;

namespace {

constexpr std::int64_t kNow = 1'000'000;
constexpr std::int64_t kRetention = 5'000;

// Ten records each, the last segment is the active one.
std::vector<SegmentFacts> four_segments() {
    std::vector<SegmentFacts> segments(4);
    for (std::size_t i = 0; i < segments.size(); ++i) {
        const auto at = static_cast<std::int64_t>(i);
        segments[i] = {.base_offset = at * 10,
                       .end_offset = at * 10 + 10,
                       .size = 100,
                       .largest_timestamp = 1900 + at * 1000,
                       .first_timestamp = 1000 + at * 1000};
    }
    return segments;
}

struct Entry {
    std::string key;    // empty: none
    std::string value;  // empty: a tombstone
};

Bytes batch_of(std::int64_t base_offset, const std::vector<Entry>& entries,
               const Producer& producer = {}, kafka::Codec codec = kafka::Codec::none) {
    kafka::BatchOptions options;
    options.codec = codec;
    options.base_offset = kafka::Offset(base_offset);
    options.partition_leader_epoch = kafka::LeaderEpoch(3);
    options.producer_id = kafka::ProducerId(producer.id);
    options.producer_epoch = kafka::ProducerEpoch(producer.epoch);
    options.base_sequence = producer.sequence;
    options.transactional = producer.transactional;
    kafka::RecordBatchBuilder builder(options);
    for (const Entry& entry : entries) {
        kafka::Record record{.timestamp = 500 + base_offset, .key = {}, .value = {}, .headers = {}};
        if (!entry.key.empty()) {
            record.key = as_bytes(entry.key);
        }
        if (!entry.value.empty()) {
            record.value = as_bytes(entry.value);
        }
        builder.add(record);
    }
    return builder.build();
}

Bytes marker_at(std::int64_t offset, std::int64_t producer_id, bool commit) {
    Bytes marker = make_marker(producer_id, 0, commit);
    kafka::set_base_offset(marker, kafka::Offset(offset));
    return marker;
}

// "offset:key=value …" of what a batch holds.
std::string text_of(BytesView bytes) {
    if (bytes.empty()) {
        return "gone";
    }
    const auto batch = kafka::BatchView::parse(bytes);
    REQUIRE(batch);
    REQUIRE(batch->checksum_holds());
    auto records = *kafka::RecordReader::open(*batch, 1 << 20);
    std::string text;
    while (records.next()) {
        const kafka::Record& record = records.record();
        text += std::to_string(record.offset) + ":" + to_text(record.key.value_or(BytesView())) +
                "=" + to_text(record.value.value_or(BytesView())) + " ";
    }
    REQUIRE(records.status());
    return text;
}

struct Pass {
    KeyOffsets keys{{.keys_max = 100, .memory_bytes = 1 << 20}, {1, 2}};
    CompactionRules rules{.keys_end = 100, .now_millis = kNow, .delete_retention_ms = kRetention};
    std::vector<AbortedEntry> aborted;
    std::optional<Survivors> survivors;

    Survivors& begun() {
        if (!survivors) {
            survivors.emplace(keys, rules, aborted);
        }
        return *survivors;
    }
    Bytes keep(BytesView batch) {
        const auto kept = begun().keep(*parse_batch_header(batch), batch);
        if (!kept) {
            FAIL(kept.error().to_string());
        }
        return {kept->bytes.begin(), kept->bytes.end()};
    }
};

}  // namespace

TEST_CASE("A log is due when enough of it is new, up to what may change") {
    const auto segments = four_segments();
    LogConfig config;
    config.min_cleanable_dirty_ratio = 0.5;
    CompactionBounds bounds{.log_start = 0, .stable_end = 40, .now_millis = kNow};
    CompactionPlan plan = plan_compaction(segments, config, bounds);
    REQUIRE((plan.first_dirty == 0 && plan.end == 30 && plan.dirty_bytes == 300));
    REQUIRE(plan.is_due(config));

    bounds.cleaned_to = 20;
    plan = plan_compaction(segments, config, bounds);
    REQUIRE((plan.first_dirty == 20 && plan.clean_bytes == 200 && plan.dirty_bytes == 100));
    REQUIRE_FALSE(plan.is_due(config));
    config.max_compaction_lag_ms = kNow - 3001;  // the third segment began at 3000
    plan = plan_compaction(segments, config, bounds);
    REQUIRE(plan.overdue_ms == 1);
    REQUIRE(plan.is_due(config));

    bounds.cleaned_to.reset();
    bounds.stable_end = 19;  // in the middle of a segment
    REQUIRE(plan_compaction(segments, config, bounds).end == 10);
    bounds.stable_end = 40;
    config.min_compaction_lag_ms = kNow - 2901;  // the third segment has a younger record
    REQUIRE(plan_compaction(segments, config, bounds).end == 20);
}

TEST_CASE("A segment without timestamps is as young as its file") {
    auto segments = four_segments();
    const LogConfig config{.min_compaction_lag_ms = 100};
    const CompactionBounds bounds{.log_start = 0, .stable_end = 40, .now_millis = kNow};
    segments[1].largest_timestamp = -1;
    segments[1].modified_millis = kNow - 99;
    REQUIRE(plan_compaction(segments, config, bounds).end == 10);
    segments[1].modified_millis = kNow - 100;
    REQUIRE(plan_compaction(segments, config, bounds).end == 30);
}

TEST_CASE("Neighbours become one segment as far as they fit") {
    const auto segments = four_segments();
    REQUIRE(group_segments(segments, {.segment_bytes = 200}) == std::vector<std::size_t>{2, 2});
    REQUIRE(group_segments(segments, {.segment_bytes = 50}) ==
            std::vector<std::size_t>{1, 1, 1, 1});
    auto far = segments;
    far.back().base_offset = 1LL << 31;
    far.back().end_offset = far.back().base_offset + 10;
    REQUIRE(group_segments(far, {.segment_bytes = 1000}) == std::vector<std::size_t>{3, 1});
    auto indexed = segments;
    for (SegmentFacts& segment : indexed) {
        segment.index_bytes = 80;
    }
    REQUIRE(group_segments(indexed, {.segment_bytes = 1000, .segment_index_bytes = 160}) ==
            std::vector<std::size_t>{2, 2});
}

TEST_CASE("The hash of keys is SipHash-2-4 with 128 bits") {
    // Vectors of its authors: key 00 01 … 0f, input 00 01 …, the first byte of the output first.
    const HashKey key{0x0706050403020100, 0x0f0e0d0c0b0a0908};
    Bytes input;
    REQUIRE(hash_of(input, key) ==
            std::array<std::uint64_t, 2>{0xe6a825ba047f81a3, 0x930255c71472f66d});
    for (int i = 0; i < 15; ++i) {
        input.push_back(static_cast<std::byte>(i));
    }
    REQUIRE(hash_of(input, key) ==
            std::array<std::uint64_t, 2>{0x11a8b03399e99354, 0xd9c3cf970fec087e});
}

TEST_CASE("Keys are found at their last offset until the memory is full") {
    KeyOffsets keys({.keys_max = 1'000'000, .memory_bytes = 24'000, .load_factor = 0.5}, {3, 4});
    int noted = 0;
    while (keys.note(as_bytes("key" + std::to_string(noted)), noted)) {
        ++noted;
    }
    REQUIRE(noted == 500);
    REQUIRE(keys.use() == 0.5);
    REQUIRE(keys.note(as_bytes("key7"), 1000));
    REQUIRE(keys.find(as_bytes("key7")) == 1000);
    REQUIRE(keys.find(as_bytes("key499")) == 499);
    REQUIRE(keys.find(as_bytes("key500")) == -1);
}

TEST_CASE("Keys keep their offsets while the table grows to its limit") {
    KeyOffsets keys({.keys_max = 1'000'000, .memory_bytes = 4'800'000, .load_factor = 0.9}, {3, 4});
    int noted = 0;
    while (keys.note(as_bytes(std::to_string(noted)), noted)) {
        ++noted;
    }
    REQUIRE(noted == 180'000);
    int found = 0;
    while (keys.find(as_bytes(std::to_string(found))) == found) {
        ++found;
    }
    REQUIRE(found == noted);
}

TEST_CASE("However little memory there is, one key has room") {
    KeyOffsets keys({.keys_max = 1000, .memory_bytes = 1, .load_factor = 0.001}, {3, 4});
    REQUIRE(keys.note(as_bytes("a"), 1));
    REQUIRE_FALSE(keys.note(as_bytes("b"), 2));
}

TEST_CASE("Of each key the last record stays, where and as it was") {
    Pass pass;
    REQUIRE(pass.keys.note(as_bytes("a"), 12));
    REQUIRE(pass.keys.note(as_bytes("b"), 11));
    const auto codec = GENERATE(kafka::Codec::none, kafka::Codec::lz4);
    const Bytes whole = batch_of(11, {{"b", "2"}, {"a", "3"}}, {}, codec);
    const Bytes part =
        pass.keep(batch_of(5, {{"a", "1"}, {"c", "1"}, {"", "no key"}, {"b", "1"}}, {}, codec));
    REQUIRE(text_of(part) == "6:c=1 ");
    const auto header = *parse_batch_header(part);
    REQUIRE((header.base_offset == 5 && header.last_offset() == 8 && header.leader_epoch == 3));
    REQUIRE((header.attributes & kCompressionMask) == static_cast<int>(codec));
    REQUIRE(pass.keep(batch_of(9, {{"a", "2"}, {"b", "1"}})).empty());
    REQUIRE(pass.keep(whole) == whole);
}

// A superseded value that stayed for the sake of its neighbours would be the last word again once its tombstone is gone.
TEST_CASE("Sets of old formats are written again without what is superseded") {
    const auto magic = static_cast<std::int8_t>(GENERATE(0, 1));
    const auto set_of = [&](const Bytes& batch) {
        return *kafka::message_set_of_batches(batch,
                                              {.magic = magic, .inflated_bytes_max = 1 << 20});
    };
    Pass pass;
    REQUIRE(pass.keys.note(as_bytes("a"), 50));
    const Bytes whole = set_of(batch_of(1, {{"b", "0"}, {"c", "0"}}, {}, kafka::Codec::gzip));
    REQUIRE(pass.keep(whole) == whole);
    const Bytes part = pass.keep(
        set_of(batch_of(4, {{"a", "1"}, {"b", "1"}, {"a", "2"}}, {}, kafka::Codec::gzip)));
    REQUIRE(text_of(part) == "5:b=1 ");
    const auto header = *parse_batch_header(part);
    REQUIRE((header.base_offset == 4 && header.last_offset() == 6 && header.leader_epoch == 0));
    REQUIRE(header.max_timestamp == (magic == 0 ? -1 : 504));
    // At the end of a segment something has to stay.
    pass.begun().begin_segment(9, {});
    REQUIRE(pass.keep(set_of(batch_of(7, {{"a", "3"}}))).empty());
    const Bytes last = pass.keep(set_of(batch_of(8, {{"a", "4"}})));
    REQUIRE(text_of(last).empty());
    REQUIRE(parse_batch_header(last)->next_offset() == 9);
    REQUIRE(parse_batch_header(last)->leader_epoch == 0);
    // Behind batches of a later epoch the set is of that one.
    REQUIRE_FALSE(pass.keep(batch_of(10, {{"d", "1"}})).empty());
    const Bytes behind =
        pass.keep(set_of(batch_of(11, {{"a", "5"}, {"d", "2"}}, {}, kafka::Codec::gzip)));
    REQUIRE(parse_batch_header(behind)->leader_epoch == 3);
}

TEST_CASE("What lies behind the noted keys stays whatever it is") {
    Pass pass;
    pass.rules.keys_end = 6;
    REQUIRE(pass.keys.note(as_bytes("a"), 5));
    REQUIRE(text_of(pass.keep(batch_of(4, {{"a", "1"}, {"a", "2"}, {"a", "3"}, {"", "x"}}))) ==
            "5:a=2 6:a=3 7:=x ");
    // Its time begins when the values before it are gone.
    const Bytes tombstone = batch_of(8, {{"a", ""}});
    REQUIRE(pass.keep(tombstone) == tombstone);
}

TEST_CASE("A tombstone stays for delete.retention.ms from the first compaction on") {
    Bytes batch = batch_of(5, {{"a", ""}, {"b", "1"}});
    {
        Pass first;
        batch = first.keep(batch);
        REQUIRE(text_of(batch) == "5:a= 6:b=1 ");
        REQUIRE(parse_batch_header(batch)->base_timestamp == kNow + kRetention);
        REQUIRE((parse_batch_header(batch)->attributes & kDeleteHorizonBit) != 0);
        // Times are told from the horizon on.
        auto records = *kafka::RecordReader::open(*kafka::BatchView::parse(batch), 1 << 20);
        REQUIRE(records.next());
        REQUIRE(records.record().timestamp == 505);
    }
    {
        Pass early;
        early.rules.now_millis = kNow + kRetention - 1;
        REQUIRE(early.keep(batch) == batch);
    }
    Pass late;
    late.rules.now_millis = kNow + kRetention;
    REQUIRE(text_of(late.keep(batch)) == "6:b=1 ");
}

TEST_CASE("The last batch of an active producer stays, if need be without records") {
    Pass pass;
    REQUIRE(pass.keys.note(as_bytes("a"), 50));
    const Bytes old = batch_of(5, {{"a", "1"}}, {.id = 7, .epoch = 1, .sequence = 10});
    const Bytes last = batch_of(6, {{"a", "2"}, {"a", "3"}}, {.id = 7, .epoch = 1, .sequence = 11});
    pass.begun().begin_segment(100, {{7, {.offset = 7, .epoch = 1}}});
    REQUIRE(pass.keep(old).empty());
    const Bytes empty = pass.keep(last);
    REQUIRE(text_of(empty).empty());
    const auto header = *parse_batch_header(empty);
    REQUIRE(
        (header.last_offset() == 7 && header.last_sequence() == 12 && header.producer_epoch == 1));
    REQUIRE(header.max_timestamp == 506);
    REQUIRE(pass.keep(empty) == empty);
}

TEST_CASE("The last batch of a segment stays, so that the segment does not end earlier") {
    Pass pass;
    REQUIRE(pass.keys.note(as_bytes("a"), 99));
    pass.begun().begin_segment(8, {});
    const Bytes empty = pass.keep(batch_of(6, {{"a", "2"}, {"a", "3"}}));
    REQUIRE(parse_batch_header(empty)->next_offset() == 8);
    REQUIRE(text_of(empty).empty());
}

TEST_CASE("Aborted records go at once, markers when nothing is left before them") {
    const Producer writer{.id = 7, .epoch = 0, .sequence = 0, .transactional = true};
    Pass pass;
    pass.aborted = {
        {.producer_id = 7, .first_offset = 5, .last_offset = 7, .last_stable_offset = 8}};
    REQUIRE(pass.keys.note(as_bytes("c"), 99));
    REQUIRE(pass.keep(batch_of(5, {{"a", "1"}, {"b", "1"}}, writer)).empty());
    const Bytes abort = marker_at(7, 7, false);
    const auto kept = pass.begun().keep(*parse_batch_header(abort), abort);
    REQUIRE(kept);
    REQUIRE(kept->aborted == pass.aborted.front());
    REQUIRE(BytesView(kept->bytes).size() == abort.size());
    // Committed: the records go with their keys, the marker counts as spent in the next pass.
    REQUIRE(pass.keep(batch_of(8, {{"c", "1"}}, writer)).empty());
    const Bytes commit = marker_at(9, 7, true);
    REQUIRE(pass.keep(commit) == commit);

    Pass second;
    const Bytes spent = second.keep(commit);
    REQUIRE(parse_batch_header(spent)->base_timestamp == kNow + kRetention);
    REQUIRE(parse_marker(spent)->commit);
    Pass third;
    third.rules.now_millis = kNow + kRetention;
    REQUIRE(third.keep(spent).empty());
}

TEST_CASE("Aborted batches of another replica keep only their headers") {
    const Producer writer{.id = 7, .epoch = 0, .sequence = 0, .transactional = true};
    const Bytes before = batch_of(0, {{"a", "committed"}}, writer);
    const Bytes aborted = batch_of(2, {{"a", "aborted"}, {"b", "aborted"}}, writer);
    const Bytes after = batch_of(5, {{"b", "committed"}}, writer);
    Bytes fetched;
    for (const Bytes& batch :
         {before, marker_at(1, 7, true), aborted, marker_at(4, 7, false), after, after}) {
        fetched.insert(fetched.end(), batch.begin(), batch.end());
    }
    fetched.pop_back();  // a response may end within a batch
    const Bytes kept = empty_aborted_batches(fetched, {{7, 2}});
    const std::size_t place = before.size() + marker_at(1, 7, true).size();
    const BytesView rest = BytesView(kept).subspan(place);
    const BatchHeader empty = parse_batch_header(rest).value();
    REQUIRE(batch_checksum_ok(rest.first(empty.size)));
    REQUIRE(std::tuple(empty.base_offset, empty.last_offset(), empty.record_count) ==
            std::tuple(2, 3, 0));
    REQUIRE(empty.max_timestamp == parse_batch_header(aborted)->max_timestamp);
    REQUIRE((empty.has_producer() && empty.transactional()));
    REQUIRE(to_hex(kept).starts_with(to_hex(before)));
    REQUIRE(to_hex(rest.subspan(empty.size)) == to_hex(marker_at(4, 7, false)) + to_hex(after));
}

TEST_CASE("An aborted transaction without its marker does not claim later batches") {
    TransactionTrail trail({{7, 0, 2, 3}, {7, 6, 8, 9}}, 0);
    const auto is_aborted = [&](std::int64_t offset) {
        const Producer writer{.id = 7, .epoch = 0, .sequence = 0, .transactional = true};
        return trail.passes_aborted(*parse_batch_header(batch_of(offset, {{"a", "1"}}, writer)));
    };
    REQUIRE(is_aborted(0));
    if (GENERATE(false, true)) {
        REQUIRE_FALSE(is_aborted(3));
    }
    REQUIRE(is_aborted(6));
    REQUIRE_FALSE(is_aborted(9));
}

TEST_CASE("Damage is not given a new checksum") {
    Pass pass;
    REQUIRE(pass.keys.note(as_bytes("a"), 50));
    Bytes batch = batch_of(5, {{"a", "1"}, {"b", "12345"}});
    batch[batch.size() - 2] ^= std::byte{1};  // the end of the last value
    const auto kept = pass.begun().keep(*parse_batch_header(batch), batch);
    REQUIRE_FALSE(kept);
    REQUIRE(kept.error().code == Errc::malformed);
}

}  // namespace survivors_test
