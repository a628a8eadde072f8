#include "cli/verify/recover.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <functional>

#include "broker/journal/journal_directory.h"
#include "broker/log/directory/give_up.h"
#include "broker/log/directory/journal_replay.h"
#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {
namespace {

namespace log = broker::log;

constexpr std::array kRecoverOptions{
    Option{"dry-run", "", "Print what would be done, and change nothing."},
    Option{"give-up", "",
           "The operands are damaged or missing .log files. Give up the records that they have "
           "lost, and keep all others. Use it only if no replica has those records."},
};
constexpr Usage kRecoverUsage{
    .program = "millrace recover",
    .summary =
        "Writes the records of a crashed broker's journal into their segments and removes the "
        "journal, so that Apache Kafka or an older release can start. A directory is an entry of "
        "log.dirs; name all of them. A broker does the same when it starts. Exits with status 0 if "
        "nothing is lost, 1 if records may be missing, and 2 if a directory was not recovered.",
    .options = kRecoverOptions,
    .operands = "directory...",
    .examples =
        "  millrace recover /var/lib/kafka/data\n"
        "  millrace recover --dry-run /disk1/kafka /disk2/kafka\n"
        "  millrace recover --give-up /var/lib/kafka/data/orders-0/00000000000000052000.log\n",
};

// The work runs after the replay, while the directory is locked.
Result<log::JournalReplay> recover_directory(runtime::FileSystem& files,
                                             const std::string& directory, log::ReplayMode mode,
                                             const std::function<Status()>& work = nullptr) {
    const auto entries = TRY(files.list(directory));
    const bool is_log_directory = std::ranges::any_of(entries, [](const auto& entry) {
        return entry.name == log::kMetaPropertiesFile || entry.name == log::kRecoveryPointFile ||
               entry.name == broker::journal::kFolderName;
    });
    if (!is_log_directory) {
        return fail(Errc::invalid_argument, fmt::format("{} has no {}. Name an entry of log.dirs",
                                                        directory, log::kMetaPropertiesFile));
    }
    // A lock file that stays behind could belong to another user, and keep the broker out.
    const std::string lock_path = runtime::join_path(directory, log::kLockFile);
    const bool has_lock_file = TRY(files.is_present(lock_path));
    if (!has_lock_file) {
        // The file is closed before it is locked, because closing would release the lock. The lock reports a failure.
        (void)log::open_for_broker(files, directory, lock_path, runtime::OpenMode::create);
    }
    const auto lock = files.lock(lock_path);
    if (!lock && lock.error().code == Errc::busy) {
        return fail(Errc::busy,
                    fmt::format("{} is in use: a running broker holds {}. Stop it first", directory,
                                lock_path));
    }
    if (!lock && mode == log::ReplayMode::apply) {  // a dry run also works on a read-only mount
        return fail(lock.error());
    }
    auto replay = log::replay_journal(files, directory, mode);
    const Status worked = replay && work ? work() : Status{};
    if (lock && !has_lock_file) {
        TRY(files.remove(lock_path));
    }
    TRY(worked);
    return replay;
}

Result<log::JournalReplay> give_up_segment(runtime::FileSystem& files, const std::string& file,
                                           log::ReplayMode mode) {
    std::error_code error;
    const auto path = std::filesystem::absolute(file, error).lexically_normal();
    const auto name = log::parse_segment_file_name(path.filename().string());
    if (!name || path.extension() != log::kLogSuffix) {
        return fail(Errc::invalid_argument,
                    file + " is not a segment. Name a .log file in a partition's directory");
    }
    const log::GiveUpOrder order{.directory = path.parent_path().parent_path(),
                                 .partition = path.parent_path().filename(),
                                 .base_offset = name->base_offset,
                                 .is_dry_run = mode == log::ReplayMode::dry_run};
    return recover_directory(files, order.directory, mode, [&]() -> Status {
        const log::GivenUp lost = TRY(log::give_up_records(files, order));
        for (const auto& [first, last] : lost.ranges) {
            print_flushed("{}: {} up the offsets {} to {}\n", file,
                          order.is_dry_run ? "would give" : "gave", first, last);
        }
        if (lost.ranges.empty()) {
            print_flushed("{}: {}\n", file,
                          lost.was_damaged ? "the damage holds no known offset"
                                           : "the segment is intact; nothing was changed");
        }
        if (!lost.kept_path.empty()) {
            print_flushed("{}: the old file is kept as {}\n", file, lost.kept_path);
        }
        return {};
    });
}

}  // namespace

int recover_directories(const Invocation& invocation) {
    const auto options = read_options(kRecoverUsage, invocation);
    if (!options) {
        return options.error();
    }
    if (options->operands().empty()) {
        return usage_error(invocation, "The log directory to recover is missing.");
    }
    const bool is_dry = options->has("dry-run");
    const bool gives_up = options->has("give-up");
    const auto mode = is_dry ? log::ReplayMode::dry_run : log::ReplayMode::apply;
    const auto files = runtime::make_posix_file_system();
    int status = exit_ok;
    for (const std::string& directory : options->operands()) {
        const auto replay = gives_up ? give_up_segment(*files, directory, mode)
                                     : recover_directory(*files, directory, mode);
        if (!replay) {
            failure(invocation, replay.error().message);
            status = exit_usage;
            continue;
        }
        for (const std::string& fault : replay->faults) {
            print_flushed("DAMAGE: {}\n", fault);
            status = std::max<int>(status, exit_failed);
        }
        if (replay->has_journal) {
            print_flushed("{}: {} {} bytes of {} partitions{}\n", directory,
                          is_dry ? "would replay" : "replayed", replay->bytes,
                          replay->restored.size(),
                          is_dry ? "; nothing was changed" : ", and removed the journal");
        } else if (!gives_up) {
            print_flushed("{}: there is no journal, and nothing to do\n", directory);
        }
    }
    return status;
}

}  // namespace millrace::cli
