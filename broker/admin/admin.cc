#include "broker/admin/admin.h"

#include <nlohmann/json.hpp>

#include "broker/admin/tier_metrics.h"
#include "broker/settings/cordon.h"
#include "broker/tier/service/tier_service.h"
#include "lib/runtime/version.h"

namespace millrace::broker::server {
namespace {

using nlohmann::json;

struct Health {
    std::int64_t offline = 0;
    std::int64_t under_replicated = 0;
};

Health health_of(const controller::MetadataCache& metadata) {
    Health health;
    for (const auto& [name, topic] : metadata.topics()) {
        for (const auto& [id, partition] : topic.partitions) {
            health.offline += partition.leader < 0 || !metadata.is_alive(partition.leader);
            health.under_replicated += partition.isr.size() < partition.replicas.size();
        }
    }
    return health;
}

double led_partitions(Node& node) {
    return node.replicas() == nullptr ? 0 : static_cast<double>(node.replicas()->count_led());
}

// Null without a hold. Before the cleaner runs, only the file or a part of the settings is known.
json retention_hold_of(const Node& node) {
    const log::HeldBytes* held = node.cleaner() == nullptr ? nullptr : node.cleaner()->held_bytes();
    json hold = node.settings().cleaner.is_held ? json::object() : json();
    if (held != nullptr && held->retention) {
        hold["retentionBytes"] = *held->retention;
    }
    if (held != nullptr && held->compaction) {
        hold["compactionBytes"] = *held->compaction;
    }
    return hold;
}

void add_disk_troubles(Node& node, json& status) {
    for (const log::LogDirectory* directory : node.directories()) {
        if (!directory->online()) {
            continue;
        }
        if (directory->space().level >= log::SpaceLevel::full) {
            status["fullDirectories"].push_back(directory->path());
        }
        if (node.replicas() != nullptr && node.replicas()->hangs(*directory)) {
            status["hangingDirectories"].push_back(directory->path());
        }
    }
}

void add_record_troubles(Node& node, json& status) {
    std::size_t damaged = 0;
    std::size_t set_aside = 0;
    std::size_t awaiting = 0;
    if (node.replicas() != nullptr) {
        for (const replica::Partition* partition : node.replicas()->all()) {
            damaged += partition->log().damage().size();
        }
    }
    for (const log::LogDirectory* directory : node.directories()) {
        if (directory->online()) {
            set_aside += directory->space().stray_count + directory->unassigned_count();
        }
    }
    if (node.controller() != nullptr && node.controller()->core().is_active()) {
        const controller::Controller& core = node.controller()->core();
        for (const auto& [name, topic] : core.state().topics()) {
            for (const auto& [number, partition] : topic.partitions) {
                awaiting += !partition.missing_replicas().empty() && !core.is_being_deleted(name);
            }
        }
    }
    status["damagedSegments"] = damaged;
    status["logsSetAside"] = set_aside;
    status["partitionsAwaitingReplicas"] = awaiting;
}

}  // namespace

void add_status_route(Node& node, runtime::AdminHttp& http) {
    http.route("GET", "/v1/status", [&node](const runtime::AdminRequest&) {
        const Health health = health_of(node.metadata());
        json status = {{"brokerId", node.broker_id()},
                       {"brokerState", static_cast<int>(node.state())},
                       {"controllerId", node.metadata().controller_id()},
                       {"clusterId", node.cluster_id()},
                       {"version", runtime::version()},
                       {"partitions", node.replicas() == nullptr ? 0 : node.replicas()->size()},
                       {"leaders", static_cast<std::int64_t>(led_partitions(node))},
                       {"offlinePartitions", health.offline},
                       {"underReplicated", health.under_replicated},
                       {"knowsAdminTls", true},
                       {"knowsCloudBuckets", true},
                       {"cordoned", settings::cordoned_brokers(node.config())}};
        add_disk_troubles(node, status);
        add_record_troubles(node, status);
        if (json hold = retention_hold_of(node); !hold.is_null()) {
            status["retentionHold"] = std::move(hold);
        }
        if (json tiered = node.tier() == nullptr ? json() : tier_status(node.tier()->partitions());
            !tiered.is_null()) {
            status["tier"] = std::move(tiered);
        }
        if (const auto bucket =
                node.tier() == nullptr ? std::nullopt : node.tier()->bucket_report()) {
            status["bucket"] = bucket_status(*bucket);
        }
        if (const std::string doubt = node.loop().clock_doubt(); !doubt.empty() && node.ready()) {
            status["expiryHeld"] = doubt;
        }
        if (const api::Services* services = node.services()) {
            for (const kafka::FeatureInfo& info : kafka::kFeatures) {
                status["features"][std::string(info.name)] = {
                    {"level", services->features.levels().of(info.feature)},
                    {"lowering", services->features.is_being_lowered(info.feature)}};
            }
        }
        if (std::optional<tls::LoadedStores> stores = node.tls().loaded_stores()) {
            tls::add_loaded_stores(node.client_security().tls_context(), *stores);
            status["stores"] = *stores;
            status["certificateNames"] = node.tls().served_names();
        }
        return runtime::AdminResponse{
            .status = 200,
            .body = status.dump(-1, ' ', false, json::error_handler_t::replace) + "\n",
            .content_type = "application/json"};
    });
}

}  // namespace millrace::broker::server
