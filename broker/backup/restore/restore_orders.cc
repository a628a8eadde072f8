#include "broker/backup/restore/restore_orders.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/links.h"
#include "broker/backup/restore/restore_survey.h"
#include "broker/metadata/history.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/cordon.h"
#include "lib/kafka/backup_terms.h"
#include "lib/kafka/link_terms.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {
namespace {

using CommandResponse = kafka::RunBackupCommandResponse;

constexpr std::size_t kRestoresKeptMax = 16;
constexpr std::size_t kExcludedTopicsMax = 1000;
// What a restore that is never confirmed adds to the leader epochs of the next one. The registry
// skips ids in proportion, so drills must not take the full step.
constexpr std::int32_t kDrillEpochStep = 100;

std::unexpected<Error> refuse_restore(std::string why) {
    return fail(Errc::invalid_argument, std::move(why));
}

Status check_new_name(const api::Services& services, const std::string& name) {
    TRY(with_context("the new name of the topic", kafka::check_topic_name(name)));
    if (kafka::is_internal_topic(name)) {
        return refuse_restore(name + " is the name of an internal topic");
    }
    for (const auto& [other, topic] : services.metadata.topics()) {
        if (other == name || kafka::topic_names_collide(other, name)) {
            return refuse_restore(fmt::format("the topic {} exists; choose another name", other));
        }
    }
    return {};
}

Status check_target(const api::Services& services, const archive::Command& command) {
    if (command.topic.empty() != command.new_name.empty()) {
        return refuse_restore(
            "one topic is restored under a new name, so --topic and --as go together");
    }
    if (command.topic.empty() ? command.brings_offsets
                              : command.skips_secrets || !command.excluded.empty()) {
        return refuse_restore(
            "--with-offsets is for one topic, and --exclude and --without-secret are for the whole cluster");
    }
    if (command.excluded.size() > kExcludedTopicsMax) {
        return refuse_restore(fmt::format("at most {} topics can be left out", kExcludedTopicsMax));
    }
    if (!command.topic.empty()) {
        return services.backups->is_closed()
                   ? refuse_restore("the cluster waits for the restore of all topics")
                   : check_new_name(services, command.new_name);
    }
    if (const auto& topics = services.metadata.topics(); !topics.empty()) {
        return refuse_restore(fmt::format(
            "the target is not empty: it has {}, such as {}. Start a new cluster with "
            "millrace.restore.expected=true, which keeps clients out, or restore one topic",
            archive::counted(topics.size(), "topic"), topics.begin()->first));
    }
    return {};
}

// Null if no restore with that target is running or waits to be confirmed.
Result<const kafka::RestoreOrder*> find_running(const kafka::BackupRecord& record,
                                                const archive::Command& command) {
    for (const kafka::RestoreOrder& order : record.restores) {
        const bool is_unconfirmed = state_of(order) == RestoreState::unconfirmed;
        if ((!is_running(order) && !is_unconfirmed) || order.new_name != command.new_name) {
            continue;
        }
        const archive::CutName cut = cut_of(order);
        const bool is_same =
            (command.source.empty() || command.source == order.source) &&
            (command.cut == cut.number ||
             (command.cut == order.asked_cut && command.time_ms == order.asked_time_ms &&
              command.allows_partial == order.allows_partial)) &&
            (command.topic == order.topic || command.topic == order.source_topic_id.to_string()) &&
            command.excluded == order.terms.excluded &&
            (!command.is_read_only || order.terms.is_read_only) &&
            command.skips_damage == order.terms.skips_damage &&
            command.brings_offsets == order.terms.brings_offsets &&
            command.skips_secrets == order.terms.skips_secrets;
        if (is_same) {
            return &order;
        }
        if (is_unconfirmed) {
            continue;
        }
        return refuse_restore(fmt::format(
            "a restore from {} of the cluster {} is running; wait for it, or end it with millrace backup cancel",
            cut.describe(), order.source));
    }
    return nullptr;
}

// Clients may have seen the numbers of later cuts, and of earlier restores.
Job<archive::RestoreNote> next_numbers(archive::Backup backup, archive::CutName newest,
                                       kafka::CutHeader chosen) {
    const auto latest = CO_TRY(archive::if_intact(co_await backup.read_header(newest)));
    const kafka::CutHeader& header = latest ? *latest : chosen;
    std::int64_t epoch = std::max(header.highest_epoch, chosen.highest_epoch);
    std::int64_t producer_id = std::max(header.next_producer_id, chosen.next_producer_id);
    CO_TRY(
        co_await backup.store().visit(std::string(archive::kNotesPrefix), [&](const auto& object) {
            const auto note =
                archive::RestoreNote::parse(object.key).value_or(archive::RestoreNote());
            epoch = std::max<std::int64_t>(epoch, note.epoch_floor);
            producer_id = std::max(producer_id, note.first_producer_id);
        }));
    if (epoch > controller::kPlausibleEpochMax ||
        producer_id > controller::kPlausibleProducerIdMax) {
        co_return refuse_restore(
            "the leader epochs or producer ids in the bucket cannot be raised further");
    }
    const int steps = latest ? 1 : 2;
    co_return archive::RestoreNote{
        static_cast<std::int32_t>(epoch) + steps * controller::kEpochStep,
        producer_id + steps * controller::kProducerIdStep};
}

// The restore of the whole cluster is never forgotten, since its numbers and its pin still count.
Status add_order(kafka::BackupRecord& record, kafka::RestoreOrder& order) {
    order.id = record.restores.empty() ? 1 : record.restores.back().id + 1;
    if (record.restores.size() >= kRestoresKeptMax) {
        const auto old =
            std::ranges::find_if(record.restores, [](const kafka::RestoreOrder& other) {
                return state_of(other) == RestoreState::failed ||
                       (state_of(other) == RestoreState::done && !is_whole(other));
            });
        if (old == record.restores.end()) {
            return refuse_restore("too many restores are running");
        }
        record.restores.erase(old);
    }
    record.restores.push_back(order);
    return {};
}

kafka::RestoreOrder order_for(const api::Services& services, const archive::Command& command,
                              const archive::Selection& selection) {
    kafka::RestoreOrder order{
        .cut = selection.cut.to_string(),
        .asked_cut = command.cut,
        .asked_time_ms = command.time_ms,
        .allows_partial = command.allows_partial,
        .source_topic_id = selection.topic_id,
        .topic = selection.topic,
        .new_topic_id =
            command.topic.empty() ? kafka::Uuid() : kafka::Uuid::make(services.loop.random()),
        .new_name = command.new_name,
        .is_quick = command.is_quick && !command.skips_damage,
        .state = std::string(name_of(RestoreState::checking)),
        .adopts_tiered = command.topic.empty() && services.config.values().topics.log.has_bucket &&
                         !command.is_read_only && !has_source_bucket(services.config.in_force()),
        .report = selection.notes,
        .terms = {.excluded = command.excluded,
                  .skips_damage = command.skips_damage,
                  .brings_offsets = command.brings_offsets,
                  .is_read_only = command.is_read_only,
                  .skips_secrets = command.skips_secrets}};
    kafka::BrokerRacks live;
    for (const auto& [id, known] : services.metadata.all_brokers()) {
        live[id] = "";
    }
    order.brokers = key_vector(settings::placement_brokers(live, services.config.in_force(), 1));
    return order;
}

// Damage is left to the plan, which names the newest cut that is whole.
Job<kafka::RestoreOrder> draft_order(ControlContext& context, const archive::Command& command,
                                     archive::Currency own) {
    const api::Services& services = context.services;
    CO_TRY(check_target(services, command));
    bucket::StoreAccess& store = *CO_TRY(store_for(context.broker, command));
    const archive::Backup backup =
        CO_TRY(co_await archive::select_backup(store, services.cluster_id, command));
    archive::Selection selection = CO_TRY(co_await archive::select_cut(backup, command, own));
    if (!command.topic.empty()) {
        archive::note_other_cluster(backup, services.cluster_id, command, selection.notes);
    }
    kafka::RestoreOrder order = order_for(services, command, selection);
    order.source = backup.cluster_id();
    share_part(context.broker, part_of(order), selection.content);
    RestoreSurvey survey(context, backup, order);
    const Status loaded = co_await survey.load();
    if (!loaded && !archive::is_damage(loaded.error())) {
        co_return fail(loaded.error());
    }
    const archive::RestoreNote numbers = CO_TRY(co_await next_numbers(
        backup, selection.cuts.back(), loaded ? survey.cut().header : kafka::CutHeader()));
    order.epoch_floor = numbers.epoch_floor;
    order.first_producer_id = is_whole(order) ? numbers.first_producer_id : 0;
    if (const kafka::RestoreOrder* last = context.watch.last_whole(); last && is_whole(order)) {
        order.epoch_floor = std::max(order.epoch_floor, last->epoch_floor + 1);
    }
    co_return order;
}

// Writes the note and the pin. A bucket that denies that is only read.
Job<> announce_order(ControlContext& context, kafka::RestoreOrder& order) {
    if (order.terms.is_read_only) {
        co_return {};
    }
    const archive::Backup backup = CO_TRY(source_backup(context.broker, order.source));
    Status written;
    if (is_whole(order)) {
        const archive::RestoreNote note{
            order.epoch_floor - controller::kEpochStep + kDrillEpochStep, order.first_producer_id};
        written = co_await backup.store().put(note.key(), {});
    }
    if (written) {
        written = co_await backup.pin(pin_of(order, context.services.cluster_id, false));
    }
    if (!written && written.error().is_denied) {
        order.terms.is_read_only = true;
        order.adopts_tiered = false;
        co_return {};
    }
    if (!written && written.error().code != Errc::not_found) {
        written.error().message += ". --read-only restores without writing to the backup";
    }
    co_return written;
}

Job<> resume_link(api::Services& services, std::string name, const events::Asker& by) {
    const auto answer = CO_TRY(co_await Future<kafka::AlterLinkResponse>([&](const auto& done) {
        services.links->alter(
            {.name = name, .action = std::to_underlying(kafka::LinkAction::resume)}, by, done);
    }));
    const kafka::ErrorCode error = kafka::error_from_wire(answer.error_code);
    if (error == kafka::ErrorCode::none || error == kafka::ErrorCode::resource_not_found ||
        error == kafka::ErrorCode::invalid_request) {
        co_return {};
    }
    co_return fail(Errc::busy, fmt::format("cannot resume the link {}: {}", name,
                                           answer.error_message.value_or("")));
}

}  // namespace

