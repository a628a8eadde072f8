// What a coordinator reads from a bucket. The first byte chooses: a chunk, the plain text of a chunk,
// which is sealed first, the lines of a listing, or a time.
#include "coordinator/backup/catalog.h"
#include "coordinator/backup/snapshot_object.h"
#include "lib/base/check.h"
#include "lib/base/iso8601.h"
#include "lib/base/text.h"
#include "lib/sasl/sealing.h"
#include "tests/fuzz/fuzz_input.h"

namespace millrace::coordinator::backup {
namespace {

constexpr std::string_view kKey = "a key of thirty-two characters..";
constexpr ChunkPlace kPlace{.snapshot = {.zxid = 1, .time = {2}, .ensemble = 3}, .is_last = true};

void check_sealed(BytesView sealed) {
    if (const auto data = open_chunk(kKey, kPlace, sealed)) {
        const Bytes again = seal_chunk(kKey, kPlace, *data);
        CHECK(std::ranges::equal(BytesView(again).subspan(kChunkHeaderBytes), sealed),
              "a chunk that was opened is sealed differently");
    }
}

void check_chunk(fuzz::Input& input) {
    if (const auto size = read_chunk_header(kKey, input.take(kChunkHeaderBytes))) {
        CHECK(*size < 2 * kChunkBytes, "a header asks for too much memory");
        check_sealed(input.take(*size));
    }
}

void check_listing(std::string_view text) {
    Catalog catalog("zoo");
    for (const std::string_view key : split_text(text, '\n')) {
        catalog.add({.key = std::string(key), .size = key.size()});
    }
    const WallTime now{1'700'000'000'000};
    const auto chosen = catalog.choose(now, now);
    for (const SnapshotId& id : catalog.expired(now)) {
        CHECK(id != catalog.newest() && !fuzz::holds(chosen, id), "a needed snapshot has expired");
    }
    const auto zxid = catalog.zxid_after_restore();
    for (const auto& [id, size] : catalog.snapshots()) {
        CHECK(!zxid || *zxid > id.zxid, "a restore would go back");
        CHECK(parse_iso8601(exact_time(id.time)) == id.time, "a time cannot be given back");
    }
}

}  // namespace
}  // namespace millrace::coordinator::backup

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace backup = millrace::coordinator::backup;
    millrace::fuzz::Input input(data, size);
    const std::size_t choice = input.choice(4);
    if (choice == 0) {
        backup::check_chunk(input);
    } else if (choice == 1) {
        backup::check_sealed(millrace::sasl::seal(backup::kKey, input.rest()));
    } else if (choice == 2) {
        backup::check_listing(input.text());
    } else {
        (void)millrace::parse_iso8601(input.text());
    }
    return 0;
}
