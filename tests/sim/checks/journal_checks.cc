#include "tests/sim/checks/journal_checks.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/journal/journal_directory.h"
#include "broker/log/directory/journal_replay.h"
#include "lib/runtime/direct_files.h"
#include "tests/sim/accidents/accidents.h"
#include "tests/sim/checks/stored_journal.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {
namespace {

// The zeros of a direct write may be cut off while later records are in the journal only.
bool cuts_only_padding(const Bytes& file, std::uint64_t kept_bytes) {
    return kept_bytes > 0 && file.size() == runtime::round_up_to_direct_alignment(kept_bytes) &&
           std::ranges::all_of(BytesView(file).subspan(kept_bytes),
                               [](std::byte byte) { return byte == std::byte{}; });
}

}  // namespace

void JournalChecks::watch(const std::string& broker) {
    x_world.disk(broker).observe_removals(
        [this, broker](const Removal& removal) { before_removal(broker, removal); });
}

// Retention may rename a segment to .deleted, because a replay skips it then.
void JournalChecks::before_removal(const std::string& broker, const Removal& removal) {
    const bool is_cut =
        removal.new_path.empty() && removal.path.ends_with(".log") &&
        !cuts_only_padding(x_world.disk(broker).find(removal.path)->bytes, removal.kept_bytes);
    const bool is_move =
        !removal.new_path.empty() && x_world.disk(broker).find(removal.path)->is_directory;
    if (!is_cut && !is_move && !removal.new_path.ends_with(".log")) {
        return;
    }
    for (const JournaledRecords& records : journaled_records(x_world.disk(broker))) {
        const bool is_cut_off = is_cut && records.segment == removal.path &&
                                records.position + records.bytes.size() > removal.kept_bytes;
        if (is_cut_off || records.segment == removal.new_path ||
            records.directory == removal.path || records.directory == removal.new_path) {
            x_world.violation(
                fmt::format("{} changes {}, although a replay would write to {} at {}", broker,
                            removal.path, records.segment, records.position));
            return;
        }
    }
}

void JournalChecks::before_start(const std::string& broker,
                                 const std::vector<std::string_view>& log_directories) {
    SimDisk& disk = x_world.disk(broker);
    if (disk.is_sick()) {
        return;  // a fault of the disk is meant for the broker
    }
    if (const Accidents* accidents = x_world.options_of(broker).accidents;
        accidents != nullptr && accidents->has_harmed(broker)) {
        return;  // the journal may have records of files that are gone
    }
    // A batch with another leader epoch cannot be told from one of another replica.
    const auto is_altered = [&](const JournaledRecords& records) {
        const SimDisk::InodePtr segment = disk.find(records.segment);
        return segment != nullptr && segment->has_altered_epoch;
    };
    SimFileSystem files(disk);
    for (const std::string_view entry : log_directories) {
        const std::string directory(entry);
        const auto traces = broker::journal::find_journal(files, directory);
        if (traces && traces->has_journal && traces->marked_id == 0) {
            x_world.violation(fmt::format("{} of {} has a journal and no mark", directory, broker));
        }
        const auto replay =
            broker::log::replay_journal(files, directory, broker::log::ReplayMode::dry_run);
        for (const std::string& fault : replay ? replay->faults : std::vector<std::string>()) {
            if (!fault.contains("has other records") ||
                std::ranges::none_of(journaled_records(disk), is_altered)) {
                x_world.violation(fmt::format("{}: {}", broker, fault));
            }
        }
    }
    (void)disk.take_wait_time();  // these reads are not the broker's
    const auto is_lacking = [&](const JournaledRecords& records) {
        const SimDisk::InodePtr segment = disk.find(records.segment);
        return segment != nullptr &&
               (segment->bytes.size() < records.position + records.bytes.size() ||
                !std::ranges::equal(
                    records.bytes,
                    BytesView(segment->bytes).subspan(records.position, records.bytes.size())));
    };
    x_replays += std::ranges::any_of(journaled_records(disk), is_lacking) ? 1 : 0;
}

}  // namespace millrace::sim
