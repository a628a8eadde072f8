// zkCleanup.sh: deletes the snapshots and transaction logs that a server needs no more.
#include <fmt/format.h>

#include <array>
#include <filesystem>

#include "cli/frame/command.h"
#include "cli/zk/connection/stat_block.h"
#include "cli/zk/connection/zoo_settings.h"
#include "coordinator/storage/purge.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {
namespace {

using coordinator::storage::PurgeOptions;

constexpr std::int64_t kSnapshotsMin = 3;
constexpr std::array kCleanupOptions{
    Option{"n", "count", "The number of recent snapshots to keep with their logs; at least 3."},
};
constexpr Usage kCleanupUsage{
    .program = "zkCleanup.sh",
    .summary =
        "Deletes old snapshots and transaction logs. Pass the directories or a "
        "configuration file; the default is zoo.cfg.",
    .options = kCleanupOptions,
    .operands = "[zoo.cfg | dataLogDir [dataDir]]",
    .examples = "  zkCleanup.sh -n 3\n  zkCleanup.sh -n 5 /var/lib/zookeeper\n",
    .misuse = exit_failed,
};

Result<PurgeOptions> folders_of(runtime::FileSystem& files, const Invocation& invocation,
                                const std::vector<std::string>& words) {
    std::string logs;
    std::string snapshots;
    if (!words.empty() && std::filesystem::is_directory(words.front())) {
        logs = words.front();
        snapshots = words.back();
    } else {
        const std::string name = words.empty() ? "" : words.front();
        const ZooSettings settings =
            TRY(read_zoo_settings(files, zoo_config_path(invocation.bin_directory, name)));
        snapshots = settings.data_directory;
        logs = settings.log_directory.empty() ? snapshots : settings.log_directory;
    }
    for (const std::string& folder : {logs, snapshots}) {
        if (!files.exists(folder)) {
            return fail(Errc::not_found, fmt::format("Path '{}' does not exist. ", folder));
        }
    }
    return PurgeOptions{.snapshot_directory = runtime::join_path(snapshots, "version-2"),
                        .log_directory = runtime::join_path(logs, "version-2")};
}

template <class File>
void tell(const std::vector<File>& removed) {
    for (const File& file : removed) {
        fmt::print("Removing file: {}\t{}\n", java_medium_date(file.modified_millis), file.path);
    }
}

}  // namespace

Result<int> zk_cleanup(const Invocation& invocation) {
    const auto options = read_options(kCleanupUsage, invocation);
    if (!options) {
        return options.error();
    }
    const auto count = options->number("n", kSnapshotsMin, INT32_MAX);
    if (!count || !*count) {
        return misuse_error(invocation, count
                                            ? "-n is missing: give the number of snapshots to keep"
                                            : "count should be greater than or equal to 3");
    }
    const auto files = runtime::make_posix_file_system();
    PurgeOptions wanted = TRY(folders_of(*files, invocation, options->operands()));
    wanted.snapshots_kept = static_cast<std::size_t>(**count);
    const auto purged = TRY(coordinator::storage::purge(*files, wanted));
    tell(purged.logs);
    tell(purged.snapshots);
    return exit_ok;
}

}  // namespace millrace::cli
