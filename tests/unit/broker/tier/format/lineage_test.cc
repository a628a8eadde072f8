#include "broker/tier/format/lineage.h"

#include <catch2/catch.hpp>

#include "broker/tier/format/head_rules.h"
#include "broker/tier/format/segment_index.h"
#include "lib/wire/crc32c.h"
#include "lib/wire/writer.h"

namespace lineage_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::bucket;

namespace {

log::LeaderEpochs epochs_of(std::initializer_list<log::EpochStart> starts) {
    log::LeaderEpochs epochs;
    for (const log::EpochStart& start : starts) {
        epochs.assign(start.epoch, start.start_offset);
    }
    return epochs;
}

// Segment N has the offsets from 10 N on, 100 bytes, and the time N. Epoch 2 begins at offset 25.
Lineage lineage_of(std::int64_t count) {
    Lineage lineage;
    for (std::int64_t i = 0; i < count; ++i) {
        append_segment(lineage, {{10 * i, 10 * i + 10, 100, i, i}, {2, i, 1}},
                       epochs_of({{1, 0}, {2, 25}, {3, 10 * count}}));
    }
    return lineage;
}

struct Paged {
    Paged() : lineage(lineage_of(300)), page(lineage.recent) {
        page.resize(kSegmentsPerPage);
        spill_page(lineage, {2, 1000, 1});
    }
    SegmentSpan live() const { return live_segments(lineage.pages.at(0), page).value(); }

    Lineage lineage;
    RemoteSegments page;
};

}  // namespace

TEST_CASE("A lineage agrees with a log as far as they share an epoch") {
    const Lineage lineage = lineage_of(10);
    REQUIRE(lineage.epochs.entries() == epochs_of({{1, 0}, {2, 25}}).entries());
    REQUIRE(agreed_end(lineage, epochs_of({{1, 0}, {2, 25}, {3, 120}}), 130) == 100);
    REQUIRE(agreed_end(lineage, epochs_of({{1, 0}, {2, 25}}), 60) == 60);
    REQUIRE(agreed_end(lineage, epochs_of({{1, 0}, {2, 25}, {4, 42}}), 500) == 42);
    REQUIRE(agreed_end(lineage, epochs_of({{1, 0}, {4, 70}}), 500) == 25);
    REQUIRE(agreed_end(lineage, epochs_of({{4, 0}}), 500) == 0);
    REQUIRE(agreed_end(lineage, {}, 0) == 0);
    // This log has lost its file of epochs, and knows only those of its local segments.
    REQUIRE(agreed_end(lineage, epochs_of({{3, 100}}), 130) == 100);
}

TEST_CASE("A lineage that was set aside returns for a log that has its records") {
    Manifest manifest{.current = lineage_of(10), .set_aside = {lineage_of(10)}};
    cut_back(manifest.current, 42, {});
    const log::LeaderEpochs former = epochs_of({{1, 0}, {2, 25}});
    REQUIRE(&best_lineage(manifest, former, 110) == manifest.set_aside.data());
    REQUIRE(&best_lineage(manifest, epochs_of({{1, 0}, {2, 25}, {4, 42}}), 110) ==
            &manifest.current);
    manifest.set_aside[0].may_return = false;
    REQUIRE(&best_lineage(manifest, former, 110) == &manifest.current);
}

TEST_CASE("A cut inside a segment voids its state, also within a page") {
    Paged paged;
    Lineage& lineage = paged.lineage;
    cut_back(lineage, 23, paged.live());
    REQUIRE(lineage.pages.empty());
    REQUIRE(lineage.end() == 23);
    REQUIRE(lineage.epochs.latest() == 1);
    REQUIRE(lineage.recent.back().is_cut);
    cut_back(lineage, 20, {});
    REQUIRE(lineage.segment_count() == 2);
    REQUIRE_FALSE(lineage.recent.back().is_cut);
}

