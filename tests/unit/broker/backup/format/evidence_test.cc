// What the check of a backup reads, when keys disagree, and what a cut does with a shorter log.
#include <catch2/catch.hpp>

#include "broker/backup/format/cut_draft.h"
#include "broker/backup/format/inventory.h"
#include "broker/backup/format/keyring.h"

namespace evidence_test {

using namespace millrace;
using namespace millrace::broker::archive;

struct ListedBucket {
    Keys keys{"cluster"};
    std::vector<object_store::Object> objects;
    Inventory inventory;
    Inventory::Sample sample;

    std::string pack(std::int64_t birth) const { return keys.records({}, {birth, 1}, true); }
    void add_packs(std::int64_t first, std::int64_t last) {
        for (std::int64_t birth = first; birth <= last; ++birth) {
            objects.push_back({pack(birth), 100, "first"});
        }
    }
    void check(std::uint64_t budget) {
        const Inventory before = std::exchange(inventory, {});
        for (const auto& object : objects) {
            inventory.add(keys, object);
        }
        sample = inventory.choose(before, sample.reached, budget);
    }
};

TEST_CASE_METHOD(ListedBucket,
                 "A pass reads each object once, and ends although the backup grows") {
    const std::uint64_t budget = GENERATE(0U, 2U, 100U) * Inventory::kRequestBytes;
    add_packs(1, 7);
    std::vector<std::int64_t> read;
    do {
        check(budget);
        REQUIRE(sample.births.size() <= 1 + budget / Inventory::kRequestBytes);
        REQUIRE(!inventory.trusts(pack(*sample.births.begin()), 100));
        read.insert(read.end(), sample.births.rbegin(), sample.births.rend());
        add_packs(std::ssize(objects) + 1, std::ssize(objects) + 5);
    } while (sample.reached);
    REQUIRE(read == std::vector<std::int64_t>{7, 6, 5, 4, 3, 2, 1});
}

TEST_CASE_METHOD(ListedBucket, "Objects that change or vanish do not wait for their turn") {
    add_packs(1, 9);
    objects.push_back({keys.cut({5, 1000}), 10});
    check(0);
    objects[1].version = "second";
    objects[2].size = 99;
    objects.pop_back();
    objects.erase(objects.begin());
    check(0);
    REQUIRE(sample.suspect_births == std::set<std::int64_t>{1, 2, 3, 5});
    REQUIRE(sample.last_vanished_cut == 5);
    REQUIRE(!inventory.trusts(pack(GENERATE(1, 2, 3)), 1));
    REQUIRE(inventory.trusts(pack(4), 100));
    REQUIRE(!inventory.trusts(pack(4), 101));
}

TEST_CASE_METHOD(ListedBucket, "A changed segment stays suspect while the cuts may lack it") {
    const std::string segment = "cluster/0/topics/id/0/segments/first";
    objects.push_back({segment, 100, "first"});
    add_packs(1, 9);
    check(0);
    REQUIRE(inventory.trusts(segment, 100));
    objects[0].version = "second";
    check(0);
    for (int partial_cuts = 0; partial_cuts < 2; ++partial_cuts) {
        inventory.repeat_choice();
        check(0);
        REQUIRE(!inventory.trusts(segment, 100));
        REQUIRE(inventory.trusts(pack(8), 100));
    }
    check(0);
    REQUIRE(inventory.trusts(segment, 100));
}

TEST_CASE("Brokers may differ in their keys only if one knows the other's as a former key") {
    Fingerprints brokers;
    brokers[1] = {"old"};
    brokers[2] = {};
    brokers[3] = {"new"};
    REQUIRE(key_disagreement(brokers).contains("broker 1 has the key old, and broker 3 has new"));
    brokers[3].emplace_back("old");
    REQUIRE(key_disagreement(brokers).empty());
}

struct TenRecords {
    kafka::Uuid id{{std::byte{1}}};
    Image image{.end_offset = 10,
                .is_missed = false,
                .uploaded_end = 10,
                .pieces = {{.end_offset = 10, .size = 1}}};
    Cut before{.topics = {{id, std::make_shared<const Topic>(
                                   Topic{"t", 1, {}, {std::make_shared<const Image>(image)}})}}};

    bool is_compacted = false;
    KnownTopic known{id, "t", 1, 1, {2}, {5}};
    std::int32_t epoch = 5;
    std::int64_t start = 0;
    KeptBatches kept;

