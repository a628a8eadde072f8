#include "broker/backup/service/backup_service.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/backup/restore/copy_set.h"
#include "broker/backup/restore/restore_source.h"
#include "broker/backup/service/backup_control.h"
#include "broker/backup/service/last_cut.h"
#include "broker/backup/take/position_hold.h"
#include "broker/backup/take/range_upload.h"
#include "broker/settings/topic_values.h"
#include "lib/base/java_values.h"
#include "lib/kafka/backup_terms.h"
#include "lib/object_store/configuration.h"

namespace millrace::broker::backup {
namespace {

using WorkReply = std::function<void(Result<Bytes>)>;

class BrokerBackups final : public BackupService {
 public:
    BrokerBackups(const api::Peers& peers, api::Services& services, const Znodes& znodes,
                  const tier::TierService& tier, BackupHooks hooks)
        : x_context(peers, services, tier, std::move(hooks)),
          x_znodes(znodes),
          x_watch(znodes, [this] { record_changed(); }) {
        services.features.add({.feature = kafka::Feature::backup,
                               .on_level =
                                   [this] {
                                       wake();
                                       controller_changed();
                                   },
                               .report = [this](kafka::Dependents& out) { report(out); }});
        // Opening a store may read a CA file, which the loop may do only before it serves. The
        // first use tries again, and reports an error.
        if (x_context.settings().is_enabled || x_context.settings().expects_restore) {
            (void)x_context.store();
        }
        if (has_source_bucket(services.config.in_force())) {
            (void)source_backup(x_context, "");
        }
    }

    void attach() override { wake(); }
    void detach() override {
        x_control.reset();
        x_watch.detach();
    }
    void stop() override {
        x_is_stopped = true;
        x_hold.end();
        x_copies.clear();
        x_jobs.clear();
        cancel_upload();
    }
    void controller_changed() override {
        if (x_watch.is_attached() && !std::exchange(x_is_review_due, true)) {
            x_context.loop().post(x_life.guard([this] { review(); }));
        }
    }

    void announce_stop(std::function<void()> then) override {
        before_stop(x_last_cut.announce(), then);
    }
    void take_last_cut(std::function<void()> then) override {
        before_stop(x_last_cut.finish(), then);
    }

    kafka::DescribeBackupResponse describe() const override {
        if (!is_in_charge() ||
            (x_watch.is_attached() && !x_watch.is_known() && !x_watch.is_damaged())) {
            return refusal_of<kafka::DescribeBackupResponse>(not_in_charge());
        }
        const settings::BackupSettings& settings = x_context.settings();
        kafka::DescribeBackupResponse out{
            .is_enabled = settings.is_enabled,
            .bucket = setting_of(services().config.in_force(), "millrace.bucket.url").value_or(""),
            .cluster_id = services().cluster_id,
            .interval_ms = to_millis(settings.interval),
            .retention_ms = settings.retention_ms,
            .has_conflict = !x_watch.value().conflict.empty(),
            .is_closed = is_closed()};
        for (const kafka::RestoreOrder& order : x_watch.value().restores) {
            out.restores.push_back({.id = order.id,
                                    .source = order.source,
                                    .cut = cut_of(order).summary(),
                                    .topic = order.topic,
                                    .new_name = order.new_name,
                                    .state = order.state,
                                    .problem = order.problem,
                                    .report = order.report});
        }
        out.knows_plans = true;
        if (x_control != nullptr) {
            x_control->describe(out);
        }
        if (x_watch.is_damaged()) {
            out.problem = x_watch.status().error().message;
        } else if (x_watch.is_known()) {
            out.has_written = x_watch.value().has_cuts ? 1 : 0;
        }
        out.is_sealed = services().replicas.hold().is_sealed();
        if (out.is_sealed) {
            out.warnings.emplace_back(
                "writes are refused before a stop; millrace backup unseal ends that");
        }
        return out;
    }

    void run(kafka::RunBackupCommandRequest request, const events::Asker& by,
             CommandTickets::Reply then) override {
        x_is_asked = true;
        wake();
        review();
        if (x_control != nullptr) {
            x_control->run(std::move(request), by, std::move(then));
        } else if (x_watch.is_damaged()) {
            then(refusal_of<kafka::RunBackupCommandResponse>(x_watch.status().error()));
        } else if (is_in_charge()) {
            x_context.loop().run_after(
                kRecordWait, x_life.guard([this, request, by, then] { run(request, by, then); }));
        } else {
            then(refusal_of<kafka::RunBackupCommandResponse>(not_in_charge()));
        }
    }

