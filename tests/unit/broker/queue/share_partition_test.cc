// The share partition: cases from Kafka's behaviour, and random steps against a model that keeps
// each record by itself.
#include "broker/queue/delivery/share_partition.h"

#include <catch2/catch.hpp>

#include "lib/base/random.h"

namespace share_partition_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::queue;
using kafka::ErrorCode;
using Acquired = std::vector<AcquiredRange>;
using Batches = std::vector<log::ListedBatch>;
using Types = std::vector<std::int8_t>;

namespace {

constexpr std::int8_t kGap = 0;
constexpr std::int8_t kAccept = 1;
constexpr std::int8_t kRelease = 2;
constexpr std::int8_t kReject = 3;
constexpr std::int8_t kRenew = 4;
constexpr std::int64_t kHuge = std::numeric_limits<std::int64_t>::max();

Member member(const std::string& id) {
    return std::make_shared<const std::string>(id);
}

struct Tens {
    SharePartition partition{0, {}};
    Batches log{{0, 10}, {10, 20}, {20, 30}, {30, 40}};
    Instant now;

    Acquired take(std::int64_t records, bool is_exact = false, std::int64_t batch_size = 500) {
        return partition.acquire({member("a"), records, batch_size, is_exact}, log, now);
    }
    ErrorCode say(std::int64_t first, std::int64_t last, const Types& types,
                  const std::string& who = "a") {
        const Acknowledgement one{first, last, types};
        const ErrorCode error = partition.acknowledge(who, {&one, 1}, now).refusal.error;
        if (partition.begin_write()) {
            partition.end_write(true);
        }
        return error;
    }
};

struct ModelRecord {
    enum State { available, acquired, finished } state = available;
    bool exists = false;  // in the log, and not aborted
    int deliveries = 0;
    std::string owner;
    Instant lock_end;
    std::uint64_t write = 0;
    std::int8_t type = 0;
    bool is_confirmed = false;     // its consumer was told that it is finished
    bool may_be_finished = false;  // an acknowledgement, the limit or retention has said so
};

struct Model {
    explicit Model(std::uint64_t seed) : random(seed) {
        rules.deliveries_max = static_cast<std::int32_t>(random.between(2, 6));
        rules.in_flight_max = static_cast<std::int32_t>(random.between(5, 60));
        while (records.size() < 200) {
            records.resize(records.size() + (random.chance(0.1) ? random.below(30) : 0));
            const std::int64_t base = std::ssize(records);
            log.push_back({base, base + random.between(1, 8), 0, 0, random.chance(0.1)});
            records.resize(static_cast<std::size_t>(log.back().end_offset),
                           {.exists = !log.back().is_aborted});
        }
        reload();
    }

    ModelRecord& at(std::int64_t offset) { return records.at(static_cast<std::size_t>(offset)); }
    const Member& anybody() { return members.at(random.below(members.size())); }

    // As after a change of the leader.
    void reload() {
        core.emplace(stored.start_offset, stored.batches);
        core->set_rules(rules);
        writing.reset();
        for (std::int64_t offset = 0; offset < std::ssize(records); ++offset) {
            ModelRecord& record = at(offset);
            record.state = offset < stored.start_offset ? record.finished : record.available;
            record.deliveries = 0;
            record.write = 0;
        }
        for (const share_state::StateBatch& batch : stored.batches) {
            for (std::int64_t offset = batch.first_offset; offset <= batch.last_offset; ++offset) {
                at(offset).state =
                    batch.delivery_state == 0 ? ModelRecord::available : ModelRecord::finished;
                at(offset).deliveries = batch.delivery_count;
            }
        }
    }

