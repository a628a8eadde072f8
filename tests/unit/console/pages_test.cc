// The figures of a sampled cluster, and the paging of lists and records.
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "console/ensemble.h"
#include "console/records/record_scan.h"
#include "console/views.h"
#include "lib/base/random.h"

namespace millrace::console::pages_test {

using nlohmann::json;
using From = ScanOptions::From;

json answer_of(Call::Query query, const std::function<void(Call&)>& show) {
    json answer;
    Call call(std::move(query), [&answer](const std::string& body) { answer = json::parse(body); });
    show(call);
    return answer;
}

// Broker 2 is down. Topic a is healthy, b lacks a replica, and c has no leader.
ClusterState three_topics() {
    kafka::MetadataResponse metadata{.brokers = {{.node_id = 1}}, .controller_id = 1};
    metadata.topics = {
        {.name = "c", .partitions = {{.leader_id = -1, .replica_nodes = {2}, .isr_nodes = {2}}}},
        {.name = "b", .partitions = {{.leader_id = 1, .replica_nodes = {1, 2}, .isr_nodes = {1}}}},
        {.name = "a", .partitions = {{.leader_id = 1, .replica_nodes = {1}, .isr_nodes = {1}}}}};
    ClusterState state;
    state.take(metadata);
    return state;
}

TEST_CASE("Problems name the broker and the partitions, but not a replica that is moving in") {
    ClusterState state = three_topics();
    std::string all;
    for (const Problem& problem : problems_of(state)) {
        all += (problem.is_critical ? "!" : "") + problem.message;
    }
    REQUIRE(
        all ==
        "!The partition c-0 has no leader.Broker 2 is down.The partition b-0 has a replica out of sync.");
    state.take(
        kafka::admin::Reassignments{{{"b", kafka::PartitionId(0)}, {.adding_replicas = {2}}}});
    REQUIRE(state.totals().under_replicated == 0);
    REQUIRE(state.totals().moving == 1);
}

TEST_CASE("Rates and lag follow the end offsets, and a history has a bound") {
    ClusterState state = three_topics();
    state.take(1, kafka::admin::ListedGroups{{.group_id = "g"}});
    state.groups["g"].positions[{"a", kafka::PartitionId(0)}] = {40};
    for (const std::int64_t second : {1, 3}) {
        state.take_offsets(
            {{{"a", kafka::PartitionId(0)}, kafka::admin::FoundOffset{.offset = 100 * second}}},
            OffsetKind::end, {second * 1s});
        state.record({second});
    }
    REQUIRE(state.history.record_rate == Series{-1, 100});
    REQUIRE(state.groups["g"].lag == Series{60, 260});
    for (std::size_t i = 0; i < ClusterState::kSeriesPointsMax; ++i) {
        state.expire({9s});
        state.record({9});
    }
    REQUIRE(state.history.record_rate == Series(ClusterState::kSeriesPointsMax, -1));
}

TEST_CASE("Lists are searched, sorted and paged") {
    ClusterState state = three_topics();
    state.find("b", 0)->size.value = 7;
    const auto names = [&state](Call::Query query) {
        std::string found;
        const json answer =
            answer_of(std::move(query), [&](Call& call) { show_topics(call, state); });
        for (const json& topic : answer["topics"]["items"]) {
            found += topic["name"];
        }
        return found + answer["topics"]["total"].dump();
    };
    REQUIRE(names({}) == "abc3");
    REQUIRE(names({{"offset", "1"}, {"limit", "1"}}) == "b3");
    REQUIRE(names({{"offset", "9"}}) == "3");
    REQUIRE(names({{"q", "C"}}) == "c1");
    REQUIRE(names({{"sort", "-name"}}) == "cba3");
    REQUIRE(names({{"sort", "-bytes"}}) == "bac3");
    REQUIRE(names({{"only", "problems"}}) == "bc2");
}

TEST_CASE("The groups of a topic are searched and paged") {
    ClusterState state = three_topics();
    for (int number = 100; number < 250; ++number) {
        state.groups[std::to_string(number)].positions[{"a", kafka::PartitionId(0)}] = {1};
    }
    const auto show = [&state](Call& call) { show_topic(call, state); };
    REQUIRE(
        answer_of({{"name", "a"}, {"offset", "149"}}, show)["groups"].dump() ==
        R"({"items":[{"id":"249","lag":null,"lag_partial":false,"problem":null}],"offset":149,"total":150})");
    REQUIRE(answer_of({{"name", "a"}, {"q", "248"}}, show)["groups"]["total"] == 1);
}

TEST_CASE("No broker of a KRaft cluster is shown as the controller") {
    ClusterState state = three_topics();
    state.is_kraft = GENERATE(false, true);
    const json overview = answer_of({}, [&state](Call& call) { show_overview(call, state, {}); });
    REQUIRE(overview["controller"].is_null() == state.is_kraft);
    REQUIRE(overview["brokers"][0]["controller"] == !state.is_kraft);
}

TEST_CASE("Bytes are text if they have few control characters, and are cut between characters") {
    REQUIRE(bytes_json(as_bytes("a\u00e4"), 2).dump() ==
            R"({"size":3,"text":"a","truncated":true})");
    REQUIRE(bytes_json(as_bytes("\x1b[1ma\x1b[0m\a"), 99).contains("text"));
    REQUIRE(bytes_json(as_bytes(std::string_view("\0\0\0a", 4)), 9).dump() ==
            R"({"hex":"00000061","size":4})");
    REQUIRE(bytes_json(as_bytes("\xff"), 9).dump() == R"({"hex":"ff","size":1})");
}

TEST_CASE("The ensemble is critical only if no server serves") {
    std::vector<EnsemblePoll::Server> servers{{{"a", 1}, "", "refused"},
                                              {{"b", 1}, "Zxid: 0x1\nMode: leader\n", ""}};
    REQUIRE_FALSE(ensemble_problems(servers).at(0).is_critical);
    servers[1].answer = "This ZooKeeper instance is not currently serving requests\n";
    const std::vector<Problem> problems = ensemble_problems(servers);
    REQUIRE(problems.size() == 1);
    REQUIRE(problems[0].is_critical);
    REQUIRE(problems[0].message.starts_with("The ensemble has no quorum"));
    REQUIRE(client_of_session(" /[0:0:0:0:0:0:0:1]:5[1](queued=0,sid=0x1f,lop=PING)\n", 31) ==
            "[0:0:0:0:0:0:0:1]:5");
}

// Three partitions with times that go back and forth, and with offsets that were compacted away.
struct Logs {
    static constexpr std::int64_t kEnd = 60;
    std::array<std::vector<Bytes>, 3> batches;  // each spans five offsets
    std::multiset<std::string> values;

