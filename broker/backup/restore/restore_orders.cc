#include "broker/backup/restore/restore_orders.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/links.h"
#include "broker/backup/restore/metadata_import.h"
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
            (command.topic == order.topic || command.topic == order.source_topic_id.to_string());
        if (is_same) {
            return &order;
        }
        if (is_unconfirmed) {
            continue;
        }
        return refuse_restore(fmt::format("a restore from {} of the cluster {} is running",
                                          cut.describe(), order.source));
    }
    return nullptr;
}

Status check_levels(const kafka::CutHeader& header) {
    for (const auto& [name, level] : header.levels) {
        const auto feature = kafka::feature_named(name);
        if (!feature || level > kafka::info_of(*feature).max_level) {
            return fail(
                Errc::unsupported,
                fmt::format("the backup has the feature level {}={}, which this release lacks; "
                            "run the release that wrote it",
                            name, level));
        }
    }
    return {};
}

// Clients may have seen the numbers of later cuts, and of earlier restores.
Job<archive::RestoreNote> next_numbers(archive::Backup backup, archive::CutName newest,
                                       kafka::CutHeader chosen) {
    const auto latest = co_await backup.load(newest);
    if (!latest && !archive::is_damage(latest.error())) {
        co_return fail(latest.error());
    }
    const kafka::CutHeader& header = latest ? latest->header : chosen;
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

// Damage is left to the check of the restore, which names the newest cut that is whole.
Job<kafka::CutHeader> check_readable(BackupContext& context, archive::Backup backup,
                                     archive::CutName name, bool is_whole_cluster) {
    const auto cut = co_await backup.load(name);
    if (!cut) {
        co_return archive::is_damage(cut.error()) ? Result<kafka::CutHeader>(kafka::CutHeader())
                                                  : fail(cut.error());
    }
    if (is_whole_cluster) {
        CO_TRY(check_levels(cut->header));
        const auto nodes = co_await open_metadata(context, backup, cut->metadata());
        if (!nodes && !archive::is_damage(nodes.error())) {
            co_return fail(nodes.error());
        }
    }
    co_return cut->header;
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
        .is_quick = command.is_quick,
        .state = std::string(name_of(RestoreState::checking)),
        .adopts_tiered = command.topic.empty() && services.config.values().topics.log.has_bucket};
    kafka::BrokerRacks live;
    for (const auto& [id, known] : services.metadata.all_brokers()) {
        live[id] = "";
    }
    for (const auto& [id, rack] :
         settings::placement_brokers(live, services.config.in_force(), 1)) {
        order.brokers.push_back(id);
    }
    return order;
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
                                   std::int64_t own_whole_at_ms, const events::Asker& by) {
    api::Services& services = context.services;
    if (const kafka::RestoreOrder* running = CO_TRY(find_running(context.watch.value(), command))) {
        co_return CommandResponse{.restore_id = running->id, .cut = cut_of(*running).summary()};
    }
    CO_TRY(check_target(services, command));
    bucket::StoreAccess& store = *CO_TRY(context.broker.store());
    const archive::Backup backup =
        CO_TRY(co_await archive::select_backup(store, services.cluster_id, command));
    archive::Selection selection = CO_TRY(co_await archive::select_cut(
        backup, command, backup.cluster_id() == services.cluster_id ? own_whole_at_ms : -1));
    kafka::RestoreOrder order = order_for(services, command, selection);
    order.source = backup.cluster_id();
    const kafka::CutHeader header =
        CO_TRY(co_await check_readable(context.broker, backup, selection.cut, is_whole(order)));
    const archive::RestoreNote numbers =
        CO_TRY(co_await next_numbers(backup, selection.cuts.back(), header));
    order.epoch_floor = numbers.epoch_floor;
    order.first_producer_id = is_whole(order) ? numbers.first_producer_id : 0;
    CO_TRY(co_await context.broker.raise_level(kafka::Feature::backup, 1));
    if (is_whole(order)) {
        CO_TRY(co_await backup.store().put(numbers.key(), {}));
    }
    const archive::Pin pin = pin_of(order, services.cluster_id, false);
    CO_TRY(co_await backup.pin(pin));
    const Status stored =
        co_await context.watch.change(context.znodes, [&](auto& record) -> Status {
            TRY(check_target(services, command));
            return add_order(record, order);
        });
    if (!stored && stored.error().code == Errc::invalid_argument) {
        CO_TRY(co_await backup.unpin(pin));
    }
    if (server::was_lost(server::zk_code_of(stored))) {
        events::Event event = restore_event(order, by);
        event.what += ", but the coordinators have not confirmed that";
        services.events.emit(std::move(event));
    }
    CO_TRY(stored);
    services.events.emit(restore_event(order, by));
    co_return CommandResponse{.restore_id = order.id,
                              .cut = selection.cut.summary(),
                              .notes = std::move(selection.notes)};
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
    const archive::Backup source = CO_TRY(context.broker.backup_of(order.source));
    (void)co_await source.unpin(pin_of(order, context.services.cluster_id, false));
    for (const std::string& name : order.paused_links) {
        CO_TRY(co_await resume_link(context.services, name, by));
    }
    CO_TRY(co_await change_settings(
        context.znodes, std::string(controller::paths::kAllBrokersEntity),
        [](controller::ConfigMap& config) { config.erase(std::string(kRetentionHold)); }));
    CO_TRY(co_await context.watch.change_order(
        context.znodes, order.id,
        [](kafka::RestoreOrder& own) { own.state = name_of(RestoreState::done); }));
    order.state = name_of(RestoreState::done);
    context.services.events.emit(restore_event(order, by));
    co_return CommandResponse{
        .restore_id = order.id,
        .notes = {"Retention, compaction, the expiry of offsets and the links go on."}};
}

}  // namespace millrace::broker::backup
