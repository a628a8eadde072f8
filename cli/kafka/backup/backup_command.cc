#include "cli/kafka/backup/backup_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <array>
#include <cstdio>
#include <functional>
#include <set>

#include "cli/bucket/bucket_options.h"
#include "cli/frame/progress.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/backup/backup_access.h"
#include "cli/kafka/backup/backup_task.h"
#include "cli/kafka/backup/backup_text.h"
#include "cli/kafka/backup/expiry_forecast.h"
#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/kafka/admin/cluster.h"

namespace millrace::cli {
namespace {

constexpr Duration kLookPause = 100ms;
constexpr Duration kLookTime = 3s;
constexpr Duration kFirstCheckTime = 5s;
constexpr Duration kProgressPause = 2s;
constexpr Duration kDoubtTime = 30s;
constexpr Duration kSilenceMax = 120s;

// Lines on standard error, none of which repeats the one before.
class ProgressLines {
 public:
    void show(Duration elapsed, const std::string& text) {
        if (!text.empty() && text != x_shown && elapsed >= x_next) {
            fmt::print(stderr, "{:6.1f} s  {}\n", seconds_of(elapsed), text);
            x_shown = text;
            x_next = elapsed + kProgressPause;
        }
    }

 private:
    std::string x_shown;
    Duration x_next = kLookPause;
};

BackupProgress shown_progress() {
    return
        [lines = ProgressLines()](Duration elapsed, std::int64_t done, std::int64_t total) mutable {
            const std::string bytes = bytes_done_text(done, total);
            lines.show(elapsed, bytes.empty() ? "waiting for the bucket" : bytes);
        };
}

Status ask_first(const BackupTask& task) {
    if (!task.asks) {
        return {};
    }
    if (task.action == kafka::BackupAction::purge) {
        print_flushed("Erase topic {} from all cuts? It can never be restored again. (y/n)\n",
                      unicode::visible(task.request.topic));
    } else if (task.action == kafka::BackupAction::retire) {
        print_flushed(
            "Erase the whole backup of cluster {}? Nothing can be restored from it afterwards. (y/n)\n",
            unicode::visible(task.request.source));
    } else if (task.action == kafka::BackupAction::confirm) {
        print_flushed("Confirm the restore, and let retention delete these records? (y/n)\n");
    } else {
        print_flushed(
            "Remove the pins of {}? If that cluster still exists, it loses the tiered records that "
            "it was restored with. (y/n)\n",
            unicode::visible(task.request.owner));
    }
    return read_confirmation();
}

// For all actions that need no waiting.
Status show_outcome(const BackupTask& task, const CommandOutcome& outcome) {
    if (task.action == kafka::BackupAction::list) {
        fmt::print("{}", task.prints_json ? backup_list_json(outcome) : backup_list_text(outcome));
    } else if (task.action == kafka::BackupAction::verify) {
        fmt::print("{}", task.prints_json ? verification_json(outcome)
                                          : verification_text(outcome, task.request.is_quick));
        if (!outcome.faults.empty()) {
            return invalid("{} is damaged", cut_text(outcome.cut));
        }
    } else if (task.is_dry_run) {
        fmt::print("{}", task.prints_json ? verification_json(outcome)
                                          : sentences_text(outcome.notes) +
                                                "This was a dry run, and nothing was changed.\n");
        if (!outcome.faults.empty()) {
            return invalid("the restore would be refused: {}",
                           fmt::join(outcome.faults, ". Besides, "));
        }
    } else {
        fmt::print("{}", outcome.notes.empty() ? "Done.\n" : sentences_text(outcome.notes));
    }
    return {};
}

class ClusterBackup {
 public:
    ClusterBackup(AdminSession& session, const BackupTask& task)
        : x_session(session), x_runner(session.runner()), x_task(task) {}

    Status run() {
        TRY(check_has_backups(x_session));
        x_runner.when_slow("");
        if (!x_task.action) {
            return status();
        }
        TRY(check_controller());
        if (x_task.action != kafka::BackupAction::confirm) {
            TRY(ask_first(x_task));
        } else if (x_task.is_dry_run) {
            TRY(show_forecast());
            return {};
        } else {
            TRY(ask_to_confirm());
        }
        // The loop's clock has stood still during the question, and deadlines count from it.
        x_runner.loop().run_turn(Duration{});
        const auto outcome = run_on_controller(x_session, x_task.request, shown_progress());
        if (x_task.action == kafka::BackupAction::cancel) {
            return follow_cancellation(TRY(outcome).restore_id);
        }
        if (x_task.action != kafka::BackupAction::restore || x_task.is_dry_run) {
            return show_outcome(x_task, TRY(outcome));
        }
        return outcome ? follow_restore(*outcome) : explain_refusal(outcome.error());
    }

