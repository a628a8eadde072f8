// What a broker reads of tiered storage. The first byte chooses: a manifest, a page, an index, a
// head or a roll, a key or the mark of a log. The first three get a valid envelope, so that the search gets
// past its checksum.
#include "broker/log/format/tier_mark.h"
#include "broker/tier/format/envelope.h"
#include "broker/tier/format/head.h"
#include "broker/tier/format/lineage.h"
#include "broker/tier/format/roll_call.h"
#include "broker/tier/format/segment_index.h"
#include "lib/base/check.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::broker::bucket {
namespace {

constexpr Stamp kStamp{1, 2, 3};

Bytes sealed(std::string_view magic, BytesView content) {
    wire::Writer out = begin_envelope(magic, kStamp);
    out.bytes(content);
    return end_envelope(std::move(out));
}

void check_manifest(BytesView content) {
    auto manifest = decode_manifest(sealed("MILLMNFT", content), kStamp);
    if (!manifest) {
        return;
    }
    Lineage& lineage = manifest->current;
    lineage.epochs.invariants();
    const Lineage& best = best_lineage(*manifest, lineage.epochs, lineage.end());
    CHECK(agreed_end(best, lineage.epochs, lineage.end()) <= best.end());
    if (lineage.pages.empty()) {
        const std::int64_t third = (lineage.end() - lineage.start) / 3;
        cut_back(lineage, lineage.end() - third, {});
        trim_front(lineage, lineage.start + third, {});
    }
    CHECK(decode_manifest(encode_manifest(*manifest), kStamp).has_value(),
          "a manifest that was read and changed cannot be read again");
}

void check_index(BytesView content) {
    constexpr std::uint64_t kSegmentBytes = 100;
    const auto index = decode_index(sealed("MILLINDX", content), {{0, 10, kSegmentBytes}, kStamp});
    for (const Block& block : index ? index->blocks : std::vector<Block>()) {
        CHECK(block.position + block.size <= kSegmentBytes, "a block lies behind its segment");
    }
    (void)check_block({.size = static_cast<std::uint32_t>(content.size())}, content);
}

void check_text(std::size_t choice, std::string_view text) {
    if (const auto head = decode_head(as_bytes(text)); choice == 0 && head) {
        CHECK(encode_head(decode_head(encode_head(*head)).value()) == encode_head(*head));
    }
    if (choice == 0) {
        const Roll roll = decode_roll(as_bytes(text));
        CHECK(compare_roll(roll, {std::string(text)}).next_number > 0);
    }
    if (const auto name = parse_key("", text); choice == 1 && name) {
        CHECK(key_of("", *name) == text, "two keys have the same name");
    }
    if (const auto mark = log::decode_tier_mark(text); choice == 2 && mark) {
        CHECK(mark->start >= 0 && mark->first_segment >= 0);
    }
}

}  // namespace
}  // namespace millrace::broker::bucket

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace bucket = millrace::broker::bucket;
    millrace::fuzz::Input input(data, size);
    const std::size_t choice = input.choice(6);
    const millrace::BytesView content = input.take(size);
    if (choice == 0) {
        bucket::check_manifest(content);
    } else if (choice == 1) {
        (void)bucket::decode_page(bucket::sealed("MILLPAGE", content), bucket::kStamp);
    } else if (choice == 2) {
        bucket::check_index(content);
    } else {
        bucket::check_text(choice - 3, millrace::as_text(content));
    }
    return 0;
}
