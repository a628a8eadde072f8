#include "operator/clients/backup_admin.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/kafka/backup_terms.h"
#include "lib/kafka/features.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::server {
namespace {

using reconcile::BackupView;

std::optional<std::int64_t> known_number(std::int64_t number) {
    return number < 0 ? std::nullopt : std::optional(number);
}

std::optional<WallTime> known_time(std::int64_t millis) {
    return millis < 0 ? std::nullopt : std::optional(WallTime{millis});
}

struct BackupQuestion {
    std::move_only_function<void(std::optional<BackupView>)> then;  // null once it has been called
    runtime::TimerId timer = runtime::TimerId::none;

    void finish(runtime::Loop& loop, std::optional<BackupView> view) {
        if (auto callback = std::exchange(then, nullptr)) {
            loop.cancel(timer);
            callback(std::move(view));
        }
    }
};

// The client would repeat other errors too, and lose their messages.
kafka::ErrorCode wrong_controller(const kafka::RunBackupCommandResponse& response) {
    const kafka::ErrorCode code = kafka::top_error(response);
    return code == kafka::ErrorCode::not_controller ? code : kafka::ErrorCode::none;
}

// The controller answers after a second at most, and the pass waits meanwhile.
void poll_backup_command(const std::shared_ptr<TopicLink>& link,
                         const kafka::RunBackupCommandRequest& request, int polls_left,
                         std::move_only_function<void(reconcile::RestoreAnswer)> then) {
    auto take = [link, next = request, polls_left, then = std::move(then)](
                    const Result<kafka::RunBackupCommandResponse>& response) mutable {
        if (!response) {
            then({.refusal = response.error().message, .is_passing = true});
        } else if (const kafka::ErrorCode code = kafka::top_error(*response);
                   code != kafka::ErrorCode::none) {
            then({.refusal = response->error_message.value_or(std::string(message_of(code))),
                  .is_passing = code == kafka::ErrorCode::request_timed_out});
        } else if (response->ticket == 0 || polls_left == 0) {
            then({.id = response->restore_id, .ticket = response->ticket});
        } else {
            next.ticket = response->ticket;
            poll_backup_command(link, next, polls_left - 1, std::move(then));
        }
    };
    // A ticket is of no use with another controller.
    link->client().call<kafka::RunBackupCommandRequest>(
        kafka::TheController{}, request, std::move(take),
        {.error_of = wrong_controller, .retries_most = 0});
}

}  // namespace

BackupView backup_view_of(const kafka::DescribeBackupResponse& response) {
    BackupView view{.is_enabled = response.is_enabled,
                    .interval_ms = response.interval_ms,
                    .complete_until = known_time(response.whole_at_ms),
                    .last_cut = known_number(response.last_whole_cut.number),
                    .last_time = known_time(response.last_whole_cut.time_ms),
                    .missed_count = response.missed_count,
                    .first_missed = response.missed.empty() ? "" : response.missed.front(),
                    .problem = response.problem,
                    .has_conflict = response.has_conflict,
                    .is_closed = response.is_closed};
    for (const auto& restore : response.restores) {
        if (restore.topic.empty() && (!view.restore || restore.id > view.restore->id)) {
            view.restore = {.id = restore.id,
                            .source = restore.source,
                            .state = restore.state,
                            .problem = restore.problem,
                            .cut = known_number(restore.cut.number),
                            .time = known_time(restore.cut.time_ms),
                            .done_bytes = known_number(restore.done_bytes),
                            .total_bytes = known_number(restore.total_bytes),
                            .millis_left = known_number(restore.time_left_ms),
                            .report = restore.report};
        }
    }
    return view;
}

void add_member_backup(const nlohmann::json& answer, std::optional<BackupView>& view) {
    BackupView& all = view ? *view : view.emplace();
    all.is_supported = true;
    all.is_enabled = all.is_enabled || kube::flag_at(answer, {"enabled"});
    if (kube::flag_at(answer, {"uploads"})) {
        all.complete_until = known_time(kube::number_at(answer, {"whole_at_ms"}, -1));
        all.last_time = known_time(kube::number_at(answer, {"last_upload_ms"}, -1));
        all.problem = kube::text_at(answer, {"problem"});
    }
    // Only the member that was elected reads the bucket.
    const std::string state = kube::text_at(answer, {"restore", "state"});
    const std::optional<WallTime> time =
        known_time(kube::number_at(answer, {"restore", "snapshot_ms"}, -1));
    if (state == "failed" || state == "reading" || time) {
        namespace terms = kafka::restore_state;
        all.restore = {.source = kube::text_at(answer, {"restore", "from"}),
                       .state = state == "reading" ? std::string(terms::kCopying) : state,
                       .problem = kube::text_at(answer, {"restore", "problem"}),
                       .time = time};
    }
}

void describe_backup(runtime::Loop& loop, const std::shared_ptr<TopicLink>& link,
                     std::move_only_function<void(std::optional<BackupView>)> then) {
    constexpr Duration kPatience = 2s;
    const auto question = std::make_shared<BackupQuestion>(std::move(then));
    question->timer = loop.run_after(kPatience, [&loop, weak = std::weak_ptr(question)] {
        if (const auto waiting = weak.lock()) {
            waiting->finish(loop, std::nullopt);
        }
    });
    auto take = [&loop, link, question](const Result<kafka::DescribeBackupResponse>& response) {
        question->finish(loop, response && response->error_code == 0
                                   ? std::optional(backup_view_of(*response))
                                   : std::nullopt);
    };
    // A broker without backups would close the connection, which other requests share.
    auto check = [&loop, link, question, take](const Result<kafka::ApiVersionsResponse>& response) {
        const auto is_backup = [](const auto& feature) {
            return feature.name == kafka::info_of(kafka::Feature::backup).name;
        };
        if (!response) {
            question->finish(loop, std::nullopt);
        } else if (std::ranges::none_of(response->supported_features, is_backup)) {
            question->finish(loop, BackupView{.is_supported = false});
        } else {
            link->client().call<kafka::DescribeBackupRequest>(kafka::TheController{}, {}, take,
                                                              {.retries_most = 2});
        }
    };
    link->client().call<kafka::ApiVersionsRequest>(
        kafka::TheController{},
        {.client_software_name = "millrace", .client_software_version = "1"}, std::move(check),
        {.retries_most = 2});
}

kafka::RunBackupCommandRequest restore_request(const api::RestoreFrom& from) {
    kafka::RunBackupCommandRequest request;
    request.action = static_cast<std::int8_t>(kafka::BackupAction::restore);
    request.source = from.source;
    request.cut = from.cut.value_or(-1);
    request.time_ms = api::parse_time(from.time).value_or(WallTime{-1}).millis;
    request.allows_partial = from.allows_partial;
    request.is_quick = from.is_quick;
    return request;
}

void run_backup_command(const std::shared_ptr<TopicLink>& link,
                        const kafka::RunBackupCommandRequest& request,
                        std::move_only_function<void(reconcile::RestoreAnswer)> then) {
    constexpr int kPollsMax = 2;
    poll_backup_command(link, request, kPollsMax, std::move(then));
}

}  // namespace millrace::kube_operator::server
