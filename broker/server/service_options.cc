#include "broker/server/service_options.h"

#include <map>

#include "broker/api/call/handlers.h"
#include "broker/settings/protocol_version.h"
#include "lib/runtime/processors.h"

namespace millrace::broker::server {
namespace {

// Moves the window of the table for as long as the table lives.
void schedule_load_step(runtime::Loop& loop, const std::shared_ptr<load::LoadTable>& table) {
    loop.run_after(table->step_length(), [&loop, weak = std::weak_ptr(table)] {
        if (const auto living = weak.lock()) {
            living->end_step(loop.now(), runtime::thread_busy_time());
            schedule_load_step(loop, living);
        }
    });
}

}  // namespace

replica::Surroundings replica_surroundings(const settings::BrokerSettings& settings,
                                           std::int32_t broker_id, runtime::Loop& loop) {
    const auto table = std::make_shared<load::LoadTable>(settings.load_window, loop.now(),
                                                         runtime::thread_busy_time());
    schedule_load_step(loop, table);
    return {.loop = loop,
            .broker_id = broker_id,
            .durability = settings.flush_before_ack ? replica::Durability::synced
                                                    : replica::Durability::page_cache,
            .lag_max = settings.replica_lag_max,
            .load = table};
}

replica::Replication::Options replication_options(const settings::BrokerSettings& settings,
                                                  std::int32_t broker_id) {
    replica::Replication::Options options;
    options.broker_id = broker_id;
    options.limits = {.wait_max = settings.replica_fetch_wait_max,
                      .pause_max = settings.replica_fetch_pause_max,
                      .answer_max = settings.replica_answer_max,
                      .bytes_min = settings.replica_fetch_bytes_min,
                      .bytes_max = settings.replica_fetch_bytes_max,
                      .partition_max = settings.replica_fetch_partition_max};
    options.protocol = settings::broker_protocol(settings.protocol_version);
    options.fetchers = settings.replica_fetchers;
    options.throttle_window = {settings.throttle_samples, settings.throttle_sample};
    return options;
}

ControllerDriverOptions controller_options(const settings::BrokerSettings& settings,
                                           std::int32_t broker_id, const std::string& listener) {
    ControllerDriverOptions options;
    options.core = {.broker_id = broker_id,
                    .listener = listener,
                    .delete_topics = settings.delete_topics,
                    .protocol = settings::broker_protocol(settings.protocol_version),
                    .imbalance_percentage = settings.leader_imbalance_percentage};
    options.balance_every = settings.balance_leaders ? settings.leader_balance_every : 0s;
    options.request_timeout = settings.controller_request_timeout;
    return options;
}

void set_replica_configs(
    api::Services& services, const std::optional<std::string>& only,
    const std::function<settings::TopicSettings(const std::string&)>& settings_of) {
    std::map<std::string, log::LogConfig> by_topic;
    for (replica::Partition* partition :
         only ? services.replicas.of_topic(*only) : services.replicas.all()) {
        const std::string& topic = partition->id().topic;
        const auto [at, is_new] = by_topic.try_emplace(topic);
        if (is_new) {
            at->second = settings_of(topic).log;
        }
        api::set_replica_config(services, *partition, at->second);
    }
}

void set_throttle_rates(api::Services& services) {
    const settings::BrokerSettings& settings = services.config.values();
    replica::Throttles& throttles = services.replication.throttles();
    throttles.leader.set_rate(settings.leader_throttle);
    throttles.follower.set_rate(settings.follower_throttle);
    services.replicas.mover().set_rate(settings.directory_move_throttle);
}

void set_throttled_replicas(api::Services& services, const std::string& topic,
                            const settings::TopicSettings& settings) {
    replica::Throttles& throttles = services.replication.throttles();
    throttles.leader.set_replicas(topic, settings.throttled_leaders, services.broker_id);
    throttles.follower.set_replicas(topic, settings.throttled_followers, services.broker_id);
}

}  // namespace millrace::broker::server