    explicit Logs(std::uint64_t seed) {
        Random random(seed);
        for (std::size_t partition = 0; partition < batches.size(); ++partition) {
            for (std::int64_t base = 0; base < kEnd; base += 5) {
                kafka::RecordBatchBuilder builder(
                    {.base_offset = kafka::Offset(base), .last_offset = kafka::Offset(base + 4)});
                for (std::int64_t offset = base; offset < base + 5; ++offset) {
                    if (random.chance(0.7)) {
                        const auto value = values.insert(fmt::format("{}/{}", partition, offset));
                        builder.add_at({.offset = offset,
                                        .timestamp = offset + random.between(0, 20),
                                        .value = as_bytes(*value)});
                    }
                }
                batches[partition].push_back(builder.build());
            }
        }
    }

    json read(const ScanOptions& options, bool hurries = false) const {
        RecordScan scan(options, {{0, 1, 0, kEnd}, {1, 1, 0, kEnd}, {2, 1, 0, kEnd}});
        if (hurries) {
            scan.hurry();
        }
        for (auto wanted = scan.wanted(1); !wanted.empty(); wanted = scan.wanted(1)) {
            for (const auto& one : wanted) {
                REQUIRE(scan.take(one.partition,
                                  batches.at(static_cast<std::size_t>(one.partition))
                                      .at(static_cast<std::size_t>(one.fetch_offset / 5))));
            }
        }
        return answer_of({}, [&scan](Call& call) { scan.answer(call); });
    }
};

TEST_CASE("Paging in either direction shows every matching record once") {
    const Logs logs(GENERATE(range<std::uint64_t>(1, 6)));
    const bool is_backward = GENERATE(false, true);
    const bool hurries = GENERATE(false, true);
    ScanOptions options{
        .from = is_backward ? From::newest : From::oldest, .filter = GENERATE("", "7"), .limit = 7};
    std::multiset<std::string> wanted = logs.values;
    std::erase_if(wanted,
                  [&options](const std::string& value) { return !value.contains(options.filter); });
    std::multiset<std::string> shown;
    for (int pages = 0;; ++pages) {
        REQUIRE(pages < 100);
        const json page = logs.read(options, hurries);
        for (const json& record : page["records"]) {
            shown.insert(record["value"]["text"].get<std::string>());
        }
        if (is_backward ? page["earlier"].is_null() : page["at_end"].get<bool>()) {
            break;
        }
        REQUIRE((hurries || page["records"].size() == options.limit));
        options.from = is_backward ? From::before : From::cursor;
        options.cursor = *parse_cursor(page[is_backward ? "earlier" : "cursor"].get<std::string>());
    }
    REQUIRE(shown == wanted);
}

json page_of(RecordScan& scan) {
    return answer_of({}, [&scan](Call& call) { scan.answer(call); });
}

Bytes batch_of(std::int64_t offset, std::int64_t time, std::string_view value) {
    kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(offset)});
    builder.add_at({.offset = offset, .timestamp = time, .value = as_bytes(value)});
    return builder.build();
}