    CutDraft draft(std::int64_t end, const Losses& losses = {}) const {
        Reports reports;
        reports.emplace(2, std::vector{Position{.topic_id = id,
                                                .leader_epoch = epoch,
                                                .start_offset = start,
                                                .end_offset = end,
                                                .is_compacted = is_compacted}});
        return {before, {known}, reports, losses, kept};
    }
};

TEST_CASE_METHOD(TenRecords, "An empty, shorter or different log leaves a guarded image as it is") {
    const std::int64_t end = GENERATE(0, 9, 20);
    const bool guards = GENERATE(true, false);
    CutDraft next = draft(end, guards ? Losses() : Losses{{{id, 0}, Loss::accepted}});
    const std::int64_t common_end = std::min<std::int64_t>(end, GENERATE(0, 5));
    if (guards || end > 10) {
        next.take(2, std::vector{UploadResult{.is_diverged = true, .common_end = common_end}});
    }
    REQUIRE(next.shrunk().size() == (guards ? 1U : 0U));
    REQUIRE((!guards || next.shrunk()[0].has_common_records() == (common_end > 0)));
    REQUIRE(next.busy_brokers().empty() == guards);
    image.is_missed = true;
    REQUIRE((*next.cut().topics.at(id)->partitions[0] == image) == guards);
    REQUIRE(has_news(before, next.cut(), {}) == !guards);
}

TEST_CASE_METHOD(TenRecords, "A truncated log is followed only if it has the batch that was kept") {
    kept[{id, 0}] = {.end_offset = 6, .epoch = 3, .crc = 77};
    CutDraft next = draft(20, GENERATE(false, true) ? Losses{{{id, 0}, Loss::waiting}} : Losses());
    const UploadOrder proof = next.orders_for(2, 1).at(0);
    REQUIRE(std::tuple(proof.from, proof.to, proof.last_epoch, proof.last_crc) ==
            std::tuple(6, kOnlyCompare, 3, 77U));
    const UploadResult result = GENERATE(UploadResult{.common_end = 6}, UploadResult{},
                                         UploadResult{.is_diverged = true, .common_end = 5});
    next.take(2, std::vector{result});
    const bool is_proof = result.common_end == 6;
    REQUIRE(next.released().size() == (is_proof ? 1U : 0U));
    if (is_proof) {
        next.take(2, std::vector{UploadResult{.is_diverged = true, .common_end = 9}});
        REQUIRE(next.orders_for(2, 1).at(0).from == 0);
        next.take(
            2, std::vector{UploadResult{.reached = 20, .pieces = {{.end_offset = 20, .size = 1}}}});
    }
    REQUIRE(next.shrunk().size() == (is_proof ? 0U : 1U));
    REQUIRE(next.cut().topics.at(id)->partitions[0]->uploaded_end == (is_proof ? 20 : 10));
}

TEST_CASE_METHOD(TenRecords,
                 "The kept batch is asked for although a failed upload has emptied the image") {
    before.topics.clear();
    kept[{id, 0}] = {.end_offset = 6};
    CutDraft next = draft(0);
    next.take(2, std::vector{UploadResult{}});
    REQUIRE(next.shrunk().size() == 1);
}

TEST_CASE_METHOD(TenRecords,
                 "A compacted mirror is followed when its new copy reaches the ordered offset") {
    kept[{id, 0}] = {.end_offset = 6};
    is_compacted = true;
    known.is_mirror = GENERATE(true, false);
    known.keeps_start_below = INT32_MAX;
    start = GENERATE(0, 2);
    const std::int64_t end = GENERATE(5, 6);
    CutDraft next = draft(end);
    next.take(2, std::vector{UploadResult{.is_diverged = true}});
    const bool is_new_copy = known.is_mirror && start == 0;
    REQUIRE(next.shrunk().empty() == is_new_copy);
    REQUIRE(next.released().size() == (is_new_copy && end == 6 ? 1U : 0U));
    REQUIRE(next.busy_brokers().size() == next.released().size());
}

// A new leader has found gaps, and has uploaded the log again up to `reached` when the round ends.
struct BegunAnew : TenRecords {
    static UploadResult upload(std::int64_t from, std::int64_t to) {
        return {.reached = to,
                .has_gaps = true,
                .read_by = {.leader_epoch = 5},
                .pieces = {{.base_offset = from, .end_offset = to, .size = 2}}};
    }
    const Image& end_round(CutDraft& next) {
        next.drop(2, "its upload is still under way");
        before = next.cut();
        return *before.topics.at(id)->partitions[0];
    }
    void begin(std::int64_t reached) {
        is_compacted = true;
        CutDraft next = draft(20);
        next.take(2, std::vector{upload(10, 20)});
        if (reached > 0) {
            next.take(2, std::vector{upload(0, reached)});
        }
        const Image& parked = end_round(next);
        REQUIRE(parked.pieces == image.pieces);
        REQUIRE(parked.leader_epoch == 5);
    }
};

TEST_CASE_METHOD(BegunAnew, "An image stays until its new upload has reached its end") {
    const std::int64_t reached = GENERATE(0, 4);
    begin(reached);
    CutDraft second = draft(20);
    REQUIRE(second.orders_for(2, 1).at(0).from == reached);
    second.take(2, std::vector{upload(reached, 9)});
    REQUIRE(end_round(second).pieces == image.pieces);
    CutDraft third = draft(20);
    third.take(2, std::vector{upload(9, 10)});
    const Image& replaced = end_round(third);
    REQUIRE(replaced.pieces.size() == (reached > 0 ? 3U : 2U));
    REQUIRE(replaced.rewrite == kafka::CutRewrite());
}

TEST_CASE_METHOD(BegunAnew, "A disk that has only the part uploaded again is noticed") {
    begin(4);
    epoch = 6;
    CutDraft next = draft(GENERATE(4, 30));
    REQUIRE(next.orders_for(2, 1).at(0).from == 10);
    next.take(2, std::vector{UploadResult{.is_diverged = true, .common_end = 4}});
    REQUIRE(next.shrunk().size() == 1);
    REQUIRE(end_round(next).pieces == image.pieces);
}

TEST_CASE_METHOD(BegunAnew, "The start of an image moves while its new upload fails") {
    begin(0);
    start = GENERATE(3, 10);
    CutDraft next = draft(20);
    const Image& moved = end_round(next);
    REQUIRE(moved.start_offset == start);
    REQUIRE(moved.pieces.empty() == (start == 10));
}

TEST_CASE_METHOD(TenRecords, "A waiting partition goes on only when its log has the last record") {
    CutDraft next = draft(20, {{{id, 0}, GENERATE(Loss::waiting, Loss::possible)}});
    REQUIRE(next.orders_for(2, 1).at(0).to == kOnlyCompare);
    const UploadResult result =
        GENERATE(UploadResult{.common_end = 10}, UploadResult{}, UploadResult{.problem = "down"},
                 UploadResult{.is_diverged = true, .common_end = 10, .has_tier = true});
    next.take(2, std::vector{result});
    const bool is_proof = result == UploadResult{.common_end = 10};
    REQUIRE(next.released().size() == (is_proof ? 1U : 0U));
    if (is_proof) {
        REQUIRE(next.orders_for(2, 1).at(0).to == 20);
        return;
    }
    image.is_missed = true;
    REQUIRE(next.misses().count == 1);
    REQUIRE(*next.cut().topics.at(id)->partitions[0] == image);
}

TEST_CASE_METHOD(TenRecords, "A partition without records in the backup does not wait") {
    before.topics.clear();
    REQUIRE(draft(20, {{{id, 0}, Loss::waiting}}).released().size() == 1);
}

TEST_CASE_METHOD(TenRecords, "A compacted log whose loss is accepted is uploaded again") {
    is_compacted = GENERATE(false, true);
    const CutDraft next = draft(20, {{{id, 0}, Loss::given_up}});
    REQUIRE(next.released().empty() != is_compacted);
    REQUIRE(next.orders_for(2, 1).at(0).from == (is_compacted ? 0 : 10));
}

TEST_CASE_METHOD(TenRecords,
                 "A lost object does not cut back an image that no log can fill again") {
    Cut kept = draft(0).cut();
    forget_objects(kept, {object_of(image.pieces[0])});
    REQUIRE(kept.topics.at(id)->partitions[0]->pieces == image.pieces);
}

TEST_CASE_METHOD(TenRecords, "A loss in tiered storage is mended from the log despite the guard") {
    epoch = 6;
    CutDraft next = draft(20);
    next.take(2, std::vector{UploadResult{.is_diverged = true, .has_tier = true}});
    REQUIRE(next.shrunk().empty());
    REQUIRE(next.orders_for(2, 1).at(0).from == 0);
    const Image& kept = *next.cut().topics.at(id)->partitions[0];
    REQUIRE((kept.pieces == image.pieces && kept.leader_epoch == 6));
}

TEST_CASE_METHOD(ListedBucket, "An object that changes while the checks fail is read afterwards") {
    add_packs(1, 7);
    for (const char* version : {"first", "second", "second"}) {
        objects.front().version = version;
        const Inventory before = inventory;
        check(0);
        inventory = inventory.as_first_seen(before);
    }
    check(0);
    REQUIRE(!inventory.trusts(pack(1), 100));
    REQUIRE(inventory.trusts(pack(2), 100));
}

}  // namespace evidence_test