    bool acquire() {
        const Demand demand{anybody(), random.between(1, 25), random.between(0, 20),
                            random.chance(0.5)};
        const std::int64_t before = core->in_flight();
        const auto first = std::ranges::find_if(records, [](const ModelRecord& record) {
            return record.exists && record.state == record.available;
        });
        const Acquired acquired = core->acquire(demand, log, now);
        std::int64_t count = 0;
        for (const auto& [from, to, deliveries] : acquired) {
            for (std::int64_t offset = from; offset <= to; ++offset, ++count) {
                ModelRecord& record = at(offset);
                REQUIRE((record.exists && !record.is_confirmed));
                REQUIRE(std::exchange(record.state, record.acquired) == record.available);
                REQUIRE(++record.deliveries == deliveries);
                record.owner = *demand.member;
                record.lock_end = now + rules.lock_duration;
            }
        }
        if (acquired.empty()) {
            REQUIRE((first == records.end() || before >= rules.in_flight_max));
        } else {
            REQUIRE(acquired.front().first_offset == first - records.begin());
        }
        REQUIRE((!demand.is_exact || count <= demand.records_max));
        REQUIRE(core->in_flight() <= std::max<std::int64_t>(before, rules.in_flight_max + 7));
        return count > 0;
    }

    void acknowledge(std::int64_t first, std::int64_t last, const Types& types,
                     const std::string& who) {
        const std::int64_t from = std::max(first, core->start_offset());
        bool is_owner = last < std::ssize(records);
        for (std::int64_t offset = from; is_owner && offset <= last; ++offset) {
            is_owner = at(offset).state == ModelRecord::acquired && at(offset).owner == who &&
                       at(offset).write == 0;
        }
        const Acknowledgement one{first, last, types};
        const auto [refusal, write] = core->acknowledge(who, {&one, 1}, now);
        REQUIRE(!refusal == is_owner);
        for (auto offset = std::max<std::int64_t>(first, 0); offset < from && offset <= last;
             ++offset) {
            at(offset).is_confirmed |= is_owner && write == 0;
        }
        for (std::int64_t offset = from; is_owner && offset <= last; ++offset) {
            ModelRecord& record = at(offset);
            record.type = types.at(static_cast<std::size_t>(offset - first) % types.size());
            if (record.type == kRenew) {
                record.lock_end = now + rules.lock_duration;
            } else {
                record.write = write;
                record.may_be_finished |=
                    record.type != kRelease || record.deliveries >= rules.deliveries_max;
            }
        }
    }

    void acknowledge_some() {
        const std::int64_t first = core->start_offset() + random.between(-2, 30);
        const bool is_held = first >= 0 && first < std::ssize(records) && random.chance(0.9);
        Types types(random.chance(0.5) ? 1 : random.below(5) + 1);
        std::ranges::generate(types, [&] { return static_cast<std::int8_t>(random.below(5)); });
        acknowledge(first,
                    first + (types.size() > 1 ? std::ssize(types) - 1 : random.between(0, 5)),
                    types, is_held ? at(first).owner : *anybody());
    }

    void unlock(ModelRecord& record) const {
        record.state =
            record.deliveries >= rules.deliveries_max ? record.finished : record.available;
        record.may_be_finished |= record.state == record.finished;
    }

    void expire(const Member& leaving) {
        std::int64_t unlocked = 0;
        for (ModelRecord& record : records) {
            if (record.state == record.acquired && leaving && record.owner == *leaving) {
                record.lock_end = now;
            }
            if (record.state == record.acquired && record.write == 0 && record.lock_end <= now) {
                unlock(record);
                ++unlocked;
            }
        }
        REQUIRE(unlocked == (leaving ? core->release_all(*leaving, now) : core->expire_locks(now)));
    }

    // A write that fails may have been stored all the same.
    void write(bool succeeds) {
        if (!writing) {
            writing = core->begin_write();
            return;
        }
        if (succeeds || random.chance(0.5)) {
            stored.start_offset = std::max(stored.start_offset, writing->state.start_offset);
            stored.batches =
                share_state::merge(stored.batches, writing->state.batches, stored.start_offset);
        }
        core->end_write(succeeds);
        for (ModelRecord& record : records) {
            if (record.write == writing->number && succeeds && record.state == record.acquired) {
                unlock(record);
                record.is_confirmed = record.type != kRelease;
                record.state = record.is_confirmed ? record.finished : record.state;
            }
            record.write = record.write == writing->number ? 0 : record.write;
        }
        writing.reset();
    }

