// Writes the metadata of a cut into the coordinators of a cluster that is being restored. Every step
// can be repeated. What the cluster has already stays, because its brokers may log in with it.
#pragma once

#include "broker/backup/context/control_context.h"

namespace millrace::broker::backup {

using MetadataNodes = std::map<std::string, Bytes>;

// Errors: also invalid_argument (the secret is wrong), and those of a damaged object.
Job<MetadataNodes> open_metadata(BackupContext& context, archive::Backup backup,
                                 archive::ObjectId id);

// Users, quotas, the settings of groups and of all brokers, ACLs and tokens.
Job<> import_metadata(Znodes& znodes, const MetadataNodes& nodes);
// The links are paused. They follow the topics, which a link would otherwise create.
Job<> import_links(Znodes& znodes, const MetadataNodes& nodes);
std::vector<std::string> running_links(const MetadataNodes& nodes);
// The links whose passwords these settings cannot decrypt.
std::vector<std::string> locked_links(const MetadataNodes& nodes, const Config& config);
// The settings that this broker has once the nodes are imported.
Config config_after_import(const settings::BrokerConfig& config, const MetadataNodes& nodes);
bool has_acls(const MetadataNodes& nodes);

// Changes the settings of an entity, and tells the brokers. Nothing is written without a change.
Job<> change_settings(Znodes& znodes, const std::string& entity,
                      std::function<void(controller::ConfigMap&)> edit);

}  // namespace millrace::broker::backup
