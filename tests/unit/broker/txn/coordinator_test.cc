// The transaction coordinator core, with a vector for its log.
#include <catch2/catch.hpp>

#include "broker/txn/coordinator.h"
#include "tests/support/hex.h"

namespace coordinator_test {

using namespace millrace;
using namespace millrace::broker::txn;
using kafka::ErrorCode;

namespace {

const kafka::TopicPartition kFirst{"t", kafka::PartitionId(0)};
const kafka::TopicPartition kSecond{"t", kafka::PartitionId(1)};

// The coordinator of the id "a". Records are replicated at once, markers when the test says so.
struct Driver {
    Coordinator core{900s, 3600s};
    WallTime now{1'000'000};
    std::vector<std::optional<Bytes>> log;
    std::optional<WriteMarkers> markers;
    Respond answer;
    std::vector<broker::events::Event> reported;
    std::int64_t next_id = 7;

    Driver() {
        core.set_partition_count(1);
        load(0);
    }
    ErrorCode run(const Effects& effects, ErrorCode of_append = ErrorCode::none) {
        REQUIRE(core.invariants().value_or("").empty());
        for (const auto& effect : effects) {
            if (const auto* append = std::get_if<Append>(&effect)) {
                log.push_back(append->value);
                run(core.appended(append->ticket, of_append));
            } else if (const auto* respond = std::get_if<Respond>(&effect)) {
                answer = *respond;
            } else if (const auto* event = std::get_if<broker::events::Event>(&effect)) {
                reported.push_back(*event);
            } else {
                markers = std::get<WriteMarkers>(effect);
            }
        }
        return answer.error;
    }
    void load(std::int32_t epoch) {
        run(core.begin_load(0, epoch));
        for (const auto& value : log) {
            REQUIRE(core.replay(0, encode_key("a"), value));
        }
        run(core.finish_load(0));
    }
    ErrorCode init(std::optional<Producer> current = {}, std::int32_t timeout_ms = 1000) {
        InitRequest request{"a", timeout_ms, current};
        if (core.needs_producer_id(request)) {
            request.fresh_producer_id = next_id++;
        }
        return run(core.init_producer({}, request, now));
    }
    ErrorCode add(Producer producer, const Partitions& partitions = {kFirst}) {
        return run(core.add_partitions({}, {"a", producer}, partitions, now));
    }
    ErrorCode end(Producer producer, bool commit) {
        return run(core.end({}, {"a", producer}, commit, now));
    }
    ErrorCode bump(Producer producer, bool commit) {
        EndRequest request{{"a", producer}, commit};
        if (core.needs_producer_id(request)) {
            request.fresh_producer_id = next_id++;
        }
        return run(core.end_and_bump({}, request, now));
    }
    kafka::Dependents dependents() const {
        kafka::Dependents found;
        core.report_version_2(now, found);
        return found;
    }
    void write_markers(ErrorCode of_append = ErrorCode::none) {
        run(core.markers_written(markers.value().ticket, now), of_append);
    }
    State state() const { return core.describe("a").value()->state; }
};

// Producer 7 has written to the first partition in epoch 0.
struct Ongoing : Driver {
    Ongoing() {
        REQUIRE(init() == ErrorCode::none);
        REQUIRE(add({7, 0}) == ErrorCode::none);
    }
};

}  // namespace

TEST_CASE("records of __transaction_state have Kafka's layout") {
    REQUIRE(encode_key("a") == from_hex("0000 0001 61"));
    Transaction value{.producer = {7, 2}, .timeout_ms = 1000, .updated_ms = 5};
    REQUIRE(
        encode_value(value) ==
        from_hex(
            "0000 0000000000000007 0002 000003e8 00 ffffffff 0000000000000005 ffffffffffffffff"));
    value.state = State::ongoing;
    value.partitions = {kFirst, kSecond};
    value.started_ms = 4;
    REQUIRE(
        encode_value(value) ==
        from_hex(
            "0000 0000000000000007 0002 000003e8 01 00000001 0001 74 00000002 00000000 00000001 0000000000000005 0000000000000004"));
    const Bytes flexible = from_hex(
        "0001 0000000000000007 0002 000003e8 01 02 02 74 03 00000000 00000001 00 0000000000000005 0000000000000004 00");
    REQUIRE(decode_value(flexible).value() == value);
    value.state = State::dead;
    REQUIRE(!decode_value(encode_value(value)));
}

TEST_CASE_METHOD(Ongoing, "a transaction is prepared, gets its markers and is completed") {
    const bool commit = GENERATE(true, false);
    REQUIRE(add({7, 0}) == ErrorCode::none);
    REQUIRE(log.size() == 2);
    REQUIRE(core.verify({"a", {7, 0}}, kFirst) == ErrorCode::none);
    REQUIRE(core.verify({"a", {7, 0}}, kSecond) == ErrorCode::transaction_abortable);
    add({7, 0}, {kSecond});
    REQUIRE(end({7, 0}, commit) == ErrorCode::none);
    REQUIRE(markers->partitions == Partitions{kFirst, kSecond});
    REQUIRE(markers->marker.commit == commit);
    REQUIRE(add({7, 0}) == ErrorCode::concurrent_transactions);
    REQUIRE(init() == ErrorCode::concurrent_transactions);
    REQUIRE(core.verify({"a", {7, 0}}, kFirst) == ErrorCode::concurrent_transactions);
    write_markers(ErrorCode::not_enough_replicas);  // nothing waits for the last record
    REQUIRE(state() == (commit ? State::complete_commit : State::complete_abort));
    REQUIRE(end({7, 0}, commit) == ErrorCode::none);
    REQUIRE(end({7, 0}, !commit) == ErrorCode::invalid_txn_state);
}

TEST_CASE_METHOD(Ongoing, "requests for a wrong producer, time-out or coordinator are refused") {
    REQUIRE(add({8, 0}) == ErrorCode::invalid_producer_id_mapping);
    REQUIRE(add({7, 1}) == ErrorCode::producer_fenced);
    REQUIRE(init({}, 0) == ErrorCode::invalid_transaction_timeout);
    REQUIRE(init({}, 900'001) == ErrorCode::invalid_transaction_timeout);
    REQUIRE(core.describe("").error() == ErrorCode::invalid_request);
    run(core.begin_load(0, 1));
    REQUIRE(init() == ErrorCode::coordinator_load_in_progress);
    run(core.unload(0));
    REQUIRE(init() == ErrorCode::not_coordinator);
}

TEST_CASE_METHOD(Ongoing, "a new producer aborts the transaction of the old one and fences it") {
    REQUIRE(init() == ErrorCode::concurrent_transactions);
    REQUIRE(markers->marker.producer == Producer{7, 1});
    REQUIRE(!markers->marker.commit);
    REQUIRE(end({7, 0}, true) == ErrorCode::producer_fenced);
    write_markers();
    init();
    REQUIRE(answer.producer == Producer{7, 2});
    add({7, 2});
    REQUIRE(init(Producer{7, 0}) == ErrorCode::producer_fenced);
    REQUIRE(state() == State::ongoing);
}

TEST_CASE_METHOD(Ongoing, "an epoch bump may be repeated (KIP-360)") {
    REQUIRE(init(Producer{7, 0}) == ErrorCode::concurrent_transactions);
    write_markers();
    init(Producer{7, 0});
    REQUIRE(answer.producer == Producer{7, 1});
    for (int attempt = 0; attempt < 2; ++attempt) {
        init(Producer{7, 1});
        REQUIRE(answer.producer == Producer{7, 2});
    }
    REQUIRE(init(Producer{7, 0}) == ErrorCode::producer_fenced);
}

TEST_CASE_METHOD(Driver, "exhausted epochs give a new producer id") {
    log.emplace_back(encode_value({.producer = {3, 32765}, .timeout_ms = 1000}));
    load(1);
    init();
    const Producer last{3, 32766};
    REQUIRE(answer.producer == last);
    if (GENERATE(true, false)) {
        add(last);
        init(last);
        REQUIRE(markers->marker.producer == Producer{3, 32767});
        write_markers();
    }
    for (int attempt = 0; attempt < 2; ++attempt) {
        init(last);
        REQUIRE(answer.producer == Producer{7, 0});
    }
}

TEST_CASE_METHOD(Ongoing, "nothing follows from a record that is not replicated") {
    REQUIRE(run(core.end({}, {"a", {7, 0}}, true, now), ErrorCode::request_timed_out) ==
            ErrorCode::coordinator_not_available);
    REQUIRE(state() == State::ongoing);
    const Effects pending = core.end({}, {"a", {7, 0}}, true, now);
    REQUIRE(core.abort_timed_out({now.millis + 5000}).empty());
    REQUIRE(run(core.unload(0)) == ErrorCode::not_coordinator);
    run(pending);
    REQUIRE(!markers);
}

TEST_CASE_METHOD(Ongoing, "the next coordinator completes a prepared transaction") {
    end({7, 0}, true);
    const Ticket former = markers->ticket;
    load(4);
    REQUIRE(core.markers_written(former, now).empty());
    REQUIRE(markers->marker.coordinator_epoch == 4);
    REQUIRE(markers->partitions == Partitions{kFirst});
    write_markers();
    REQUIRE(state() == State::complete_commit);
}

TEST_CASE_METHOD(Ongoing, "the record that completes a transaction may be lost") {
    end({7, 0}, true);
    write_markers();
    log.pop_back();
    markers.reset();
    SECTION("the next coordinator writes the markers again") {
        load(4);
        REQUIRE(markers.value().marker.commit);
    }
    SECTION("but not into the next transaction") {
        REQUIRE(add({7, 0}, {kSecond}) == ErrorCode::none);
        load(4);
        REQUIRE(!markers);
        REQUIRE(state() == State::ongoing);
    }
}

TEST_CASE_METHOD(Ongoing, "transactions time out and idle ids expire") {
    now.millis += 1000;
    add({7, 0}, {kSecond});
    REQUIRE(core.abort_timed_out(now).empty());
    REQUIRE(core.expire_ids({now.millis + 9'000'000}).empty());
    ++now.millis;
    run(core.abort_timed_out(now));
    write_markers();
    REQUIRE(state() == State::complete_abort);
    REQUIRE(add({7, 0}) == ErrorCode::producer_fenced);
    REQUIRE(core.expire_ids({now.millis + 3'599'999}).empty());
    run(core.expire_ids({now.millis + 3'600'000}));
    REQUIRE(!core.describe("a"));
    load(1);
    init(Producer{7, 0});
    REQUIRE(answer.producer == Producer{8, 0});
}

TEST_CASE("records have tags from level 1 on, and always for a transaction of version 2") {
    Transaction value{.producer = {7, 2},
                      .timeout_ms = 1000,
                      .state = State::ongoing,
                      .updated_ms = 5,
                      .started_ms = 4,
                      .previous_producer_id = 7};
    REQUIRE(encode_value(value, 0).at(1) == std::byte{0});
    REQUIRE(decode_value(encode_value(value, 1)).value() == value);
    value.state = State::prepare_commit;
    value.next_producer_id = 9;
    value.version = kVersion2;
    REQUIRE(encode_value(value, 0) ==
            from_hex("0001 0000000000000007 0002 000003e8 02 01 0000000000000005 0000000000000004"
                     "03 00 08 0000000000000007 01 08 0000000000000009 02 02 0002"));
    REQUIRE(decode_value(encode_value(value, 0)).value() == value);
}

TEST_CASE_METHOD(Ongoing, "EndTxn of version 2 bumps the epoch once, and may be repeated") {
    const bool commit = GENERATE(true, false);
    REQUIRE(bump({7, 1}, commit) == ErrorCode::producer_fenced);
    REQUIRE(bump({8, 0}, commit) == ErrorCode::invalid_producer_id_mapping);
    REQUIRE(bump({7, 0}, commit) == ErrorCode::none);
    REQUIRE(answer.producer == Producer{7, 1});
    REQUIRE(bump({7, 0}, commit) == ErrorCode::concurrent_transactions);
    load(1);
    REQUIRE(markers->marker.producer == Producer{7, 1});
    REQUIRE(markers->marker.version == kVersion2);
    write_markers();
    load(2);
    REQUIRE(bump({7, 0}, commit) == ErrorCode::none);
    REQUIRE(answer.producer == Producer{7, 1});
    REQUIRE(bump({7, 0}, !commit) == ErrorCode::invalid_txn_state);
    REQUIRE(bump({7, 1}, true) == ErrorCode::invalid_txn_state);
    REQUIRE(add({7, 0}) == ErrorCode::producer_fenced);
    REQUIRE(add({7, 1}) == ErrorCode::none);
    REQUIRE(bump({7, 0}, commit) == ErrorCode::producer_fenced);
    REQUIRE(state() == State::ongoing);
}

TEST_CASE_METHOD(Driver, "an abort of version 2 needs no transaction") {
    init();
    REQUIRE(bump({7, 0}, true) == ErrorCode::invalid_txn_state);
    for (const std::int16_t epoch : {std::int16_t{0}, std::int16_t{1}}) {
        REQUIRE(bump({7, epoch}, false) == ErrorCode::none);
        REQUIRE(answer.producer.epoch == epoch + 1);
        REQUIRE(markers->partitions.empty());
        write_markers();
    }
    init(Producer{7, 1});
    REQUIRE(answer.producer == Producer{7, 2});
}

TEST_CASE_METHOD(Driver, "the commit of a successor is not taken for that of a fenced producer") {
    init();
    init();
    add({7, 1});
    end({7, 1}, true);
    write_markers();
    REQUIRE(bump({7, 0}, true) == ErrorCode::producer_fenced);
}

TEST_CASE_METHOD(Driver, "the end of the last epoch gives a new producer id") {
    const Producer last{3, 32766};
    log.emplace_back(encode_value({.producer = last, .timeout_ms = 1000}));
    load(1);
    add(last);
    bool commit = false;
    SECTION("by EndTxn") {
        commit = GENERATE(true, false);
        REQUIRE(bump(last, commit) == ErrorCode::none);
        REQUIRE(answer.producer == Producer{7, 0});
        load(2);
        REQUIRE(add({7, 0}) == ErrorCode::concurrent_transactions);
    }
    SECTION("by the coordinator") {
        run(core.add_partitions({}, {"a", last}, {kSecond}, now, kVersion2));
        run(GENERATE(true, false) ? core.abort_timed_out({now.millis + 1001})
                                  : core.init_producer({}, {"a", 1000}, now));
    }
    REQUIRE(markers->marker.producer == Producer{3, 32767});
    write_markers();
    REQUIRE(add({3, 32767}) != ErrorCode::none);
    for (const std::int32_t coordinator_epoch : {3, 4}) {
        load(coordinator_epoch);
        REQUIRE(bump(last, !commit) == ErrorCode::invalid_txn_state);
        REQUIRE(bump(last, commit) == ErrorCode::none);
        REQUIRE(answer.producer == Producer{7, 0});
    }
    REQUIRE(add({7, 0}) == ErrorCode::none);
    REQUIRE(bump(last, commit) == ErrorCode::invalid_producer_id_mapping);
}

TEST_CASE_METHOD(Ongoing, "only a producer of version 2 may continue after a time-out") {
    const auto level = static_cast<std::int16_t>(GENERATE(0, 1, 2));
    core.set_level(level);
    const std::int8_t version = GENERATE(false, true) ? kVersion2 : std::int8_t{0};
    run(core.add_partitions({}, {"a", {7, 0}}, {kSecond}, now, version));
    run(core.abort_timed_out({now.millis + 1001}));
    REQUIRE(log.back()->at(1) == std::byte{level > 0 || version > 0});
    REQUIRE(markers->marker.version == version);
    write_markers();
    REQUIRE(end({7, 0}, true) == ErrorCode::producer_fenced);
    REQUIRE(init(Producer{7, 0}) == (version > 0 ? ErrorCode::none : ErrorCode::producer_fenced));
}

TEST_CASE_METHOD(Ongoing, "lowering the level waits for the producers of version 2") {
    REQUIRE(dependents().leftovers.count == 0);
    run(core.add_partitions({}, {"a", {7, 0}}, {kSecond}, now, kVersion2));
    now.millis += 60'000;
    load(1);
    REQUIRE(dependents().leftovers.count == 1);
    bump({7, 0}, true);
    write_markers();
    REQUIRE(dependents().leftovers.count == 1);
    SECTION("until they stop") {
        now.millis += 10'000;
    }
    SECTION("or use the old protocol") {
        add({7, 1});
    }
    REQUIRE(dependents().leftovers.count == 0);
    run(core.begin_load(0, 1));
    REQUIRE(dependents().unknown.count == 1);
}

TEST_CASE_METHOD(Ongoing, "the old protocol may repeat the end of a transaction of version 2") {
    const bool commit = GENERATE(true, false);
    REQUIRE(bump({7, 0}, commit) == ErrorCode::none);
    REQUIRE(end({7, 0}, commit) == ErrorCode::concurrent_transactions);
    write_markers();
    load(1);
    REQUIRE(end({7, 0}, commit) == ErrorCode::none);
    REQUIRE(end({7, 0}, !commit) != ErrorCode::none);
    add({7, 1});
    REQUIRE(end({7, 0}, commit) == ErrorCode::producer_fenced);
    REQUIRE(state() == State::ongoing);
}

TEST_CASE_METHOD(Ongoing, "aborts and fenced producers are reported when they are replicated") {
    run(core.abort_timed_out({now.millis + 1001}), ErrorCode::not_enough_replicas);
    REQUIRE(reported.empty());
    run(core.abort_timed_out({now.millis + 1001}));
    REQUIRE(reported.at(0).why.ends_with("transaction.timeout.ms of 1000"));
    write_markers();
    init();
    REQUIRE(reported.at(1).kind.name == "producer_fenced");
    add(answer.producer);
    run(core.init_producer({}, {"a", 1000, {}, {}, {"User:ann"}}, now));
    REQUIRE(reported.at(2).kind.name == "transaction_aborted");
    REQUIRE(reported.at(2).by.principal == "User:ann");
}

}  // namespace coordinator_test