    void delete_some() {
        const std::int64_t start = std::min(core->start_offset() + 5, std::ssize(records));
        core->advance_start(start);
        for (std::int64_t offset = 0; offset < start; ++offset) {
            at(offset).state = ModelRecord::finished;
            at(offset).may_be_finished = true;
        }
    }

    void step() {
        const std::uint64_t choice = random.below(100);
        if (choice < 20) {
            acquire();
        } else if (choice < 60) {
            acknowledge_some();
        } else if (choice < 88) {
            write(random.chance(0.8));
        } else if (choice < 97) {
            now = now + std::chrono::seconds(random.below(20));
            expire(random.chance(0.3) ? anybody() : nullptr);
        } else if (choice < 99) {
            reload();
        } else {
            delete_some();
        }
        REQUIRE(core->invariants().value_or("").empty());
        REQUIRE(std::none_of(
            records.begin(), records.begin() + core->start_offset(), [](const ModelRecord& record) {
                return record.exists &&
                       (record.state != record.finished || !record.may_be_finished);
            }));
    }

    Random random;
    DeliveryRules rules;
    Batches log;
    std::vector<ModelRecord> records;
    std::vector<Member> members{member("a"), member("b")};
    share_state::State stored{.start_offset = 0};
    std::optional<SharePartition> core;
    std::optional<SharePartition::Write> writing;
    Instant now;
};

}  // namespace

TEST_CASE("A share partition agrees with a model that keeps each record") {
    for (std::uint64_t seed = 1; seed <= 30; ++seed) {
        CAPTURE(seed);
        Model model(seed);
        for (int i = 0; i < 400; ++i) {
            model.step();
        }
        // Consumers that never acknowledge use up the deliveries of all that is left.
        model.reload();
        while (model.acquire()) {
            model.now = model.now + 30s;
            model.expire(nullptr);
        }
        REQUIRE(model.core->start_offset() == std::ssize(model.records));
    }
}

TEST_CASE("MaxRecords is rounded up to a batch or exact, and BatchSize divides the ranges") {
    REQUIRE(Tens().take(15) == Acquired{{0, 19, 1}});
    REQUIRE(Tens().take(40, false, 15) == Acquired{{0, 19, 1}, {20, 39, 1}});
    Tens tens;
    REQUIRE(tens.take(15, true) == Acquired{{0, 14, 1}});
    REQUIRE(tens.take(7, true) == Acquired{{15, 19, 1}, {20, 21, 1}});
    tens.log = {{0, 1'000'000}};
    tens.partition = SharePartition(0, {});
    REQUIRE(tens.take(1) == Acquired{{0, SharePartition::kRoundingMax, 1}});
}

TEST_CASE("At the limit of records in flight only redeliveries go out") {
    Tens tens;
    tens.partition.set_rules({.in_flight_max = 20});
    REQUIRE(tens.take(500) == Acquired{{0, 19, 1}});
    REQUIRE(tens.say(1, 19, {kAccept}) == ErrorCode::none);
    REQUIRE(tens.partition.acquirable_below(40) == 0);
    REQUIRE(tens.say(0, 0, {kRelease}) == ErrorCode::none);
    REQUIRE(tens.take(500) == Acquired{{0, 0, 2}});
    REQUIRE(tens.say(0, 0, {kReject}) == ErrorCode::none);
    REQUIRE(tens.take(500) == Acquired{{20, 39, 1}});
}

TEST_CASE("Records that have failed often go out in smaller parts, and alone at last") {
    Tens tens;
    for (const AcquiredRange& expected :
         Acquired{{0, 39, 1}, {0, 39, 2}, {0, 39, 3}, {0, 19, 4}, {0, 0, 5}, {1, 1, 5}}) {
        REQUIRE(tens.take(500) == Acquired{expected});
        REQUIRE(tens.say(expected.first_offset, expected.last_offset, {kRelease}) ==
                ErrorCode::none);
    }
    REQUIRE(tens.partition.start_offset() == 2);
}

