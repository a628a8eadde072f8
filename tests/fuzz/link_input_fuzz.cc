// What a link reads. The first byte chooses: a mirror record, the links, what a link has made, or
// the records of the source's answers.
#include "broker/link/model/link_record.h"
#include "broker/link/partition/copy.h"
#include "lib/base/check.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::broker {
namespace {

template <class Decode>
void check_round_trip(const Bytes& data, Decode decode) {
    if (const auto value = decode(data)) {
        using link::encode;
        const auto stored = encode(*value);
        CHECK(fuzz::holds(decode(std::as_bytes(std::span(stored))), *value),
              "a record changed on its way through a znode");
    }
}

// The checksums count as verified, so that the search gets past them.
void check_answers(fuzz::Input& input) {
    constexpr std::int32_t kFloor = 10'000;
    mirror::Copy copy;
    log::LeaderEpochs epochs;
    std::int64_t end = 0;
    while (!input.empty()) {
        if (input.choice(2) == 1) {
            copy.reconnected();
        }
        const BytesView records = input.piece();
        const auto step = copy.answered(
            {.high_watermark = INT64_MAX, .records = records, .checked_bytes = records.size()},
            {0, end, epochs}, {kFloor});
        const auto* append = std::get_if<mirror::Copy::Append>(&step);
        for (BytesView rest = append != nullptr ? append->records : BytesView(); !rest.empty();) {
            const auto header = log::parse_batch_header(rest);
            CHECK(header && header->size <= rest.size() && header->base_offset >= end,
                  "the copy takes a cut batch, or offsets that go back");
            CHECK(header->leader_epoch < kFloor &&
                      (header->leader_epoch == -1 || header->leader_epoch >= epochs.latest()),
                  "the copy takes an epoch that goes back, or one of its own");
            epochs.assign(header->leader_epoch, header->base_offset);
            end = header->next_offset();
            rest = rest.subspan(header->size);
        }
    }
}

}  // namespace
}  // namespace millrace::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace broker = millrace::broker;
    millrace::fuzz::Input input(data, size);
    const std::size_t choice = input.choice(4);
    if (choice == 3) {
        broker::check_answers(input);
        return 0;
    }
    const millrace::Bytes bytes = millrace::to_bytes(input.text());
    if (choice == 0) {
        broker::check_round_trip(bytes, [](millrace::BytesView text) {
            return broker::mirror::decode_mirror(millrace::as_text(text));
        });
    } else if (choice == 1) {
        broker::check_round_trip(bytes, broker::link::decode_links);
    } else {
        broker::check_round_trip(bytes, broker::link::decode_made);
    }
    return 0;
}
