#include "broker/backup/format/image_rules.h"

#include <catch2/catch.hpp>

#include "broker/backup/format/cut_draft.h"
#include "lib/base/random.h"

namespace image_rules_test {

using namespace millrace;
using namespace millrace::broker::archive;

struct Entry {
    int key = 0;
    bool is_tombstone = false;
    std::int32_t epoch = 0;
};
using Entries = std::map<std::int64_t, Entry>;  // by offset

// The offset of the value that each key has.
std::map<int, std::int64_t> table_of(const Entries& entries) {
    std::map<int, std::int64_t> table;
    for (const auto& [offset, entry] : entries) {
        entry.is_tombstone ? (void)table.erase(entry.key) : (void)(table[entry.key] = offset);
    }
    return table;
}

// A leader whose cleaner ignores every limit, and a bucket.
struct Model {
    std::uint32_t entry_bytes = 20'000;
    RewriteClock clock{0, 1000};
    Entries log;
    std::int64_t start = 0;
    std::int64_t end = 0;
    std::int32_t epoch = 0;
    std::int64_t compactions = 0;
    std::int64_t horizon = 0;
    std::vector<Entries> objects;  // by nonce

    void append(int key, bool is_tombstone) { log[end++] = {key, is_tombstone, epoch}; }
    void compact() {
        const auto table = table_of(log);
        std::erase_if(log, [&](const auto& at) {
            const auto live = table.find(at.second.key);
            return at.first < end - 1 && (live == table.end() || live->second != at.first);
        });
        ++compactions;
        horizon = end;
    }
    Position position() const {
        return {.leader_epoch = epoch,
                .start_offset = start,
                .end_offset = end,
                .log_bytes = std::ssize(log) * entry_bytes,
                .is_compacted = compactions > 0};
    }
    UploadResult upload(const UploadOrder& order, std::int64_t offsets_max) {
        UploadResult result{.reached = std::min(order.to, order.from + offsets_max),
                            .horizon = horizon,
                            .read_by = {epoch, compactions}};
        const Entries read(log.lower_bound(order.from), log.lower_bound(result.reached));
        result.has_gaps = std::ssize(read) < result.reached - order.from;
        if (!read.empty()) {
            result.pieces.push_back({.base_offset = order.from,
                                     .end_offset = result.reached,
                                     .last_epoch = read.rbegin()->second.epoch,
                                     .nonce = std::ssize(objects),
                                     .is_shared = order.is_shared,
                                     .size = static_cast<std::uint32_t>(read.size()) * entry_bytes,
                                     .written_ms = clock.now_ms});
            objects.push_back(read);
        }
        return result;
    }
    Entries restore(const Image& image) const {
        Entries restored;
        for (const Piece& piece : image.pieces) {
            const Entries& object = objects.at(static_cast<std::size_t>(piece.nonce));
            restored.insert(object.lower_bound(image.start_offset), object.end());
        }
        return restored;
    }
    void cut(Image& image) {
        const Position at = position();
        move_to(image, at);
        while (take_upload(image, at, upload(next_upload(image, at), 1000))) {
        }
    }
    void rewrite_once(Image& image, std::int64_t offsets_max) {
        if (image.rewrite.end_offset == 0) {
            image.rewrite = due_rewrite(image, position(), clock).value_or(kafka::CutRewrite());
        }
        if (image.rewrite.end_offset > 0) {
            (void)take_rewrite(image, upload(next_rewrite(image, position()), offsets_max));
        }
    }
};

TEST_CASE("A whole image has the values of its instant, whenever the log is compacted") {
    int whole_cuts = 0;
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        Random random(seed);
        Model model;
        Image image;
        const auto live = [&] {
            for (std::uint64_t left = random.below(4); left > 0; --left) {
                model.append(static_cast<int>(random.below(12)), random.below(4) == 0);
            }
            if (random.below(15) == 0) {
                model.compact();
            }
        };
        for (int round = 0; round < 120; ++round) {
            live();
            model.clock = {seed % 3 == 0 ? 0 : round * 100, 1000, seed % 2 == 0};
            model.epoch += random.below(30) == 0 ? 1 : 0;
            const Position position = model.position();
            const auto expected = table_of(model.log);
            move_to(image, position);
            for (int orders = 0; orders < 8; ++orders) {
                live();
                if (!take_upload(image, position, model.upload(next_upload(image, position), 60))) {
                    break;
                }
            }
            INFO("seed " << seed << ", round " << round);
            REQUIRE(invariants(image) == std::nullopt);
            if (!image.is_missed) {
                ++whole_cuts;
                REQUIRE(table_of(model.restore(image)) == expected);
                model.rewrite_once(image, 25);
            }
        }
    }
    REQUIRE(whole_cuts > 15'000);
}

TEST_CASE("In a crowded cluster the pieces stay few, and records are not uploaded too often") {
    Model model;
    model.clock.is_crowded = true;
    Image image;
    std::size_t most = 0;
    for (int round = 0; round < 3000; ++round) {
        model.append(round, false);
        model.cut(image);
        model.rewrite_once(image, 1000);
        most = std::max(most, image.pieces.size());
    }
    REQUIRE(most < 45);
    REQUIRE(model.restore(image).size() == 3000);
    std::size_t uploaded = 0;
    for (const Entries& object : model.objects) {
        uploaded += object.size();
    }
    REQUIRE(uploaded < std::size_t{8} * 3000);
}

TEST_CASE("Otherwise a record is merged once") {
    Model model;
    model.entry_bytes = GENERATE(100U, 10'000U);
    Image image;
    for (int round = 0; round < 3000; ++round) {
        model.append(round, false);
        model.cut(image);
        model.rewrite_once(image, 1000);
    }
    REQUIRE(image.pieces.size() < 400);
    REQUIRE(std::ranges::count_if(model.objects,
                                  [](const Entries& object) { return object.contains(0); }) == 2);
}

TEST_CASE("The small pieces of a partition that is kept for ever are joined") {
    Model model;
    model.entry_bytes = 100;
    Image image;
    for (int round = 0; round < 1000; ++round) {
        model.append(round, false);
        model.cut(image);
        model.clock.now_ms += 2000;
        model.rewrite_once(image, 1000);
        model.rewrite_once(image, 1000);
    }
    REQUIRE(image.pieces.size() <= 360);
    REQUIRE(model.restore(image).size() == 1000);
}

TEST_CASE("A piece with a removed record is replaced, but only four times in a window") {
    const bool is_compacted = GENERATE(false, true);
    Model model;
    Image image;
    for (int key = 0; key < 100; ++key) {
        model.append(key, false);
    }
    model.cut(image);
    const auto first_stored_at = [&](std::int64_t now_ms) {
        model.clock.now_ms = now_ms;
        model.rewrite_once(image, 1000);
        return model.objects.at(static_cast<std::size_t>(image.pieces[0].nonce)).begin()->first;
    };
    for (int key = 0; key < 2; ++key) {
        model.append(key, true);
        is_compacted ? model.compact() : (void)++model.start;
        model.cut(image);
        REQUIRE(first_stored_at(model.clock.now_ms + 200) == key);
        REQUIRE(first_stored_at(model.clock.now_ms + 100) == key + 1);
    }
    REQUIRE(!due_rewrite(image, model.position(), {900, 1000}));
}

TEST_CASE("Records behind the cut do not hide a compaction") {
    Model model;
    Image image;
    for (int key = 0; key < 100; ++key) {
        model.append(key, false);
    }
    model.cut(image);
    Position busy = model.position();
    busy.is_compacted = true;
    busy.log_bytes = static_cast<std::int64_t>(piece_bytes(image)) + 1;
    REQUIRE(!due_rewrite(image, busy, {200, 1000}));
    REQUIRE(due_rewrite(image, busy, {300, 1000}).value().is_whole_log);
}

Image image_of_epochs(Model& model, int count) {
    Image image;
    for (model.epoch = 0; model.epoch < count; ++model.epoch) {
        model.append(0, false);
        model.append(1, false);
        model.cut(image);
    }
    return image;
}

TEST_CASE("After an unclean election the upload goes on from where the logs part") {
    Model model;
    Image image = image_of_epochs(model, 4);
    move_to(image, model.position());
    const UploadOrder order = next_upload(image, model.position());
    REQUIRE((order.has_last_epoch && order.has_last_crc && order.last_epoch == 3));
    REQUIRE(take_upload(image, model.position(),
                        {.is_diverged = true, .common_epoch = 1, .common_end = 7}));
    REQUIRE(image.uploaded_end == 4);
    REQUIRE(image.is_missed);
}

TEST_CASE("A log that has become shorter loses its last pieces") {
    Model model;
    Image image = image_of_epochs(model, 4);
    model.end = 5;
    move_to(image, model.position());
    REQUIRE(image.uploaded_end == 4);
}

TEST_CASE("Deleted records leave the image, and do not come back with a new leader") {
    Model model;
    Image image = image_of_epochs(model, 4);
    model.start = 5;
    model.cut(image);
    REQUIRE(image.pieces.front().base_offset == 4);
    model.start = 0;
    ++model.epoch;
    model.cut(image);
    REQUIRE(image.start_offset == 5);
}

TEST_CASE("Tiered segments replace pieces, and the log replaces them when tiering is off") {
    Model model;
    Image image = image_of_epochs(model, 4);
    Position position = model.position();
    position.needs_bucket = true;
    move_to(image, position);
    (void)take_upload(image, position,
                      {.has_tier = true, .tier = {3, 1, 0, true, 5, 2}, .reached = 8});
    REQUIRE(image.pieces.size() == 2);
    REQUIRE(!due_rewrite(image, position, {0, 1000}));
    model.rewrite_once(image, 3);
    REQUIRE(image.tier.end_offset == 5);
    model.rewrite_once(image, 5);
    REQUIRE(image.tier.end_offset == 0);
    REQUIRE(model.restore(image).size() == 8);
}

TEST_CASE("The records of a lost object are uploaded again") {
    Model model;
    Image image = image_of_epochs(model, 4);
    forget_objects(image, {object_of(image.pieces[1])});
    REQUIRE(!is_current(image, model.position()));
    model.cut(image);
    REQUIRE(image.pieces.size() == 2);
    REQUIRE(model.restore(image).size() == 8);
}

TEST_CASE("A rewrite stops the cleaner only once it has begun") {
    Model model;
    Image image = image_of_epochs(model, 20);
    model.compact();
    image.rewrite = due_rewrite(image, model.position(), {0, 1000}).value();
    REQUIRE(image.rewrite.is_whole_log);
    REQUIRE(!next_upload(image, model.position()).stops_cleaner);
    model.rewrite_once(image, 3);
    REQUIRE(next_upload(image, model.position()).stops_cleaner);
}

constexpr kafka::Uuid kTopic{{std::byte{1}}};

CutDraft draft_of(const Reports& reports, std::int32_t known_epoch) {
    return {Cut(), {{kTopic, "t", 1, 1, {2}, {known_epoch}}}, reports};
}

Reports::mapped_type claim(std::int32_t epoch, std::int64_t end) {
    return std::vector{Position{.topic_id = kTopic, .leader_epoch = epoch, .end_offset = end}};
}

TEST_CASE("The leader with the highest epoch counts") {
    const CutDraft draft = draft_of({{1, claim(4, 10)}, {2, claim(5, 12)}}, 4);
    REQUIRE(draft.misses().count == 0);
    REQUIRE(draft.busy_brokers() == std::vector{2});
    REQUIRE(draft.orders_for(2, 10).at(0).to == 12);
}

TEST_CASE("A cut names the partitions that it has missed") {
    const auto cause = [](CutDraft draft) {
        REQUIRE(!draft.cut().topics.at(kTopic)->is_complete());
        return draft.misses().causes.at(0);
    };
    REQUIRE(cause(draft_of({{1, claim(4, 10)}, {2, fail(Errc::timed_out, "late")}}, 5)) ==
            "t-0: broker 2: late");
    REQUIRE(cause(draft_of({{2, claim(5, -1)}}, 5)).contains("has not committed all records"));
    REQUIRE(cause(draft_of({}, 5)) == "t-0: it has no leader");
    CutDraft dropped = draft_of({{2, claim(5, 10)}}, 5);
    dropped.drop(2, "the store is down");
    REQUIRE(cause(dropped) == "t-0: the store is down");
}

TEST_CASE("A topic that is gone is remembered with its last cut") {
    CutDraft first = draft_of({{2, claim(5, 0)}}, 5);
    Cut cut = first.cut();
    cut.name.number = 7;
    CutDraft second(cut, {}, {});
    REQUIRE(second.cut().topics.empty());
    REQUIRE(second.cut().departures.at(0).last_number == 7);
}

TEST_CASE("The count of compactions changes with each compaction and each opening of the log") {
    Random random(1);
    std::int64_t begun = 3;
    const std::int64_t first = compaction_count(begun, random);
    REQUIRE(compaction_count(begun, random) == first);
    ++begun;
    REQUIRE(compaction_count(begun, random) != first);
    begun = 3;  // the log is opened again, and compacted as often as before
    REQUIRE(compaction_count(begun, random) != first);
}

}  // namespace image_rules_test