void abandon(kafka::RestoreOrder& order, std::string why) {
    order.has_topics |= state_of(order) == RestoreState::copying;
    order.state = name_of(RestoreState::cancelling);
    order.problem = std::move(why);
}

events::Event restore_event(const kafka::RestoreOrder& order, const events::Asker& by) {
    const bool is_new = state_of(order) == RestoreState::checking;
    const bool has_failed = state_of(order) == RestoreState::failed;
    const char* kind = is_new              ? "restore_ordered"
                       : is_running(order) ? "restore_progress"
                                           : "restore_ended";
    return {{kind, "backup", has_failed ? LogLevel::error : LogLevel::info, events::Weight::audit},
            is_whole(order)
                ? events::of_cluster("all topics")
                : events::Subject{.scope = events::Scope::cluster, .topic = order.new_name},
            fmt::format("restore {} {} {}", order.id, has_failed ? "has" : "is",
                        is_new ? "ordered" : order.state),
            fmt::format("from {} of the cluster {}", cut_of(order).describe(), order.source),
            order.problem,
            by};
}

Job<CommandResponse> order_restore(ControlContext& context, archive::Command command,
                                   archive::Currency own, const events::Asker& by) {
    api::Services& services = context.services;
    if (const kafka::RestoreOrder* running = CO_TRY(find_running(context.watch.value(), command))) {
        co_return CommandResponse{.restore_id = running->id, .cut = cut_of(*running).summary()};
    }
    kafka::RestoreOrder order = CO_TRY(co_await draft_order(context, command, own));
    CO_TRY(co_await context.broker.raise_level(kafka::Feature::backup, 1));
    Status announced = co_await announce_order(context, order);
    // A running source may have moved its window while the key was derived and the level raised.
    if (!announced && announced.error().code == Errc::not_found) {
        order = CO_TRY(co_await draft_order(context, command, own));
        announced = co_await announce_order(context, order);
    }
    CO_TRY(announced);
    // The cached record may lack an earlier try of this command, whose answer was lost.
    std::optional<CommandResponse> earlier;
    bool is_pin_needed = false;
    const Status stored =
        co_await context.watch.change(context.znodes, [&](auto& record) -> Status {
            earlier.reset();
            is_pin_needed = std::ranges::any_of(record.restores, [&](const auto& other) {
                return state_of(other) != RestoreState::failed &&
                       other.new_topic_id == order.new_topic_id && cut_of(other) == cut_of(order);
            });
            if (const kafka::RestoreOrder* running = TRY(find_running(record, command))) {
                earlier = {.restore_id = running->id, .cut = cut_of(*running).summary()};
                return {};
            }
            TRY(check_target(services, command));
            return add_order(record, order);
        });
    const bool is_dropped =
        stored ? earlier.has_value() : stored.error().code == Errc::invalid_argument;
    if (is_dropped && !is_pin_needed && !order.terms.is_read_only) {
        const archive::Backup backup = CO_TRY(source_backup(context.broker, order.source));
        CO_TRY(co_await backup.unpin(pin_of(order, services.cluster_id, false)));
    }
    if (!earlier && server::was_lost(server::zk_code_of(stored))) {
        events::Event event = restore_event(order, by);
        event.what += ", but the coordinators have not confirmed that";
        services.events.emit(std::move(event));
    }
    CO_TRY(stored);
    if (earlier) {
        co_return std::move(*earlier);
    }
    services.events.emit(restore_event(order, by));
    co_return CommandResponse{
        .restore_id = order.id, .cut = cut_of(order).summary(), .notes = order.report};
}