    void work(const kafka::BackupWorkRequest& request,
              std::function<void(kafka::BackupWorkResponse)> then) override {
        const WorkReply reply = [then = std::move(then)](Result<Bytes> body) {
            then(body ? kafka::BackupWorkResponse{.body = *std::move(body)}
                      : refusal_of<kafka::BackupWorkResponse>(body.error()));
        };
        const auto kind = static_cast<Work>(request.kind);
        if (kind == Work::last_cut) {
            x_control == nullptr ? reply(fail(not_in_charge())) : x_control->take_last_cut(reply);
        } else if (const Status admitted = admit(request.controller_epoch, kind); !admitted) {
            reply(fail(admitted.error()));
        } else if (kind == Work::seal) {
            x_jobs.start(x_last_cut.seal(), reply);
        } else if (kind == Work::upload) {
            cancel_upload();
            x_upload_reply = reply;
            x_upload.start(upload(request.body), [this](Result<Bytes> body) {
                std::exchange(x_upload_reply, nullptr)(std::move(body));
            });
        } else {
            reply(answer_at_once(kind, request.body));
        }
    }

    void after_next_cut(std::function<void()> then) override {
        CutTaker* taker = x_control == nullptr ? nullptr : x_control->taker();
        taker == nullptr ? then() : taker->after_next_cut(x_life.guard(std::move(then)));
    }

    bool is_closed() const override {
        const kafka::RestoreOrder* last = x_watch.last_whole();
        if (last != nullptr && state_of(*last) != RestoreState::failed) {
            return is_running(*last);
        }
        return x_context.settings().expects_restore && services().metadata.topics().empty();
    }
    bool is_from_before_restore(std::int64_t producer_id) const override {
        const kafka::RestoreOrder* last = x_watch.last_whole();
        return last != nullptr && state_of(*last) != RestoreState::failed && producer_id >= 0 &&
               producer_id < last->first_producer_id;
    }
    bool has_conflict() const override { return has_level() && !x_watch.value().conflict.empty(); }
    bool has_cuts() const override {
        return has_level() && (!x_watch.is_known() || x_watch.value().has_cuts);
    }
    bool may_need_topic(const kafka::Uuid& id) const override {
        const CutTaker* taker = x_control == nullptr ? nullptr : x_control->taker();
        return has_cuts() && (taker == nullptr || taker->may_need_topic(id));
    }
    const api::BackupFigures& figures() const override { return x_context.figures; }

 private:
    static constexpr Duration kRecordWait = 20ms;

    api::Services& services() const { return x_context.services; }
    bool has_level() const { return services().features.has(kafka::Feature::backup); }
    static Error not_in_charge() {
        return {Errc::shutting_down, "this broker is not the controller"};
    }

    bool is_in_charge() const {
        return x_znodes.is_attached() && server::is_informed_controller(services());
    }

    // The stop goes on in a later turn, because it destroys what may have answered the job.
    void before_stop(Job<> step, const std::function<void()>& then) {
        if (!x_context.settings().is_enabled || !has_cuts() || !x_znodes.is_attached()) {
            then();
            return;
        }
        x_jobs.start(std::move(step), [this, then](const Status& /*logged*/) {
            x_context.loop().post(x_life.guard(then));
        });
    }

    Job<> learn_fingerprints() {
        const archive::Backup backup = CO_TRY(x_context.backup_of(services().cluster_id));
        const auto keys = CO_TRY(co_await x_context.keyring.keys_for(backup));
        for (const std::string& key : keys) {
            *x_fingerprints += archive::fingerprint_of(key) + " ";
        }
        co_return {};
    }

    // No cut waits for the keys to be derived.
    Bytes greeting() {
        if (!x_fingerprints && services().metadata.all_brokers().size() > 1) {
            x_fingerprints.emplace();
            x_jobs.start(learn_fingerprints(), [](const Status& /*uploads_report_it*/) {});
        }
        return to_bytes(x_fingerprints.value_or(""));
    }

    void doubt_tiered(const kafka::PositionReport& damaged) const {
        for (const archive::Position& position : damaged.positions) {
            const std::string* topic = services().metadata.topic_name(position.topic_id);
            const replica::Partition* held =
                topic == nullptr ? nullptr : services().replicas.find(*topic, position.index);
            if (held != nullptr) {
                x_context.tier.doubt(*held);
            }
        }
    }

    void wake() {
        const bool is_used = x_is_asked || x_context.settings().is_enabled ||
                             x_context.settings().expects_restore || has_level() ||
                             services().features.is_being_lowered(kafka::Feature::backup);
        if (is_used && !x_is_stopped) {
            x_watch.attach();
        }
    }

    void record_changed() {
        for (const kafka::RestoreOrder& order : x_watch.value().restores) {
            if (state_of(order) != RestoreState::checking &&
                state_of(order) != RestoreState::failed) {
                x_context.hooks.set_lowest_producer_id(order.first_producer_id);
            }
        }
        controller_changed();
    }

    void review() {
        x_is_review_due = false;
        if (!is_in_charge() || x_control_epoch != services().controller_epoch ||
            (x_control != nullptr && x_control->is_deposed())) {
            x_control.reset();
        }
        if (x_control == nullptr && is_in_charge() && x_watch.is_known()) {
            x_control_epoch = services().controller_epoch;
            x_control =
                std::make_unique<BackupControl>(x_context, x_watch, x_znodes.as_controller());
        }
        if (x_control != nullptr) {
            x_control->review();
        }
    }

