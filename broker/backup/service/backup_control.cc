#include "broker/backup/service/backup_control.h"

#include <fmt/format.h>

#include "broker/backup/format/commands.h"
#include "broker/backup/restore/restore_orders.h"
#include "lib/base/log.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kSurveyAgeMax = 10s;

using events::Weight;
constexpr events::Kind kBackupResumed{"backup_resumed", "backup", LogLevel::info, Weight::audit};
constexpr events::Kind kBackupPurged{"backup_purged", "backup", LogLevel::info, Weight::audit};
constexpr events::Kind kBackupUnpinned{"backup_unpinned", "backup", LogLevel::info, Weight::audit};

std::string conflict_text(const kafka::BackupRecord& record) {
    return fmt::format(
        "the bucket has {}, which these coordinators do not know, so nothing is uploaded or deleted. "
        "Either a copy of this cluster's disks is running, or the coordinators were restored. Give "
        "one of two copies another millrace.bucket.url, and run millrace backup resume on the other",
        record.conflict);
}

}  // namespace

// A cluster that waits for its restore has nothing worth a cut.
void BackupControl::review() {
    const kafka::BackupRecord& record = x_context.watch.value();
    const bool takes_cuts = x_context.wants_cuts() && record.conflict.empty() &&
                            !x_context.services.backups->is_closed();
    x_problem = record.conflict.empty() ? "" : conflict_text(record);
    if (!takes_cuts) {
        x_taker.reset();
    } else if (const auto backup = x_context.broker.backup_of(x_context.services.cluster_id);
               !backup) {
        x_problem = backup.error().message;
    } else if (x_taker == nullptr) {
        x_taker = std::make_unique<CutTaker>(x_context, *backup);
    }
    std::erase_if(x_restores, [](const auto& entry) { return entry.second->has_ended(); });
    for (const kafka::RestoreOrder& order : std::vector(record.restores)) {
        if (!is_running(order) || x_restores.contains(order.id)) {
            continue;
        }
        if (const auto backup = x_context.broker.backup_of(order.source)) {
            x_restores[order.id] = std::make_unique<RestoreRun>(x_context, *backup, order);
        } else {
            x_problem = backup.error().message;
        }
    }
    if (x_problem != std::exchange(x_logged_problem, x_problem) && !x_problem.empty()) {
        log_error("backup", "{}", x_problem);
    }
}

void BackupControl::describe(kafka::DescribeBackupResponse& out) const {
    out.problem = x_problem;
    out.is_enabled = x_context.wants_cuts();
    if (x_taker != nullptr) {
        x_taker->describe(out);
    }
    for (kafka::DescribeBackupResponse::Restore& restore : out.restores) {
        const auto found = x_restores.find(restore.id);
        if (found != x_restores.end() && is_running(*x_context.watch.find(restore.id))) {
            found->second->describe(restore);
        }
    }
}

void BackupControl::run(kafka::RunBackupCommandRequest request, const events::Asker& by,
                        CommandTickets::Reply reply) {
    if (request.ticket != 0) {
        x_tickets.await(request.ticket, std::move(reply));
        return;
    }
    const auto progress = std::make_shared<archive::Progress>();
    x_tickets.begin(perform(std::move(request), by, progress), progress, std::move(reply));
}

Job<CommandTickets::Response> BackupControl::resume(const events::Asker& by) {
    if (x_context.watch.value().conflict.empty()) {
        co_return CommandTickets::Response{.notes = {"The backup has no conflict."}};
    }
    const archive::Backup own = CO_TRY(x_context.broker.backup_of(x_context.services.cluster_id));
    const std::int32_t highest_epoch = CO_TRY(co_await CutChain::begin_anew(x_context, own));
    CO_TRY(co_await x_context.watch.change(x_context.znodes, [](kafka::BackupRecord& record) {
        record.conflict.clear();
        return Status();
    }));
    x_context.services.events.emit(
        {kBackupResumed, events::of_cluster("backup"), "resumed after a conflict", "", "", by});
    // The other copy has used leader epochs too, for clients and for its manifests.
    x_context.broker.hooks.raise_epochs_above(highest_epoch);
    co_return CommandTickets::Response{
        .notes = {"The backup goes on, and uploads all records again. The earlier cuts stay until "
                  "they leave the window."}};
}

