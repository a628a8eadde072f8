#include "lib/kafka/admin/cluster.h"

#include <fmt/format.h>

#include "lib/base/java_values.h"
#include "lib/kafka/admin/make_call.h"
#include "lib/kafka/backup.h"
#include "lib/runtime/version.h"

namespace millrace::kafka::admin {
namespace {

constexpr auto kOwner = [](const auto& row) {
    return ConfigOwner{static_cast<ConfigType>(row.resource_type), row.resource_name};
};

// Brokers of Java refuse a client without a name.
ApiVersionsRequest greeting() {
    return {.client_software_name = "millrace",
            .client_software_version = std::string(runtime::version())};
}

}  // namespace

Target ConfigOwner::target() const {
    const auto id = java::parse_int32(name);
    const bool is_of_broker = type == ConfigType::broker || type == ConfigType::broker_logger;
    return is_of_broker && id ? Target(BrokerId(*id)) : AnyBroker{};
}

// Version 0 does not tell where a value comes from.
Call<Configs> describe_configs(const std::vector<ConfigQuery>& queries, bool with_synonyms) {
    using Entries = std::vector<ConfigEntry>;
    DescribeConfigsRequest request{.include_synonyms = with_synonyms};
    for (const auto& [owner, keys] : queries) {
        request.resources.push_back({std::to_underlying(owner.type), owner.name, keys});
    }
    const auto read = [](auto& got) {
        return each_row<Entries, ConfigOwner>(got.results, kOwner,
                                              &DescribeConfigsResponse::Resource::configs);
    };
    const auto owners = to_vector<ConfigOwner>(queries, &ConfigQuery::owner);
    return make_each<Entries>(owners.at(0).target(), std::move(request), owners, read).since(1);
}

Call<Each<ConfigOwner>> alter_configs(const std::map<ConfigOwner, ConfigEdits>& edits,
                                      bool is_dry_run) {
    constexpr std::int8_t kSet = 0;
    constexpr std::int8_t kDelete = 1;
    IncrementalAlterConfigsRequest request{.validate_only = is_dry_run};
    for (const auto& [owner, own] : edits) {
        request.resources.push_back({std::to_underlying(owner.type), owner.name, {}});
        for (const auto& [key, value] : own) {
            request.resources.back().configs.push_back({key, value ? kSet : kDelete, value});
        }
    }
    const std::vector<ConfigOwner> owners = key_vector(edits);
    return make_each(owners.at(0).target(), std::move(request), owners,
                     [](auto& got) { return each_row<void, ConfigOwner>(got.responses, kOwner); });
}

Call<ApiVersionsResponse> api_versions(Target broker) {
    return make_call<ApiVersionsResponse>(std::move(broker), greeting(), std::identity());
}

Call<> require_feature(Feature feature) {
    return make_call<void>(TheController{}, greeting(), [feature](const auto& got) -> Status {
        for (const auto& supported : got.supported_features) {
            if (supported.name == info_of(feature).name) {
                return {};
            }
        }
        return fail(Errc::unsupported,
                    fmt::format("the controller of this cluster has no {}: it runs Apache Kafka or "
                                "an earlier release of Millrace",
                                feature == Feature::link ? "links" : "backups"));
    });
}

Call<int> metadata_version() {
    return make_call<int>(AnyBroker{}, greeting(), [](const auto& got) {
        const auto* found = find_by(got.finalized_features, "metadata.version",
                                    &ApiVersionsResponse::FinalizedFeature::name);
        return found == nullptr ? 0 : found->max_version_level;
    });
}

Call<Each<std::string>> update_features(std::vector<FeatureUpdate> updates, std::int32_t timeout_ms,
                                        bool is_dry_run) {
    auto names = to_vector<std::string>(updates, &FeatureUpdate::feature);
    UpdateFeaturesRequest request{timeout_ms, std::move(updates), is_dry_run};
    return make_each(TheController{}, std::move(request), std::move(names), [](auto& got) {
        return each_row(got.results, &UpdateFeaturesResponse::Feature::feature);
    });
}

Call<> update_features_together(std::vector<FeatureUpdate> updates, std::int32_t timeout_ms) {
    UpdateFeaturesRequest request{timeout_ms, std::move(updates)};
    const auto read = [](const auto&) { return Status(); };
    return make_call<void>(TheController{}, std::move(request), read).versions({2, 2});
}

// Repeating these two after other refusals that Kafka calls retriable would lose their messages.
Call<DescribeBackupResponse> describe_backup() {
    auto call = make_call<DescribeBackupResponse>(TheController{}, DescribeBackupRequest{},
                                                  std::identity());
    call.envelope.needs = Feature::backup;
    return std::move(call).repeating(Repeat::moved);
}

Call<RunBackupCommandResponse> run_backup_command(const RunBackupCommandRequest& request) {
    auto call = make_call<RunBackupCommandResponse>(TheController{}, request, std::identity());
    call.envelope.retries_most = request.ticket == 0 ? std::nullopt : std::optional(0);
    return std::move(call).repeating(Repeat::moved);
}

}  // namespace millrace::kafka::admin
