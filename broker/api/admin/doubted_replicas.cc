#include "broker/api/admin/doubted_replicas.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/base/log.h"

namespace millrace::broker::api {
namespace {

using kafka::LeaderAndIsrPartition;

constexpr events::Kind kRefused{"leadership_refused", "replica", LogLevel::warning};

// A log with another id than topic_id counts as missing, because it is about to be set aside.
bool is_suspect_in_isr(Services& services, const kafka::TopicPartition& id,
                       const LeaderAndIsrPartition& state, const kafka::Uuid& topic_id = {}) {
    if (state.replicas.size() < 2 || (state.leader >= 0 && state.leader != services.broker_id) ||
        std::ranges::count(state.isr, services.broker_id) == 0) {
        return false;
    }
    const replica::Partition* held = services.replicas.find(id);
    return held == nullptr
               ? has_lost_log(services, id, state)
               : (held->log().is_suspect() && !held->leads()) ||
                     (!topic_id.is_zero() && held->log().topic_id().value_or(topic_id) != topic_id);
}

bool allows_unclean(Services& services, const std::string& topic) {
    return settings::with_own(services.config.values().topics,
                              services.cluster.config_of(controller::paths::topic_entity(topic)))
        .unclean_leader_election;
}

// Kafka keeps the mark of an unclean election through restarts and later elections. It counts only
// if this broker has seen itself outside the ISR before.
SuspectGate::Offer offer_of(Services& services, const kafka::TopicPartition& id,
                            const LeaderAndIsrPartition& state) {
    const replica::Partition* held = services.replicas.find(id);
    const bool was_outside = held != nullptr && held->leadership().leader_epoch >= 0 &&
                             std::ranges::count(held->leadership().isr, services.broker_id) == 0;
    return {.leader_epoch = state.leader_epoch,
            .leads = state.leader == services.broker_id,
            .is_unclean = state.leader_recovery_state == 1 && was_outside,
            .has_followed = held != nullptr && held->follows() && !was_outside,
            .writer_epoch = state.controller_epoch,
            .sender_epoch = services.controller_epoch};
}

}  // namespace

std::vector<kafka::TopicPartition> electable_suspects(Services& services,
                                                      const kafka::LeaderAndIsrRequest& request) {
    std::vector<kafka::TopicPartition> found;
    for (const auto& topic : request.topic_states) {
        for (const LeaderAndIsrPartition& state : topic.partition_states) {
            kafka::TopicPartition id{topic.topic_name, kafka::PartitionId(state.partition_index)};
            if (is_suspect_in_isr(services, id, state, topic.topic_id) &&
                !allows_unclean(services, id.topic)) {
                found.push_back(std::move(id));
            }
        }
    }
    return found;
}

void add_doubted_settings(Services& services, const kafka::LeaderAndIsrRequest& request,
                          std::vector<std::string>& entities) {
    for (const auto& topic : request.topic_states) {
        const auto is_suspect = [&](const LeaderAndIsrPartition& state) {
            return is_suspect_in_isr(services,
                                     {topic.topic_name, kafka::PartitionId(state.partition_index)},
                                     state, topic.topic_id);
        };
        std::string entity = controller::paths::topic_entity(topic.topic_name);
        if (services.cluster.is_config_in_doubt(entity) &&
            allows_unclean(services, topic.topic_name) &&
            std::ranges::any_of(topic.partition_states, is_suspect)) {
            entities.push_back(std::move(entity));
        }
    }
}

bool refuses_as_suspect(Services& services, const kafka::TopicPartition& id,
                        const LeaderAndIsrPartition& state, const ElectionFacts& facts) {
    if (!is_suspect_in_isr(services, id, state) || allows_unclean(services, id.topic)) {
        services.suspects.forget(id);
        return false;
    }
    const bool is_known = services.suspects.has_refused(id);
    const bool refuses = services.suspects.refuses(id, offer_of(services, id, state), facts);
    if (refuses && !is_known) {
        services.events.emit(
            {kRefused, events::of_partition(id),
             "this broker refuses to lead: its log may have lost records, and no Millrace "
             "controller has compared it with the others. If the partition stays offline, make a "
             "Millrace broker the controller, or run only another replica with all records and "
             "elect it with kafka-leader-election.sh --election-type unclean"});
    }
    return refuses;
}

bool has_lost_log(const Services& services, const kafka::TopicPartition& id,
                  const LeaderAndIsrPartition& state) {
    return !state.is_new && std::ranges::count(state.isr, services.broker_id) > 0 &&
           services.replicas.lacks(id);
}

bool stays_without_log(Services& services, const kafka::TopicPartition& id,
                       const LeaderAndIsrPartition& state) {
    if (!has_lost_log(services, id, state)) {
        return false;
    }
    if (state.leader == services.broker_id || state.replicas.size() < 2) {
        // This broker may have missed the creation. Nothing is written before the first leader has a log; later nobody knows it here.
        if (state.leader_epoch > 0) {
            constexpr events::Kind kEmptyLeader{"leader_without_log", "replica", LogLevel::warning,
                                                events::Weight::loss};
            services.events.emit(
                {kEmptyLeader, events::of_partition(id),
                 "this broker was made leader and begins with an empty log",
                 state.replicas.size() < 2
                     ? "if the partition had records, they are lost"
                     : "if the partition had records, the replicas that have them log an error",
                 "no log directory has the partition"});
        }
        return false;
    }
    if (services.metadata.is_alive(state.leader)) {
        return false;
    }
    if (state.leader >= 0) {
        services.suspects.note_follower_without_log(id);
    }
    log_warning("replica",
                "{}: this broker is in the ISR and has no log of it; start all replicas "
                "({}), or give up their records by an unclean election",
                id.to_string(), fmt::join(state.replicas, ", "));
    return true;
}

bool is_admitted(Services& services, const kafka::TopicPartition& id,
                 const LeaderAndIsrPartition& state) {
    const replica::Partition* held = services.replicas.find(id);
    if (held == nullptr || held->leadership().leader_epoch >= 0 || held->log().failed()) {
        return true;
    }
    const bool leads_others = state.leader == services.broker_id && state.replicas.size() > 1;
    const bool has_crashed =
        held->log().is_suspect() || !services.replicas.mover().directory_of(id)->was_clean();
    return services.admits(*held,
                           {.leader_epoch = state.leader_epoch,
                            .controller_epoch = services.controller_epoch,
                            .leads_after_crash = leads_others && has_crashed && !state.is_new});
}

}  // namespace millrace::broker::api
