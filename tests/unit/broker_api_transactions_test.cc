// Transactions through the API handlers: verification, markers, pending offsets, restarts; and the requests to other brokers.
#include <catch2/catch.hpp>

#include "lib/kafka/topic_name.h"
#include "tests/support/fake_brokers.h"
#include "tests/support/lone_broker.h"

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
    void elect(const std::vector<std::int32_t>& of_states = {1}) {
        lead("orders");
        lead(kOffsets);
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
    ErrorCode add(const std::string& topic = "orders", std::int16_t version = 3) {
        const auto topics = ask(adding(topic), version).value().results_by_topic_v3_and_below;
        return error_from_wire(topics.at(0).results_by_partition.at(0).partition_error_code);
    }
    ErrorCode produce(std::int32_t sequence, std::int16_t version = 9) {
        kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(producer.id),
                                           .producer_epoch = kafka::ProducerEpoch(producer.epoch),
                                           .base_sequence = sequence,
                                           .transactional = true});
        builder.add({.timestamp = loop.wall_now().millis});
        const Bytes batch = builder.build();
        kafka::ProduceRequest request{"a", -1, 1000, {{.name = "orders"}}};
        request.topics[0].partitions.emplace_back().records.bytes = batch;
        return error_from_wire(
            ask(request, version).value().topics.at(0).partitions.at(0).error_code);
    }
    void end(bool commit) {
        REQUIRE(ask(kafka::EndTxnRequest{"a", producer.id, producer.epoch, commit}, 3)
                    .value()
                    .error_code == 0);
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
        request.topics = {{"orders", {{.committed_offset = offset}}}};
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
    REQUIRE(abort(3) == ErrorCode::none);
    REQUIRE(abort(2) == ErrorCode::transaction_coordinator_fenced);
    REQUIRE(broker.last_stable_offset() == 2);
}

TEST_CASE_METHOD(Transacting, "offsets count from their commit marker on, also after a crash") {
    REQUIRE(commit_offset(4) == ErrorCode::invalid_txn_state);
    add_offsets();
    REQUIRE(commit_offset(5) == ErrorCode::none);
    REQUIRE(commit_offset(6) == ErrorCode::none);
    REQUIRE(replicas->find(kOffsets, 0)->log().active_producers().at(0).last_sequence == 0);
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
        replica::Partition& states = *replicas->find(kStates, 0);
        states.fetched(2, states.log().log_end_offset());
        pass(1s);
        REQUIRE(last_stable_offset() == 2);
    }
}

TEST_CASE_METHOD(Transacting, "transactions are listed by state, producer and duration") {
    add();
    pass(2s);
    const auto count = [this](const kafka::ListTransactionsRequest& request) {
        return ask(request, 1).value().transaction_states.size();
    };
    REQUIRE(count({}) == 1);
    REQUIRE(count({{"Ongoing"}, {producer.id}, 1999}) == 1);
    REQUIRE(count({.state_filters = {"Unheard"}}) == 0);
    REQUIRE(count({.producer_id_filters = {producer.id + 1}}) == 0);
    REQUIRE(count({.duration_filter = 2000}) == 0);
}

TEST_CASE_METHOD(WithPeers, "a marker voids the verdict that it overtakes") {
    name_leader(kStates, 2);
    others.on<kafka::AddPartitionsToTxnRequest>([](const auto& request, const auto&) {
        REQUIRE(request.transactions.at(0).verify_only);
        return kafka::AddPartitionsToTxnResponse{
            .results_by_transaction = {{"a", {{"orders", {{0, 0}}}}}}};
    });
    api::TransactionVerifier verifier(peers, config, *replicas, metadata, transactions->core());
    const api::TransactionalWrite write{kOrders, producer, 0};
    std::vector<ErrorCode> outcomes;
    const auto admit = [&] { outcomes.push_back(verifier.admit(write, true)); };
    verifier.verify("a", {write}, admit);
    verifier.on_marker(kOrders, producer.id);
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
