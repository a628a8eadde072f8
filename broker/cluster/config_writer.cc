// As in Kafka's AdminZkClient, the znode of a quota entity (users/U/clients/C) is created with its
// parents and removed when it is empty. The znode of a group is treated in the same way.
#include "broker/cluster/config_writer.h"

#include <fmt/format.h>

#include "broker/api/call/config_entries.h"
#include "broker/cluster/coordinator_errors.h"
#include "broker/cluster/known_configs.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/text.h"

namespace millrace::broker::server {
namespace {

// Nothing for the folders right below /config.
std::optional<std::string> parent_of(const std::string& entity) {
    const std::size_t slash = entity.rfind('/');
    return slash == std::string::npos ? std::nullopt : std::optional(entity.substr(0, slash));
}

// A replacement needs no readable znode, and keeps the settings that only brokers write.
Result<controller::ConfigMap> changed_config(BytesView stored, const api::ConfigChanges& changes,
                                             bool replace, bool is_by_client) {
    Result<controller::ConfigMap> present = controller::decode_config(stored);
    controller::ConfigMap config;
    if (!replace) {
        config = TRY(present);
    } else if (present) {
        config.insert(present->extract(std::string(settings::kMirrorSetting)));
        config.insert(present->extract(std::string(settings::kRestoreSetting)));
    }
    const std::string local_key(settings::kLocalSettings);
    auto local =
        to_set<std::string>(words_of(present ? value_or(*present, local_key, "") : "", ","));
    config.erase(local_key);
    for (const auto& [key, value] : changes) {
        if (is_by_client || !local.contains(key)) {
            config = api::after_changes(std::move(config), {{key, value}});
        }
        // A replacement repeats the values that it does not mean to change.
        if (is_by_client && !(replace && present && value == optional_value(*present, key))) {
            local.insert(key);
        }
    }
    std::erase_if(local, [&](const std::string& key) { return !config.contains(key); });
    const std::string* mirror = find_value(config, std::string(settings::kMirrorSetting));
    if (mirror != nullptr && !local.empty()) {
        config.emplace(settings::kLocalSettings, fmt::to_string(fmt::join(local, ",")));
    }
    // Until the link sets these again, the broker's defaults must not delete what the source keeps.
    if (mirror != nullptr && text_at(json_or_null(*mirror), {"phase"}) != "promoted") {
        for (const char* name : {"cleanup.policy", "retention.ms", "retention.bytes"}) {
            config.insert(present->extract(name));
        }
    }
    return config;
}

// A change of another setting, such as a throttle, is no order to delete by the defaults.
Bytes data_of_missing_znode(const std::string& entity) {
    return controller::encode_config(entity.starts_with(kTopicPrefix) ? unknown_topic_config()
                                                                      : controller::ConfigMap());
}

}  // namespace

void ConfigWriter::alter(std::string entity, api::ConfigChanges changes, bool replace,
                         std::function<void(kafka::ErrorCode, std::string)> then,
                         const events::Asker& by) {
    x_jobs.start(change(std::move(entity), std::move(changes), replace, by),
                 [then = std::move(then)](const Status& written) {
                     const auto [error, message] = to_kafka(written);
                     then(error, message);
                 });
}

jobs::Job<> ConfigWriter::change(std::string entity, api::ConfigChanges changes, bool replace,
                                 events::Asker by) {
    const bool is_sparse = api::is_sparse_entity(entity);
    ChangeOptions options{.is_repeatable = true};
    for (auto parent = parent_of(entity); is_sparse && parent; parent = parent_of(*parent)) {
        options.parents.emplace(options.parents.begin(), controller::paths::config(*parent),
                                controller::encode_config({}));
    }
    controller::ConfigMap before;
    controller::ConfigMap after;
    const auto edit = [&](const Znodes::Node& node) -> Result<Znodes::Ops> {
        const Bytes stored = node ? node->data : data_of_missing_znode(entity);
        controller::ConfigMap config =
            TRY(with_context(fmt::format("the present settings of {} cannot be read", entity),
                             changed_config(stored, changes, replace, !by.controller_epoch)));
        // A repetition after a lost answer may find its own values.
        if (auto found = controller::decode_config(data_of(node)).value_or(controller::ConfigMap());
            found != config) {
            before = std::move(found);
            after = config;
        }
        return controller::config_ops({entity, std::move(config), version_of(node)});
    };
    const Znodes znodes = x_znodes.on_behalf_of(by);
    CO_TRY(co_await znodes.change(controller::paths::config(entity), edit, std::move(options)));
    if (before != after) {
        x_events.written(entity, before, after, by);
    }
    if (is_sparse) {
        x_jobs.start(remove_if_empty(entity), [](const Status& /*harmless*/) {});
    }
    co_return {};
}

// The write fails where the node has children or has been written since.
jobs::Job<> ConfigWriter::remove_if_empty(std::string entity) {
    for (; parent_of(entity); entity = *parent_of(entity)) {
        const std::string path = controller::paths::config(entity);
        const Znodes::Node node = CO_TRY(co_await x_znodes.get(path));
        const controller::ConfigMap config = CO_TRY(controller::decode_config(data_of(node)));
        if (!node || !config.empty()) {
            break;
        }
        CO_TRY(co_await x_znodes.write(Znodes::Ops(1, zk::DeleteOp{path, node->stat.version})));
    }
    co_return {};
}

}  // namespace millrace::broker::server