// Partition 0 has one match at the given time. Partition 1 has one among 40 records, at the time 120.
json hurried_page(const ScanOptions& options, std::int64_t time) {
    RecordScan scan(options, {{0, 1, 0, 1}, {1, 1, 0, 40}});
    scan.hurry();
    while (!scan.wanted(1).empty()) {
        const auto one = scan.wanted(1).front();
        const std::int64_t at = one.fetch_offset;
        scan.take(one.partition, one.partition == 0
                                     ? batch_of(0, time, "hit")
                                     : batch_of(at, 100 + at, at == 20 ? "hit" : "miss"));
    }
    return page_of(scan);
}

TEST_CASE("Hurried pages are in the order of time across partitions") {
    // The record of partition 0 lies beyond the match in partition 1.
    const bool is_backward = GENERATE(false, true);
    ScanOptions options{
        .from = is_backward ? From::newest : From::oldest, .filter = "hit", .limit = 5};
    std::vector<int> partitions;
    for (int pages = 0; partitions.size() < 2; ++pages) {
        REQUIRE(pages < 50);
        const json page = hurried_page(options, is_backward ? 1 : 999);
        for (const json& record : page["records"]) {
            partitions.insert(is_backward ? partitions.begin() : partitions.end(),
                              record["partition"].get<int>());
        }
        const json& cursor = page[is_backward ? "earlier" : "cursor"];
        options.from = is_backward ? From::before : From::cursor;
        options.cursor = *parse_cursor(cursor.is_null() ? "0.0" : cursor.get<std::string>());
    }
    REQUIRE(partitions == (is_backward ? std::vector{0, 1} : std::vector{1, 0}));
}

