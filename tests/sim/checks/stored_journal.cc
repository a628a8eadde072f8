#include "tests/sim/checks/stored_journal.h"

#include <fmt/format.h>

#include "broker/journal/format.h"
#include "broker/journal/journal_directory.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

namespace {

namespace journal = broker::journal;

struct StoredFrame {
    journal::FrameHeader header;
    BytesView bytes;
};

std::map<std::uint64_t, StoredFrame> frames_in(const SimDisk::Inode& folder) {
    std::map<std::uint64_t, StoredFrame> frames;
    if (!folder.durable_entries.contains(journal::file_name(0))) {
        return frames;
    }
    for (const auto& [name, file] : folder.durable_entries) {
        const BytesView bytes = file->durable;
        const auto file_header = journal::decode_file_header(bytes);
        for (std::size_t at = 0; file_header && at < bytes.size(); at += journal::kBlockBytes) {
            const BytesView rest = bytes.subspan(at);
            if (const auto header = journal::decode_frame_header(file_header->journal_id, rest)) {
                frames[header->sequence] = {*header, rest};
            }
        }
    }
    return frames;
}

void add_journal(const std::string& log_directory, const SimDisk::Inode& folder,
                 std::vector<JournaledRecords>& records) {
    const auto frames = frames_in(folder);
    const std::uint64_t tail = frames.empty() ? 0 : frames.rbegin()->second.header.tail;
    for (auto at = frames.lower_bound(tail); at != frames.end(); ++at) {
        const auto entries = journal::decode_entries(at->second.header, at->second.bytes);
        for (const journal::Entry& entry : entries.value_or(std::vector<journal::Entry>())) {
            const std::string directory =
                fmt::format("{}/{}-{}", log_directory, entry.topic, entry.partition);
            if (entry.kind == journal::EntryKind::forget) {
                std::erase_if(records, [&](const auto& one) { return one.directory == directory; });
            } else {
                records.push_back({directory,
                                   fmt::format("{}/{:020}.log", directory, entry.segment_base),
                                   entry.position, entry.bytes});
            }
        }
    }
}

}  // namespace

std::vector<JournaledRecords> journaled_records(const SimDisk& disk) {
    std::vector<JournaledRecords> records;
    for (const std::string directory : {"/data/kafka", "/data/disk1/kafka", "/data/disk2/kafka"}) {
        if (const auto folder = disk.find(fmt::format("{}/{}", directory, journal::kFolderName))) {
            add_journal(directory, *folder, records);
        }
    }
    return records;
}

}  // namespace millrace::sim
