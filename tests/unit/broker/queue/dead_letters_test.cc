// Dead letters, made from what a log holds.
#include "broker/queue/delivery/dead_letters.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "lib/base/random.h"
#include "lib/kafka/message_set.h"

namespace millrace::broker::queue::dead_letters_test {
namespace {

constexpr std::size_t kRoomy = 1 << 20;

Bytes batch_of(const std::map<std::int64_t, std::string>& values,
               kafka::BatchOptions options = {}) {
    options.base_offset = kafka::Offset(values.begin()->first);
    kafka::RecordBatchBuilder builder(options);
    for (const auto& [offset, value] : values) {
        builder.add_at({.offset = offset, .timestamp = 1, .value = as_bytes(value)});
    }
    return builder.build();
}

DeadRecords dead(std::vector<DeadRange> ranges) {
    return {"g", {"t", kafka::PartitionId(3)}, std::move(ranges)};
}

// "OFFSET=VALUE " for each letter, with the reason in place of a missing copy.
std::string shown(const Letters& letters) {
    auto reader = kafka::RecordReader::open(kafka::BatchView::parse(letters.batch).value(), kRoomy);
    std::string text;
    while (reader.value().next()) {
        const kafka::Record& letter = reader->record();
        const auto content = letter.headers.size() > 6 ? letter.headers[6].value : letter.value;
        text += fmt::format("{}={} ", as_text(*letter.headers.at(2).value),
                            content ? as_text(*content) : "null");
    }
    return text;
}

}  // namespace

TEST_CASE("Dead letters copy the records that compaction and retention have left, in any format") {
    Bytes stored = batch_of({{1, "a"}, {2, "b"}, {4, "d"}, {5, "e"}},
                            {.codec = GENERATE(kafka::Codec::none, kafka::Codec::gzip)});
    if (GENERATE(false, true)) {
        stored = kafka::message_set_of_batches(stored, {.inflated_bytes_max = kRoomy}).value();
    }
    const DeadRecords records = dead({{0, 2}, {3, 5}, {9, 10}});
    const Letters copies = make_letters(records, stored, 6, {true, kRoomy});
    REQUIRE(shown(copies) == "0=not available 1=a 3=not available 4=d ");
    REQUIRE((copies.count == 4 && copies.without_copy == 2 && copies.end_offset == 5));
    REQUIRE(shown(make_letters(records, stored, 6, {false, kRoomy})) ==
            "0=null 1=null 3=null 4=null ");
}

TEST_CASE("A copy keeps only the header that names its schema") {
    kafka::RecordBatchBuilder builder(kafka::BatchOptions{});
    builder.add({.value = as_bytes("v"),
                 .headers = {{"trace", as_bytes("t")}, {"__value_schema_id", as_bytes("guid")}}});
    const Bytes stored = builder.build();
    REQUIRE(shown(make_letters(dead({{0, 1}}), stored, 1, {true, kRoomy})) == "0=guid ");
    REQUIRE(shown(make_letters(dead({{0, 1}}), stored, 1, {false, kRoomy})) == "0=null ");
}

TEST_CASE("A transaction marker gets no dead letter") {
    const Bytes marker = batch_of({{7, "m"}}, {.transactional = true, .control = true});
    const Letters none = make_letters(dead({{7, 9}}), marker, 8, {GENERATE(false, true), kRoomy});
    REQUIRE((none.batch.empty() && none.count == 0 && none.end_offset == 8));
}

std::string noise_of(std::size_t size) {
    Random random(1);
    std::string noise;
    while (noise.size() < size) {
        noise += static_cast<char>(random.below(256));
    }
    return noise;
}

TEST_CASE("Dead letters that were refused together keep their copies until one is refused alone") {
    const Bytes stored = batch_of({{0, noise_of(5000)}, {1, noise_of(4000)}});
    LetterRules rules{true, 10'000};
    std::vector<std::pair<int, int>> made;
    Letters letters;
    do {
        letters = make_letters(dead({{0, 2}}), stored, 2, rules);
        made.emplace_back(letters.count, letters.without_copy);
    } while (letters.without_copy == 0 && rules.shrink_below(letters));
    REQUIRE(made.size() == 3);
    REQUIRE(made[0] == std::pair(2, 0));
    REQUIRE(made[1] == std::pair(1, 0));
}

TEST_CASE("A dead letter that was refused alone is tried compressed, however little that saves") {
    const Bytes stored = batch_of({{0, noise_of(3000) + std::string(2000, 'x')}});
    LetterRules rules{true, 10'000};
    const auto make = [&] { return make_letters(dead({{0, 1}}), stored, 1, rules); };
    REQUIRE(rules.shrink_below(make()));
    const Letters compressed = make();
    REQUIRE((compressed.without_copy == 0 && compressed.batch.size() < 4000));
    REQUIRE(rules.shrink_below(compressed));
    const Letters omitted = make();
    REQUIRE(omitted.without_copy == 1);
    REQUIRE(rules.shrink_below(omitted));
    REQUIRE(!rules.shrink_below(make()));
}

TEST_CASE("A large dead letter goes alone, and is compressed before it loses its copy") {
    const std::string noise = noise_of(3000);
    const std::string plain(3000, 'x');
    const Bytes stored = batch_of({{0, "a"}, {1, plain}, {2, noise}, {3, "d"}});
    std::vector<std::string> batches;
    for (std::int64_t next = 0; next < 4;) {
        const Letters letters = make_letters(dead({{next, 4}}), stored, 4, {true, 1000});
        REQUIRE((letters.batch.size() <= 1000 && letters.end_offset > next));
        next = letters.end_offset;
        batches.push_back(shown(letters));
    }
    REQUIRE(batches == std::vector<std::string>{"0=a ", "1=" + plain + " ", "2=too large 3=d "});
}

}  // namespace millrace::broker::queue::dead_letters_test
