// The journal that a crash has left in a log directory. The input is a series of steps, each of which
// writes a frame, gives a frame an arbitrary body, damages the journal, or changes a segment.
#include "broker/journal/format.h"
#include "broker/log/directory/journal_replay.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "lib/base/check.h"
#include "lib/wire/crc32c.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/support/written_journal.h"

namespace millrace::broker::log {
namespace {

constexpr std::size_t kStepsMax = 32;
constexpr std::size_t kFrames = 6;
constexpr std::int32_t kPartitions = 2;  // entries also name one that does not exist

std::string segment_path(std::int32_t partition) {
    return "/logs/t-" + std::to_string(partition) + "/" + segment_file_name(0, kLogSuffix);
}

// The decoders get the bytes behind a correct checksum. What they accept can be stored again.
void write_decoded(testing::WrittenJournal& written, BytesView body) {
    (void)journal::decode_file_header(body);
    (void)journal::decode_frame_header(testing::WrittenJournal::kId, body);
    Bytes frame(journal::kFrameHeaderBytes);
    frame.insert(frame.end(), body.begin(), body.end());
    const journal::FrameHeader header{.body_bytes = static_cast<std::uint32_t>(body.size()),
                                      .body_checksum = wire::crc32c(body)};
    if (const auto entries = journal::decode_entries(header, frame)) {
        written.write(*entries);
    }
}

void take_step(fuzz::Input& input, testing::MemoryFileSystem& files,
               testing::WrittenJournal& written) {
    const std::size_t kind = input.choice(6);
    const auto partition = static_cast<std::int32_t>(input.choice(kPartitions + 1));
    const std::size_t number = input.byte();
    const BytesView bytes = input.piece();
    if (kind == 0) {
        written.write({{.topic = "t", .partition = partition, .position = number, .bytes = bytes}},
                      bytes.size() % kFrames + 1);
    } else if (kind == 1) {
        written.write({{.kind = journal::EntryKind::forget, .topic = "t", .partition = partition}});
    } else if (kind == 2) {
        write_decoded(written, bytes);
    } else if (kind == 3) {
        written.flip_byte(bytes.size() % (kFrames + 1) * journal::kBlockBytes + number);
    } else if (kind == 4) {
        files.put(segment_path(partition % kPartitions), bytes);
    } else {
        files.put("/logs/meta.properties", bytes);
    }
}

void replay(fuzz::Input input) {
    testing::MemoryFileSystem files;
    for (std::int32_t partition = 0; partition < kPartitions; ++partition) {
        files.put(segment_path(partition), {});
    }
    testing::WrittenJournal written(files, "/logs", kFrames);
    for (std::size_t step = 0; step < kStepsMax && !input.empty(); ++step) {
        take_step(input, files, written);
    }
    const Bytes before = files.contents(segment_path(0));
    const auto planned = replay_journal(files, "/logs", ReplayMode::dry_run);
    CHECK(files.contents(segment_path(0)) == before, "a dry run changes nothing");
    const auto done = replay_journal(files, "/logs", ReplayMode::apply);
    CHECK(planned.has_value() && done.has_value(), "damage does not prevent a start");
    const Bytes after = files.contents(segment_path(0));
    CHECK(after.size() >= before.size(), "a replay cuts nothing");
    files.crash();
    CHECK(files.contents(segment_path(0)) == after, "the replayed records are synced");
    CHECK(done->faults.empty() != files.exists("/logs/" + std::string(kSuspectFile)),
          "a fault, and nothing else, makes a log suspect");
    CHECK(!journal::find_journal(files, "/logs")->any(), "the directory is Kafka's again");
}

}  // namespace
}  // namespace millrace::broker::log

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::broker::log::replay({data, size});
    return 0;
}
