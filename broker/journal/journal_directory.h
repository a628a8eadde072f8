// The traces of a journal in a log directory: its folder, and the mark in meta.properties that
// keeps Apache Kafka and older releases from starting there. All functions block.
//
// The folder is made before the mark and removed after it, and always holds `unused` or `journal`.
// So a mark or a later file of the journal without one of these two, or `journal` without a mark, is
// never the result of a crash.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "lib/base/result.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::journal {

// Kafka refuses a directory whose name is not that of a partition, and prints the name.
inline constexpr std::string_view kFolderName = "millrace.journal.run_millrace_recover_first";

// The text of meta.properties without the lines of the mark, wherever an edit has moved them.
std::string without_mark(std::string_view meta_text);

// The journal while entries count. It must be replayed after a crash.
std::string journal_path(const std::string& directory);
// The journal while it is filled, and after it was retired. It is never replayed.
std::string unused_path(const std::string& directory);
// A later file of the journal while it is filled. It is never replayed.
std::string next_path(const std::string& directory);

struct JournalTraces {
    bool has_mark = false;
    std::uint64_t marked_id = 0;  // 0 without a mark, and if the mark was edited
    bool has_folder = false;
    bool has_journal = false;
    bool has_unused = false;
    bool has_later_files = false;  // journal.1 and so on

    bool any() const { return has_mark || has_folder; }
};

// Changes nothing. Errors: those of the disk.
Result<JournalTraces> find_journal(runtime::FileSystem& files, const std::string& directory);

// Makes the folder with an empty `unused`, and then the mark. The id is random and not 0.
// meta.properties must have its final content. After Errc::busy the call can be repeated.
Status prepare_journal(runtime::FileSystem& files, const std::string& directory, std::uint64_t id);
// Renames `unused`, which is filled and synced, to `journal`. Can be repeated after Errc::busy.
Status activate_journal(runtime::FileSystem& files, const std::string& directory);
// Removes the mark and the folder. Every record of the journal must be synced in its segment. Can
// be repeated from any state.
Status remove_journal(runtime::FileSystem& files, const std::string& directory);

}  // namespace millrace::broker::journal
