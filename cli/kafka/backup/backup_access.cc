#include "cli/kafka/backup/backup_access.h"

#include <algorithm>

#include "broker/backup/format/commands.h"
#include "cli/bucket/bucket_options.h"
#include "lib/kafka/features.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/runtime/posix/thread_disk_pool.h"
#include "lib/runtime/version.h"

namespace millrace::cli {
namespace {

using kafka::ErrorCode;

constexpr Duration kRestartPause = 200ms;
// A command is given up when it has been begun this often, over at least this time.
constexpr int kBeginningsMax = 4;
constexpr Duration kRestartTime = 60s;
constexpr Duration kBucketLookPause = 500ms;

// The client would also repeat other errors that Kafka calls retriable, and lose their messages.
template <class Response>
ErrorCode only_moved(const Response& response) {
    const ErrorCode code = kafka::top_error(response);
    return code == ErrorCode::not_controller ? code : ErrorCode::none;
}

template <class Response>
Result<Response> unless_refused(Result<Response> response) {
    if (!response || response->error_code == 0) {
        return response;
    }
    const bool may_pass = kafka::top_error(*response) == ErrorCode::request_timed_out;
    return fail(may_pass ? Errc::timed_out : Errc::invalid_argument,
                error_text(response->error_code, response->error_message));
}

}  // namespace

Status check_has_backups(AdminSession& session) {
    TRY(session.brokers());
    session.runner().when_slow("Still waiting for the controller.");
    const auto versions = TRY(session.ask(
        kafka::TheController{},
        kafka::ApiVersionsRequest{.client_software_name = "millrace",
                                  .client_software_version = std::string(runtime::version())}));
    const auto is_backup = [](const auto& feature) {
        return feature.name == kafka::info_of(kafka::Feature::backup).name;
    };
    if (std::ranges::none_of(versions.supported_features, is_backup)) {
        return fail(Errc::unsupported,
                    "the controller of this cluster has no backups: it runs Apache Kafka or an "
                    "earlier release of Millrace");
    }
    return {};
}

Result<kafka::DescribeBackupResponse> describe_backup(AdminSession& session, Duration at_most) {
    using Answer = Result<kafka::DescribeBackupResponse>;
    const auto answer = std::make_shared<std::optional<Answer>>();
    session.cluster().call(kafka::TheController{}, kafka::DescribeBackupRequest{},
                           [answer](Answer response) { *answer = std::move(response); },
                           {.error_of = only_moved<kafka::DescribeBackupResponse>});
    if (!session.runner().run_until([&answer] { return answer->has_value(); }, at_most)) {
        return fail(Errc::timed_out, "the controller does not answer");
    }
    return unless_refused(std::move(**answer));
}

Result<kafka::RunBackupCommandResponse> run_on_controller(AdminSession& session,
                                                          kafka::RunBackupCommandRequest request,
                                                          const BackupProgress& progress) {
    EventRunner& runner = session.runner();
    const Instant began = runner.loop().now();
    for (int beginnings = 1;;) {
        // No other controller knows the ticket, so the client must not repeat such a request.
        const auto retries = request.ticket == 0 ? std::nullopt : std::optional(0);
        auto answer = session.ask(
            kafka::TheController{}, request,
            {.error_of = only_moved<kafka::RunBackupCommandResponse>, .retries_most = retries});
        const bool is_cut_off = !answer && request.ticket != 0;
        const bool is_late = answer && kafka::top_error(*answer) == ErrorCode::request_timed_out;
        const Duration elapsed = runner.loop().now() - began;
        if ((is_cut_off || is_late) && (++beginnings <= kBeginningsMax || elapsed < kRestartTime)) {
            request.ticket = 0;
            runner.run_until([] { return false; }, kRestartPause);
            continue;
        }
        kafka::RunBackupCommandResponse response = TRY(unless_refused(std::move(answer)));
        if (response.ticket == 0) {
            return response;
        }
        request.ticket = response.ticket;
        progress(elapsed, response.done_bytes, response.total_bytes);
    }
}

Result<kafka::RunBackupCommandResponse> run_on_bucket(const object_store::Configuration& bucket,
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
        broker::archive::run_command(store, "", std::move(request), figures),
        [&answer](Result<kafka::RunBackupCommandResponse> result) { answer = std::move(result); });
    const Instant began = runner.loop().now();
    while (!runner.run_until([&answer] { return answer.has_value(); }, kBucketLookPause)) {
        progress(runner.loop().now() - began, figures->done_bytes, figures->total_bytes);
    }
    return unless_refused(*std::move(answer));
}

}  // namespace millrace::cli
