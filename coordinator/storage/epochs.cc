#include "coordinator/storage/epochs.h"

#include <algorithm>

#include "lib/base/java_values.h"
#include "lib/base/log.h"

namespace millrace::coordinator::storage {
namespace {

// What replace_file and Java's server write before they rename it.
constexpr std::string_view kCurrentUnfinished = "currentEpoch.tmp";
constexpr std::uint64_t kFileBytesMax = 64;

// A file without a number may be replaced. One that cannot be read may hold a higher epoch.
Result<std::optional<std::int64_t>> read_replaceable(runtime::FileSystem& files,
                                                     const std::string& path) {
    auto epoch = read_epoch(files, path);
    if (!epoch && epoch.error().code == Errc::invalid_argument) {
        return std::nullopt;
    }
    return epoch;
}

Status write_epoch(runtime::FileSystem& files, const std::string& path, std::int64_t epoch) {
    if (TRY(read_replaceable(files, path)) >= epoch) {
        return {};
    }
    return files.replace_file(path, as_bytes(std::to_string(epoch)));
}

// The transactions of a new epoch are durable and currentEpoch is not. A Java server starts on such a directory only while
// currentEpoch.tmp is there and whole, so that file is not written again but gets its name.
Result<std::int64_t> raise_current(runtime::FileSystem& files, const std::string& directory,
                                   std::int64_t logged) {
    const std::string path = runtime::join_path(directory, kCurrentEpochFile);
    const std::string beside = runtime::join_path(directory, kCurrentUnfinished);
    const std::optional<std::int64_t> unfinished = TRY(read_replaceable(files, beside));
    if (!unfinished || *unfinished < logged) {
        TRY(files.replace_file(path, as_bytes(std::to_string(logged))));
        return logged;
    }
    const std::unique_ptr<runtime::File> file =
        TRY(files.open(beside, runtime::OpenMode::read_write));
    TRY(file->sync_data());
    TRY(files.rename(beside, path));
    return *unfinished;
}

}  // namespace

Result<std::optional<std::int64_t>> read_epoch(runtime::FileSystem& files,
                                               const std::string& path) {
    if (!TRY(files.is_present(path))) {
        return std::nullopt;
    }
    const Result<Bytes> bytes = files.read_file(path, kFileBytesMax);
    if (!bytes && bytes.error().code != Errc::too_large) {
        return fail(bytes.error());
    }
    const std::string_view text = bytes ? as_text(*bytes) : std::string_view();
    const std::optional<std::int64_t> epoch = java::parse_int64(text.substr(0, text.find('\n')));
    if (!epoch) {
        return fail(Errc::invalid_argument,
                    path +
                        " holds no number; without the file the server takes the epoch of its "
                        "last transaction");
    }
    return std::max<std::int64_t>(*epoch, 0);
}

Result<zab::Epochs> load_epochs(runtime::FileSystem& files, const std::string& directory,
                                std::int64_t last_zxid) {
    const std::string accepted_path = runtime::join_path(directory, kAcceptedEpochFile);
    const std::string current_path = runtime::join_path(directory, kCurrentEpochFile);
    const std::int64_t logged = std::max<std::int64_t>(zab::epoch_of(last_zxid), 0);
    const std::optional<std::int64_t> current = TRY(read_epoch(files, current_path));
    zab::Epochs epochs;
    epochs.current = current.value_or(logged);
    if (epochs.current < logged) {
        epochs.current = TRY(raise_current(files, directory, logged));
        log_info("storage", "{} held {}, and the last transaction is 0x{:x}: it holds {} now",
                 current_path, *current, last_zxid, epochs.current);
    }
    epochs.accepted =
        TRY(read_epoch(files, accepted_path)).value_or(std::max(epochs.current, logged));
    if (epochs.accepted < epochs.current) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} holds {}, which is below the {} of {}: one of them was changed "
                                "or restored alone. While the other servers have a leader, write "
                                "{} into the first",
                                accepted_path, epochs.accepted, epochs.current, current_path,
                                epochs.current));
    }
    TRY(store_epochs(files, directory, epochs));
    const std::string beside = runtime::join_path(directory, kCurrentUnfinished);
    if (TRY(files.is_present(beside))) {
        TRY(files.remove(beside));
    }
    // A former process may have died between a rename and this.
    TRY(files.sync_directory(directory));
    return epochs;
}

Status reach_epoch(runtime::FileSystem& files, const std::string& directory, std::int64_t epoch,
                   const std::function<Status()>& work) {
    const std::string path = runtime::join_path(directory, kCurrentEpochFile);
    const std::optional<std::int64_t> current = TRY(read_epoch(files, path));
    if (!current || *current >= epoch) {
        return work();
    }
    const std::string beside = runtime::join_path(directory, kCurrentUnfinished);
    const std::unique_ptr<runtime::File> file =
        TRY(files.open(beside, runtime::OpenMode::truncate));
    TRY(file->write_at(0, as_bytes(std::to_string(epoch))));
    TRY(file->sync_data());
    TRY(files.sync_directory(directory));
    TRY(work());
    TRY(files.rename(beside, path));
    return files.sync_directory(directory);
}

Status store_epochs(runtime::FileSystem& files, const std::string& directory,
                    const zab::Epochs& epochs) {
    TRY(write_epoch(files, runtime::join_path(directory, kAcceptedEpochFile), epochs.accepted));
    return write_epoch(files, runtime::join_path(directory, kCurrentEpochFile), epochs.current);
}

}  // namespace millrace::coordinator::storage
