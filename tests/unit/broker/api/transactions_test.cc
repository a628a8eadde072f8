// Transactions through the API handlers: verification, markers, pending offsets, restarts; and the requests to other brokers.
#include <catch2/catch.hpp>

#include "broker/admin/service_metrics.h"
#include "lib/kafka/topic_name.h"
#include "tests/support/fake_brokers.h"
#include "tests/support/lone_broker.h"

namespace transactions_test {

using namespace millrace;
using namespace millrace::broker;
using kafka::error_from_wire;
using kafka::ErrorCode;

namespace {

const std::string kStates(kafka::kTransactionTopic);
const std::string kOffsets(kafka::kGroupTopic);
const kafka::TopicPartition kOrders{"orders", kafka::PartitionId(0)};

// A broker that leads everything, and the producer with the id "a".
struct Transacting : broker::testing::LoneBroker {
    txn::Producer producer;

    explicit Transacting(const char* verifies = "true")
        : LoneBroker({{"offsets.topic.num.partitions", "1", 0},
                      {"transaction.partition.verification.enable", verifies, 0}}) {
        elect();
        const auto made = ask(kafka::InitProducerIdRequest{"a", 60'000}, 5).value();
        REQUIRE(made.error_code == 0);
        producer = {made.producer_id, made.producer_epoch};
    }
    void elect(const std::vector<std::int32_t>& of_states = {1},
               const std::vector<std::int32_t>& of_offsets = {1}) {
        lead("orders");
        lead(kOffsets, 1, of_offsets);
        lead(kStates, 1, of_states);
        groups->lead(*replicas->find(kOffsets, 0));
        transactions->lead(*replicas->find(kStates, 0));
        disk.run_until_idle();
    }
    void pass(Duration time) {
        loop.advance(time);
        disk.run_until_idle();
    }
    // Only the metadata hear of it. -2: the topic is deleted.
    void name_leader(const std::string& topic, std::int32_t leader) {
        kafka::UpdateMetadataRequest known;
        known.topic_states.push_back(
            {.topic_name = topic, .partition_states = {{.leader = leader}}});
        metadata.apply(known);
    }
    kafka::AddPartitionsToTxnRequest adding(const std::string& topic) const {
        return {{}, "a", producer.id, producer.epoch, {{topic, {0}}}};
    }
    static ErrorCode outcome_of_adding(const broker::testing::KeptExchange& exchange) {
        const auto topics = answer_of<kafka::AddPartitionsToTxnRequest>(exchange)
                                .value()
                                .results_by_topic_v3_and_below;
        return error_from_wire(topics.at(0).results_by_partition.at(0).partition_error_code);
    }
    ErrorCode add(const std::string& topic = "orders", std::int16_t version = 3) {
        return outcome_of_adding(*begin(adding(topic), version));
    }
    // Broker 2 fetches all of the transaction log.
    void replicate_states() {
        replica::Partition& states = *replicas->find(kStates, 0);
        states.fetched(2, states.log().log_end_offset());
        disk.run_until_idle();
    }
    ErrorCode produce(std::int32_t sequence, std::int16_t version = 9) {
        return outcome_of_produce(*begin_produce(sequence, version));
    }
    static ErrorCode outcome_of_produce(const broker::testing::KeptExchange& exchange) {
        return error_from_wire(answer_of<kafka::ProduceRequest>(exchange)
                                   .value()
                                   .topics.at(0)
                                   .partitions.at(0)
                                   .error_code);
    }
    std::shared_ptr<broker::testing::KeptExchange> begin_produce(std::int32_t sequence,
                                                                 std::int16_t version) {
        kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(producer.id),
                                           .producer_epoch = kafka::ProducerEpoch(producer.epoch),
                                           .base_sequence = sequence,
                                           .transactional = true});
        builder.add({.timestamp = loop.wall_now().millis});
        const Bytes batch = builder.build();
        kafka::ProduceRequest request{"a", -1, 1000, {{.name = "orders"}}};
        request.topics[0].partitions.emplace_back().records.bytes = batch;
        return begin(request, version);
    }
    void end(bool commit) {
        REQUIRE(ask(kafka::EndTxnRequest{"a", producer.id, producer.epoch, commit}, 3)
                    .value()
                    .error_code == 0);
    }
    void end_and_bump(bool commit) {
        const auto ended =
            ask(kafka::EndTxnRequest{"a", producer.id, producer.epoch, commit}, 5).value();
        REQUIRE(ended.error_code == 0);
        producer = {ended.producer_id, ended.producer_epoch};
    }
    // A copy of the marker that has begun the producer's present epoch.
    std::shared_ptr<broker::testing::KeptExchange> repeat_marker(const std::string& topic) {
        kafka::WriteTxnMarkersRequest request;
        request.markers.push_back(
            {producer.id, producer.epoch, true, {{topic, {0}}}, 0, txn::kVersion2});
        return begin(request, 2);
    }
    void add_offsets() {
        REQUIRE(ask(kafka::AddOffsetsToTxnRequest{"a", producer.id, producer.epoch, "g"}, 3)
                    .value()
                    .error_code == 0);
    }
    ErrorCode commit_offset(std::int64_t offset) {
        kafka::TxnOffsetCommitRequest request{.transactional_id = "a",
                                              .group_id = "g",
                                              .producer_id = producer.id,
                                              .producer_epoch = producer.epoch};
        request.topics = {{.name = "orders", .partitions = {{.committed_offset = offset}}}};
        return error_from_wire(ask(request, 3).value().topics.at(0).partitions.at(0).error_code);
    }
    group::FetchedOffset stable_offset() {
        return groups->core().fetch({"g", std::vector{kOrders}, true}).offsets.at(0);
    }
    std::int64_t last_stable_offset() {
        const kafka::ListOffsetsRequest request{-1, 1, {{"orders", {{.timestamp = -1}}}}};
        return ask(request, 5).value().topics.at(0).partitions.at(0).offset;
    }
    std::string state() {
        return ask(kafka::DescribeTransactionsRequest{{"a"}}, 0)
            .value()
            .transaction_states.at(0)
            .transaction_state;
    }
};

// Other brokers can be reached, each at the port of its id.
struct WithPeers : Transacting {
    millrace::testing::FakeBrokers others{loop};
    api::Peers peers{{loop, others, files, disk}, 1, [](std::int32_t id) {
                         return runtime::Endpoint{"b", static_cast<std::uint16_t>(id)};
                     }};
};

}  // namespace

TEST_CASE_METHOD(Transacting, "a batch outside its transaction is refused") {
    REQUIRE(produce(0) == ErrorCode::invalid_txn_state);
    REQUIRE(produce(0, 11) == ErrorCode::transaction_abortable);
    REQUIRE(add("nowhere") == ErrorCode::unknown_topic_or_partition);
    REQUIRE(add() == ErrorCode::none);
    REQUIRE(produce(1) == ErrorCode::out_of_order_sequence_number);
    REQUIRE(produce(0) == ErrorCode::none);
    REQUIRE(last_stable_offset() == 0);
    end(false);
    REQUIRE(produce(0) == ErrorCode::invalid_txn_state);
    REQUIRE(last_stable_offset() == 2);
    add();
    REQUIRE(produce(1) == ErrorCode::none);
    pass(71s);
    REQUIRE(last_stable_offset() == 4);
    REQUIRE(produce(2) == ErrorCode::invalid_producer_epoch);
    REQUIRE(add() == ErrorCode::producer_fenced);
    REQUIRE(add("orders", 1) == ErrorCode::invalid_producer_epoch);
}

TEST_CASE_METHOD(Transacting, "nothing is kept of a made-up producer") {
    ++producer.id;
    REQUIRE(produce(0) == ErrorCode::invalid_producer_id_mapping);
    REQUIRE(transactions->verifier().admit({kOrders, producer, 0}, true) ==
            ErrorCode::coordinator_not_available);
}

TEST_CASE_METHOD(Transacting, "a producer goes on in a log that has forgotten it") {
    add();
    REQUIRE(produce(0) == ErrorCode::none);
    REQUIRE(replicas->stop({"orders", kafka::PartitionId(0)}, true));
    lead("orders");
    REQUIRE(produce(1) == ErrorCode::none);
}

TEST_CASE("without verification a transaction can hang until a tool aborts it") {
    Transacting broker("false");
    REQUIRE(broker.produce(0) == ErrorCode::none);
    const auto abort = [&](std::int32_t coordinator_epoch) {
        kafka::WriteTxnMarkersRequest request;
        request.markers.push_back(
            {broker.producer.id, 0, false, {{"orders", {0}}}, coordinator_epoch});
        return error_from_wire(
            broker.ask(request, 1).value().markers.at(0).topics.at(0).partitions.at(0).error_code);
    };
    const auto counts_late = [&](int count) {
        runtime::MetricText out;
        server::write_service_metrics(*broker.services, out)(out);
        return out.text().contains(fmt::format("withlatetransactionscount {}\n", count));
    };
    broker.pass(1200s);
    REQUIRE(counts_late(0));
    broker.pass(1s);
    REQUIRE(counts_late(1));
    REQUIRE(abort(3) == ErrorCode::none);
    REQUIRE(counts_late(0));
    REQUIRE(abort(2) == ErrorCode::transaction_coordinator_fenced);
    REQUIRE(broker.last_stable_offset() == 2);
}

TEST_CASE_METHOD(Transacting, "offsets count from their commit marker on, also after a crash") {
    REQUIRE(commit_offset(4) == ErrorCode::invalid_txn_state);
    add_offsets();
    REQUIRE(commit_offset(5) == ErrorCode::none);
    REQUIRE(commit_offset(6) == ErrorCode::none);
    REQUIRE(replicas->find(kOffsets, 0)
                ->log()
                .producers()
                .producers()
                .begin()
                ->second.last_sequence() == 0);
    crash();
    elect();
    REQUIRE(stable_offset().error == ErrorCode::unstable_offset_commit);
    end(true);
    REQUIRE(stable_offset().offset == 6);
    add_offsets();
    REQUIRE(commit_offset(7) == ErrorCode::none);
    end(false);
    REQUIRE(stable_offset().offset == 6);
    crash();
    elect();
    REQUIRE(stable_offset().offset == 6);
}

TEST_CASE_METHOD(Transacting, "a marker waits for the load of its groups") {
    add_offsets();
    groups->resign(0, 0);
    REQUIRE(groups->core().begin_load(0, 0));
    end(true);
    REQUIRE(state() == "PrepareCommit");
    groups->perform(groups->core().finish_load(0, groups->moment()));
    pass(100ms);
    REQUIRE(state() == "CompleteCommit");
}

TEST_CASE_METHOD(Transacting, "a prepared transaction outlasts a partition without a leader") {
    add();
    produce(0);
    name_leader("orders", -1);
    end(true);
    REQUIRE(state() == "PrepareCommit");
    SECTION("the next transaction waits for it") {
        const auto next = begin(adding("orders"), 3);
        REQUIRE(!next->answer);
        name_leader("orders", 1);
        pass(100ms);
        REQUIRE(state() == "Ongoing");
    }
    SECTION("the next transaction waits only for a short time") {
        const auto next = begin(adding("orders"), 3);
        pass(1s);
        REQUIRE(next->answer);
        REQUIRE(state() == "PrepareCommit");
    }
    SECTION("the next transaction waits on when its abort has come, so that it can be aborted") {
        const auto next = begin(adding("orders"), 3);
        const kafka::EndTxnRequest abort{"a", producer.id, producer.epoch, false};
        REQUIRE(error_from_wire(ask(abort, 3).value().error_code) ==
                ErrorCode::concurrent_transactions);
        pass(1s);
        name_leader("orders", 1);
        pass(100ms);
        REQUIRE(next->answer);
        end(false);
        REQUIRE(state() == "CompleteAbort");
    }
    SECTION("a deleted topic needs no marker") {
        name_leader("orders", -2);
        pass(6s);
        REQUIRE(state() == "CompleteCommit");
    }
    SECTION("a new coordinator sends no marker before its log is replicated") {
        crash();
        elect({1, 2});
        pass(1s);
        REQUIRE(last_stable_offset() == 0);
        REQUIRE(add() == ErrorCode::coordinator_load_in_progress);
        REQUIRE(state() == "PrepareCommit");  // tools are answered, however long that takes
        REQUIRE(ask(kafka::ListTransactionsRequest{}, 1).value().transaction_states.size() == 1);
        replicate_states();
        pass(1s);
        REQUIRE(last_stable_offset() == 2);
    }
}

TEST_CASE_METHOD(Transacting, "partitions that are added side by side take turns") {
    crash();
    elect({1, 2});
    replicate_states();
    pass(1s);
    lead("refunds");
    const std::vector asked{begin(adding("orders"), 3), begin(adding("refunds"), 3),
                            begin(adding("orders"), 3)};
    replicate_states();
    REQUIRE(outcome_of_adding(*asked[0]) == ErrorCode::none);
    SECTION("each when the record before it is replicated") {
        replicate_states();
        REQUIRE(outcome_of_adding(*asked[1]) == ErrorCode::none);
        REQUIRE(outcome_of_adding(*asked[2]) == ErrorCode::none);
        REQUIRE(transactions->core().describe("a").value()->partitions.size() == 2);
    }
    SECTION("a slow record sends the rest away") {
        pass(1s);
        REQUIRE(outcome_of_adding(*asked[2]) == ErrorCode::concurrent_transactions);
    }
}

TEST_CASE_METHOD(Transacting, "only a new coordinator doubts that a topic is deleted") {
    const bool is_new = GENERATE(true, false);
    pass(is_new ? 1s : 6s);
    add();
    name_leader("orders", -2);
    end(false);
    REQUIRE(state() == (is_new ? "PrepareAbort" : "CompleteAbort"));
}

TEST_CASE_METHOD(Transacting, "a marker waits for a topic of offsets that is not known yet") {
    pass(6s);
    name_leader(kOffsets, -2);
    add_offsets();
    end(true);
    REQUIRE(state() == "PrepareCommit");
}

TEST_CASE_METHOD(Transacting, "a partition that takes no record still takes its marker") {
    log::PartitionLog& orders = replicas->find("orders", 0)->log();
    log::LogConfig tiny = orders.config();
    tiny.max_message_bytes = 10;
    orders.set_config(tiny);
    add();
    REQUIRE(produce(0) == ErrorCode::message_too_large);
    end(false);
    REQUIRE(state() == "CompleteAbort");
}

TEST_CASE_METHOD(Transacting, "a partition that knows a later epoch does not block the id") {
    transactions->write_marker(kOrders, {.producer = {producer.id, 5}}, [](ErrorCode) {});
    add();
    REQUIRE(produce(0) == ErrorCode::invalid_producer_epoch);
    end(false);
    REQUIRE(state() == "CompleteAbort");
}

TEST_CASE_METHOD(Transacting, "transactions are listed by state, producer and duration") {
    add();
    pass(2s);
    const auto count = [this](const kafka::ListTransactionsRequest& request) {
        return ask(request, 1).value().transaction_states.size();
    };
    REQUIRE(count({}) == 1);
    REQUIRE(count({{"Ongoing"}, {producer.id}, 1999, {}}) == 1);
    REQUIRE(count({.state_filters = {"Unheard"}}) == 0);
    REQUIRE(count({.producer_id_filters = {producer.id + 1}}) == 0);
    REQUIRE(count({.duration_filter = 2000}) == 0);
}

TEST_CASE("Produce 12 adds its partition, and late requests miss the next transaction") {
    Transacting broker(GENERATE("true", "false"));
    const auto outcome_of_marker = [&] {
        const auto answer =
            Transacting::answer_of<kafka::WriteTxnMarkersRequest>(*broker.repeat_marker("orders"));
        return error_from_wire(
            answer.value().markers.at(0).topics.at(0).partitions.at(0).error_code);
    };
    REQUIRE(broker.produce(1, 12) == ErrorCode::out_of_order_sequence_number);
    REQUIRE(broker.produce(0, 12) == ErrorCode::none);
    REQUIRE(broker.state() == "Ongoing");
    broker.end_and_bump(true);
    REQUIRE(outcome_of_marker() == ErrorCode::none);
    REQUIRE(broker.last_stable_offset() == 3);
    REQUIRE(broker.produce(0, 12) == ErrorCode::none);
    REQUIRE(outcome_of_marker() == ErrorCode::invalid_producer_epoch);
    --broker.producer.epoch;
    REQUIRE(broker.produce(1, 12) == ErrorCode::invalid_producer_epoch);
    REQUIRE(broker.last_stable_offset() == 3);
}

TEST_CASE_METHOD(Transacting, "Produce 12 waits for the marker of the previous transaction") {
    produce(0, 12);
    name_leader("orders", -1);
    end_and_bump(true);
    const auto next = begin_produce(0, 12);
    const bool is_in_time = GENERATE(true, false);
    if (is_in_time) {
        name_leader("orders", 1);
    }
    pass(is_in_time ? 100ms : 1000ms);
    REQUIRE(outcome_of_produce(*next) ==
            (is_in_time ? ErrorCode::none : ErrorCode::concurrent_transactions));
}

TEST_CASE_METHOD(Transacting, "Produce 12 adds no partition that would get no marker") {
    name_leader("orders", -2);
    REQUIRE(produce(0, 12) != ErrorCode::none);
    REQUIRE(state() == "Empty");
}

TEST_CASE_METHOD(Transacting, "offsets behind a repeated marker belong to the next transaction") {
    end_and_bump(false);
    crash();
    elect({1}, {1, 2});
    const auto replicate_offsets = [this] {
        replica::Partition& offsets = *replicas->find(kOffsets, 0);
        offsets.fetched(2, offsets.log().log_end_offset());
        disk.run_until_idle();
    };
    repeat_marker(kOffsets);
    kafka::TxnOffsetCommitRequest request{.transactional_id = "a",
                                          .group_id = "g",
                                          .producer_id = producer.id,
                                          .producer_epoch = producer.epoch};
    request.topics = {{.name = "orders", .partitions = {{.committed_offset = 5}}}};
    begin(request, 5);
    replicate_offsets();
    REQUIRE(stable_offset().error == ErrorCode::unstable_offset_commit);
    end_and_bump(true);
    replicate_offsets();
    REQUIRE(stable_offset().offset == 5);
}

TEST_CASE_METHOD(WithPeers, "a marker voids the verdict that it overtakes") {
    name_leader(kStates, 2);
    others.on<kafka::AddPartitionsToTxnRequest>([](const auto& request, const auto&) {
        REQUIRE(request.transactions.at(0).verify_only);
        return kafka::AddPartitionsToTxnResponse{
            .results_by_transaction = {{"a", {{"orders", {{0, 0}}}}}}};
    });
    api::TransactionVerifier verifier(peers, config, *replicas, metadata, transactions->core(), {});
    const api::TransactionalWrite write{kOrders, producer, 0};
    std::vector<ErrorCode> outcomes;
    const auto admit = [&] { outcomes.push_back(verifier.admit(write, true)); };
    verifier.verify("a", {write}, admit);
    verifier.on_marker(kOrders, {.producer = producer});
    verifier.verify("a", {write}, admit);
    pass(1s);
    REQUIRE(outcomes == std::vector{ErrorCode::coordinator_not_available, ErrorCode::none});
}

TEST_CASE_METHOD(WithPeers, "markers travel together and follow the leader") {
    others.on<kafka::WriteTxnMarkersRequest>([](const auto& request, const auto& seen) {
        REQUIRE(request.markers.size() == 2);
        const ErrorCode error =
            seen.at.port == 3 ? ErrorCode::none : ErrorCode::not_leader_or_follower;
        kafka::WriteTxnMarkersResponse response;
        for (const auto& marker : request.markers) {
            response.markers.push_back(
                {marker.producer_id, {{"orders", {{0, kafka::to_wire(error)}}}}});
        }
        return response;
    });
    int written = 0;
    api::MarkerSender sender(peers, metadata,
                             {.is_wanted = [](txn::Ticket ticket) { return ticket.value() != 3; },
                              .on_written = [&](txn::Ticket) { ++written; }});
    name_leader("orders", 2);
    for (const std::uint32_t number : {1U, 2U, 3U}) {
        sender.send({txn::Ticket(number), {.producer = {number, 0}}, {kOrders}});
    }
    pass(10s);
    REQUIRE(written == 0);
    name_leader("orders", 3);
    pass(1s);
    REQUIRE(written == 2);
}

TEST_CASE("ListTransactions refuses a pattern that could take seconds on the ids that exist") {
    Transacting broker;
    const auto list = [&](const std::string& pattern) {
        return broker.ask(kafka::ListTransactionsRequest{.transactional_id_pattern = pattern}, 2)
            .value();
    };
    const std::string complex = "(?:a?){1000}";
    REQUIRE(list(complex).transaction_states.size() == 1);
    REQUIRE(
        broker.ask(kafka::InitProducerIdRequest{std::string(30'000, 'b'), 60'000}, 5)->error_code ==
        0);
    REQUIRE(error_from_wire(list(complex).error_code) == ErrorCode::invalid_regular_expression);
    REQUIRE(list("b+").transaction_states.size() == 1);
}

}  // namespace transactions_test