TEST_CASE("Acknowledgements of records that the member does not hold change nothing") {
    Tens tens;
    REQUIRE(tens.say(0, 0, {kAccept}) == ErrorCode::invalid_record_state);
    tens.take(10);
    REQUIRE(tens.say(0, 9, {kAccept}, "b") == ErrorCode::invalid_record_state);
    REQUIRE(tens.say(0, 10, {kAccept}) == ErrorCode::invalid_request);
    REQUIRE(tens.say(-1, kHuge, {kAccept}) == ErrorCode::invalid_request);
    const Types accept{kAccept};
    for (const std::int64_t second : {4, 10}) {
        const std::vector<Acknowledgement> two{{0, 4, accept}, {second, second, accept}};
        REQUIRE(tens.partition.acknowledge("a", two, tens.now).refusal);
    }
    tens.partition.set_rules({.allows_renew = false});
    REQUIRE(tens.say(0, 1, {kAccept, kRenew}) == ErrorCode::invalid_record_state);
    REQUIRE(tens.say(0, 9, {kAccept}) == ErrorCode::none);
    REQUIRE(tens.partition.is_idle());
}

TEST_CASE("A late acknowledgement of an archived record waits until the archiving is stored") {
    Tens tens;
    tens.partition.set_rules({.deliveries_max = 1});
    tens.take(10);
    tens.partition.expire_locks(tens.now + 30s);
    const Types accept{kAccept};
    const Acknowledgement late{0, 9, accept};
    for (const bool is_stored : {false, true}) {
        REQUIRE(tens.partition.acknowledge("a", {&late, 1}, tens.now).write != 0);
        REQUIRE(tens.partition.begin_write().value().state.start_offset == 10);
        tens.partition.end_write(is_stored);
    }
    REQUIRE(tens.partition.acknowledge("a", {&late, 1}, tens.now).write == 0);
}

TEST_CASE("A start offset that passes aborted records is written") {
    Tens tens;
    tens.log = {{.base_offset = 5, .end_offset = 10, .is_aborted = true}};
    REQUIRE(tens.take(1).empty());
    REQUIRE(tens.partition.begin_write().value().state.start_offset == 10);
}

TEST_CASE("A write has the changes since the last one, and counts the finished records") {
    Tens tens;
    tens.take(20);
    const Types types{kRelease, kAccept, kAccept, kGap};
    const Acknowledgement one{0, 3, types};
    REQUIRE(tens.partition.acknowledge("a", {&one, 1}, tens.now).write == 1);
    REQUIRE(tens.partition.expire_locks(tens.now + 30s) == 16);
    REQUIRE(tens.take(1, true) == Acquired{{4, 4, 2}});
    const share_state::State state = tens.partition.begin_write().value().state;
    REQUIRE(state.batches == std::vector<share_state::StateBatch>{
                                 {0, 0, 0, 1}, {1, 2, 2, 1}, {3, 3, 4, 1}, {4, 19, 0, 1}});
    REQUIRE(state.delivery_complete_count == 3);
}

TEST_CASE("The form of acknowledgements is checked as by Kafka") {
    const Types one{kAccept};
    const Types two{kAccept, kGap};
    const Types unknown{5};
    const Types renew{kRenew};
    for (const std::vector<Acknowledgement>& wrong :
         std::vector<std::vector<Acknowledgement>>{{{1, 0, one}},
                                                   {{-2, 0, one}},
                                                   {{0, 5, one}, {4, 6, one}},
                                                   {{0, 0, {}}},
                                                   {{-1, kHuge, two}},
                                                   {{0, 0, unknown}},
                                                   {{0, 0, renew}}}) {
        REQUIRE(check_form(wrong, false).error == ErrorCode::invalid_request);
    }
    REQUIRE(!check_form(std::vector<Acknowledgement>{{0, 1, two}, {2, kHuge, renew}}, true));
}