    void report(kafka::Dependents& out) {
        if (x_context.settings().is_enabled && !x_context.settings().ends_with_level) {
            out.clients.add(
                fmt::format("broker {} has millrace.backup.enable=true", services().broker_id));
        } else if (x_control != nullptr) {
            x_control->report(out);
        } else if (x_watch.is_attached() && services().cluster.is_controller()) {
            out.unknown.add("the controller has not read the state of the backup yet");
        }
    }

    Status admit(std::int32_t controller_epoch, Work kind) const {
        if (x_is_stopped || controller_epoch < services().controller_epoch) {
            return fail(Errc::shutting_down,
                        x_is_stopped ? "it is stopping" : "it has a later controller");
        }
        if (!has_level()) {
            return fail(Errc::busy, "it does not know of millrace.backup.version yet");
        }
        if (kind != Work::copy && !x_context.settings().is_enabled) {
            return fail(Errc::invalid_argument, "it does not have millrace.backup.enable=true");
        }
        if (kind != Work::copy && !x_watch.value().has_cuts) {
            return fail(Errc::busy, "it does not know yet that the backup has begun");
        }
        return {};
    }

    Result<Bytes> answer_at_once(Work kind, BytesView body) {
        if (kind == Work::copy) {
            return body_of(TRY(x_copies.follow(body, x_watch.last_whole())));
        }
        if (kind == Work::greet) {
            return greeting();
        }
        if (kind == Work::leaving) {
            return x_last_cut.is_leaving() ? Result<Bytes>()
                                           : fail(Errc::conflict, "it keeps running");
        }
        if (kind == Work::report) {
            return body_of(TRY(x_hold.report(TRY(message_in<kafka::HoldOrder>(body)))));
        }
        if (kind == Work::hold) {
            x_hold.hold(TRY(message_in<kafka::HoldOrder>(body)));
        } else if (kind == Work::release) {
            TRY(x_hold.release(TRY(message_in<kafka::HoldOrder>(body))));
        } else if (kind == Work::doubt) {
            doubt_tiered(TRY(message_in<kafka::PositionReport>(body)));
        } else if (kind == Work::unseal) {
            x_last_cut.unseal();
        } else {
            return fail(Errc::unsupported, "it does not know that kind of work");
        }
        return Bytes();
    }

    // Objects in another bucket, or in a directory that is not shared, would be lost to a restore.
    Job<Bytes> upload(Bytes body) {
        auto orders = CO_TRY(message_in<kafka::UploadOrders>(body));
        const archive::Backup backup = CO_TRY(x_context.backup_of(services().cluster_id));
        if (!x_has_seen_marker) {
            const auto size = co_await backup.store().size_of(backup.keys().marker());
            CO_TRY(with_context("its bucket must be that of the controller", size));
            x_has_seen_marker = true;
        }
        co_return body_of(CO_TRY(co_await upload_ranges(x_context, backup, std::move(orders))));
    }

    void cancel_upload() {
        x_upload.clear();
        if (const WorkReply reply = std::exchange(x_upload_reply, nullptr)) {
            reply(fail(Errc::conflict, "its upload was cancelled"));
        }
    }

    BackupContext x_context;
    Znodes x_znodes;
    RecordWatch x_watch;
    PositionHold x_hold{x_context};
    CopySet x_copies{x_context};
    LastCut x_last_cut{x_context};
    std::optional<std::string> x_fingerprints;
    jobs::Jobs x_jobs;
    WorkReply x_upload_reply;
    jobs::Jobs x_upload;
    std::unique_ptr<BackupControl> x_control;  // null unless this broker is the controller
    std::int32_t x_control_epoch = 0;
    bool x_is_asked = false;  // a command has come, though no setting asks for a backup
    bool x_has_seen_marker = false;
    bool x_is_review_due = false;
    bool x_is_stopped = false;
    runtime::Life x_life;
};

}  // namespace

std::unique_ptr<BackupService> BackupService::make(const api::Peers& peers, api::Services& services,
                                                   const Znodes& znodes,
                                                   const tier::TierService& tier,
                                                   BackupHooks hooks) {
    return std::make_unique<BrokerBackups>(peers, services, znodes, tier, std::move(hooks));
}

Status BackupService::check_settings(const Config& config) {
    TRY(check_source_settings(config));
    if (config.boolean("millrace.backup.enable") ||
        (config.boolean("millrace.restore.expected") && !has_source_bucket(config))) {
        TRY(object_store::read_configuration(
            [&config](std::string_view name) { return setting_of(config, name); }));
    }
    return {};
}

std::int32_t restore_floor(const controller::ConfigMap& topic) {
    const auto found = topic.find(std::string(settings::kRestoreSetting));
    return found == topic.end() ? 0 : std::max(java::parse_int32(found->second).value_or(1), 1);
}

}  // namespace millrace::broker::backup
