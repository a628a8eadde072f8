#include "broker/backup/take/erasure_order.h"

#include <algorithm>

namespace millrace::broker::backup {
namespace {

constexpr events::Kind kErasureBegun{"backup_erasure_begun", "backup", LogLevel::info,
                                     events::Weight::audit};
constexpr events::Kind kTopicPurged{"backup_purged", "backup", LogLevel::info,
                                    events::Weight::audit};
constexpr events::Kind kBackupRetired{"backup_retired", "backup", LogLevel::info,
                                      events::Weight::audit};

}  // namespace

Job<kafka::RunBackupCommandResponse> erase_on_order(ControlContext& context,
                                                    archive::Command command, events::Asker by,
                                                    std::shared_ptr<archive::Progress> progress) {
    api::Services& services = context.services;
    if (command.source.empty() || command.source == services.cluster_id) {
        CO_TRY(co_await Future<>([&](const auto& done) {
            services.backups->after_next_cut([done] { done(Status()); });
        }));
        if (!context.watch.value().conflict.empty()) {
            co_return fail(Errc::invalid_argument,
                           "another cluster with the same id may need what would be erased; first "
                           "end the conflict that millrace backup status shows");
        }
        if (const Status alone = context.broker.tier.may_remove(); !alone) {
            co_return fail(
                alone.error().code == Errc::conflict ? Errc::busy : Errc::invalid_argument,
                alone.error().message);
        }
    }
    archive::OwnCluster own{services.cluster_id, context.wants_cuts(),
                            services.features.has(kafka::Feature::backup)};
    for (const auto& [name, topic] : services.metadata.topics()) {
        own.topics.insert(topic.id);
    }
    const bool is_purge = command.action == std::to_underlying(kafka::BackupAction::purge);
    const auto has_adopted = [&](const kafka::RestoreOrder& order) {
        return std::ranges::count(order.origins, command.source) > 0;
    };
    if (!is_purge && services.features.has(kafka::Feature::tier) &&
        std::ranges::any_of(context.watch.value().restores, has_adopted)) {
        co_return fail(
            Errc::invalid_argument,
            "this cluster, " + services.cluster_id +
                ", may still read tiered records there. Wait until it releases its pin, or lower millrace.tier.version");
    }
    const auto subject = is_purge ? events::of_topic(command.topic) : events::of_cluster("backup");
    std::string detail;
    own.on_begin = [&](const std::string& cluster_id) {
        detail = "the backup of the cluster " + cluster_id;
        services.events.emit({kErasureBegun, subject,
                              is_purge ? "is being purged" : "is being retired", detail, "", by});
    };
    bucket::StoreAccess* store = CO_TRY(context.broker.store());
    auto response = CO_TRY(
        co_await archive::run_erasure(*store, services.loop, std::move(own), command, progress));
    services.events.emit({is_purge ? kTopicPurged : kBackupRetired, subject,
                          is_purge ? "erased from all cuts of the backup" : "all cuts are deleted",
                          detail, "", by});
    co_return response;
}

}  // namespace millrace::broker::backup