TEST_CASE("A record says what has become of its transaction") {
    const auto written = [](std::int64_t offset, std::int64_t producer) {
        kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(offset),
                                           .producer_id = kafka::ProducerId(producer),
                                           .transactional = true});
        builder.add_at({.offset = offset});
        return builder.build();
    };
    // Producer 1 aborts a transaction at offset 1 and begins the next. Producer 2 writes offset 3.
    Bytes marker = kafka::end_transaction_batch({.producer_id = kafka::ProducerId(1)});
    marker[7] = std::byte{1};
    Bytes fetched;
    for (const Bytes& batch : {written(0, 1), marker, written(2, 1), written(3, 2)}) {
        fetched.insert(fetched.end(), batch.begin(), batch.end());
    }
    const auto outcomes = [&fetched](std::int64_t end, const AbortedTransactions* aborted) {
        RecordScan scan({.from = From::oldest, .limit = 9}, {{0, 1, 0, end}});
        scan.take(0, fetched, aborted);
        const json page = page_of(scan);
        std::string all;
        for (const json& record : page["records"]) {
            all += record["transaction"].get<std::string>() + ' ';
        }
        return all;
    };
    const AbortedTransactions aborted{{1, 0}, {2, 3}};
    REQUIRE(outcomes(9, &aborted) == "aborted committed aborted ");
    REQUIRE(outcomes(4, nullptr) == "aborted open open ");
    REQUIRE(outcomes(9, nullptr) == "aborted unknown unknown ");
}

TEST_CASE("An empty fetch is repeated, and then the page warns and keeps its place") {
    RecordScan scan({.from = From::oldest}, {{0, 1, 0, 9}});
    scan.take_nothing(0);
    REQUIRE(scan.take(0, batch_of(0, 1, "a")));
    for (int i = 0; i < RecordScan::kEmptyFetchesMax; ++i) {
        REQUIRE(scan.wanted(1).at(0).fetch_offset == 1);
        scan.take_nothing(0);
    }
    REQUIRE(scan.wanted(1).empty());
    const json page = page_of(scan);
    REQUIRE(page["warnings"].size() == 1);
    REQUIRE(page["cursor"] == "1");
}

TEST_CASE("An empty end of a log does not hide the records before it") {
    RecordScan scan({.from = From::newest}, {{0, 1, 0, 1000}});
    scan.hurry();
    while (!scan.wanted(1).empty()) {
        if (!scan.take(0, batch_of(0, 1, "a"))) {
            scan.take_nothing(0);
        }
    }
    const json page = page_of(scan);
    REQUIRE(page["records"].size() == 1);
    REQUIRE(page["warnings"].size() == 1);
}

TEST_CASE("Paging keeps its start for a partition that had no leader") {
    const auto [from, at_time, start] =
        GENERATE(table<From, std::int64_t, std::int64_t>({{From::oldest, 60, 5},
                                                          {From::offset, 60, 30},
                                                          {From::time, 40, 40},
                                                          {From::newest, 60, 60}}));
    RecordScan first({.from = from, .at = 30},
                     {{.trouble = {Trouble::unreachable, "It has no leader."}}});
    const auto cursor = *parse_cursor(page_of(first)["cursor"].get<std::string>());
    for (const From direction : {From::cursor, From::before}) {
        RecordScan next({.from = direction, .cursor = cursor}, {{0, 1, 5, 60, at_time}});
        REQUIRE(page_of(next)["cursor"] == cursor_text({start}));
    }
}

TEST_CASE("A live view reads only the newest records and counts the others") {
    const Logs logs(1);
    const json page = logs.read({.from = From::live, .cursor = {0, 0, Logs::kEnd}, .limit = 2});
    REQUIRE(page["records"].size() == 2);
    REQUIRE(page["scanned"] < 20);
    REQUIRE(page["skipped"] > 100);
    REQUIRE(page["cursor"] == "3c.3c.3c");
}

TEST_CASE("A damaged batch is reported, and a missing record is not replaced by the next one") {
    Logs logs(1);
    std::int64_t gap = 0;
    while (logs.values.contains(fmt::format("0/{}", gap))) {
        ++gap;
    }
    RecordScan scan({.from = From::one, .at = gap}, {{0, 1, 0, Logs::kEnd}});
    scan.take(0, logs.batches[0][static_cast<std::size_t>(gap / 5)]);
    REQUIRE(answer_of({}, [&scan](Call& call) { scan.answer(call); })["error"]["kind"] ==
            "not_found");
    logs.batches[1][0].back() ^= std::byte{1};
    REQUIRE(logs.read({.from = From::oldest})["warnings"][0].get<std::string>().contains(
        "partition 1"));
}

}  // namespace millrace::console::pages_test
