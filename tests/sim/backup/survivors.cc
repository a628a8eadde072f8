#include "tests/sim/backup/survivors.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/record.h"
#include "lib/kafka/transactions.h"

namespace millrace::sim::backup {

namespace {

std::int32_t next_sequence(const WholeLog& log, const Transfer& transfer) {
    std::int32_t next = 0;
    for (const auto& [base, bytes] : log.batches) {
        const kafka::BatchView batch = link::view_of(bytes);
        if (!batch.is_control() && batch.producer_id().value() == transfer.producer_id &&
            batch.producer_epoch().value() == transfer.epoch) {
            next = batch.last_sequence() + 1;
        }
    }
    return next;
}

// Goes on whatever it is told, as a client does that had added the partition before. Errors: the
// coordinator has not decided on the commit.
Status finish_transfer(Cluster& restored, const std::string& bank, const Transfer& transfer,
                       const WholeLog& account) {
    const kafka::CoordinatorOf coordinator{kafka::CoordinatorType::transaction, bank};
    const kafka::AddPartitionsToTxnRequest add{.v3_and_below_transactional_id = bank,
                                               .v3_and_below_producer_id = transfer.producer_id,
                                               .v3_and_below_producer_epoch = transfer.epoch,
                                               .v3_and_below_topics = {{kAccounts, {0}}}};
    TRY(restored.caller.ask(coordinator, add, 3));
    kafka::RecordBatchBuilder builder({.producer_id = kafka::ProducerId(transfer.producer_id),
                                       .producer_epoch = kafka::ProducerEpoch(transfer.epoch),
                                       .base_sequence = next_sequence(account, transfer),
                                       .transactional = true});
    builder.add({.timestamp = restored.caller.runtime().loop.wall_now().millis,
                 .key = as_bytes(std::string_view("amount")),
                 .value = as_bytes(std::string_view("1"))});
    const Bytes batch = builder.build();
    kafka::ProduceRequest write{.transactional_id = bank, .acks = -1, .timeout_ms = 3'000};
    write.topics.push_back(
        {.name = kAccounts, .partitions = {{0, kafka::Records{.bytes = batch}}}});
    TRY(restored.caller.ask(Place{kAccounts, 0}.leader(), write, 9));
    const kafka::EndTxnRequest end{bank, transfer.producer_id, transfer.epoch, true};
    if (TRY(restored.caller.ask(coordinator, end, 3)).error_code == 0) {
        restored.world.violation("a producer of the origin has committed half a transfer");
    }
    return {};
}

}  // namespace

Status check_raised_numbers(const Cluster& origin, Cluster& restored) {
    std::map<Place, std::int32_t> epochs;
    std::int64_t producer_id = 0;
    TRY(restored.shared.eventually("the cluster gives out a producer id", [&]() -> Status {
        epochs = TRY(restored.partitions());
        producer_id = TRY(restored.admin.new_producer_id(restored.any_broker()));
        return {};
    }));
    for (const auto& [place, past] : origin.history.partitions()) {
        if (const auto now = epochs.find(place); now != epochs.end() && now->second <= past.epoch) {
            return fail(Errc::conflict, fmt::format("{} has leader epoch {}, and the origin had {}",
                                                    place.to_string(), now->second, past.epoch));
        }
    }
    const std::set<std::int64_t>& used = origin.site.workload().producer_ids;
    if (!used.empty() && producer_id <= *used.rbegin()) {
        return fail(Errc::conflict, fmt::format("producer id {} is new, and the origin had {}",
                                                producer_id, *used.rbegin()));
    }
    return {};
}

Status check_surviving_consumer(const Cluster& origin, Cluster& restored, const Finding& finding) {
    const Place place = tier::draw_from<Place>(
        restored.world.random(), {{link::kEvents, 0}, {link::kLedger, 0}, {link::kTable, 1}});
    if (!finding.logs.contains(place)) {
        return {};
    }
    const Line& read = origin.history.partitions().at(place).lines.back();
    if (read.batches.empty() || origin.has_lost_records) {
        return {};
    }
    TRY(restored.write(place, {"new", restored.site.name()}));
    const std::int32_t epoch =
        link::view_of(read.batches.rbegin()->second).partition_leader_epoch().value();
    std::int64_t position = 0;
    TRY(restored.shared.eventually("the position is validated", [&]() -> Status {
        position = std::min(read.end(), TRY(restored.admin.end_of_epoch(place, epoch)));
        return {};
    }));
    const std::int64_t expected = finding.logs.at(place).cut_end;
    return position == expected
               ? Status{}
               : fail(
                     Errc::conflict,
                     fmt::format("a consumer at offset {} and epoch {} of {} goes on at {}, not {}",
                                 read.end(), epoch, place.to_string(), position, expected));
}

Status check_surviving_producer(const Cluster& origin, Cluster& restored, const Finding& finding) {
    const std::vector<Transfer>& transfers = origin.books.transfers;
    const auto account = finding.logs.find({kAccounts, 0});
    if (transfers.empty() || account == finding.logs.end()) {
        return {};
    }
    const auto later = std::ranges::upper_bound(transfers, finding.instant.to, {}, &Transfer::time);
    const Transfer& transfer = later == transfers.end() ? transfers.back() : *later;
    return restored.shared.eventually("the old producer is answered", [&] {
        return finish_transfer(restored, bank_of(origin.site), transfer, account->second);
    });
}

}  // namespace millrace::sim::backup
