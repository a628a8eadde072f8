#include "broker/backup/format/cut.h"

#include <catch2/catch.hpp>

#include "broker/backup/format/cut_draft.h"
#include "broker/backup/format/pack.h"
#include "broker/backup/format/window.h"
#include "broker/tier/format/manifest.h"
#include "lib/base/random.h"
#include "lib/jobs/in_parallel.h"
#include "lib/sasl/sealing.h"
#include "lib/wire/crc32c.h"

namespace cut_test {

using namespace millrace;
using namespace millrace::broker;
using namespace millrace::broker::archive;

constexpr kafka::Uuid kKept{{std::byte{1}}};
constexpr kafka::Uuid kGone{{std::byte{2}}};

Shared<Topic> topic_with(std::int64_t first, std::int64_t end) {
    Image image{.start_offset = first, .end_offset = end, .is_missed = false, .uploaded_end = end};
    for (std::int64_t offset = first; offset < end; ++offset) {
        image.pieces.push_back({.base_offset = offset, .end_offset = offset + 1, .size = 100});
    }
    return std::make_shared<const Topic>(Topic{"t", 3, {}, {std::make_shared<const Image>(image)}});
}

TEST_CASE("A cut stores only its differences, and is read back whole") {
    const Cut full{.name = {1, 1000, true, true, 5},
                   .topics = {{kKept, topic_with(0, 1000)}, {kGone, topic_with(0, 1)}}};
    const Cut next{.name = {2, 2000, true, false, 6},
                   .topics = {{kKept, topic_with(10, 1001)}},
                   .departures = {{kGone, "t", 1, 1000}}};
    const Bytes differences = encode_cut(next, &full);
    REQUIRE(differences.size() < 600);
    Cut read;
    REQUIRE(!apply_cut(read, decode_cut(differences, next.name).value()));
    read = {};
    REQUIRE(apply_cut(read, decode_cut(encode_cut(full, nullptr), full.name).value()));
    REQUIRE(apply_cut(read, decode_cut(differences, next.name).value()));
    REQUIRE(read.parents == std::vector{full.name});
    REQUIRE(read.departures == next.departures);
    REQUIRE(read.topics.size() == 1);
    REQUIRE(*read.topics.at(kKept)->partitions.at(0) == *next.topics.at(kKept)->partitions.at(0));
}

TEST_CASE("A cut that was altered, renamed or written by a later release is refused") {
    const Cut cut{.name = {1, 1000, false, true, 5}, .topics = {{kKept, topic_with(0, 3)}}};
    Bytes bytes = encode_cut(cut, nullptr);
    REQUIRE(decode_cut(bytes, {1, 1000, true, true, 5}).error().code == Errc::malformed);
    bytes[bytes.size() / 2] ^= std::byte{1};
    REQUIRE(decode_cut(bytes, cut.name).error().code == Errc::malformed);
    const Bytes later =
        bucket::end_envelope(bucket::begin_envelope("MILLCUTS", cut.name.stamp(), 3));
    REQUIRE(decode_cut(later, cut.name).error().code == Errc::unsupported);
}

TEST_CASE("A cut from before format 12 is read, and its programs refuse a later one") {
    const Cut cut{.name = {1, 1000, true, true, 5}, .topics = {{kKept, topic_with(0, 3)}}};
    const Image& image = *cut.topics.at(kKept)->partitions.at(0);
    const kafka::CutBody body{.name = cut.name.to_string(),
                              .topics = {{kKept, "t", 3, 1, {}, {{.image = image}}}}};
    Cut read;
    REQUIRE(
        apply_cut(read, decode_cut(wrap("MILLCUTS", cut.name.stamp(), body), cut.name).value()));
    REQUIRE(*read.topics.at(kKept)->partitions.at(0) == image);
    const auto refused =
        unwrap<kafka::CutBody>("MILLCUTS", cut.name.stamp(), encode_cut(cut, nullptr));
    REQUIRE(refused.error().code == Errc::unsupported);
}

TEST_CASE("A plain cut has the form from before format 12") {
    const Cut full{.name = {1, 1000, true, true, 5}, .topics = {{kKept, topic_with(0, 5000)}}};
    const Cut next{.name = {2, 2000, true, false, 6},
                   .header = {.interval_ms = 1, .key_fingerprint = "a", .gaps = {{1, 2}}},
                   .topics = {{kKept, topic_with(10, 5001)}}};
    Cut read;
    for (const Cut* cut : {&full, &next}) {
        const Bytes bytes = encode_cut(*cut, cut == &full ? nullptr : &full, true);
        REQUIRE(
            apply_cut(read, unwrap<kafka::CutBody>("MILLCUTS", cut->name.stamp(), bytes).value()));
    }
    REQUIRE(*read.topics.at(kKept)->partitions.at(0) == *next.topics.at(kKept)->partitions.at(0));
}

TEST_CASE("Partial cuts and late changes leave gaps, and a quiet time does not") {
    using Gaps = std::vector<kafka::CutHeader::Gap>;
    Cut last{.header = {.interval_ms = 1000}};
    const auto gaps_after = [&last](std::int64_t time_ms, bool is_whole, std::int64_t end) {
        Cut next{.name = {0, time_ms, is_whole},
                 .header = last.header,
                 .topics = {{kKept, topic_with(0, end)}}};
        note_gap(last, next);
        last = next;
        return next.header.gaps;
    };
    REQUIRE(gaps_after(10'000, true, 1).empty());
    REQUIRE(gaps_after(20'000, true, 1).empty());
    REQUIRE(gaps_after(21'000, true, 2).empty());
    gaps_after(22'000, false, 3);
    REQUIRE(gaps_after(23'000, true, 3) == Gaps{{21'000, 23'000}});
    REQUIRE(gaps_after(30'000, true, 4) == Gaps{{21'000, 23'000}, {23'000, 30'000}});
    for (std::int64_t end = 5; end < 50; ++end) {
        REQUIRE(gaps_after(end * 10'000, true, end).front().from_ms == 21'000);
    }
    REQUIRE(last.header.gaps.size() == 16);
}

// Each of 10,000 partitions has got one more piece.
Cut next_busy_cut(Cut cut, Random& random) {
    cut.name = {cut.name.number + 1, 1000, true, cut.topics.empty()};
    Topic topic = cut.name.is_full ? Topic{"wide"} : *cut.topics.at(kGone);
    topic.partitions.resize(10'000);
    for (std::uint32_t position = 0; Shared<Image> & shared : topic.partitions) {
        Image image = shared ? *shared
                             : Image{.end_offset = random.between(0, INT32_MAX),
                                     .is_missed = false,
                                     .read_by = {0, random.between(0, INT64_MAX / 2)}};
        image.uploaded_end = image.end_offset + random.between(1, 100);
        image.pieces.push_back({.base_offset = std::exchange(image.end_offset, image.uploaded_end),
                                .end_offset = image.uploaded_end,
                                .last_crc = static_cast<std::uint32_t>(random.next()),
                                .position = position,
                                .size = static_cast<std::uint32_t>(random.between(100, 900)),
                                .checksum = static_cast<std::uint32_t>(random.next())});
        position += image.pieces.back().size;
        shared = std::make_shared<const Image>(std::move(image));
    }
    cut.topics = {{kKept, topic_with(0, cut.name.number + 1)},
                  {kGone, std::make_shared<const Topic>(std::move(topic))}};
    return cut;
}

TEST_CASE("A cut of many partitions is small, and one topic of it can be read alone") {
    Random random(1);
    const Cut full =
        next_busy_cut({.header = {.defaults = {{to_bytes("a"), to_bytes("b")}}}}, random);
    const Cut next = next_busy_cut(full, random);
    const Bytes differences = encode_cut(next, &full);
    REQUIRE(differences.size() < 560'000);
    const auto read = [&](const TopicFilter& wanted) {
        Cut cut;
        REQUIRE(apply_cut(cut, decode_cut(encode_cut(full, nullptr), full.name, wanted).value()));
        REQUIRE(apply_cut(cut, decode_cut(differences, next.name, wanted).value()));
        REQUIRE(cut.header == next.header);
        REQUIRE(*cut.topics.at(kKept)->partitions[0] == *next.topics.at(kKept)->partitions[0]);
        return cut.topics.at(kGone)->partitions;
    };
    REQUIRE(std::ranges::equal(read(nullptr), next.topics.at(kGone)->partitions,
                               [](const auto& one, const auto& other) { return *one == *other; }));
    REQUIRE(*read(only_topic(kKept)).at(9999) == Image{.is_missed = false});
}

TEST_CASE("The names of a backup's objects are read back") {
    const CutName name{117, 1'700'000'000'000, true, false, 0xabc};
    REQUIRE(Keys("c").cut(name) ==
            "c/0/backup/cuts/0000000001/000000000117-1700000000000-whole-delta-0000000000000abc");
    REQUIRE(CutName::parse(name.to_string()) == name);
    REQUIRE(!CutName::parse(name.to_string() + "0"));
    REQUIRE(ObjectId::parse(ObjectId{3, -1}.to_string()).value().nonce == -1);
    REQUIRE(Window::parse("000000000012") == Window{12});
    REQUIRE(Window::parse(Window{12, 3}.to_string()) == Window{12, 3});
    REQUIRE(Pin::parse(Pin{name, true, "a-b.c"}.to_string())->owner == "a-b.c");
    REQUIRE(RestoreNote::parse(RestoreNote{10'000, 7}.key())->first_producer_id == 7);
}

// Cut N has the time 100 N.
std::vector<CutName> cuts_of(std::string_view kinds) {
    std::vector<CutName> cuts;
    for (const char kind : kinds) {
        const std::int64_t number = std::ssize(cuts) + 1;
        cuts.push_back(
            {number, 100 * number, kind == 'W' || kind == 'w', kind == 'W' || kind == 'P'});
    }
    return cuts;
}

TEST_CASE("The last whole cut is spared below the window until there is a later one") {
    REQUIRE(move_window({}, cuts_of("WwPpP"), 3) == Window{3, 2});
    REQUIRE(move_window({3, 2}, cuts_of("WwPpP"), 5) == Window{5, 2});
    REQUIRE(move_window({3, 2}, cuts_of("WwPpPw"), 5) == Window{5});
    REQUIRE(move_window({3}, cuts_of("WwPpP"), 5) == Window{5});
    REQUIRE(move_window({5, 2}, cuts_of("WwPpPw"), 3) == Window{5, 2});
}

TEST_CASE("A shorter window does not shorten the delay for the cuts of the longer one") {
    kafka::CutHeader header;
    note_window(header, 10, 604'800'000, 0);
    note_window(header, 11, 1000, 10);
    REQUIRE(deletion_delay(header.longest_window_ms) == std::chrono::hours(6));
    for (std::int64_t number = 12; number < 40; ++number) {
        note_window(header, number, 1000, number);
    }
    REQUIRE(deletion_delay(header.longest_window_ms) == 250ms);
}

TEST_CASE("The window begins with the last full cut before its start") {
    const auto oldest = [](std::string_view kinds, std::int64_t start,
                           const kafka::CutHeader& header = {}) {
        return choose_oldest_kept(cuts_of(kinds), header, start, start + 250)
            .value_or(CutName())
            .number;
    };
    REQUIRE(oldest("WwWwWw", 99) == -1);
    REQUIRE(oldest("WwWwWw", 499) == 3);
    REQUIRE(oldest("WwWwWw", 500) == 5);
    REQUIRE(oldest("WwPpPp", 9000) == 5);
    REQUIRE(oldest("WwWwWw", 500, {.void_ranges = {{5, 6}}}) == 3);
    REQUIRE(oldest("WwWwWw", 500, {.void_ranges = {{0, 6}}}) == -1);
}

TEST_CASE("A wrong clock neither shortens the window nor makes it endless") {
    auto cuts = cuts_of("WWWWWW");
    const auto oldest = [&](std::int64_t start) {
        return choose_oldest_kept(cuts, {}, start, start + 250).value_or(CutName()).number;
    };
    cuts[1].time_ms = 9000;
    REQUIRE(oldest(250) == 1);
    REQUIRE(oldest(450) == 4);
    cuts = cuts_of("WWWWWW");
    cuts[4].time_ms = 5;
    REQUIRE(oldest(250) == 2);
    cuts[5].time_ms = 6;  // it is still behind
    REQUIRE(oldest(-244) == -1);
    REQUIRE(oldest(250) == 2);  // it is right again, and has taken no cut yet
}

TEST_CASE("A cut that the coordinators have not seen claimed is foreign") {
    auto cuts = cuts_of(std::string(200, 'W'));
    kafka::BackupHead head;
    for (const CutName& cut : cuts) {
        claim(head, {}, cut);
    }
    REQUIRE(head.claims.size() < 10);
    REQUIRE(!find_foreign(cuts, head));
    cuts.push_back(cuts.back());
    cuts.back().nonce = 1;
    REQUIRE(find_foreign(cuts, head) == cuts.back());
    REQUIRE(choose_oldest_kept(cuts, {}, 90'000, 90'000)->number == 199);
}

TEST_CASE("A purge zeroes one topic in a pack") {
    Bytes pack = to_bytes("aaabbaa");
    end_pack(pack, {1, 2}, {{{kGone, 0, 3}, {kKept, 3, 2}, {kGone, 5, 2}}});
    REQUIRE(!erase_from_pack(pack, {1, 3}, kGone));
    REQUIRE(erase_from_pack(pack, {1, 2}, kGone).value());
    REQUIRE(as_text(pack).substr(0, 7) == std::string_view("\0\0\0bb\0\0", 7));
    REQUIRE(!erase_from_pack(pack, {1, 2}, kGone).value());
}

TEST_CASE("The records that no cut uses are blanked, unless the others are damaged") {
    const bool is_pack = GENERATE(false, true);
    const UsedPieces used{{3,
                           {.is_shared = is_pack,
                            .position = 3,
                            .size = 2,
                            .checksum = wire::crc32c(as_bytes("bb"))}}};
    Bytes object = to_bytes("aaabbaa");
    Bytes tight = to_bytes("bb");
    if (is_pack) {
        end_pack(object, {}, {{{kGone, 0, 3}, {kKept, 3, 2}, {kGone, 5, 2}}});
        end_pack(tight, {}, {{{kKept, 0, 2}}});
    }
    REQUIRE(!has_unused_bytes(tight.size(), used));
    REQUIRE(has_unused_bytes(tight.size() + 1, used));
    REQUIRE(blank_unused(object, used).value());
    REQUIRE(as_text(object).substr(0, 7) == std::string_view("\0\0\0bb\0\0", 7));
    REQUIRE(!blank_unused(object, used).value());
    object[3] ^= std::byte{1};
    REQUIRE(!blank_unused(object, used));
    REQUIRE(!blank_unused(tight, used));
}

TEST_CASE("A manifest with origins has a version that earlier releases refuse") {
    const bucket::Manifest manifest{.stamp = {9, 1, 1}, .origins = {{5, "first"}, {9, "second"}}};
    const Bytes bytes = bucket::encode_manifest(manifest);
    REQUIRE(bucket::open_envelope(bytes, "MILLMNFT", manifest.stamp).error().code ==
            Errc::unsupported);
    const auto origins = bucket::decode_manifest(bytes, manifest.stamp).value().origins;
    REQUIRE(bucket::origin_of(origins, {4})->cluster_id == "first");
    REQUIRE(bucket::origin_of(origins, {5})->cluster_id == "second");
    REQUIRE(bucket::origin_of(origins, {9}) == nullptr);
}

TEST_CASE("Sealed bytes hide their text, and open only unchanged and with their key") {
    const std::string key = sasl::derive_key("secret", "cluster");
    Bytes sealed = sasl::seal(key, as_bytes("credentials"));
    REQUIRE(!as_text(sealed).contains("credentials"));
    REQUIRE(as_text(sasl::unseal(key, sealed).value()) == "credentials");
    REQUIRE(sasl::unseal(key, sasl::seal(key, {})).value().empty());
    REQUIRE(!sasl::unseal(sasl::derive_key("secret", "another"), sealed));
    REQUIRE(!sasl::unseal(key, BytesView(sealed).first(20)));
    sealed[14] ^= std::byte{1};
    REQUIRE(!sasl::unseal(key, sealed));
}

jobs::Job<> wait_for(std::vector<std::function<void(Status)>>& waiting) {
    co_return co_await jobs::Future<>([&](const auto& done) { waiting.emplace_back(done); });
}

TEST_CASE("Parallel steps keep to their width, and an error waits for those that have begun") {
    std::vector<std::function<void(Status)>> waiting;
    waiting.reserve(10);
    std::optional<Status> result;
    jobs::Jobs jobs;
    jobs.start(jobs::in_parallel(10, 2, [&](std::size_t /*number*/) { return wait_for(waiting); }),
               [&](const Status& status) { result = status; });
    REQUIRE(waiting.size() == 2);
    waiting[0]({});
    REQUIRE(waiting.size() == 3);
    waiting[1](fail(Errc::busy, "first"));
    REQUIRE((waiting.size() == 3 && !result));
    waiting[2]({});
    REQUIRE(result.value().error().message == "first");
}

}  // namespace cut_test
