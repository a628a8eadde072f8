#include "cli/status/findings.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cli/kafka/admin/report_text.h"
#include "console/link_views.h"
#include "console/views.h"
#include "console/wording.h"
#include "lib/base/ip_address.h"
#include "lib/base/json.h"
#include "lib/base/json_path.h"
#include "lib/base/unicode.h"

namespace millrace::cli {
namespace {

using console::ClusterState;
using nlohmann::json;

constexpr std::size_t kBrokerRowsMax = 12;
constexpr std::size_t kProblemsShownMax = 12;

json view_of(StateView view, const ClusterState& state, console::Call::Query query = {}) {
    json answer;
    console::Call call(std::move(query),
                       [&](const std::string& body) { answer = json_or_null(body); });
    view(call, state);
    return answer;
}

// The word in JSON, and the word for people.
std::pair<const char*, const char*> health_of(const Findings& found) {
    if (std::ranges::any_of(found.problems, &console::Problem::is_critical)) {
        return {"critical", "Critical"};
    }
    if (!found.problems.empty()) {
        return {"warning", "Degraded"};
    }
    return found.is_healthy() ? std::pair("ok", "Healthy") : std::pair("unknown", "Unknown");
}

// Names and causes come from the cluster, so their control characters are escaped.
std::string labeled(std::string_view label, std::string_view text) {
    return text.empty() ? "" : fmt::format("{:<12}{}\n", label, unicode::visible(text));
}

std::string free_space_of(const console::Broker& broker) {
    std::vector<std::string> disks;
    disks.reserve(broker.directories.size());
    for (const console::LogDirectory& one : broker.directories) {
        disks.push_back(one.is_offline ? "offline"
                        : disk_use(one) == console::DiskUse::unknown
                            ? "unknown"
                            : console::size_text(one.usable_bytes) + " of " +
                                  console::size_text(one.total_bytes));
    }
    return disks.empty() ? "unknown" : some_names(disks);
}

std::string broker_table(const ClusterState& state) {
    TableRows rows;
    for (const auto& [id, broker] : state.brokers) {
        const char* const condition = !broker.is_live                            ? "down"
                                      : broker.is_slow || broker.offsets_trouble ? "no answer"
                                      : id == state.shown_controller()           ? "controller"
                                                                                 : "up";
        rows.push_back({std::to_string(id),
                        broker.host.empty()
                            ? "-"
                            : unicode::visible(host_and_port(
                                  broker.host, static_cast<std::uint16_t>(broker.port))),
                        condition, std::to_string(broker.leaders), std::to_string(broker.replicas),
                        free_space_of(broker)});
    }
    if (rows.size() > kBrokerRowsMax) {
        rows.resize(kBrokerRowsMax);
        rows.push_back({"...", "", "", "", "", "(--json lists all brokers)"});
    }
    return fitted_table({"BROKER", "ADDRESS", "STATE", "LEADERS", "REPLICAS", "DISK FREE"}, rows);
}

std::string figures_text(const ClusterState& state) {
    const json overview = overview_of(state);
    const console::Totals sums = state.totals();
    std::string groups =
        fmt::format("{}{}", flag_at(overview, {"groups", "total_partial"}) ? "at least " : "",
                    state.groups.size());
    for (const json& group : value_at(overview, {"groups", "behind"})) {
        groups += fmt::format("; {}: lag {}{}", console::shown_name(view_at(group, {"id"})),
                              flag_at(group, {"lag_partial"}) ? "at least " : "",
                              figure_text(number_at(group, {"lag"}, -1)));
    }
    std::vector<std::string> links;
    for (const console::ClusterLink& link : state.links.all()) {
        links.push_back(
            fmt::format("{} ({}, lag {})", link.name, link.state, figure_text(link.lag_records)));
    }
    const auto absence = [](const auto& part) {
        return part.is_read() && !part.trouble() ? "none" : "unknown";
    };
    return labeled("Brokers", fmt::format("{} of {} in the cluster {}",
                                          number_at(overview, {"counts", "brokers"}),
                                          state.brokers.size(), state.cluster_id.value_or(""))) +
           labeled("Partitions",
                   fmt::format("{} in {}: {} offline, {} under-replicated, {} moving",
                               sums.partitions, counted(std::ssize(state.topics), "topic"),
                               sums.offline, sums.under_replicated,
                               figure_text(state.knows_moves ? sums.moving : -1))) +
           labeled("Groups", groups) +
           labeled("Links", links.empty() ? absence(state.links) : some_names(links)) +
           labeled("Backup",
                   state.backup.described().is_enabled
                       ? "age of the last whole cut: " + time_span_text(state.backup.age_ms())
                       : absence(state.backup));
}

}  // namespace

json overview_of(const ClusterState& state) {
    return view_of(
        [](console::Call& call, const ClusterState& all) { show_overview(call, all, {}); }, state);
}

std::string Findings::text(const ClusterState& state) const {
    std::string remarks;
    const std::size_t shown = std::min(problems.size(), kProblemsShownMax);
    for (const console::Problem& problem : std::span(problems).first(shown)) {
        remarks += labeled(problem.is_critical ? "Critical" : "Warning", problem.message) +
                   labeled("  Cause", problem.cause) + labeled("  Next", problem.next);
    }
    if (shown < problems.size()) {
        remarks += labeled("...", fmt::format("--json lists all {} problems.", problems.size()));
    }
    for (const std::string& sentence : unknown) {
        remarks += labeled("Unknown", sentence);
    }
    for (const std::string& sentence : notes) {
        remarks += labeled("Note", sentence);
    }
    return fmt::format(
        "{}: {}\n{}{}{}", health_of(*this).second, cluster,
        state.brokers.empty() ? "" : broker_table(state) + "\n" + figures_text(state),
        remarks.empty() ? "" : "\n", remarks);
}

json Findings::document(const ClusterState& state) const {
    json all = json::object();
    if (!state.brokers.empty()) {
        all = overview_of(state);
        all.erase("history");
        all.erase("warnings");
        all["links"] =
            value_at(view_of(console::show_links, state, {{"limit", "500"}}), {"links", "items"});
        for (json& broker : all["brokers"]) {
            broker["log_dirs"] =
                view_of(console::show_broker, state, {{"id", broker["id"].dump()}})["log_dirs"];
        }
    }
    json list = json::array();
    for (const console::Problem& problem : problems) {
        list.push_back(console::object({{"severity", problem.is_critical ? "critical" : "warning"},
                                        {"message", problem.message},
                                        {"subject", problem.subject},
                                        {"cause", problem.cause},
                                        {"next", problem.next}}));
    }
    all.update(console::object({{"cluster", cluster},
                                {"health", health_of(*this).first},
                                {"healthy", is_healthy()},
                                {"problems", list},
                                {"unknown", json(unknown)},
                                {"notes", json(notes)}}));
    return all;
}

}  // namespace millrace::cli