Job<CommandTickets::Response> BackupControl::perform(kafka::RunBackupCommandRequest request,
                                                     events::Asker by,
                                                     std::shared_ptr<archive::Progress> progress) {
    const auto action = static_cast<kafka::BackupAction>(request.action);
    if (action < kafka::BackupAction::restore || action > kafka::BackupAction::resume) {
        auto response = co_await archive::run_command(
            *CO_TRY(x_context.broker.store()), x_context.services.cluster_id, request, progress);
        if (x_taker != nullptr && response && !response->faults.empty()) {
            x_taker->note_lost(progress->damaged);
        }
        const events::Sink& sink = x_context.services.events;
        if (response && action == kafka::BackupAction::purge) {
            sink.emit({kBackupPurged, events::of_topic(request.topic),
                       "erased from all cuts of the backup", "", "", by});
        } else if (response && action == kafka::BackupAction::unpin) {
            sink.emit({kBackupUnpinned, events::of_cluster("backup"),
                       "the pins of " + request.owner + " are removed", "", "", by});
        }
        co_return response;
    }
    const jobs::Turns::Turn turn = CO_TRY(co_await x_orders.take());
    if (action == kafka::BackupAction::restore) {
        co_return co_await order_restore(x_context, request, x_taker ? x_taker->whole_at_ms() : -1,
                                         by);
    }
    if (action == kafka::BackupAction::confirm) {
        co_return co_await confirm_restore(x_context, by);
    }
    co_return co_await resume(by);
}

// Without the level, tiered storage deletes what cuts need, so no later backup may build on them.
Job<> BackupControl::survey_bucket() {
    const auto backup = x_context.broker.backup_of(x_context.services.cluster_id);
    x_surveyed_at = x_context.broker.loop().now();
    if (!backup) {
        x_pins = std::vector<archive::Pin>();
    } else {
        x_pins = co_await backup->list_pins();
    }
    if (x_context.services.features.is_being_lowered(kafka::Feature::backup) &&
        !x_has_ended_chain) {
        x_has_ended_chain = (co_await CutChain::end(x_context)).has_value();
    }
    co_return {};
}

void BackupControl::report(kafka::Dependents& out) {
    const bool is_lowered = x_context.services.features.is_being_lowered(kafka::Feature::backup);
    x_has_ended_chain &= is_lowered;
    review();  // no cut may follow the end of the chain
    if (x_context.broker.loop().now() - x_surveyed_at > kSurveyAgeMax) {
        x_pins.reset();
    }
    if (x_survey.size() == 0 && (!x_pins || (is_lowered && !x_has_ended_chain))) {
        x_survey.start(survey_bucket(), [](const Status& /*always_ok*/) {});
    }
    if (is_lowered && !x_has_ended_chain) {
        out.leftovers.add("the controller has not noted the end of the backup yet");
    }
    if (!x_pins || !*x_pins) {
        out.unknown.add(x_pins ? x_pins->error().message : "the pins of the backup are being read");
    }
    for (const archive::Pin& pin : x_pins && *x_pins ? **x_pins : std::vector<archive::Pin>()) {
        out.clients.add(fmt::format("{} pins {}", pin.owner, pin.cut.describe()));
    }
    for (const kafka::RestoreOrder& order : x_context.watch.value().restores) {
        if (is_running(order)) {
            out.clients.add(fmt::format("restore {} is running", order.id));
        } else if (!order.origins.empty() &&
                   x_context.services.features.has(kafka::Feature::tier)) {
            out.clients.add(
                fmt::format("tiered topics may have segments of the cluster {}, until "
                            "millrace.tier.version is lowered",
                            order.source));
        }
    }
}

}  // namespace millrace::broker::backup
