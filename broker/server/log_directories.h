// The log directories of a broker and their cleaner. As in Kafka, the broker keeps running while at
// least one directory is online.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/directory/cleaner.h"
#include "broker/settings/broker_config.h"
#include "lib/metrics/recent_latency.h"
#include "lib/runtime/life.h"

namespace millrace::broker::server {

class LogDirectories {
 public:
    struct Hooks {
        std::function<log::LogConfig(const std::string& topic)> config_of;
        std::function<bool(const log::PartitionLog&)> is_assigned;
        std::function<bool()> knows_assignment;
        // Runs in a later turn after a directory has gone offline, if others remain.
        std::function<void()> on_failure;
        // Runs at once when the last directory has gone offline.
        std::function<void()> on_last_failure;
        events::Sink events = {};
    };

    // `config` outlives this object.
    LogDirectories(runtime::Runtime runtime, const settings::BrokerConfig& config, Hooks hooks)
        : x_runtime(runtime), x_config(config), x_hooks(std::move(hooks)) {}

    // Blocks while logs are recovered. The arguments and errors are those of Node::start.
    Status open(const std::function<void(std::string)>& on_progress, unsigned processors);
    // Starts retention and checkpoints. From now until close, the loop must not wait for a disk.
    void start();
    void start_cleaner();
    void settings_changed();
    void stop_cleaner() { x_cleaner.reset(); }
    // Closes one directory after the other.
    void close(std::function<void(bool all_closed)> then);

    std::vector<log::LogDirectory*> all() const;
    bool is_any_online() const;
    // The ids in meta.properties, if any directory has them.
    std::optional<std::int32_t> stored_broker_id() const;
    std::optional<std::string> stored_cluster_id() const;
    // Null while the cleaner does not run.
    const log::Cleaner* cleaner() const { return x_cleaner.get(); }
    const runtime::RecentLatency& sync_times() const { return x_sync_times; }

 private:
    const Config& config() const { return x_config.in_force(); }
    const settings::BrokerSettings& settings() const { return x_config.values(); }
    void close_from(std::size_t first, std::function<void(bool all_closed)> then);

    runtime::Runtime x_runtime;
    const settings::BrokerConfig& x_config;
    Hooks x_hooks;
    runtime::RecentLatency x_sync_times;
    std::vector<std::unique_ptr<log::LogDirectory>> x_directories;
    std::unique_ptr<log::Cleaner> x_cleaner;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