Job<CommandResponse> preview_restore(ControlContext& context, archive::Command command,
                                     archive::Currency own,
                                     std::shared_ptr<archive::Progress> progress) {
    CO_TRY(find_running(context.watch.value(), command));
    kafka::RestoreOrder order = CO_TRY(co_await draft_order(context, command, own));
    // The id decides where the replicas go.
    kafka::BackupRecord record = context.watch.value();
    CO_TRY(add_order(record, order));
    const archive::Backup backup = CO_TRY(source_backup(context.broker, order.source));
    RestoreSurvey survey(context, backup, order);
    RestorePlan plan = CO_TRY(co_await survey.plan(std::move(progress)));
    co_return CommandResponse{.cut = cut_of(order).summary(),
                              .notes = std::move(plan.sentences),
                              .faults = std::move(plan.obstacles)};
}

// Once a topic is open, clients may have written to it.
Job<CommandResponse> cancel_restore(ControlContext& context, archive::Command command,
                                    const events::Asker& by) {
    kafka::RestoreOrder cancelled;
    const auto edit = [&](kafka::BackupRecord& record) -> Status {
        const auto found = std::ranges::find_if(record.restores, [&](const auto& order) {
            return is_running(order) && order.new_name == command.new_name;
        });
        if (found == record.restores.end()) {
            return refuse_restore(
                command.new_name.empty()
                    ? "no restore of the whole cluster is running; for that of a topic, give its new name to --as"
                    : fmt::format("no topic is being restored as {:.249}", command.new_name));
        }
        if (state_of(*found) == RestoreState::opening) {
            return refuse_restore(
                "the restore has copied all records, and clients may use its topics already");
        }
        if (state_of(*found) != RestoreState::cancelling) {
            abandon(*found, "it was cancelled");
        }
        cancelled = *found;
        return {};
    };
    CO_TRY(co_await context.watch.change(context.znodes, edit));
    context.services.events.emit(restore_event(cancelled, by));
    co_return CommandResponse{.restore_id = cancelled.id, .cut = cut_of(cancelled).summary()};
}

