#include "coordinator/backup/snapshot_object.h"

#include "coordinator/backup/catalog.h"
#include "coordinator/zab/zxid.h"

namespace millrace::coordinator::backup::snapshot_object_test {

namespace {

constexpr SnapshotId kId{.zxid = 0x500000007, .time = {1'700'000'000'042}, .ensemble = 0xfab};
const std::string kKey(32, 'k');

// What a reader says about a chunk at a place.
std::string verdict(BytesView chunk, const ChunkPlace& place, std::string_view key = kKey) {
    const auto size = read_chunk_header(key, chunk.first(kChunkHeaderBytes));
    if (!size) {
        return size.error().message;
    }
    if (*size != chunk.size() - kChunkHeaderBytes) {
        return "it has another size";
    }
    const auto data = open_chunk(key, place, chunk.subspan(kChunkHeaderBytes));
    return data ? to_text(*data) : data.error().message;
}

SnapshotId at(std::int64_t zxid, std::int64_t millis, std::uint64_t ensemble = 1) {
    return {.zxid = zxid, .time = {millis}, .ensemble = ensemble};
}

Catalog catalog_of(const std::vector<SnapshotId>& ids) {
    Catalog catalog("zoo");
    for (const SnapshotId& id : ids) {
        catalog.add({.key = key_of("zoo", id, kSnapshotSuffix), .size = 100});
    }
    return catalog;
}

}  // namespace

TEST_CASE("a snapshot has exactly one key") {
    const std::string key = key_of("zoo", kId, kSnapshotSuffix);
    REQUIRE(key == "ensembles/zoo/0000000500000007-1700000000042-0000000000000fab.snapshot");
    REQUIRE(parse_key("zoo", key, kSnapshotSuffix) == kId);
    REQUIRE_FALSE(parse_key("zoo", key, kReceiptSuffix));
    REQUIRE_FALSE(parse_key("zo", key, kSnapshotSuffix));
    REQUIRE_FALSE(parse_key("zoo", "ensembles/zoo/5-1700000000042-fab.snapshot", kSnapshotSuffix));
    REQUIRE(exact_time(kId.time) == "2023-11-14T22:13:20.042Z");
}

TEST_CASE("a chunk opens only unchanged, with its key and at its place") {
    const ChunkPlace place{.snapshot = kId, .number = 3, .is_last = false};
    const Bytes chunk = seal_chunk(kKey, place, as_bytes("credentials"));
    REQUIRE_FALSE(as_text(chunk).contains("credentials"));
    REQUIRE(verdict(chunk, place) == "credentials");
    for (std::size_t position = 0; position < chunk.size(); ++position) {
        Bytes altered = chunk;
        altered[position] ^= std::byte{1};
        REQUIRE(verdict(altered, place).starts_with("it "));
    }
    REQUIRE(verdict(chunk, place, std::string(32, 'x')).contains("millrace.backup.secret"));
    REQUIRE(verdict(chunk, {kId, 2, false}).contains("another place"));
    REQUIRE(verdict(chunk, {at(kId.zxid, 1, kId.ensemble), 3, false}).contains("another place"));
    REQUIRE(verdict(chunk, {kId, 3, true}).contains("it is short"));
    const Bytes last = seal_chunk(kKey, {kId, 3, true}, {});
    REQUIRE(verdict(last, place).contains("bytes follow its last chunk"));
    Bytes newer = chunk;
    newer[9] = std::byte{2};
    REQUIRE(verdict(newer, place).contains("the newer format 2"));
}

TEST_CASE("a restore takes the last snapshot up to its time") {
    const Catalog catalog = catalog_of({at(3, 3000), at(1, 1000), at(2, 2000)});
    const WallTime now{9000};
    REQUIRE(catalog.choose(std::nullopt, now).value() == at(3, 3000));
    REQUIRE(catalog.choose(WallTime{2999}, now).value() == at(2, 2000));
    REQUIRE(catalog.choose(WallTime{1000}, now).value() == at(1, 1000));
    REQUIRE(catalog.choose(now, now).value() == at(3, 3000));
    for (const WallTime outside : {WallTime{999}, WallTime{9001}}) {
        REQUIRE(catalog.choose(outside, now).error().message.contains("outside the window"));
    }
    REQUIRE(catalog_of({}).choose(std::nullopt, now).error().message.contains("no snapshot"));
    const Catalog mixed = catalog_of({at(1, 1000), at(2, 2000, 7)});
    REQUIRE(mixed.choose(std::nullopt, now).error().message.contains("two ensembles"));
}

TEST_CASE("the newest snapshot is that of the latest state, whatever the clocks were") {
    REQUIRE(catalog_of({at(1, 5000), at(2, 1000)}).newest() == at(2, 1000));
}

TEST_CASE("a restored ensemble begins far above the epochs of all snapshots") {
    const Catalog catalog = catalog_of({at(zab::first_of(2), 1), at(zab::first_of(9), 2)});
    REQUIRE(zab::epoch_of(catalog.zxid_after_restore().value()) == 10'009);
    REQUIRE_FALSE(catalog_of({at(zab::first_of(0x7fffffff), 1)}).zxid_after_restore());
}

TEST_CASE("the snapshot that has the state at the start of the window stays") {
    const Catalog catalog = catalog_of({at(1, 1000), at(2, 2000), at(3, 3000)});
    REQUIRE(catalog.expired(WallTime{1999}).empty());
    REQUIRE(catalog.expired(WallTime{2000}) == std::vector{at(1, 1000)});
    REQUIRE(catalog.expired(WallTime{99'000}) == std::vector{at(1, 1000), at(2, 2000)});
}

TEST_CASE("a name belongs to the ensemble whose snapshots it has") {
    const Catalog catalog = catalog_of({at(5, 1000)});
    REQUIRE(catalog.check_owner(1, 5));
    REQUIRE(catalog.check_owner(2, 9).error().message.contains("another ensemble"));
    REQUIRE(catalog.check_owner(1, 4).error().message.contains("cloned or set back"));
}

}  // namespace millrace::coordinator::backup::snapshot_object_test
