#include "broker/backup/service/backup_control.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/backup/format/commands.h"
#include "broker/backup/restore/restore_orders.h"
#include "broker/backup/restore/restore_source.h"
#include "broker/backup/service/last_cut.h"
#include "broker/backup/take/erasure_order.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::broker::backup {
namespace {

constexpr Duration kSurveyAgeMax = 10s;
constexpr Duration kPinPauseMin = 1s;
constexpr Duration kPinPauseMax = 60s;
constexpr int kLastCutRoundsMax = 4;
constexpr Duration kLastCutRetry = 100ms;
constexpr std::size_t kLeavingBrokersMax = 1000;

using events::Weight;
constexpr events::Kind kBackupResumed{"backup_resumed", "backup", LogLevel::info, Weight::audit};
constexpr events::Kind kBackupSealed{"backup_sealed", "backup", LogLevel::info, Weight::audit};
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
        if (const auto backup = source_backup(x_context.broker, order.source)) {
            x_restores[order.id] = std::make_unique<RestoreRun>(x_context, *backup, order);
        } else {
            x_problem = backup.error().message;
        }
    }
    if (x_pin_keeper.size() == 0 && x_context.watch.last_whole() != nullptr) {
        x_pin_keeper.start(keep_pins(), [](const Status& /*never*/) {});
    }
    if (x_problem != std::exchange(x_logged_problem, x_problem) && !x_problem.empty()) {
        log_error("backup", "{}", x_problem);
    }
}

std::vector<std::string> BackupControl::origins() const {
    const kafka::RestoreOrder* order = x_context.watch.last_whole();
    const bool reads = order != nullptr && order->opened_ms >= 0 &&
                       x_context.services.features.has(kafka::Feature::tier);
    return reads ? order->origins : std::vector<std::string>();
}

Job<> BackupControl::keep_pins() {
    runtime::Loop& loop = x_context.broker.loop();
    for (;;) {
        std::string problem;
        for (const std::string& id : origins()) {
            if (const Status renewed = co_await renew_pin(id); !renewed) {
                problem =
                    fmt::format("cannot keep the pin on the tiered records of the cluster {}: {}",
                                id, renewed.error().message);
                log_limited(LogLevel::error, "backup", loop.now(), "{}", problem);
            }
        }
        x_pin_problem = problem;
        CO_TRY(co_await jobs::after(
            loop, std::clamp(x_context.broker.settings().interval, kPinPauseMin, kPinPauseMax)));
    }
}

// A pin that was seen must be missed twice, since WindowKeeper removes it before it forgets the origin.
Job<> BackupControl::renew_pin(std::string origin_id) {
    const archive::Backup origin = CO_TRY(x_context.broker.backup_of(origin_id));
    if (CO_TRY(co_await origin.tiered_pin_of(x_context.services.cluster_id))) {
        x_pinned_origins.insert(origin_id);
    } else if (x_pinned_origins.erase(origin_id) == 0 && !origins().empty()) {
        CO_TRY(co_await pin_origin(origin, *x_context.watch.last_whole(),
                                   x_context.services.cluster_id));
        log_warning("backup", "the missing pin in the backup of {} is written again", origin_id);
    }
    co_return {};
}

void BackupControl::describe(kafka::DescribeBackupResponse& out) const {
    out.problem = x_problem;
    out.is_enabled = x_context.wants_cuts();
    if (x_taker != nullptr) {
        x_taker->describe(out);
    }
    out.problem = out.problem.empty() ? x_pin_problem : out.problem;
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
    if (const std::size_t count = x_taker ? x_taker->shrunk_logs().waiting_count() : 0; count > 0) {
        x_taker->shrunk_logs().accept_all();
        const std::string what =
            fmt::format("goes on without the records that the brokers lack in {}",
                        archive::counted(count, "partition"));
        x_context.services.events.emit(
            {kBackupResumed, events::of_cluster("backup"), what, "", "", by});
        co_return CommandTickets::Response{
            .notes = {"The backup " + what +
                      ". The earlier cuts have them until they leave the window."}};
    }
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
    CommandTickets::Response response{
        .notes = {"The backup goes on, and uploads all records again. The earlier cuts stay until "
                  "they leave the window."}};
    if (x_context.services.config.values().cleaner.is_held) {
        response.notes.emplace_back(
            "Nothing expires until you remove the setting millrace.retention.hold.");
    }
    co_return response;
}

// Returns the first error.
Job<> BackupControl::tell_all(std::vector<std::int32_t> brokers, Work kind) {
    std::map<std::int32_t, Future<Bytes>> calls;
    for (const std::int32_t id : brokers) {
        calls.emplace(id, x_context.call(id, kind, {}));
    }
    Status all;
    for (auto& [id, call] : calls) {
        if (const auto answer = co_await call; all && !answer) {
            all = fail(Errc::conflict, fmt::format("broker {}: {}", id, answer.error().message));
        }
    }
    co_return all;
}