Job<CommandResponse> attest_currency(ControlContext& context, archive::Currency own) {
    if (own.cut.number >= 0 && own.until_ms > own.cut.time_ms) {
        const archive::Backup backup =
            CO_TRY(context.broker.backup_of(context.services.cluster_id));
        CO_TRY(co_await archive::write_currency(backup, own));
    }
    co_return CommandResponse();
}

Job<CommandResponse> confirm_restore(ControlContext& context, const events::Asker& by) {
    const kafka::RestoreOrder* last = context.watch.last_whole();
    if (last == nullptr ||
        (state_of(*last) != RestoreState::unconfirmed && state_of(*last) != RestoreState::done)) {
        co_return refuse_restore(
            "no restore of the whole cluster has ended, so there is nothing to confirm");
    }
    kafka::RestoreOrder order = *last;
    if (state_of(order) == RestoreState::done) {
        co_return CommandResponse{.restore_id = order.id,
                                  .notes = {"The restore was confirmed before."}};
    }
    std::vector<std::string> notes{
        "Retention, compaction, the expiry of offsets and the links go on."};
    if (const auto source = source_backup(context.broker, order.source);
        source && !order.terms.is_read_only) {
        const archive::RestoreNote numbers{order.epoch_floor, order.first_producer_id};
        if (const Status noted = co_await source->store().put(numbers.key(), {}); !noted) {
            notes.push_back(
                "A later restore from the same backup will take this one for a drill: " +
                noted.error().message + ".");
        }
        (void)co_await source->unpin(pin_of(order, context.services.cluster_id, false));
    }
    for (const std::string& name : order.paused_links) {
        CO_TRY(co_await resume_link(context.services, name, by));
    }
    CO_TRY(co_await change_settings(
        context.znodes, std::string(controller::paths::kAllBrokersEntity),
        [](controller::ConfigMap& config) { config.erase(std::string(kRetentionHold)); }));
    CO_TRY(
        co_await context.watch.change_order(context.znodes, order.id, [](kafka::RestoreOrder& own) {
            own.state = name_of(RestoreState::done);
            own.terms = {};
        }));
    order.state = name_of(RestoreState::done);
    context.services.events.emit(restore_event(order, by));
    co_return CommandResponse{.restore_id = order.id, .notes = std::move(notes)};
}

}  // namespace millrace::broker::backup