TEST_CASE_METHOD(Tens,
                 "A rejected record holds the start offset until its dead letter is written") {
    partition.set_rules({.writes_dead_letters = true});
    take(10);
    REQUIRE(say(0, 4, {kGap, kReject, kReject, kAccept, kReject}) == ErrorCode::none);
    REQUIRE((partition.start_offset() == 1 && partition.archiving() == 3));
    REQUIRE(partition.dead_ranges(1) == std::vector<DeadRange>{{1, 2, 1, true}});
    const bool is_deleted = GENERATE(false, true);
    REQUIRE(partition.advance_start(is_deleted ? 20 : 0) == is_deleted);
    REQUIRE_FALSE(partition.advance_start(is_deleted ? 20 : 0));
    REQUIRE(partition.next_offset() == (is_deleted ? 20 : 10));
    REQUIRE(say(5, 9, {kAccept}) == ErrorCode::none);
    partition.archive(partition.dead_ranges(9), 2);
    REQUIRE(partition.dead_ranges(9) == std::vector<DeadRange>{{2, 3, 1, true}, {4, 5, 1, true}});
    partition.archive(partition.dead_ranges(9), 5);
    REQUIRE(partition.begin_write().value().state.start_offset == (is_deleted ? 20 : 10));
    REQUIRE_FALSE(partition.invariants());
}

TEST_CASE_METHOD(Tens, "The write that follows a dead letter is repeated until it is stored") {
    partition.set_rules({.writes_dead_letters = true});
    take(10);
    REQUIRE(say(3, 3, {kReject}) == ErrorCode::none);
    partition.archive(partition.dead_ranges(9), 4);
    for (const bool succeeds : {false, true}) {
        REQUIRE(partition.owes_letters());
        partition.request_write();
        REQUIRE(partition.begin_write().value().state.batches ==
                std::vector<share_state::StateBatch>{{3, 3, 4, 1}});
        take(10);
        partition.end_write(succeeds);
    }
    REQUIRE_FALSE(partition.owes_letters());
}

TEST_CASE_METHOD(Tens, "An exhausted record gets its dead letter once its state is stored") {
    const DeliveryRules rules{.deliveries_max = 1, .writes_dead_letters = true};
    partition.set_rules(rules);
    take(10);
    REQUIRE(partition.expire_locks(now + 30s) == 10);
    std::vector<share_state::StateBatch> stored{{0, 9, 0, 2}};
    for (const bool succeeds : {false, true}) {
        REQUIRE(partition.dead_ranges(99).empty());
        partition.request_write();
        const auto written = partition.begin_write().value().state;
        REQUIRE((written.batches.size() == 1 && written.delivery_complete_count == 0));
        stored = share_state::merge(stored, written.batches, 0);
        REQUIRE(partition.dead_ranges(99).empty());
        partition.end_write(succeeds);
    }
    SharePartition successor(0, stored);
    successor.set_rules(rules);
    REQUIRE(partition.dead_ranges(99) == std::vector<DeadRange>{{0, 10, 1, false}});
    REQUIRE(successor.dead_ranges(99) == partition.dead_ranges(99));
    REQUIRE((successor.start_offset() == 0 && successor.next_offset() == 10));
}

TEST_CASE_METHOD(Tens, "Records that are given up are reported once, with the reason") {
    const auto reported = [this] {
        std::string text;
        for (const auto& event : partition.given_up().take("q", {"jobs", kafka::PartitionId(0)})) {
            text += std::string(event.kind.name) + ": " + event.detail + ";";
        }
        return text;
    };
    partition.set_rules({.deliveries_max = 1});
    take(10);
    const Types reject{kReject};
    const Acknowledgement unstored{0, 1, reject};
    partition.acknowledge("a", {&unstored, 1}, now);
    REQUIRE(partition.begin_write());
    partition.end_write(false);
    say(0, 1, {kGap, kAccept});
    REQUIRE(reported().empty());
    say(2, 4, {kReject, kRelease, kReject});
    REQUIRE(
        reported() ==
        "queue_records_rejected: 2 of the offsets 2 to 4;queue_records_dropped: 1 of the offsets 3 to 3;");
    partition.expire_locks(now + 60s);
    REQUIRE(reported() == "queue_records_dropped: 5 of the offsets 5 to 9;");
    partition.advance_start(20);
    REQUIRE(reported() == "queue_records_dropped: 10 of the offsets 10 to 19;");
    partition.set_rules({.writes_dead_letters = true});
    take(10);
    say(20, 21, {kReject});
    REQUIRE(reported().empty());
    partition.archive(partition.dead_ranges(10), 22);
    REQUIRE(reported() == "queue_dead_letters: 2 of the offsets 20 to 21;");
}

}  // namespace share_partition_test
