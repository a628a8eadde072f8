#include "console/views.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <nlohmann/json.hpp>

#include "console/kafka_link.h"

namespace millrace::console {
namespace {

using nlohmann::json;
using BrokerEntry = std::pair<const std::int32_t, Broker>;
using TopicEntry = std::pair<const std::string, Topic>;
using GroupEntry = std::pair<const std::string, Group>;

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
    double bytes = broker.directories.empty() ? kUnknown : 0;
    for (const LogDirectory& directory : broker.directories) {
        bytes += static_cast<double>(directory.bytes);
    }
    return object({{"id", id},
                   {"host", broker.host},
                   {"port", broker.port},
                   {"rack", broker.rack},
                   {"live", broker.is_live},
                   {"controller", id == state.shown_controller()},
                   {"leaders", broker.leaders},
                   {"replicas", broker.replicas},
                   {"out_of_sync", broker.out_of_sync},
                   {"bytes", bytes}});
}

json all_brokers(const ClusterState& state) {
    json list = json::array();
    for (const BrokerEntry& entry : state.brokers) {
        list.push_back(broker_json(state, entry));
    }
    return list;
}

json topic_json(const TopicEntry& entry) {
    const auto& [name, topic] = entry;
    const Totals sums = topic.totals();
    const Partition& first = topic.partitions.front();
    return object({{"name", name},
                   {"internal", topic.is_internal},
                   {"partitions", sums.partitions},
                   {"replication", std::ssize(first.replicas) - std::ssize(first.adding)},
                   {"under_replicated", sums.under_replicated},
                   {"offline", sums.offline},
                   {"moving", sums.moving},
                   {"records", sums.records},
                   {"bytes", sums.bytes},
                   {"rate", sums.record_rate}});
}

std::int64_t members_of(const Group& group) {
    return group.is_described ? std::ssize(group.members) : kUnknown;
}

json group_json(const ClusterState& state, const GroupEntry& entry) {
    const auto& [id, group] = entry;
    return object({{"id", id},
                   {"type", group.type},
                   {"protocol", group.protocol},
                   {"state", group.state},
                   {"coordinator", group.coordinator},
                   {"members", members_of(group)},
                   {"lag", state.lag_of(group)}});
}

json history_of(const ClusterState& state, const char* name, const Series& series) {
    const Series time(state.history.time.end() - std::ssize(series), state.history.time.end());
    return object({{"time", time}, {name, series}});
}

// These two fail the call if they return null. Brokers leave out what a login may not describe.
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

const GroupEntry* find_group(Call& call, const ClusterState& state, const std::string& id) {
    const auto found = state.groups.find(id);
    if (found == state.groups.end()) {
        call.fail(
            Trouble::not_found,
            fmt::format("There is no group {}, or the console's login may not describe it.", id));
        return nullptr;
    }
    warn_of(call, state, &Broker::groups_trouble, "Groups");
    call.warn(found->second.members_trouble.message);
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
    return field == "rate" ? sums.record_rate
                           : static_cast<double>(field == "partitions" ? sums.partitions
                                                 : field == "records"  ? sums.records
                                                 : field == "bytes"    ? sums.bytes
                                                                       : 0);
}

// A number that orders short texts by their first letters.
double alphabetic_rank(std::string_view text) {
    double rank = 0;
    for (std::size_t i = 0; i < 6; ++i) {
        rank = rank * 256 + (i < text.size() ? static_cast<unsigned char>(text[i]) : 0);
    }
    return rank;
}

}  // namespace