 private:
    using Judge = std::function<BackupVerdict(const BackupView&)>;

    static BackupVerdict verdict_on(const Error& error) {
        const bool may_pass = error.code == Errc::timed_out || error.code == Errc::connection_lost;
        return {may_pass ? BackupVerdict::waiting : BackupVerdict::doubtful,
                unicode::visible(error.message)};
    }

    // Looks at the backup until the judge is content. Errors: conflict if waiting is in vain;
    // timed_out after --timeout, or if no controller answers for a long time.
    Result<BackupView> wait(const Judge& judge) {
        const Instant began = x_runner.loop().now();
        const Instant end = began + x_task.timeout.value_or(EventRunner::kForever);
        Instant answered = began;
        Instant hopeful = began;
        ProgressLines lines;
        while (true) {
            const Duration left = std::min(end, answered + kSilenceMax) - x_runner.loop().now();
            Result<BackupView> backup = describe_backup(x_session, std::max(left, kLookTime));
            const Instant now = x_runner.loop().now();
            const BackupVerdict verdict = backup ? judge(*backup) : verdict_on(backup.error());
            if (verdict.kind == BackupVerdict::done) {
                return backup;
            }
            answered = backup ? now : answered;
            hopeful = verdict.kind == BackupVerdict::waiting ? now : hopeful;
            if (verdict.kind == BackupVerdict::failed || now - hopeful >= kDoubtTime) {
                return fail(Errc::conflict, verdict.text);
            }
            if (now >= end || now - answered >= kSilenceMax) {
                return fail(Errc::timed_out, fmt::format("not done after {:.0f} s: {}",
                                                         seconds_of(now - began), verdict.text));
            }
            lines.show(now - began, verdict.text);
            x_runner.run_until([] { return false; }, kLookPause);
        }
    }

    // An earlier release would ignore the options.
    Status check_controller() {
        const kafka::RunBackupCommandRequest& request = x_task.request;
        const bool is_new = request.action > std::to_underlying(kafka::BackupAction::resume) ||
                            !request.excluded.empty() || request.skips_damage ||
                            request.brings_offsets || request.is_read_only ||
                            request.skips_secrets || request.cluster_is_gone;
        if (is_new && !TRY(describe_backup(x_session, EventRunner::kForever)).knows_plans) {
            return invalid(
                "the controller runs a release without this action or option; upgrade all brokers first");
        }
        return {};
    }

    // Returns whether retention may delete anything.
    Result<bool> show_forecast() {
        const auto sentences = TRY(forecast_expiry(x_session));
        print_flushed("{}", sentences.empty() ? "No record has reached the end of its retention.\n"
                                              : sentences_text(sentences));
        return !sentences.empty();
    }

    Status ask_to_confirm() {
        const auto backup = describe_backup(x_session, kLookTime);
        if (backup && find_by(backup->restores, name_of(kafka::RestoreState::unconfirmed),
                              &RestoreView::state) == nullptr) {
            return {};
        }
        const Result<bool> deletes = show_forecast();
        if (!deletes) {
            print_flushed("It is not known which records retention deletes: {}\n",
                          unicode::visible(deletes.error().message));
        }
        return deletes.value_or(true) && ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1
                   ? ask_first(x_task)
                   : Status();
    }

    Status follow_cancellation(std::int64_t id) {
        print_flushed("Restore {} is being cancelled.\n", id);
        if (x_task.waits) {
            const BackupView backup =
                TRY(wait([id](const BackupView& view) { return await_cancellation(view, id); }));
            fmt::print("It has ended: {}.\n",
                       unicode::visible(find_by(backup.restores, id, &RestoreView::id)->problem));
        }
        return {};
    }

    // A new controller needs a moment for its first check.
    Result<BackupView> describe_checked() {
        for (const Instant end = x_runner.loop().now() + kFirstCheckTime;;) {
            BackupView backup = TRY(describe_backup(x_session, EventRunner::kForever));
            if (!awaits_check(backup) || x_runner.loop().now() >= end) {
                return backup;
            }
            x_runner.run_until([] { return false; }, kLookPause);
        }
    }

