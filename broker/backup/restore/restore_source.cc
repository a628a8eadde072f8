#include "broker/backup/restore/restore_source.h"

#include <fmt/format.h>

#include "lib/kafka/backup_terms.h"
#include "lib/object_store/configuration.h"

namespace millrace::broker::backup {
namespace {

constexpr std::string_view kSourceContext =
    "millrace.restore.bucket.*, which is read like millrace.bucket.*";
// The restore begins within this time after its order.
constexpr Duration kPartKeptFor = 10s;

object_store::SettingSource source_settings(const Config& config) {
    return [&config](std::string_view name) {
        return setting_of(config, fmt::format("millrace.restore.bucket.{}",
                                              name.substr(object_store::kSettingPrefix.size())));
    };
}

Result<bucket::StoreAccess*> store_of(BackupContext& context, bool is_own) {
    const Config& config = context.services.config.in_force();
    if (is_own || !has_source_bucket(config)) {
        return context.store();
    }
    if (!context.source_store) {
        auto opened = object_store::open_store(context.peers.runtime, source_settings(config));
        context.source_store.emplace(context.peers.runtime.disk,
                                     TRY(with_context(kSourceContext, std::move(opened))));
    }
    return &*context.source_store;
}

}  // namespace

bool has_source_bucket(const Config& config) {
    return setting_of(config, "millrace.restore.bucket.url").has_value();
}

Status check_source_settings(const Config& config) {
    if (has_source_bucket(config)) {
        TRY(with_context(kSourceContext,
                         object_store::read_configuration(source_settings(config))));
    }
    return {};
}

Result<archive::Backup> source_backup(BackupContext& context, const std::string& cluster_id) {
    return archive::Backup(*TRY(store_of(context, cluster_id == context.services.cluster_id)),
                           cluster_id);
}

Result<bucket::StoreAccess*> store_for(BackupContext& context, const archive::Command& command) {
    if (!command.source.empty()) {
        return store_of(context, command.source == context.services.cluster_id);
    }
    const auto action = static_cast<kafka::BackupAction>(command.action);
    const bool restores_all = command.topic.empty() && (action == kafka::BackupAction::restore ||
                                                        action == kafka::BackupAction::plan);
    return store_of(context, !restores_all && context.settings().is_enabled &&
                                 !context.services.backups->is_closed());
}

std::string CutPart::key() const {
    return fmt::format("{} {} {}", name.to_string(), topic_id.to_string(), has_offsets);
}

void share_part(BackupContext& context, const CutPart& part, const Shared<archive::Cut>& cut) {
    context.restored_cuts[part.key()] = cut;
    context.restored_cuts[CutPart{part.name, part.topic_id}.key()] = cut;
    std::erase_if(context.restored_cuts, [](const auto& entry) { return entry.second.expired(); });
    context.loop().run_after(kPartKeptFor, [cut] {});
}

Job<Shared<archive::Cut>> load_part(BackupContext& context, archive::Backup backup, CutPart part) {
    Shared<archive::Cut> cut = context.restored_cuts[part.key()].lock();
    if (cut == nullptr) {
        const auto wanted = archive::needed_topics(
            part.topic_id.is_zero() ? "" : part.topic_id.to_string(), part.has_offsets);
        cut = std::make_shared<const archive::Cut>(CO_TRY(co_await backup.load(part.name, wanted)));
        share_part(context, part, cut);
    }
    co_return cut;
}

}  // namespace millrace::broker::backup
