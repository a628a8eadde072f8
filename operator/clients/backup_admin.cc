#include "operator/clients/backup_admin.h"

#include <nlohmann/json.hpp>

#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/backup_terms.h"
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

// The controller answers after a second at most, and the pass waits meanwhile.
void poll_backup_command(const std::shared_ptr<TopicLink>& link,
                         const kafka::RunBackupCommandRequest& request, int polls_left,
                         std::move_only_function<void(reconcile::RestoreAnswer)> then) {
    auto take = [link, next = request, polls_left, then = std::move(then)](
                    const Result<kafka::RunBackupCommandResponse>& response) mutable {
        if (!response) {
            const kafka::ErrorCode code = kafka::admin::refusal_of(response);
            then({.refusal = response.error().message,
                  .is_passing = code == kafka::ErrorCode::none ||
                                code == kafka::ErrorCode::request_timed_out});
        } else if (response->ticket == 0 || polls_left == 0) {
            then({.id = response->restore_id,
                  .ticket = response->ticket,
                  .whole_cut =
                      response->cut.is_whole ? known_number(response->cut.number) : std::nullopt,
                  .cut_time = WallTime{response->cut.time_ms},
                  .notes = response->notes});
        } else {
            next.ticket = response->ticket;
            poll_backup_command(link, next, polls_left - 1, std::move(then));
        }
    };
    kafka::admin::run_backup_command(request).retries(0).send(link->client(), std::move(take));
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
                    .is_closed = response.is_closed,
                    .knows_plans = response.knows_plans,
                    .is_unwritten = response.has_written == 0,
                    .is_unrestorable = response.is_unrestorable,
                    .check_period_ms = known_number(response.check_period_ms),
                    .restorable_from = known_time(response.restorable_from_ms),
                    .restorable_until = known_time(response.restorable_until_ms),
                    .verified_at = known_time(response.verified_at_ms),
                    .key_fingerprint = response.key_fingerprint,
                    .warnings = response.warnings};
    for (const auto& restore : response.restores) {
        if (restore.topic.empty() && (!view.restore || restore.id > view.restore->id)) {
            view.restore = {.id = restore.id,
                            .source = restore.source,
                            .state = kafka::restore_state_of(restore.state),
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
    const std::string word = kube::text_at(answer, {"restore", "state"});
    const auto state =
        word == "reading" ? kafka::RestoreState::copying : kafka::restore_state_of(word);
    const std::optional<WallTime> time =
        known_time(kube::number_at(answer, {"restore", "snapshot_ms"}, -1));
    if (state == kafka::RestoreState::failed || state == kafka::RestoreState::copying || time) {
        all.restore = {.source = kube::text_at(answer, {"restore", "from"}),
                       .state = state,
                       .problem = kube::text_at(answer, {"restore", "problem"}),
                       .time = time};
    }
}

void describe_backup(runtime::Loop& loop, const std::shared_ptr<TopicLink>& link,
                     std::move_only_function<void(std::optional<BackupView>)> then) {
    constexpr Duration kPatience = 2s;
    auto take = [link, then = std::move(then)](const auto& described) mutable {
        if (!described && described.error().code == Errc::unsupported) {
            return then(BackupView{.is_supported = false});
        }
        then(described ? std::optional(backup_view_of(*described)) : std::nullopt);
    };
    kafka::admin::describe_backup().retries(2).send_within(kPatience, loop, link->client(),
                                                           std::move(take));
}

kafka::RunBackupCommandRequest restore_request(const api::RestoreFrom& from) {
    kafka::RunBackupCommandRequest request;
    request.action = static_cast<std::int8_t>(kafka::BackupAction::restore);
    request.source = from.source;
    request.cut = from.cut.value_or(-1);
    request.time_ms = api::parse_time(from.time).value_or(WallTime{-1}).millis;
    request.allows_partial = from.allows_partial;
    request.is_quick = from.is_quick;
    request.excluded = from.excluded_topics;
    request.skips_damage = from.skips_damage;
    request.skips_secrets = from.skips_secrets;
    request.is_read_only = from.is_read_only;
    return request;
}

void run_backup_command(const std::shared_ptr<TopicLink>& link,
                        const kafka::RunBackupCommandRequest& request,
                        std::move_only_function<void(reconcile::RestoreAnswer)> then) {
    constexpr int kPollsMax = 2;
    poll_backup_command(link, request, kPollsMax, std::move(then));
}

}  // namespace millrace::kube_operator::server