    Status status() {
        FreshCutWait fresh;
        const BackupView backup =
            TRY(x_task.waits ? wait([&fresh](const BackupView& view) { return fresh.look(view); })
                             : describe_checked());
        const std::int64_t now = x_runner.loop().wall_now().millis;
        // An idle cluster writes no cuts, so only this tells another cluster that the time is covered.
        if (backup.knows_plans && backup.problem.empty() &&
            backup.whole_at_ms > backup.last_cut.time_ms) {
            (void)x_session.ask(admin::run_backup_command(
                                    {.action = std::to_underlying(kafka::BackupAction::attest)})
                                    .retries(0));
        }
        fmt::print("{}", x_task.prints_json ? backup_status_json(backup, now)
                                            : backup_status_text(backup, now));
        const std::string why = backup_failure(backup, now);
        return why.empty() ? Status() : invalid("the backup does not work: {}", why);
    }

    // Whoever repeats an order in order to wait again is refused if the restore has ended since.
    Status explain_refusal(Error error) {
        if (error.code == Errc::invalid_argument) {
            const auto backup = describe_backup(x_session, kLookTime);
            error.message += backup ? earlier_restore_text(*backup, x_task.request.new_name) : "";
        }
        return fail(std::move(error));
    }

    Status follow_restore(const CommandOutcome& order) {
        const std::int64_t id = order.restore_id;
        print_flushed("Restore {} takes {}.\n{}", id, cut_text(order.cut),
                      sentences_text(order.notes));
        if (!x_task.waits) {
            fmt::print("'millrace backup status{}' shows its progress and its report.\n",
                       x_task.connection);
            return {};
        }
        print_flushed("Ctrl-C ends only the waiting; repeat the command to wait again.\n");
        auto shown = to_set<std::string>(order.notes);
        RestoreView restore;
        const auto backup = wait([&](const BackupView& view) {
            const BackupVerdict verdict = await_restore(view, id);
            if (const RestoreView* found = find_by(view.restores, id, &RestoreView::id)) {
                restore = *found;
                std::erase_if(restore.report,
                              [&](const auto& sentence) { return shown.contains(sentence); });
                const bool is_plan = verdict.kind != BackupVerdict::done &&
                                     restore.state != name_of(kafka::RestoreState::opening);
                if (is_plan) {
                    print_flushed("{}", sentences_text(restore.report));
                    shown.insert(restore.report.begin(), restore.report.end());
                }
            }
            return verdict;
        });
        if (!backup && backup.error().code == Errc::timed_out) {
            return invalid("{}. The brokers go on; repeat the command to wait again",
                           backup.error().message);
        }
        if (!backup) {
            return fail(backup.error());
        }
        fmt::print("\n{}", restore_report_text(restore, x_task.connection));
        return {};
    }

    AdminSession& x_session;
    EventRunner& x_runner;
    const BackupTask& x_task;
};

// The file may refer to a secret that only the broker's machine has.
std::optional<broker::archive::Keyring> keys_of(const Options& options) {
    const auto secret = read_config_value(options, "millrace.backup.secret");
    const auto former =
        secret ? read_config_value(options, "millrace.backup.former.secrets") : secret;
    if (!former) {
        fmt::print(stderr, "Warning: the secret is not checked: {}\n",
                   unicode::visible(former.error().message));
    }
    if (!former || secret->value_or("").empty()) {
        return std::nullopt;
    }
    return broker::archive::Keyring(**secret, former->value_or(""));
}

Status run_backup_task(const Options& options, const BackupTask& task) {
    if (options.has("bootstrap-server")) {
        const auto session = TRY(AdminSession::open(options));
        return ClusterBackup(*session, task).run();
    }
    const object_store::Configuration bucket = TRY(read_bucket_options(options));
    TRY(ask_first(task));
    std::optional<broker::archive::Keyring> keys;
    if (task.action == kafka::BackupAction::verify && task.request.topic.empty()) {
        keys = keys_of(options);
    }
    return show_outcome(
        task, TRY(run_on_bucket(bucket, keys ? &*keys : nullptr, task.request, shown_progress())));
}

}  // namespace

int backup_command(const Invocation& invocation) {
    const auto options = read_options(backup_usage(), invocation);
    if (!options) {
        return options.error();
    }
    const Result<BackupTask> task = backup_task_of(*options);
    if (!task) {
        return misuse_error(invocation, task.error().message);
    }
    const Status done = run_backup_task(*options, *task);
    std::fflush(stdout);
    return done ? exit_ok : failure(invocation, unicode::visible(done.error().message));
}

}  // namespace millrace::cli
