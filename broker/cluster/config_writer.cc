// As in Kafka's AdminZkClient, the znode of a quota entity (users/U/clients/C) is created with its
// parents and removed when it is empty. The znode of a group is treated in the same way.
#include "broker/cluster/config_writer.h"

#include <fmt/format.h>

#include "broker/api/call/config_entries.h"
#include "broker/cluster/coordinator_errors.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"

namespace millrace::broker::server {
namespace {

// Nothing for the folders right below /config.
std::optional<std::string> parent_of(const std::string& entity) {
    const std::size_t slash = entity.rfind('/');
    return slash == std::string::npos ? std::nullopt : std::optional(entity.substr(0, slash));
}

// Somebody else has written between the reading and the writing of a node.
bool was_outrun(zk::ErrorCode error) {
    return error == zk::ErrorCode::bad_version || error == zk::ErrorCode::node_exists ||
           error == zk::ErrorCode::no_node;
}

}  // namespace

void ConfigWriter::alter(std::string entity, api::ConfigChanges changes, bool replace,
                         std::function<void(kafka::ErrorCode, std::string)> then) {
    change_config(std::make_shared<ConfigChange>(std::move(entity), std::move(changes), replace,
                                                 x_loop.now() + kDefaultRetryTime,
                                                 std::move(then)));
}

void ConfigWriter::change_config(const ConfigChangePtr& change) {
    if (x_client == nullptr) {
        change->then(kafka::ErrorCode::unknown_server_error, std::string(kNoSession));
        return;
    }
    const auto write_back = [this, change](const zk::Answer<zk::NodeData>& answer) {
        if (!answer.ok() && answer.error != zk::ErrorCode::no_node) {
            config_failed(change, answer.error);
            return;
        }
        controller::ConfigWrite write{.entity = change->entity};
        if (answer.ok()) {
            write.version = answer.value.stat.version;
        }
        if (answer.ok() && !change->replace) {
            auto present = controller::decode_config(answer.value.data);
            if (!present) {
                change->then(kafka::ErrorCode::unknown_server_error,
                             fmt::format("the present settings of {} cannot be read: {}",
                                         change->entity, present.error().message));
                return;
            }
            write.config = std::move(*present);
        } else if (auto replaced = controller::decode_config(answer.value.data)) {
            write.config.insert(replaced->extract(std::string(settings::kMirrorSetting)));
            write.config.insert(replaced->extract(std::string(settings::kRestoreSetting)));
        }
        for (const auto& [key, value] : change->changes) {
            if (value) {
                write.config[key] = *value;
            } else {
                write.config.erase(key);
            }
        }
        write_config(write, [this, change](zk::ErrorCode error) {
            if (error == zk::ErrorCode::ok) {
                change->then(kafka::ErrorCode::none, "");
            } else {
                config_failed(change, error);
            }
        });
    };
    x_client->get_data(controller::paths::config(change->entity), {}, write_back);
}

void ConfigWriter::config_failed(const ConfigChangePtr& change, zk::ErrorCode error) {
    if ((was_outrun(error) || was_lost(error)) && x_loop.now() < change->retry_until) {
        change_config(change);
    } else {
        change->then(to_kafka(error), describe(error));
    }
}

void ConfigWriter::write_config(const controller::ConfigWrite& write,
                                std::function<void(zk::ErrorCode)> then) {
    const bool is_sparse = api::is_sparse_entity(write.entity);
    x_client->multi(controller::config_ops(write),
                    [this, is_sparse, entity = write.entity,
                     then = std::move(then)](const zk::Answer<zk::MultiResults>& written) {
                        if (is_sparse && written.error == zk::ErrorCode::no_node) {
                            // With no_node the caller reads and writes again.
                            create_config_parents(entity, [then](zk::ErrorCode error) {
                                then(error == zk::ErrorCode::ok ? zk::ErrorCode::no_node : error);
                            });
                            return;
                        }
                        if (is_sparse && written.ok()) {
                            remove_empty_config(entity);
                        }
                        then(written.error);
                    });
}

void ConfigWriter::create_config_parents(const std::string& entity,
                                         std::function<void(zk::ErrorCode)> then) {
    const auto parent = parent_of(entity);
    if (!parent) {
        then(zk::ErrorCode::ok);
        return;
    }
    create_config_parents(*parent, [this, path = controller::paths::config(*parent),
                                    then = std::move(then)](zk::ErrorCode above) {
        if (above != zk::ErrorCode::ok || x_client == nullptr) {
            then(x_client == nullptr ? zk::ErrorCode::session_expired : above);
            return;
        }
        x_client->create(
            path, controller::encode_config({}), zk::open_acl(), zk::CreateMode::persistent,
            [then](const zk::Answer<zk::Created>& answer) {
                then(answer.error == zk::ErrorCode::node_exists ? zk::ErrorCode::ok : answer.error);
            });
    });
}

void ConfigWriter::remove_empty_config(const std::string& entity) {
    if (x_client == nullptr || !parent_of(entity)) {
        return;
    }
    const std::string path = controller::paths::config(entity);
    x_client->get_data(
        path, {}, [this, path, parent = parent_of(entity)](const zk::Answer<zk::NodeData>& answer) {
            const auto config = controller::decode_config(answer.value.data);
            if (!answer.ok() || !config || !config->empty() || x_client == nullptr) {
                return;
            }
            // Fails where the node has children or has been written since.
            x_client->remove(path, answer.value.stat.version, [this, parent](const auto& removed) {
                if (removed.ok() && parent) {
                    remove_empty_config(*parent);
                }
            });
        });
}

}  // namespace millrace::broker::server