TEST_CASE("Trimming keeps the segment that holds the start, and counts what is left of a page") {
    Paged paged;
    Lineage& lineage = paged.lineage;
    REQUIRE_FALSE(has_segment_below(lineage, 9));
    REQUIRE(has_segment_below(lineage, 10));
    trim_front(lineage, 35, paged.live());
    REQUIRE(lineage.segment_count() == 297);
    REQUIRE(lineage.bytes() == 29'700);
    REQUIRE(paged.live().front().base_offset == 30);
    REQUIRE(lineage.epochs.entries() == epochs_of({{1, 0}, {2, 25}}).entries());
    trim_front(lineage, 2560, {});
    REQUIRE(lineage.pages.empty());
    REQUIRE(lineage.segment_count() == 44);
    trim_front(lineage, 5000, {});
    REQUIRE(lineage.empty());
    REQUIRE(lineage.end() == 5000);
}

TEST_CASE("Retention by size leaves at least retention.bytes, and by time what is young enough") {
    Expiry by_size{.retention_bytes = 250, .bytes_left = 450};
    const Extent segment{.bytes = 100, .newest_millis = 500};
    REQUIRE(by_size.take(segment));
    REQUIRE(by_size.take(segment));
    REQUIRE_FALSE(by_size.take(segment));
    REQUIRE_FALSE(Expiry{.now_millis = 1500, .retention_ms = 1000}.is_due(segment));
    REQUIRE(Expiry{.now_millis = 1501, .retention_ms = 1000}.is_due(segment));
    REQUIRE_FALSE(Expiry{.now_millis = INT64_MAX, .bytes_left = 1 << 30}.is_due(segment));
}

TEST_CASE("A manifest is refused after any change, under another name, and in a later version") {
    const Manifest manifest{{3, 4, 5}, "orders", Paged().lineage, {lineage_of(2)}};
    const Bytes bytes = encode_manifest(manifest);
    REQUIRE(encode_manifest(decode_manifest(bytes, manifest.stamp).value()) == bytes);
    REQUIRE(decode_manifest(bytes, {3, 4, 6}).error().code == Errc::malformed);
    for (std::size_t at = 0; at < bytes.size(); at += 37) {
        Bytes changed = bytes;
        changed[at] ^= std::byte{1};
        REQUIRE(decode_manifest(changed, manifest.stamp).error().code == Errc::malformed);
        REQUIRE_FALSE(decode_manifest(BytesView(bytes).first(at), manifest.stamp));
    }
    Bytes later(bytes.begin(), bytes.end() - 4);
    later[9] = std::byte{3};
    wire::Writer sealed(later);
    sealed.uint32(wire::crc32c(later));
    REQUIRE(decode_manifest(sealed.view(), manifest.stamp).error().code == Errc::unsupported);

    Manifest with_gap{.current = lineage_of(3)};
    with_gap.current.recent.erase(with_gap.current.recent.begin() + 1);
    REQUIRE_FALSE(decode_manifest(encode_manifest(with_gap), {}));
}

TEST_CASE("The checksums of blocks do not depend on the parts of an upload") {
    SegmentIndex index;
    for (std::int64_t i = 0; i < 5; ++i) {
        index.add_batch({.base_offset = i, .size = i == 2 ? 2 * kBlockBytes : kBlockBytes / 2});
    }
    REQUIRE(index.blocks.size() == 3);
    REQUIRE(index.block_at(2) == 1);
    REQUIRE(index.block_at(5) == 3);
    Bytes bytes(index.bytes(), std::byte{7});
    for (std::size_t at = 0; at < bytes.size(); at += 700'001) {
        index.add_bytes(
            at, BytesView(bytes).subspan(at, std::min<std::size_t>(700'001, bytes.size() - at)));
    }
    for (const Block& block : index.blocks) {
        REQUIRE(block.checksum ==
                wire::crc32c(BytesView(bytes).subspan(block.position, block.size)));
    }
    const RemoteSegment segment{{0, 5, bytes.size()}, {1, 2, 3}};
    REQUIRE(decode_index(encode_index(segment.stamp, index), segment).value().blocks ==
            index.blocks);
}

TEST_CASE("Only the keys that a broker writes have a name") {
    const std::string prefix = partition_prefix("a/../b", kafka::Uuid{}, 1);
    REQUIRE(prefix == "a!2f!2e!2e!2fb/0/topics/AAAAAAAAAAAAAAAAAAAAAA/1/");
    const ObjectName name{ObjectKind::segment, {3, 17, 0xabc}, 500};
    const std::string key = key_of(prefix, name);
    REQUIRE(key ==
            prefix + "segments/00000000000000000500-0000000003-000000000017-0000000000000abc");
    REQUIRE(parse_key(prefix, key) == name);
    REQUIRE_FALSE(parse_key(prefix, key + ".copy"));
    REQUIRE_FALSE(parse_key(prefix, prefix + "segments/notes.txt"));
    REQUIRE_FALSE(parse_key(partition_prefix("a/../b", kafka::Uuid{}, 10), key));
}

TEST_CASE("A head survives its znode, and a damaged one is no empty one") {
    const Head head{{4, 9, 1}, {3, 8, 2}, true, "s3://b/p", figures_of(lineage_of(3)),
                    2,         10,        20,   {1, 2}};
    const Bytes bytes = encode_head(head);
    REQUIRE(encode_head(decode_head(bytes).value()) == bytes);
    REQUIRE(decode_head(bytes)->figures.end == 30);
    REQUIRE(decode_head(encode_head({}))->committed == Stamp());
    for (const std::string_view text : {"", "{}", "[1]", R"({"version":1,"owner":7})"}) {
        REQUIRE(decode_head(as_bytes(text)).error().code == Errc::malformed);
    }
    REQUIRE(decode_head(as_bytes(R"({"version":2})")).error().code == Errc::unsupported);
}

TEST_CASE("An expired lineage tells only a log with its records that they were deleted") {
    const Manifest manifest{.set_aside = {{.start = 100, .epochs = lineage_of(10).epochs}}};
    REQUIRE(decode_manifest(encode_manifest(manifest), {}));
    REQUIRE(expired_end(manifest, epochs_of({{1, 0}, {2, 25}}), 110) == 100);
    REQUIRE(expired_end(manifest, epochs_of({{1, 0}, {4, 20}}), 110) == 20);
    REQUIRE(expired_end({.set_aside = {lineage_of(10)}}, epochs_of({{1, 0}, {2, 25}}), 110) == 0);
}

TEST_CASE("The start of a lineage that was set aside is a deletion only of the same records") {
    const std::int64_t start = GENERATE(25, 40, 100, 120);
    Manifest manifest{.set_aside = {lineage_of(10)}};
    trim_front(manifest.set_aside[0], start, {});
    REQUIRE(decode_manifest(encode_manifest(manifest), {}));
    REQUIRE(expired_end(manifest, epochs_of({{1, 0}, {2, 25}}), start) == start);
    REQUIRE(expired_end(manifest, epochs_of({{1, 0}, {7, 20}}), 200) <= 20);
    manifest.set_aside[0].may_return = false;
    REQUIRE(expired_end(manifest, epochs_of({{1, 0}, {2, 25}}), start) == 0);
}

TEST_CASE("A log that ends in an earlier epoch learns that its records were deleted") {
    Manifest manifest{.set_aside = {lineage_of(10)}};
    trim_front(manifest.set_aside[0], GENERATE(40, 100), {});
    REQUIRE(expired_end(manifest, epochs_of({{1, 0}}), 20) == 20);
    REQUIRE(expired_end(manifest, epochs_of({{1, 0}}), 30) == 25);
}

TEST_CASE("A lineage keeps a limited number of epochs below its start") {
    Lineage lineage;
    log::LeaderEpochs epochs;
    for (std::int32_t i = 0; i < 200; ++i) {
        epochs.assign(i, i);
        append_segment(lineage, {{i, i + 1, 100, i, i}, {i, i, 1}}, epochs);
    }
    trim_front(lineage, 190, {});
    REQUIRE(lineage.epochs.entries().front() == log::EpochStart{126, 126});
    REQUIRE(lineage.epochs.latest() == 199);
}

TEST_CASE("A deposed leader can neither commit nor take over again") {
    const Manifest manifest{.current = lineage_of(3)};
    const Stamp former{4, 1, 9};
    const Stamp later{5, 1, 2};
    Head head;
    REQUIRE(take_over(head, former));
    REQUIRE(apply_commit(head, {former, {4, 2, 0}, &manifest}));
    REQUIRE(take_over(head, later));
    REQUIRE(apply_commit(head, {former, {4, 3, 0}, &manifest}).error().code == Errc::conflict);
    REQUIRE(take_over(head, {4, 4, 0}).error().code == Errc::conflict);
    REQUIRE(head.owner == later);
    REQUIRE(head.committed == Stamp{4, 2, 0});
    REQUIRE(head.figures.end == 30);
}

TEST_CASE("A partition leaves the bucket only when every replica has returned") {
    const std::vector<std::int32_t> replicas{1, 2};
    Head head{.owner = {4, 1, 9}, .has_manifest = true};
    REQUIRE(note_returned(head, 1));
    REQUIRE(note_returned(head, 3));
    const Commit nothing{.owner = head.owner, .stamp = {4, 2, 0}, .replicas = replicas};
    REQUIRE_FALSE(apply_commit(head, nothing));
    REQUIRE(head.has_manifest);
    REQUIRE(note_returned(head, 2));
    REQUIRE(apply_commit(head, nothing));
    REQUIRE_FALSE(head.has_manifest);
}

TEST_CASE("A head covers only a log that has its last epoch at its end") {
    const Head head{.figures = figures_of(lineage_of(10))};
    REQUIRE(fits_log(head, epochs_of({{2, 25}, {3, 100}}), 100));
    REQUIRE_FALSE(fits_log(head, epochs_of({{2, 25}, {3, 99}}), 200));
    REQUIRE_FALSE(fits_log(head, epochs_of({{2, 25}}), 99));
    REQUIRE_FALSE(fits_log({}, {}, 0));
}

TEST_CASE("A new leader goes on from the highest manifest, unless the bucket was given up") {
    Head head{.committed = {4, 7, 0}, .has_manifest = true};
    REQUIRE(manifest_to_continue(head, Stamp{5, 1, 0}) == Stamp{5, 1, 0});
    REQUIRE(manifest_to_continue(head, Stamp{3, 90, 0}) == head.committed);
    REQUIRE(manifest_to_continue(head, std::nullopt) == head.committed);
    head.has_manifest = false;
    REQUIRE_FALSE(manifest_to_continue(head, Stamp{4, 6, 0}));
    REQUIRE(manifest_to_continue({}, Stamp{4, 6, 0}) == Stamp{4, 6, 0});
}

TEST_CASE("A label with any altered byte is refused") {
    Lineage one = lineage_of(1);
    RemoteSegment& segment = one.recent.front();
    const Bytes label = encode_label("t", one);
    segment.label_bytes = static_cast<std::uint32_t>(label.size());
    REQUIRE(decode_label(label, segment.name(), segment.object_bytes()));
    for (std::size_t at = 0; at < label.size(); ++at) {
        Bytes altered = label;
        altered[at] ^= std::byte{1};
        CAPTURE(at);
        REQUIRE_FALSE(decode_label(altered, segment.name(), segment.object_bytes()));
    }
}

}  // namespace lineage_test
