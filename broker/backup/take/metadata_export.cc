#include "broker/backup/take/metadata_export.h"

#include <fmt/format.h>

#include "broker/acl/nodes.h"
#include "broker/cluster/known_configs.h"
#include "broker/cluster/token_nodes.h"
#include "broker/metadata/zk_paths.h"
#include "lib/sasl/sealing.h"

namespace millrace::broker::backup {
namespace {

namespace paths = controller::paths;

constexpr std::size_t kZnodesReadAtOnce = 128;
// Somebody may have changed a znode without a notice.
constexpr Duration kExportAgeMax = 3600s;

std::vector<std::string> exported_roots() {
    std::vector<std::string> roots{paths::config(paths::kAllBrokersEntity),
                                   std::string(server::kTokenFolder), std::string(paths::kLinks)};
    for (const char* folder : {"users", "clients", "ips", "groups"}) {
        roots.push_back(paths::config(folder));
    }
    for (const kafka::PatternType pattern_type : acl::kPatternTypes) {
        for (const kafka::ResourceType type : acl::kResourceTypes) {
            roots.push_back(acl::folder_of(type, pattern_type));
        }
    }
    return roots;
}

}  // namespace

Job<std::vector<std::int64_t>> MetadataExport::read_notices() {
    const std::vector<std::string> folders{
        std::string(paths::kConfigChanges), acl::notice_folder(kafka::PatternType::literal),
        acl::notice_folder(kafka::PatternType::prefixed), std::string(server::kTokenNotices),
        std::string(paths::kLinks)};
    std::vector<std::int64_t> zxids;
    for (const std::string& folder : folders) {
        const Znodes::Node node = CO_TRY(co_await x_context.znodes.get(folder));
        zxids.push_back(node ? std::max(node->stat.pzxid, node->stat.mzxid) : 0);
    }
    co_return zxids;
}

// The topic's znode is read last, so the settings are those of the topic with this id.
Job<> MetadataExport::read_topic(archive::CutDraft& draft, kafka::Uuid id, std::string name,
                                 std::set<kafka::Uuid>& gone) {
    const std::string path = paths::config(paths::topic_entity(name));
    const Znodes::Node node = CO_TRY(co_await x_context.znodes.get(path));
    const Znodes::Node topic = CO_TRY(co_await x_context.znodes.get(paths::topic(name)));
    const auto record = controller::decode_topic(data_of(topic));
    if (!topic || (record && !record->id.is_zero() && record->id != id)) {
        gone.insert(id);
        co_return {};
    }
    const auto config = controller::decode_config(data_of(node));
    // A backup does not stop for a missing or damaged znode, and keeps the settings that it has.
    const bool is_known = node && config;
    if (!is_known && !draft.new_topics().contains(id)) {
        co_return {};
    }
    std::vector<kafka::CutSetting> settings;
    for (const auto& [key, value] : is_known ? *config : server::unknown_topic_config()) {
        settings.push_back({to_bytes(key), to_bytes(value)});
    }
    draft.set_settings(id, std::move(settings));
    co_return {};
}

Job<> MetadataExport::read_topics(archive::CutDraft& draft, bool reads_all) {
    std::vector<std::pair<kafka::Uuid, std::string>> topics;
    for (const auto& [id, topic] : draft.topics()) {
        if (reads_all || draft.new_topics().contains(id)) {
            topics.emplace_back(id, topic->name);
        }
    }
    std::set<kafka::Uuid> gone;
    CO_TRY(co_await jobs::in_parallel(topics.size(), kZnodesReadAtOnce, [&](std::size_t i) {
        return read_topic(draft, topics[i].first, topics[i].second, gone);
    }));
    for (const kafka::Uuid& id : gone) {
        if (draft.new_topics().contains(id)) {
            draft.leave_out(id, "it was deleted before its settings were read");
        }
    }
    co_return {};
}

Job<> MetadataExport::read_node(std::string path, Nodes& nodes,
                                std::vector<std::string>& children) {
    Znodes::Node node = CO_TRY(co_await x_context.znodes.get(path));
    if (node && node->stat.num_children > 0) {
        const auto names = CO_TRY(co_await x_context.znodes.children(path));
        for (const std::string& name : names) {
            children.push_back(fmt::format("{}/{}", path, name));
        }
    }
    if (node) {
        nodes[path] = std::move(node->data);
    }
    co_return {};
}

Job<MetadataExport::Nodes> MetadataExport::read_nodes() {
    Nodes nodes;
    for (std::vector<std::string> level = exported_roots(); !level.empty();) {
        std::vector<std::string> children;
        CO_TRY(co_await jobs::in_parallel(level.size(), kZnodesReadAtOnce, [&](std::size_t i) {
            return read_node(level[i], nodes, children);
        }));
        level = std::move(children);
    }
    co_return nodes;
}

Job<> MetadataExport::write_nodes(archive::Backup backup, std::int64_t birth,
                                  archive::ObjectId before) {
    // A change of the controller is no change of the metadata.
    if (x_sealed.empty() && before.birth >= 0) {
        x_sealed = (co_await backup.read_metadata(before)).value_or(Bytes());
        x_object = before;
    }
    const Nodes nodes = CO_TRY(co_await read_nodes());
    kafka::CutMetadata metadata;
    for (const auto& [path, data] : nodes) {
        metadata.nodes.push_back({to_bytes(path), data});
    }
    const std::string key = CO_TRY(co_await x_context.broker.keyring.keys_for(backup)).front();
    x_fingerprint = archive::fingerprint_of(key);
    auto sealing = backup.store().compute<Bytes>([key, metadata = std::move(metadata)] {
        return Result<Bytes>(sasl::seal(key, body_of(metadata)));
    });
    Bytes sealed = CO_TRY(co_await sealing);
    if (sealed != x_sealed) {
        const archive::ObjectId id{
            birth, static_cast<std::int64_t>(x_context.broker.loop().random().next())};
        CO_TRY(co_await backup.write_metadata(id, sealed));
        x_sealed = std::move(sealed);
        x_object = id;
    }
    co_return {};
}

Job<> MetadataExport::bring_up_to_date(archive::CutDraft& draft, archive::Backup backup,
                                       std::int64_t birth) {
    const auto before = std::exchange(x_notices, {});
    CO_TRY(co_await x_context.znodes.sync());
    const Instant now = x_context.broker.loop().now();
    const auto notices = CO_TRY(co_await read_notices());
    const bool has_changed = notices != before || now - x_read_at > kExportAgeMax;
    CO_TRY(co_await read_topics(draft, has_changed));
    kafka::CutHeader& header = draft.header();
    if (has_changed) {
        CO_TRY(co_await write_nodes(backup, birth, {header.metadata_birth, header.metadata_nonce}));
        x_read_at = now;
    }
    const std::string former = std::exchange(header.key_fingerprint, x_fingerprint);
    if (!former.empty() && former != x_fingerprint) {
        header.key_since_ms = x_context.broker.now_ms();
    }
    header.metadata_birth = x_object.birth;
    header.metadata_nonce = x_object.nonce;
    header.levels.clear();
    for (const kafka::FeatureInfo& info : kafka::kFeatures) {
        if (const std::int16_t level = x_context.services.features.levels().of(info.feature)) {
            header.levels.push_back({std::string(info.name), level});
        }
    }
    const Znodes::Node block =
        CO_TRY(co_await x_context.znodes.get(std::string(paths::kProducerIdBlock)));
    header.next_producer_id = std::max(
        header.next_producer_id, controller::first_free_producer_id(data_of(block)).value_or(0));
    x_notices = notices;
    co_return {};
}

}  // namespace millrace::broker::backup
