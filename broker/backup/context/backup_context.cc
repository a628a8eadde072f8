#include "broker/backup/context/backup_context.h"

#include <fmt/format.h>

#include "broker/tier/service/controller_duties.h"
#include "lib/object_store/settings.h"

namespace millrace::broker::backup {

Result<bucket::StoreAccess*> BackupContext::store() {
    if (!x_store) {
        const Config& config = services.config.in_force();
        auto opened = object_store::open_store(
            peers.runtime, [&config](std::string_view name) { return setting_of(config, name); });
        x_store.emplace(peers.runtime.disk,
                        TRY(with_context(fmt::format("broker {} has no bucket", services.broker_id),
                                         std::move(opened))));
    }
    return &*x_store;
}

Result<archive::Backup> BackupContext::backup_of(const std::string& cluster_id) {
    return archive::Backup(*TRY(store()), cluster_id);
}

Result<replica::Partition*> BackupContext::led(const kafka::Uuid& topic_id, std::int32_t index,
                                               std::int32_t leader_epoch) const {
    const std::string* topic = services.metadata.topic_name(topic_id);
    replica::Partition* held = topic == nullptr ? nullptr : services.replicas.find(*topic, index);
    if (held == nullptr || !held->leads() || held->leadership().leader_epoch != leader_epoch ||
        held->log().topic_id() != topic_id || held->log().failed()) {
        return fail(Errc::conflict,
                    fmt::format("broker {} no longer leads it", services.broker_id));
    }
    return held;
}

Job<> BackupContext::raise_level(kafka::Feature feature, std::int16_t level) const {
    if (services.features.levels().of(feature) >= level) {
        co_return {};
    }
    const std::string name(kafka::info_of(feature).name);
    const Status raised = co_await tier::raise_feature(services.cluster, feature, level);
    CO_TRY(with_context(name + " cannot be raised", raised));
    co_return co_await jobs::after(loop(), {});
}

}  // namespace millrace::broker::backup
