#include "broker/log/directory/leftovers.h"

#include <algorithm>
#include <map>
#include <set>

#include "broker/journal/journal_directory.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/tier_mark.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

void warn_unless_removed(const std::string& path, const Status& removed) {
    if (!removed && removed.error().code != Errc::not_found) {
        log_warning("log", "cannot remove {}: {}", path, removed.error().to_string());
    }
}

// The names of leftovers are evidence for tidy_folder: a .cleaned file says that the .swap files
// from its offset on are unfinished, and a .deleted file that the segment of its name was compacted,
// or that the segments before it are not missing.
// Where that matters, the smallest file of each offset stays, which is usually an index.
std::vector<std::string> removable_files(const std::vector<runtime::DirectoryEntry>& entries) {
    std::map<std::pair<std::int64_t, std::string>, std::vector<runtime::DirectoryEntry>> leftovers;
    std::set<std::int64_t> segments;
    std::vector<std::string> names;
    bool has_swap = false;
    for (const runtime::DirectoryEntry& entry : entries) {
        const auto file = parse_segment_file_name(entry.name);
        if (file && (file->state == kDeletedSuffix || file->state == kCleanedSuffix)) {
            leftovers[{file->base_offset, file->state}].push_back(entry);
        } else if (entry.name == kUnfinishedCopyFile || entry.name.ends_with(kReturningSuffix)) {
            names.push_back(entry.name);
        } else if (file && file->suffix != kSnapshotSuffix) {
            segments.insert(file->base_offset);
            has_swap |= file->state == kSwapSuffix;
        }
    }
    const auto behind_deleted =
        leftovers.lower_bound({segments.empty() ? 0 : *segments.begin(), ""});
    for (auto& [kind, group] : leftovers) {
        const bool is_last_deleted =
            (group.size() > 1 || !group.front().name.contains(kLogSuffix)) &&
            leftovers.upper_bound(kind) == behind_deleted;
        if (kind.second == kCleanedSuffix ? has_swap
                                          : is_last_deleted || segments.contains(kind.first)) {
            group.erase(std::ranges::min_element(group, {}, &runtime::DirectoryEntry::size));
        }
        std::ranges::transform(group, std::back_inserter(names), &runtime::DirectoryEntry::name);
    }
    return names;
}

}  // namespace

Status remove_leftovers(runtime::FileSystem& files, const std::string& directory) {
    // The names that mark a directory as deleted must not be undone by a power failure.
    TRY(files.sync_directory(directory));
    std::set<TopicPartition> seen;
    for (const runtime::DirectoryEntry& entry : TRY(files.list(directory))) {
        if (!entry.is_directory) {
            continue;
        }
        const std::string path = runtime::join_path(directory, entry.name);
        const auto future = parse_future_folder(entry.name);
        const auto partition = future ? future : parse_partition_folder(entry.name);
        // A current log is listed before any future log of its partition.
        if (partition && seen.insert(*partition).second) {
            const auto entries = TRY(files.list(path));
            for (const std::string& name : removable_files(entries)) {
                const std::string file = runtime::join_path(path, name);
                warn_unless_removed(file, files.remove(file));
            }
        } else if (future || is_deleted_folder(entry.name)) {
            warn_unless_removed(path, files.remove_tree(path));
        } else if (entry.name == journal::kFolderName) {
            const std::string next = journal::next_path(directory);
            warn_unless_removed(next, files.remove(next));
        }
    }
    return {};
}

Status empty_last_indexes(runtime::FileSystem& files, const std::string& folder) {
    std::optional<std::int64_t> last;
    for (const runtime::DirectoryEntry& entry : TRY(files.list(folder))) {
        const auto file = parse_segment_file_name(entry.name);
        last = file && file->suffix == kLogSuffix && file->state.empty() ? file->base_offset : last;
    }
    if (!last) {
        return {};
    }
    for (const std::string_view suffix : {kOffsetIndexSuffix, kTimeIndexSuffix}) {
        const auto index =
            TRY(files.open(runtime::join_path(folder, segment_file_name(*last, suffix)),
                           runtime::OpenMode::read_write));
        TRY(index->truncate(0));
    }
    return {};
}

}  // namespace millrace::broker::log
