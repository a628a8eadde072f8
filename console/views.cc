#include "console/views.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <deque>
#include <nlohmann/json.hpp>

#include "console/backup_views.h"
#include "console/group_views.h"
#include "console/kafka_client.h"
#include "console/lag.h"
#include "console/link_views.h"
#include "console/wording.h"

namespace millrace::console {
namespace {

using nlohmann::json;
using BrokerEntry = std::pair<const std::int32_t, Broker>;
using TopicEntry = std::pair<const std::string, Topic>;

// Warns once of the live brokers that have not delivered one kind of data.
void warn_of(Call& call, const ClusterState& state, Trouble Broker::* field,
             std::string_view what) {
    for (const auto& [id, broker] : state.brokers) {
        if (broker.is_live && broker.*field) {
            return call.warn(
                fmt::format("{} are missing or out of date. {}", what, (broker.*field).message));
        }
    }
}

void warn_of_free_space(Call& call, const ClusterState& state) {
    for (const auto& [id, broker] : state.brokers) {
        if (std::ranges::any_of(broker.directories, [](const LogDirectory& one) {
                return !one.trouble && disk_use(one) == DiskUse::unknown;
            })) {
            return call.warn(fmt::format("The free space of broker {} is unknown.", id));
        }
    }
}

void warn_of_hold(Call& call, const ClusterState& state) {
    for (const auto& [id, broker] : state.brokers) {
        if (broker.is_live && broker.settings_trouble && !broker.offsets_trouble) {
            return call.warn("It is not known whether retention is on hold. " +
                             broker.settings_trouble.message);
        }
    }
}

void warn_of_in_sync_min(Call& call, const ClusterState& state) {
    std::int64_t undecided = 0;
    for (const auto& [name, topic] : state.topics) {
        undecided += std::ranges::any_of(topic.partitions, [](const Partition& one) {
            return one.is_under_replicated() && one.in_sync_min < 0;
        });
    }
    if (undecided > 0) {
        call.warn(fmt::format(
            "For {}, min.insync.replicas has not been read, so writes may be refused. The login needs the right DescribeConfigs on the topics.",
            counted(undecided, "under-replicated topic")));
    }
}

void warn_of_partitions(Call& call, const ClusterState& state) {
    const auto unreachable = std::ranges::find_if(state.brokers, [](const BrokerEntry& entry) {
        return entry.second.is_live && entry.second.offsets_trouble;
    });
    if (unreachable != state.brokers.end()) {
        warn_of(call, state, &Broker::offsets_trouble, "Offsets and sizes");
    } else {
        warn_of(call, state, &Broker::sizes_trouble, "Sizes");
    }
    if (state.moves_trouble) {
        call.warn("Reassignments are not shown. " +
                  needing("Describe on the cluster", state.moves_trouble).message);
    }
}

json broker_json(const ClusterState& state, const BrokerEntry& entry) {
    const auto& [id, broker] = entry;
    const Sum<std::int64_t> bytes = broker.stored();
    return object({{"id", id},
                   {"host", broker.host},
                   {"port", broker.port},
                   {"rack", broker.rack},
                   {"live", broker.is_live},
                   {"controller", id == state.shown_controller()},
                   {"leaders", broker.leaders},
                   {"replicas", broker.replicas},
                   {"out_of_sync", broker.out_of_sync},
                   {"holds_retention", broker.is_live && broker.holds_retention},
                   {"bytes", bytes.value},
                   {"bytes_partial", bytes.is_partial()}});
}

json all_brokers(const ClusterState& state) {
    json list = json::array();
    for (const BrokerEntry& entry : state.brokers) {
        list.push_back(broker_json(state, entry));
    }
    return list;
}

json topic_json(const ClusterState& state, const TopicEntry& entry) {
    const auto& [name, topic] = entry;
    const Totals sums = topic.totals();
    const Partition& first = topic.partitions.front();
    return object({{"name", name},
                   {"internal", topic.is_internal},
                   {"link", state.links.link_of(name)},
                   {"partitions", sums.partitions},
                   {"replication", std::ssize(first.replicas) - std::ssize(first.adding)},
                   {"under_replicated", sums.under_replicated},
                   {"offline", sums.offline},
                   {"refusing", sums.refusing},
                   {"moving", state.knows_moves ? sums.moving : kUnknown},
                   {"records", sums.records.value},
                   {"records_partial", sums.records.is_partial()},
                   {"bytes", sums.bytes.value},
                   {"bytes_partial", sums.bytes.is_partial()},
                   {"tiered", sums.tiered > 0},
                   {"remote_bytes", sums.remote_bytes.value},
                   {"remote_bytes_partial", sums.remote_bytes.is_partial()},
                   {"bucket_problems", sums.bucket_problems},
                   {"rate", sums.record_rate.value},
                   {"rate_partial", sums.record_rate.is_partial()},
                   {"cleanup_policy", topic.cleanup_policy},
                   {"retention_ms", topic.retention_ms},
                   {"retention_bytes", topic.retention_bytes}});
}

json problems_json(const std::vector<Problem>& problems) {
    json list = json::array();
    for (const bool is_critical : {true, false}) {
        for (const Problem& problem : problems) {
            if (problem.is_critical == is_critical) {
                list.push_back(object({{"severity", is_critical ? "critical" : "warning"},
                                       {"message", problem.message},
                                       {"view", problem.view},
                                       {"subject", problem.subject}}));
            }
        }
    }
    return list;
}

json counts_json(const ClusterState& state) {
    const Totals sums = state.totals();
    std::int64_t live = 0;
    Sum<std::int64_t> stored;
    for (const auto& [id, broker] : state.brokers) {
        const Sum<std::int64_t> own = broker.stored();
        live += broker.is_live;
        stored.add(own.value, own.has_gap);
    }
    std::int64_t internal_topics = 0;
    std::int64_t internal_partitions = 0;
    for (const auto& [name, topic] : state.topics) {
        internal_topics += topic.is_internal;
        internal_partitions += topic.is_internal ? std::ssize(topic.partitions) : 0;
    }
    return object({{"brokers", live},
                   {"topics", state.topics.size()},
                   {"internal_topics", internal_topics},
                   {"partitions", sums.partitions},
                   {"internal_partitions", internal_partitions},
                   {"under_replicated", sums.under_replicated},
                   {"offline", sums.offline},
                   {"refusing", sums.refusing},
                   {"moving", state.knows_moves ? sums.moving : kUnknown},
                   {"bytes", stored.value},
                   {"bytes_partial", stored.is_partial()}});
}

// Fails the call if it returns null. Brokers leave out what a login may not describe.
const TopicEntry* find_topic(Call& call, const ClusterState& state, const std::string& name) {
    const auto found = state.topics.find(name);
    if (found == state.topics.end()) {
        call.fail(
            Trouble::not_found,
            fmt::format("There is no topic {}, or the console's login may not describe it.", name));
        return nullptr;
    }
    return &*found;
}

// The topics that the parameters `topic` and `internal` select, with the internal ones last.
std::vector<const TopicEntry*> chosen_topics(const Call& call, const ClusterState& state) {
    const std::string& only = call.text("topic");
    const bool hides_internal = call.text("internal") == "0";
    std::vector<const TopicEntry*> chosen;
    for (const bool is_internal : {false, true}) {
        for (const TopicEntry& entry : state.topics) {
            if (entry.second.is_internal == is_internal &&
                (only.empty() ? !(is_internal && hides_internal) : entry.first == only)) {
                chosen.push_back(&entry);
            }
        }
    }
    return chosen;
}

double topic_rank(std::string_view field, const Totals& sums) {
    if (field == "remote_bytes") {
        return static_cast<double>(sums.remote_bytes.value);
    }
    return field == "rate" ? sums.record_rate.value
                           : static_cast<double>(field == "partitions" ? sums.partitions
                                                 : field == "records"  ? sums.records.value
                                                 : field == "bytes"    ? sums.bytes.value
                                                                       : 0);
}

json bucket_problems_json(const Topic& topic) {
    constexpr std::size_t kListedMax = 10;
    json list = json::array();
    for (std::size_t number = 0; number < topic.partitions.size(); ++number) {
        for (const auto& [broker, message] : topic.partitions[number].bucket_problems) {
            if (list.size() < kListedMax) {
                list.push_back(
                    object({{"partition", number}, {"broker", broker}, {"message", message}}));
            }
        }
    }
    return list;
}

// Puts the worst partitions first. It is 0 for a partition that is in order.
double trouble_rank(const Partition& partition) {
    return partition.is_offline()            ? -5
           : partition.refuses_writes()      ? -4
           : partition.is_under_replicated() ? -3
           : partition.has_bucket_problem()  ? -2
           : partition.is_moving()           ? -1
                                             : 0;
}

}  // namespace

void show_overview(Call& call, const ClusterState& state, const std::vector<Problem>& problems) {
    warn_of_partitions(call, state);
    warn_of_in_sync_min(call, state);
    warn_of_hold(call, state);
    warn_of_free_space(call, state);
    warn_of_links(call, state);
    warn_of_backup(call, state);
    warn_of_groups(call, state);
    const char* const health = std::ranges::any_of(problems, &Problem::is_critical) ? "critical"
                               : problems.empty()                                   ? "ok"
                                                                                    : "warning";
    const History& history = state.history;
    call.answer({{"cluster_id", state.cluster_id},
                 {"controller", state.shown_controller()},
                 {"sampled_at", history.time.empty() ? kUnknown : history.time.back()},
                 {"health", health},
                 {"problems", problems_json(problems)},
                 {"counts", counts_json(state)},
                 {"groups", groups_summary(state)},
                 {"backup", backup_json(state.backup)},
                 {"brokers", all_brokers(state)},
                 {"history", object({{"time", history.time},
                                     {"records_per_second", history.record_rate},
                                     {"bytes_per_second", history.byte_rate},
                                     {"records_partial", history.record_rate_partial},
                                     {"bytes_partial", history.byte_rate_partial},
                                     {"under_replicated", history.under_replicated},
                                     {"offline", history.offline}})}});
}

void show_brokers(Call& call, const ClusterState& state) {
    warn_of(call, state, &Broker::sizes_trouble, "Sizes");
    std::deque<std::string> names;
    std::vector<Row> rows;
    for (const BrokerEntry& entry : state.brokers) {
        names.push_back(fmt::format("{} {} {}", entry.first, entry.second.host,
                                    entry.second.rack.value_or("")));
        rows.push_back({names.back(), &entry});
    }
    call.answer({{"brokers", call.page(std::move(rows), [&](const Row& row) {
                      return broker_json(state, row.as<BrokerEntry>());
                  })}});
}

void show_broker(Call& call, const ClusterState& state) {
    const auto found = std::ranges::find(state.brokers, call.number("id"), &BrokerEntry::first);
    if (found == state.brokers.end()) {
        return call.fail(Trouble::not_found,
                         fmt::format("There is no broker {}.", call.text("id")));
    }
    call.warn(found->second.is_live ? found->second.sizes_trouble.message : "");
    json directories = json::array();
    for (const LogDirectory& one : found->second.directories) {
        constexpr std::array kStates{"unknown", "online", "filling", "nearly_full"};
        const DiskUse use =
            one.trouble ? DiskUse::unknown : std::max(disk_use(one), DiskUse::normal);
        directories.push_back(object(
            {{"path", one.path},
             {"error", one.trouble ? std::optional(one.trouble.message) : std::nullopt},
             {"state", one.is_offline ? "offline" : kStates.at(static_cast<std::size_t>(use))},
             {"bytes", one.bytes},
             {"total_bytes", one.total_bytes},
             {"usable_bytes", one.usable_bytes}}));
    }
    call.answer({{"broker", broker_json(state, *found)}, {"log_dirs", directories}});
}

void show_partitions(Call& call, const ClusterState& state) {
    if (call.has("topic") && find_topic(call, state, call.text("topic")) == nullptr) {
        return;
    }
    warn_of_partitions(call, state);
    const std::int64_t broker = call.number("broker");
    const bool wants_all = call.text("only") != "problems";
    std::vector<Row> rows;
    for (const TopicEntry* const topic : chosen_topics(call, state)) {
        std::int32_t number = 0;
        for (const Partition& partition : topic->second.partitions) {
            if ((wants_all || trouble_rank(partition) < 0) &&
                (broker < 0 ||
                 std::ranges::find(partition.replicas, broker) != partition.replicas.end())) {
                rows.push_back({topic->first, &partition, number, trouble_rank(partition)});
            }
            ++number;
        }
    }
    const auto render = [](const Row& row) {
        const auto& one = row.as<Partition>();
        return object({{"topic", row.name},
                       {"partition", row.partition},
                       {"leader", one.leader},
                       {"replicas", one.replicas},
                       {"isr", one.isr},
                       {"offline", one.offline},
                       {"adding", one.adding},
                       {"removing", one.removing},
                       {"refuses_writes", one.refuses_writes()},
                       {"copied", one.least_copied()},
                       {"start", one.start},
                       {"end", one.end.value},
                       {"size", one.size.value},
                       {"tiered", one.uses_bucket},
                       {"remote_size", one.remote_size},
                       {"has_bucket_problem", one.has_bucket_problem()}});
    };
    call.answer(
        {{"brokers", all_brokers(state)}, {"partitions", call.page(std::move(rows), render)}});
}

void show_topics(Call& call, const ClusterState& state) {
    warn_of_partitions(call, state);
    warn_of_in_sync_min(call, state);
    const bool wants_all = call.text("only") != "problems";
    const std::string_view field = call.sort_field();
    auto lags = lags_by_topic(state);
    std::vector<Row> rows;
    for (const TopicEntry* const topic : chosen_topics(call, state)) {
        const Totals sums = topic->second.totals();
        if (wants_all ||
            sums.offline + sums.under_replicated + sums.moving + sums.bucket_problems > 0) {
            rows.push_back({topic->first, topic, -1,
                            field == "lag" ? static_cast<double>(lags[topic->first].lag.value)
                                           : topic_rank(field, sums)});
        }
    }
    const bool knows_groups = knows_all_readers(state);
    const auto render = [&](const Row& row) {
        const TopicLag& lag = lags[row.name];
        json topic = topic_json(state, row.as<TopicEntry>());
        topic.update(
            object({{"lag", lag.lag.value},
                    {"lag_partial", lag.lag.value >= 0 && (lag.lag.has_gap || !knows_groups)},
                    {"lag_group", lag.group},
                    {"groups", knows_groups ? lag.groups : kUnknown}}));
        return topic;
    };
    call.answer({{"topics", call.page(std::move(rows), render)}});
}

void show_topic(Call& call, const ClusterState& state) {
    const TopicEntry* const topic = find_topic(call, state, call.text("name"));
    if (topic == nullptr) {
        return;
    }
    warn_of_partitions(call, state);
    warn_of_groups(call, state);
    std::vector<Row> rows;
    for (const auto& [id, group] : state.groups) {
        if (group.reads(topic->first)) {
            rows.push_back({id, &group});
        }
    }
    const json groups = call.page(std::move(rows), [&](const Row& row) {
        const GroupLag lag = lag_of(state, row.as<Group>(), topic->first);
        return object({{"id", row.name},
                       {"lag", lag.lag.value},
                       {"lag_partial", lag.lag.is_partial()},
                       {"problem", hindrance_name(lag.worst.hindrance)}});
    });
    call.answer({{"topic", topic_json(state, *topic)},
                 {"bucket_problems", bucket_problems_json(topic->second)},
                 {"groups", groups},
                 {"history", object({{"time", state.history.times_of(topic->second.record_rate)},
                                     {"records_per_second", topic->second.record_rate}})}});
}

}  // namespace millrace::console