// Leaders that have just changed are missed for a moment, so there are several rounds.
Job<kafka::BackupCut> BackupControl::last_cut(bool is_ordered) {
    runtime::Loop& loop = x_context.broker.loop();
    const Instant until = loop.now() + kLastCutTime;
    const std::vector<std::int32_t> brokers = x_context.live_brokers();
    Status sealed;
    if (x_taker != nullptr && (is_ordered || co_await tell_all(brokers, Work::leaving))) {
        sealed = co_await tell_all(brokers, Work::seal);
    }
    for (int round = 1; x_taker != nullptr; ++round) {
        const auto cut = co_await x_taker->cut_now(std::max(until - loop.now(), Duration()));
        if (cut) {
            CO_TRY(with_context("later writes may be acknowledged", sealed));
        }
        if (cut || cut.error().code != Errc::conflict || round == kLastCutRoundsMax) {
            co_return cut;
        }
        CO_TRY(co_await jobs::after(loop, kLastCutRetry));
    }
    co_return fail(Errc::invalid_argument,
                   x_problem.empty() ? "the backup is off, or waits for a restore" : x_problem);
}

void BackupControl::take_last_cut(std::function<void(Result<Bytes>)> reply) {
    if (x_leaving.size() >= kLeavingBrokersMax) {
        reply(fail(Errc::busy, "too many brokers wait for a cut"));
        return;
    }
    const auto place = x_leaving.insert(x_leaving.end(), std::move(reply));
    x_last_cuts.start(last_cut(false), [this, place](const Result<kafka::BackupCut>& cut) {
        (*place)(cut ? Result<Bytes>() : fail(cut.error()));
        x_leaving.erase(place);
    });
}

BackupControl::~BackupControl() {
    for (const auto& reply : x_leaving) {
        reply(fail(Errc::shutting_down, "the controller has changed"));
    }
}

Job<CommandTickets::Response> BackupControl::change_seal(bool seals, events::Asker by) {
    if (x_taker != nullptr) {
        x_context.services.events.emit(
            {kBackupSealed, events::of_cluster("backup"),
             seals ? "writes are refused for a last cut" : "writes are accepted again", "", "",
             by});
    }
    if (!seals) {
        CO_TRY(co_await tell_all(x_context.live_brokers(), Work::unseal));
        co_return CommandTickets::Response{.notes = {"The brokers accept writes."}};
    }
    const auto cut = co_await last_cut(true);
    if (!cut) {
        co_return fail(
            Errc::conflict,
            fmt::format(
                "there is no last cut with all records: {}{}", cut.error().message,
                x_context.services.replicas.hold().is_sealed()
                    ? ". Writes are refused for ten minutes, or until a restart or millrace backup unseal"
                    : ""));
    }
    co_return CommandTickets::Response{
        .cut = *cut,
        .notes = {
            fmt::format("Cut {} has all acknowledged records. The brokers refuse writes for ten "
                        "minutes, or until a restart or millrace backup unseal.",
                        cut->number)}};
}

Job<CommandTickets::Response> BackupControl::run_on_bucket(
    kafka::RunBackupCommandRequest request, events::Asker by,
    std::shared_ptr<archive::Progress> progress) {
    BackupContext& broker = x_context.broker;
    bucket::StoreAccess* store = CO_TRY(store_for(broker, request));
    auto response = CO_TRY(co_await archive::run_command(
        *store, broker.loop(), x_context.services.cluster_id, request, progress,
        broker.settings().secret.empty() ? nullptr : &broker.keyring, currency()));
    if (x_taker != nullptr && !response.faults.empty()) {
        x_taker->note_lost(progress->damaged);
        x_taker->check().suspect(progress->damaged);
    }
    if (request.action == std::to_underlying(kafka::BackupAction::unpin)) {
        x_context.services.events.emit({kBackupUnpinned, events::of_cluster("backup"),
                                        "the pins of " + request.owner + " are removed", "", "",
                                        by});
    }
    co_return response;
}

Job<CommandTickets::Response> BackupControl::perform(kafka::RunBackupCommandRequest request,
                                                     events::Asker by,
                                                     std::shared_ptr<archive::Progress> progress) {
    using Action = kafka::BackupAction;
    const auto action = static_cast<Action>(request.action);
    if (archive::is_erasure(request)) {
        co_return co_await erase_on_order(x_context, request, by, progress);
    }
    if (action == Action::seal || action == Action::unseal) {
        co_return co_await change_seal(action == Action::seal, by);
    }
    if (action == Action::plan) {
        co_return co_await preview_restore(x_context, request, currency(), progress);
    }
    if (action == Action::attest) {
        co_return co_await attest_currency(x_context, currency());
    }
    if (action != Action::cancel && (action < Action::restore || action > Action::resume)) {
        co_return co_await run_on_bucket(request, by, progress);
    }
    const jobs::Turns::Turn turn = CO_TRY(co_await x_orders.take());
    if (action == Action::restore) {
        co_return co_await order_restore(x_context, request, currency(), by);
    }
    if (action == Action::cancel) {
        co_return co_await cancel_restore(x_context, request, by);
    }
    if (action == Action::confirm) {
        co_return co_await confirm_restore(x_context, by);
    }
    co_return co_await resume(by);
}

// Without the level, tiered storage deletes what cuts need, so no later backup may build on them.
Job<> BackupControl::survey_bucket() {
    const auto backup = x_context.broker.backup_of(x_context.services.cluster_id);
    x_surveyed_at = x_context.broker.loop().now();
    x_pins = backup ? co_await backup->list_pins() : std::vector<archive::Pin>();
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
