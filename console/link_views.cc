#include "console/link_views.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <nlohmann/json.hpp>

#include "console/wording.h"
#include "lib/kafka/link_terms.h"

namespace millrace::console {
namespace {

using nlohmann::json;

// Only settings that are asked for by name reach the page, and none of them is a secret.
std::optional<std::string> link_setting(const ClusterLink& link, std::string_view name) {
    const auto found = std::ranges::find(link.settings, name, &kafka::LinkSetting::name);
    return found == link.settings.end() ? std::nullopt : found->value;
}

json link_json(const ClusterLink& link) {
    json problems = json::array();
    for (const auto& problem : link.problems) {
        problems.push_back(object({{"kind", problem.kind}, {"message", problem.message}}));
    }
    return object({{"name", link.name},
                   {"state", link.state},
                   {"cut_over", is_cut_over(kafka::link_state_of(link.state))},
                   {"source", link_setting(link, kafka::link_setting::kSource)},
                   {"source_cluster_id", link.source_cluster_id},
                   {"topic_pattern", link_setting(link, kafka::link_setting::kTopics)},
                   {"group_pattern", link_setting(link, kafka::link_setting::kGroups)},
                   {"rate_limit", link_setting(link, kafka::link_setting::kRate)},
                   {"topics", link.topics.size()},
                   {"stopped", stopped_partitions(link)},
                   {"lag_records", link.lag_records},
                   {"lag_ms", link.lag_ms},
                   {"time_left_ms", link.time_left_ms},
                   {"bytes_per_second", link.bytes_per_second},
                   {"problems", problems}});
}

json link_topic_json(const Row& row) {
    const auto& topic = row.as<ClusterLink::Topic>();
    return object({{"name", topic.name},
                   {"state", topic.state},
                   {"cut_over", is_cut_over(kafka::link_state_of(topic.state))},
                   {"partitions", topic.partition_count},
                   {"stopped", stopped_partitions(topic)},
                   {"lag_records", topic.lag_records},
                   {"lag_ms", topic.lag_ms},
                   {"waiting_for", topic.waiting_for},
                   {"late_records", topic.late_records},
                   {"aborted", topic.aborted_count}});
}

// An unknown lag sorts as the highest, because it may be.
double link_topic_rank(std::string_view field, const ClusterLink::Topic& topic) {
    if (is_cut_over(kafka::link_state_of(topic.state)) ||
        (field != "lag_records" && field != "lag_ms")) {
        return 0;
    }
    const std::int64_t lag = field == "lag_ms" ? topic.lag_ms : topic.lag_records;
    return lag < 0 ? std::numeric_limits<double>::max() : static_cast<double>(lag);
}

// Fails the call unless the state says which links there are.
bool knows_links(Call& call, const ClusterState& state) {
    if (!state.links.is_read()) {
        call.fail(Trouble::busy, "The controller has not described the links yet.");
        return false;
    }
    if (state.links.trouble() && state.links.all().empty()) {
        call.fail(state.links.trouble());
        return false;
    }
    warn_of_links(call, state);
    return true;
}

// Fails the call if it returns null.
const ClusterLink* find_link(Call& call, const ClusterState& state) {
    if (!knows_links(call, state)) {
        return nullptr;
    }
    const auto found = std::ranges::find(state.links.all(), call.text("name"), &ClusterLink::name);
    if (found == state.links.all().end()) {
        call.fail(Trouble::not_found,
                  fmt::format("There is no link {}.", shown_name(call.text("name"))));
        return nullptr;
    }
    return &*found;
}

}  // namespace

void warn_of_links(Call& call, const ClusterState& state) {
    if (state.links.trouble() && !state.links.all().empty()) {
        call.warn("The lag of links is unknown, and their state may be out of date. " +
                  state.links.trouble().message);
    }
}

void show_links(Call& call, const ClusterState& state) {
    if (!knows_links(call, state)) {
        return;
    }
    std::vector<Row> rows;
    for (const ClusterLink& link : state.links.all()) {
        rows.push_back({link.name, &link});
    }
    call.answer({{"links", call.page(std::move(rows), [](const Row& row) {
                      return link_json(row.as<ClusterLink>());
                  })}});
}

void show_link(Call& call, const ClusterState& state) {
    const ClusterLink* const link = find_link(call, state);
    if (link == nullptr) {
        return;
    }
    std::vector<Row> rows;
    rows.reserve(link->topics.size());
    for (const ClusterLink::Topic& topic : link->topics) {
        rows.push_back({topic.name, &topic, -1, link_topic_rank(call.sort_field(), topic)});
    }
    call.answer(
        {{"link", link_json(*link)}, {"topics", call.page(std::move(rows), link_topic_json)}});
}

void show_link_partitions(Call& call, const ClusterState& state) {
    using Described = ClusterLink::Topic::Partition;
    const ClusterLink* const link = find_link(call, state);
    if (link == nullptr) {
        return;
    }
    std::vector<Row> rows;
    for (const ClusterLink::Topic& topic : link->topics) {
        for (const Described& one : topic.partitions) {
            if (one.is_stopped || !one.problem.empty()) {
                rows.push_back({topic.name, &one, one.index, one.is_stopped ? -1.0 : 0.0});
            }
        }
    }
    const std::size_t unfiltered = rows.size();
    const json page = call.page(std::move(rows), [](const Row& row) {
        const auto& one = row.as<Described>();
        return object({{"topic", row.name},
                       {"partition", one.index},
                       {"stopped", one.is_stopped},
                       {"problem", one.problem},
                       {"end", one.end_offset}});
    });
    call.answer({{"partitions", page}, {"with_problem", unfiltered}});
}

}  // namespace millrace::console
