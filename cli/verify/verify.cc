#include "cli/verify/verify.h"

#include <fcntl.h>
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>

#include "broker/log/format/checkpoints.h"
#include "broker/log/format/file_names.h"
#include "broker/log/format/tier_mark.h"
#include "cli/bucket/bucket_options.h"
#include "cli/verify/verify_bucket.h"
#include "coordinator/storage/data_directory.h"
#include "lib/runtime/posix/posix_file_system.h"

namespace millrace::cli {
namespace {

namespace log = broker::log;
namespace storage = coordinator::storage;

constexpr std::array kOwnOptions{
    Option{"data-log-dir", "directory",
           "The dataLogDir of the coordinator, if it is not its dataDir."},
    Option{"read-records", "", "Also download all records in the bucket, and check them."},
    Option{"cluster-id", "id", "For the bucket. The default is the id in meta.properties."},
};
constexpr auto kOptions = with_bucket_options(kOwnOptions);
constexpr Usage kUsage{
    .program = "millrace verify",
    .summary =
        "Checks the files of a stopped broker or coordinator, and changes nothing. A directory is "
        "an entry of log.dirs, one partition in it, a dataDir or its version-2. With --config "
        "or --url, it also checks the records that tiered partitions have in that bucket. Exits "
        "with status 0 if there is no damage, 1 if there is damage, and 2 if something could not be checked.",
    .options = kOptions,
    .operands = "directory...",
    .examples =
        "  millrace verify /var/lib/kafka/data\n"
        "  millrace verify /var/lib/kafka/data/orders-0\n"
        "  millrace verify /var/lib/kafka/data --config config/server.properties\n"
        "  millrace verify /var/lib/zookeeper --data-log-dir /var/log/zookeeper\n",
};

enum class DirectoryKind { log_directory, partition, coordinator };

struct Target {
    DirectoryKind kind = DirectoryKind::log_directory;
    std::string path;  // absolute; of a coordinator its version-2
};

bool belongs_to_segment(const runtime::DirectoryEntry& entry) {
    return log::parse_segment_file_name(entry.name).has_value();
}

Result<Target> classify(runtime::FileSystem& files, const std::string& operand) {
    const std::vector<runtime::DirectoryEntry> entries = TRY(files.list(operand));
    std::error_code error;
    const std::string path = std::filesystem::canonical(operand, error).string();
    if (error) {
        return fail(Errc::io_error, fmt::format("cannot resolve {}: {}", operand, error.message()));
    }
    const auto has = [&entries](std::string_view name) {
        return std::ranges::count(entries, name, &runtime::DirectoryEntry::name) > 0;
    };
    if (has(log::kMetaPropertiesFile) || has(log::kRecoveryPointFile)) {
        return Target{DirectoryKind::log_directory, path};
    }
    if (has(storage::kVersionFolder)) {
        return Target{DirectoryKind::coordinator,
                      runtime::join_path(path, storage::kVersionFolder)};
    }
    if (has(log::kLeaderEpochFile) || has(log::kTierMarkFile) ||
        std::ranges::any_of(entries, belongs_to_segment)) {
        return Target{DirectoryKind::partition, path};
    }
    if (!TRY(storage::list_snapshots(files, path)).empty() ||
        !TRY(storage::list_logs(files, path)).empty()) {
        return Target{DirectoryKind::coordinator, path};
    }
    // Names such as "broker-1" look like partitions too, so there has to be a segment inside.
    for (const runtime::DirectoryEntry& entry : entries) {
        if (entry.is_directory && log::parse_partition_folder(entry.name)) {
            const auto inside = files.list(runtime::join_path(path, entry.name));
            if (inside && std::ranges::any_of(*inside, belongs_to_segment)) {
                return Target{DirectoryKind::log_directory, path};
            }
        }
    }
    return fail(Errc::invalid_argument,
                fmt::format("{} holds no files of a broker or a coordinator. Name an entry of "
                            "log.dirs, one partition in it, a dataDir or its version-2",
                            operand));
}

// Asks for the lock without taking it: that would need write access, and could make a server
// fail that starts at this moment.
Status refuse_running_server(runtime::FileSystem& files, const Target& target) {
    const std::string path = runtime::join_path(
        target.kind == DirectoryKind::log_directory ? target.path : runtime::parent_of(target.path),
        target.kind == DirectoryKind::coordinator ? storage::kLockFile : log::kLockFile);
    const auto file = files.open(path, runtime::OpenMode::read);
    if (!file) {
        return file.error().code == Errc::not_found ? Status{} : fail(file.error());
    }
    struct flock whole{};
    whole.l_type = F_RDLCK;
    whole.l_whence = SEEK_SET;
    if (::fcntl((*file)->descriptor(), F_OFD_GETLK, &whole) == 0 && whole.l_type != F_UNLCK) {
        return fail(Errc::busy,
                    fmt::format("{} is in use: a running server holds {}. Its files are changing, "
                                "so stop it first",
                                target.path, path));
    }
    return {};
}

// The version-2 directory of the option --data-log-dir; empty without the option.
Result<std::string> log_folder(runtime::FileSystem& files, const Options& options,
                               const std::vector<Target>& targets) {
    const std::optional<std::string> given = options.text("data-log-dir");
    if (!given) {
        return "";
    }
    if (targets.size() != 1 || targets.front().kind != DirectoryKind::coordinator) {
        return fail(Errc::invalid_argument, "--data-log-dir needs the dataDir of one coordinator");
    }
    const Target logs = TRY(classify(files, *given));
    if (logs.kind != DirectoryKind::coordinator) {
        return fail(Errc::invalid_argument,
                    fmt::format("--data-log-dir: {} holds the files of a broker", *given));
    }
    return logs.path;
}

// Null if the options name no bucket.
Result<std::unique_ptr<BucketVerifier>> open_bucket(runtime::FileSystem& files,
                                                    const Options& options,
                                                    const std::vector<Target>& targets) {
    if (!options.has("config") && !options.has("url")) {
        for (const Option& option : std::span(kOptions).subspan(1)) {
            if (options.has(option.name)) {
                return fail(
                    Errc::invalid_argument,
                    fmt::format("--{} needs a bucket; give --config or --url", option.name));
            }
        }
        return nullptr;
    }
    if (std::ranges::count(targets, DirectoryKind::coordinator, &Target::kind) ==
        std::ssize(targets)) {
        return fail(Errc::invalid_argument, "--config and --url need the directory of a broker");
    }
    auto verifier = std::make_unique<BucketVerifier>(
        files, BucketVerifier::Choices{options.text("cluster-id"), options.has("read-records")});
    TRY(verifier->open(TRY(read_bucket_options(options))));
    return verifier;
}

Status verify_all(runtime::FileSystem& files, const Options& options, VerifyReport& report) {
    std::vector<Target> targets;
    for (const std::string& operand : options.operands()) {
        targets.push_back(TRY(classify(files, operand)));
        TRY(refuse_running_server(files, targets.back()));
    }
    const std::string logs = TRY(log_folder(files, options, targets));
    const std::unique_ptr<BucketVerifier> verifier = TRY(open_bucket(files, options, targets));
    std::vector<LocalPart> parts;
    for (const Target& target : targets) {
        switch (target.kind) {
            case DirectoryKind::log_directory:
                std::ranges::move(verify_log_directory(files, target.path, report),
                                  std::back_inserter(parts));
                break;
            case DirectoryKind::partition:
                std::ranges::move(verify_single_partition(files, target.path, report),
                                  std::back_inserter(parts));
                break;
            case DirectoryKind::coordinator:
                verify_coordinator(files, {target.path, logs.empty() ? target.path : logs}, report);
                break;
        }
        // A server may have started in the meantime.
        TRY(refuse_running_server(files, target));
    }
    if (verifier != nullptr) {
        verifier->verify(parts, report);
    } else {
        note_unchecked_bucket(parts, report);
    }
    return {};
}

// Flushes each line, so that it also appears at once in a pipe.
VerifyReport::Sink sink_of(std::FILE* stream) {
    return [stream](std::string_view lines) {
        fmt::print(stream, "{}", lines);
        std::fflush(stream);
    };
}

}  // namespace

int verify_files(const Invocation& invocation) {
    const auto options = read_options(kUsage, invocation);
    if (!options) {
        return options.error();
    }
    if (options->operands().empty()) {
        return usage_error(invocation, "The directory to check is missing.");
    }
    const auto files = runtime::make_posix_file_system();
    VerifyReport report(sink_of(stdout), sink_of(stderr));
    if (const Status verified = verify_all(*files, *options, report); !verified) {
        failure(invocation, verified.error().message);
        return exit_usage;
    }
    fmt::print("{}", report.summary());
    return report.count(Severity::damage) > 0       ? exit_failed
           : report.count(Severity::unreadable) > 0 ? exit_usage
                                                    : exit_ok;
}

}  // namespace millrace::cli
