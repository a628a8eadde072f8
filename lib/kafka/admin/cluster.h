// Calls about configs, feature levels and the backup.
#pragma once

#include <map>

#include "lib/kafka/admin/call.h"

namespace millrace::kafka::admin {

enum class ConfigType : std::int8_t { topic = 2, broker = 4, broker_logger = 8, group = 32 };

struct ConfigOwner {
    ConfigType type = ConfigType::topic;
    std::string name;  // empty for the defaults of all brokers

    auto operator<=>(const ConfigOwner&) const = default;
    // A broker answers for itself and its loggers, and any broker for the rest.
    Target target() const;
};

struct ConfigQuery {
    ConfigOwner owner;
    std::optional<std::vector<std::string>> keys = std::nullopt;  // absent: all
};
using ConfigEntry = DescribeConfigsResponse::Resource::Config;
using Configs = Each<ConfigOwner, std::vector<ConfigEntry>>;
// A key without a value is deleted.
using ConfigEdits = std::vector<std::pair<std::string, std::optional<std::string>>>;

// These two need at least one owner, and go to the target of the first.
Call<Configs> describe_configs(const std::vector<ConfigQuery>& queries, bool with_synonyms = false);
Call<Each<ConfigOwner>> alter_configs(const std::map<ConfigOwner, ConfigEdits>& edits,
                                      bool is_dry_run = false);

Call<ApiVersionsResponse> api_versions(Target broker);
// For links and backups: a broker without them would close the connection at a request about them.
// Errors: unsupported if the controller does not know the feature.
Call<> require_feature(Feature feature);
// The finalized level of metadata.version, or 0 without KRaft.
Call<int> metadata_version();

using FeatureUpdate = UpdateFeaturesRequest::FeatureUpdate;
Call<Each<std::string>> update_features(std::vector<FeatureUpdate> updates, std::int32_t timeout_ms,
                                        bool is_dry_run = false);
// Makes all updates or none, which Kafka does since 4.0.
Call<> update_features_together(std::vector<FeatureUpdate> updates, std::int32_t timeout_ms);

// Errors: also those of require_feature.
Call<DescribeBackupResponse> describe_backup();
// A request with a ticket is sent once, because no other controller knows the ticket.
Call<RunBackupCommandResponse> run_backup_command(const RunBackupCommandRequest& request);

}  // namespace millrace::kafka::admin
