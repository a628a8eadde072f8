#include "broker/backup/restore/metadata_import.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/acl/nodes.h"
#include "broker/cluster/token_nodes.h"
#include "broker/link/model/link_record.h"
#include "broker/link/model/source_access.h"
#include "broker/metadata/topic_writes.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/cordon.h"

namespace millrace::broker::backup {
namespace {

using Ops = Znodes::Ops;

constexpr std::size_t kZnodesWrittenAtOnce = 32;
constexpr std::string_view kConfigRoot = "/config/";

std::optional<kafka::ResourcePattern> pattern_at(const std::string& path) {
    for (const kafka::PatternType pattern_type : acl::kPatternTypes) {
        for (const kafka::ResourceType type : acl::kResourceTypes) {
            const std::string folder = acl::folder_of(type, pattern_type) + "/";
            if (path.starts_with(folder)) {
                return kafka::ResourcePattern{type, pattern_type, path.substr(folder.size())};
            }
        }
    }
    return std::nullopt;
}

// Entries that cannot be read may be denials, so they are copied as they are, for the brokers to judge.
Result<Ops> merge_acls(const kafka::ResourcePattern& pattern, const Bytes& data,
                       const Znodes::Node& node) {
    const auto entries = acl::decode_entries(data);
    if (!entries) {
        return node ? Ops() : Ops{controller::put_op(acl::path_of(pattern), data, std::nullopt)};
    }
    return TRY(with_context(acl::path_of(pattern), acl::plan_write({pattern, *entries}, node))).ops;
}

Job<> import_node(Znodes& znodes, const std::string& path, const Bytes& data) {
    if (const auto pattern = pattern_at(path)) {
        return znodes.change(path, std::bind_front(merge_acls, *pattern, data));
    }
    if (path.starts_with(fmt::format("{}/", server::kTokenFolder))) {
        return znodes.change(path, [path, data](const Znodes::Node& node) {
            return node ? Ops()
                        : Ops{controller::put_op(path, data, std::nullopt),
                              zk::CreateOp{fmt::format("{}/token_change_", server::kTokenNotices),
                                           to_bytes(archive::last_part(path)), zk::open_acl(),
                                           zk::CreateMode::persistent_sequential}};
        });
    }
    auto config = controller::decode_config(data).value_or(controller::ConfigMap());
    config.erase(std::string(settings::kCordonedBrokers));
    if (!path.starts_with(kConfigRoot) || config.empty()) {
        return znodes.create(path);
    }
    return change_settings(
        znodes, path.substr(kConfigRoot.size()),
        [config](controller::ConfigMap& own) { own.insert(config.begin(), config.end()); });
}

link::LinkRecords links_in(const MetadataNodes& nodes) {
    const auto found = nodes.find(std::string(controller::paths::kLinks));
    return found == nodes.end() ? link::LinkRecords()
                                : link::decode_links(found->second).value_or(link::LinkRecords());
}

}  // namespace

Job<MetadataNodes> open_metadata(BackupContext& context, archive::Backup backup,
                                 archive::ObjectId id) {
    Bytes sealed = CO_TRY(co_await backup.read_metadata(id));
    const Bytes plain = CO_TRY(co_await context.keyring.decrypt(backup, std::move(sealed)));
    auto metadata = CO_TRY(message_in<kafka::CutMetadata>(plain));
    MetadataNodes nodes;
    for (kafka::CutMetadata::Node& node : metadata.nodes) {
        nodes.emplace(as_text(node.path), std::move(node.data));
    }
    co_return nodes;
}

Job<> change_settings(Znodes& znodes, const std::string& entity,
                      std::function<void(controller::ConfigMap&)> edit) {
    const auto change = [entity, edit = std::move(edit)](const Znodes::Node& node) -> Result<Ops> {
        const controller::ConfigMap before = TRY(with_context(
            controller::paths::config(entity), controller::decode_config(data_of(node))));
        controller::ConfigMap config = before;
        edit(config);
        return config == before ? Ops()
                                : controller::config_ops({entity, config, version_of(node)});
    };
    return znodes.change(controller::paths::config(entity), change);
}

Job<> import_metadata(Znodes& znodes, const MetadataNodes& nodes) {
    std::vector<std::string> folders = acl::all_folders();
    folders.insert(folders.end(),
                   {std::string(server::kTokenRoot), std::string(server::kTokenNotices)});
    for (const std::string& folder : folders) {
        CO_TRY(co_await znodes.create(folder));
    }
    std::map<std::ptrdiff_t, std::vector<const MetadataNodes::value_type*>> by_depth;
    for (const auto& node : nodes) {
        if (!node.first.starts_with(controller::paths::kLinks)) {
            by_depth[std::ranges::count(node.first, '/')].push_back(&node);
        }
    }
    for (const auto& level : by_depth) {
        CO_TRY(co_await jobs::in_parallel(
            level.second.size(), kZnodesWrittenAtOnce, [&](std::size_t i) {
                return import_node(znodes, level.second[i]->first, level.second[i]->second);
            }));
    }
    co_return {};
}

Job<> import_links(Znodes& znodes, const MetadataNodes& nodes) {
    const std::string root(controller::paths::kLinks);
    if (!nodes.contains(root)) {
        co_return {};
    }
    link::LinkRecords links = links_in(nodes);
    for (auto& [name, record] : links) {
        record.is_paused |= !record.is_closed();
    }
    CO_TRY(co_await znodes.change(root, [&](const Znodes::Node& node) -> Result<Ops> {
        link::LinkRecords own =
            node ? TRY(with_context(root, link::decode_links(node->data))) : link::LinkRecords();
        own.insert(links.begin(), links.end());
        return server::put(root, node, link::encode(own));
    }));
    for (const auto& [path, data] : nodes) {
        if (path.starts_with(root + "/")) {
            CO_TRY(co_await znodes.create(path, data));
        }
    }
    co_return {};
}

std::vector<std::string> running_links(const MetadataNodes& nodes) {
    std::vector<std::string> names;
    for (const auto& [name, record] : links_in(nodes)) {
        if (!record.is_paused && !record.is_closed()) {
            names.push_back(name);
        }
    }
    return names;
}

std::vector<std::string> locked_links(const MetadataNodes& nodes, const Config& config) {
    std::vector<std::string> names;
    for (const auto& [name, record] : links_in(nodes)) {
        if (!record.is_closed() && !link::decrypt_secrets(config, record.settings)) {
            names.push_back(name);
        }
    }
    return names;
}

Config config_after_import(const settings::BrokerConfig& config, const MetadataNodes& nodes) {
    controller::ConfigMap for_all = config.for_all();
    const auto found = nodes.find(controller::paths::config(controller::paths::kAllBrokersEntity));
    if (found != nodes.end()) {
        for_all.merge(controller::decode_config(found->second).value_or(controller::ConfigMap()));
    }
    return config.layered(for_all, config.own());
}

bool has_acls(const MetadataNodes& nodes) {
    return std::ranges::any_of(nodes,
                               [](const auto& node) { return pattern_at(node.first).has_value(); });
}

}  // namespace millrace::broker::backup
