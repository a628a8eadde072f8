#include "cli/kafka/backup/backup_access.h"

#include "broker/backup/format/commands.h"
#include "broker/backup/format/purge.h"
#include "cli/bucket/bucket_options.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/features.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/posix/thread_disk_pool.h"

namespace millrace::cli {
namespace {

using kafka::ErrorCode;

constexpr Duration kRestartPause = 200ms;
// A command is given up when it has been begun this often, over at least this time.
constexpr int kBeginningsMax = 4;
constexpr Duration kRestartTime = 60s;
constexpr Duration kBucketLookPause = 500ms;

// A command that has taken too long may succeed later.
template <class Response>
Result<Response> marking_timeout(Result<Response> response) {
    if (admin::refusal_of(response) == ErrorCode::request_timed_out) {
        response.error().code = Errc::timed_out;
    }
    return response;
}

}  // namespace

Status check_has_backups(AdminSession& session) {
    TRY(session.brokers());
    session.runner().when_slow("Still waiting for the controller.");
    return session.ask(admin::require_feature(kafka::Feature::backup));
}

Result<kafka::DescribeBackupResponse> describe_backup(AdminSession& session, Duration at_most) {
    using BackupDescription = Result<kafka::DescribeBackupResponse>;
    const auto answer = std::make_shared<std::optional<BackupDescription>>();
    admin::describe_backup().send(session.cluster(),
                                  [answer](auto got) { *answer = std::move(got); });
    if (!session.runner().run_until([&answer] { return answer->has_value(); }, at_most)) {
        return fail(Errc::timed_out, "the controller does not answer");
    }
    return marking_timeout(std::move(**answer));
}

Result<kafka::RunBackupCommandResponse> run_on_controller(AdminSession& session,
                                                          kafka::RunBackupCommandRequest request,
                                                          const BackupProgress& progress) {
    EventRunner& runner = session.runner();
    const Instant began = runner.loop().now();
    for (int beginnings = 1;;) {
        auto answer = session.ask(admin::run_backup_command(request));
        const ErrorCode refusal = admin::refusal_of(answer);
        const bool is_cut_off = !answer && refusal == ErrorCode::none && request.ticket != 0;
        const bool is_late = refusal == ErrorCode::request_timed_out;
        const Duration elapsed = runner.loop().now() - began;
        if ((is_cut_off || is_late) && (++beginnings <= kBeginningsMax || elapsed < kRestartTime)) {
            request.ticket = 0;
            runner.run_until([] { return false; }, kRestartPause);
            continue;
        }
        kafka::RunBackupCommandResponse response = TRY(marking_timeout(std::move(answer)));
        if (response.ticket == 0) {
            return response;
        }
        request.ticket = response.ticket;
        progress(elapsed, response.done_bytes, response.total_bytes);
    }
}

Result<kafka::RunBackupCommandResponse> run_on_bucket(const object_store::Configuration& bucket,
                                                      broker::archive::Keyring* keys,
                                                      kafka::RunBackupCommandRequest request,
                                                      const BackupProgress& progress) {
    EventRunner runner;
    const auto files = runtime::make_posix_file_system();
    runtime::ThreadDiskPool threads(runner.loop(), 1);
    broker::bucket::StoreAccess store(
        threads, TRY(open_bucket({runner.loop(), runner.network(), *files, threads}, bucket)));
    const auto figures = std::make_shared<broker::archive::Progress>();
    std::optional<Result<kafka::RunBackupCommandResponse>> answer;
    jobs::Jobs jobs;
    jobs.start(
        broker::archive::is_erasure(request)
            ? broker::archive::run_erasure(store, runner.loop(), {}, request, figures)
            : broker::archive::run_command(store, runner.loop(), "", request, figures, keys),
        [&answer](Result<kafka::RunBackupCommandResponse> result) { answer = std::move(result); });
    const Instant began = runner.loop().now();
    while (!runner.run_until([&answer] { return answer.has_value(); }, kBucketLookPause)) {
        progress(runner.loop().now() - began, figures->done_bytes, figures->total_bytes);
    }
    auto response = TRY(*std::move(answer));
    TRY(marking_timeout(admin::check_code(response.error_code, response.error_message)));
    return response;
}

}  // namespace millrace::cli