void show_overview(Call& call, const ClusterState& state, const std::vector<Problem>& problems) {
    warn_of_partitions(call, state);
    json list = json::array();
    const char* health = problems.empty() ? "ok" : "warning";
    for (const Problem& problem : problems) {
        const char* const severity = problem.is_critical ? "critical" : "warning";
        health = problem.is_critical ? severity : health;
        list.push_back(
            object({{"severity", severity}, {"message", problem.message}, {"view", problem.view}}));
    }
    const Totals sums = state.totals();
    const History& history = state.history;
    const auto live = std::ranges::count_if(
        state.brokers, [](const BrokerEntry& entry) { return entry.second.is_live; });
    call.answer({{"cluster_id", state.cluster_id},
                 {"controller", state.shown_controller()},
                 {"sampled_at", history.time.empty() ? kUnknown : history.time.back()},
                 {"health", health},
                 {"problems", list},
                 {"counts", object({{"brokers", live},
                                    {"topics", state.topics.size()},
                                    {"partitions", sums.partitions},
                                    {"under_replicated", sums.under_replicated},
                                    {"offline", sums.offline},
                                    {"moving", sums.moving},
                                    {"bytes", sums.bytes}})},
                 {"brokers", all_brokers(state)},
                 {"history", object({{"time", history.time},
                                     {"records_per_second", history.record_rate},
                                     {"bytes_per_second", history.byte_rate},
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
        directories.push_back(
            object({{"path", one.path},
                    {"error", one.trouble ? std::optional(one.trouble.message) : std::nullopt},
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
            if ((wants_all || partition.has_problem()) &&
                (broker < 0 ||
                 std::ranges::find(partition.replicas, broker) != partition.replicas.end())) {
                rows.push_back({topic->first, &partition, number});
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
                       {"start", one.start},
                       {"end", one.end.value},
                       {"size", one.size.value}});
    };
    call.answer(
        {{"brokers", all_brokers(state)}, {"partitions", call.page(std::move(rows), render)}});
}

void show_topics(Call& call, const ClusterState& state) {
    warn_of_partitions(call, state);
    const bool wants_all = call.text("only") != "problems";
    const std::string_view field = call.sort_field();
    std::vector<Row> rows;
    for (const TopicEntry* const topic : chosen_topics(call, state)) {
        const Totals sums = topic->second.totals();
        if (wants_all || sums.offline + sums.under_replicated + sums.moving > 0) {
            rows.push_back({topic->first, topic, -1, topic_rank(field, sums)});
        }
    }
    call.answer({{"topics", call.page(std::move(rows), [](const Row& row) {
                      return topic_json(row.as<TopicEntry>());
                  })}});
}

void show_topic(Call& call, const ClusterState& state) {
    const TopicEntry* const topic = find_topic(call, state, call.text("name"));
    if (topic == nullptr) {
        return;
    }
    warn_of_partitions(call, state);
    std::vector<Row> rows;
    for (const auto& [id, group] : state.groups) {
        const auto first = group.positions.lower_bound({topic->first, kafka::PartitionId(0)});
        if (first != group.positions.end() && first->first.topic == topic->first) {
            rows.push_back({id, &group});
        }
    }
    const json groups = call.page(std::move(rows), [&](const Row& row) {
        return object({{"id", row.name}, {"lag", state.lag_of(row.as<Group>(), topic->first)}});
    });
    call.answer({{"topic", topic_json(*topic)},
                 {"groups", groups},
                 {"history", history_of(state, "records_per_second", topic->second.record_rate)}});
}

void show_groups(Call& call, const ClusterState& state) {
    warn_of(call, state, &Broker::groups_trouble, "Groups");
    const std::string_view field = call.sort_field();
    std::vector<Row> rows;
    for (const GroupEntry& entry : state.groups) {
        const Group& group = entry.second;
        const std::int64_t count = field == "lag"       ? state.lag_of(group)
                                   : field == "members" ? members_of(group)
                                                        : 0;
        rows.push_back(
            {entry.first, &entry, -1,
             field == "state" ? alphabetic_rank(group.state) : static_cast<double>(count)});
    }
    call.answer({{"groups", call.page(std::move(rows), [&](const Row& row) {
                      return group_json(state, row.as<GroupEntry>());
                  })}});
}

void show_group(Call& call, const ClusterState& state) {
    const GroupEntry* const entry = find_group(call, state, call.text("id"));
    if (entry == nullptr) {
        return;
    }
    const Group& group = entry->second;
    call.warn(group.offsets_trouble.message);
    // A partition that is assigned is listed even if it has no committed offset.
    std::map<kafka::TopicPartition, Position> positions = group.positions;
    std::map<kafka::TopicPartition, std::string> owners;
    for (const Member& member : group.members) {
        for (const auto& [topic, partitions] : member.assignment) {
            for (const std::int32_t number : partitions) {
                const kafka::TopicPartition partition{topic, kafka::PartitionId(number)};
                positions[partition];
                owners[partition] = member.id;
            }
        }
    }
    using PositionEntry = std::pair<const kafka::TopicPartition, Position>;
    const bool by_lag = call.sort_field() == "lag";
    std::vector<Row> rows;
    rows.reserve(positions.size());
    for (const PositionEntry& one : positions) {
        rows.push_back({one.first.topic, &one, one.first.partition.value(),
                        by_lag ? static_cast<double>(state.lag_of(one.first, one.second)) : 0});
    }
    const auto render = [&](const Row& row) {
        const auto& [partition, position] = row.as<PositionEntry>();
        const auto owner = owners.find(partition);
        return object(
            {{"topic", partition.topic},
             {"partition", partition.partition.value()},
             {"committed", position.committed},
             {"end", state.end_of(partition)},
             {"lag", state.lag_of(partition, position)},
             {"member", owner == owners.end() ? std::nullopt : std::optional(owner->second)}});
    };
    call.answer({{"group", group_json(state, *entry)},
                 {"assignor", group.assignor},
                 {"history", history_of(state, "lag", group.lag)},
                 {"offsets", call.page(std::move(rows), render)}});
}

void show_members(Call& call, const ClusterState& state) {
    const GroupEntry* const entry = find_group(call, state, call.text("group"));
    if (entry == nullptr) {
        return;
    }
    // Brokers list members in no particular order, and pages need a stable one.
    std::map<std::string, const Member*> members;
    for (const Member& one : entry->second.members) {
        members[fmt::format("{} {} {} {}", one.id, one.instance.value_or(""), one.client,
                            one.host)] = &one;
    }
    std::vector<Row> rows;
    rows.reserve(members.size());
    for (const auto& [words, member] : members) {
        rows.push_back({words, member});
    }
    const auto render = [](const Row& row) {
        const auto& member = row.as<Member>();
        json assignment = json::array();
        for (const auto& [topic, partitions] : member.assignment) {
            assignment.push_back(object({{"topic", topic}, {"partitions", partitions}}));
        }
        return object({{"id", member.id},
                       {"instance", member.instance},
                       {"client", member.client},
                       {"host", member.host},
                       {"assignment", assignment}});
    };
    call.answer({{"members", call.page(std::move(rows), render)}});
}

}  // namespace millrace::console
