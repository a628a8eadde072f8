#include "cli/kafka/backup/backup_command.h"

#include <fmt/format.h>

#include <array>
#include <cstdio>
#include <functional>

#include "cli/bucket/bucket_options.h"
#include "cli/frame/progress.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/backup/backup_access.h"
#include "cli/kafka/backup/backup_task.h"
#include "cli/kafka/backup/backup_text.h"
#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

constexpr Duration kLookPause = 100ms;
constexpr Duration kLookTime = 3s;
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
    } else {
        print_flushed(
            "Remove the pins of {}? If that cluster still exists, it loses the tiered records that "
            "it was restored with. (y/n)\n",
            unicode::visible(task.request.owner));
    }
    std::array<char, 16> line{};
    if (std::fgets(line.data(), line.size(), stdin) == nullptr) {
        return invalid("there is no answer on standard input; --force goes on without asking");
    }
    const std::string answer = lower_case(trim_text(line.data(), " \t\r\n"));
    return answer == "y" || answer == "yes" ? Status() : invalid("nothing was changed");
}

// For all actions but status and restore.
Status show_outcome(const BackupTask& task, const CommandOutcome& outcome) {
    if (task.action == kafka::BackupAction::list) {
        fmt::print("{}", task.prints_json ? backup_list_json(outcome) : backup_list_text(outcome));
    } else if (task.action == kafka::BackupAction::verify) {
        fmt::print("{}", task.prints_json ? verification_json(outcome)
                                          : verification_text(outcome, task.request.is_quick));
        if (!outcome.faults.empty()) {
            return invalid("{} is damaged", cut_text(outcome.cut));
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
        TRY(ask_first(x_task));
        // The loop's clock has stood still during the question, and deadlines count from it.
        x_runner.loop().run_turn(Duration{});
        const auto outcome = run_on_controller(x_session, x_task.request, shown_progress());
        if (x_task.action != kafka::BackupAction::restore) {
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

    Status status() {
        FreshCutWait fresh;
        const BackupView backup =
            TRY(x_task.waits ? wait([&fresh](const BackupView& view) { return fresh.look(view); })
                             : describe_backup(x_session, EventRunner::kForever));
        const std::int64_t now = x_runner.loop().wall_now().millis;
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
        const auto backup = wait([id](const BackupView& view) { return await_restore(view, id); });
        if (!backup && backup.error().code == Errc::timed_out) {
            return invalid("{}. The brokers go on; repeat the command to wait again",
                           backup.error().message);
        }
        if (!backup) {
            return fail(backup.error());
        }
        const RestoreView& restore = *find_by(backup->restores, id, &RestoreView::id);
        fmt::print("\n{}", restore_report_text(restore, x_task.connection));
        return {};
    }

    AdminSession& x_session;
    EventRunner& x_runner;
    const BackupTask& x_task;
};

Status run_backup_task(const Options& options, const BackupTask& task) {
    if (options.has("bootstrap-server")) {
        const auto session = TRY(AdminSession::open(options));
        return ClusterBackup(*session, task).run();
    }
    const object_store::Configuration bucket = TRY(read_bucket_options(options));
    TRY(ask_first(task));
    return show_outcome(task, TRY(run_on_bucket(bucket, task.request, shown_progress())));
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
