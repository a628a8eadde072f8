#include "cli/kafka/link/link_text.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/kafka/link_terms.h"
#include "lib/rebalance/planner.h"

namespace millrace::cli {
namespace {

using Json = nlohmann::json;
using unicode::visible;

// -1 if either offset is unknown.
std::int64_t records_between(std::int64_t here, std::int64_t source) {
    return here < 0 || source < 0 ? -1 : std::max<std::int64_t>(source - here, 0);
}

std::string shown_settings(const LinkView& link) {
    std::vector<std::string> pairs;
    for (const kafka::LinkSetting& setting : link.settings) {
        const std::string value = setting.value.value_or("(hidden)");
        if (setting.name != kafka::link_setting::kSource) {
            pairs.push_back(visible(fmt::format("{}={}", setting.name,
                                                value.contains("-----BEGIN") ? "(PEM)" : value)));
        }
    }
    return fmt::to_string(fmt::join(pairs, "  "));
}

std::string topic_note(const LinkView::Topic& topic) {
    if (!topic.waiting_for.empty()) {
        return "waits for " + visible(topic.waiting_for);
    }
    if (topic.late_records > 0) {
        return fmt::format("the source has {} beyond the cut-over",
                           counted(topic.late_records, "offset"));
    }
    return "-";
}

std::string topic_table(const LinkView& link) {
    TableRows rows;
    for (const LinkView::Topic& topic : link.topics) {
        const bool is_over = is_cut_over(kafka::link_state_of(topic.state));
        rows.push_back({visible(topic.name), visible(topic.state),
                        figure_text(topic.partition_count),
                        is_over ? "-" : figure_text(topic.lag_records),
                        is_over ? "-" : time_span_text(topic.lag_ms), topic_note(topic)});
    }
    return fitted_table({"TOPIC", "STATE", "PARTITIONS", "LAG", "LAG-TIME", "NOTE"}, rows);
}

std::string partition_table(const LinkView& link) {
    TableRows rows;
    for (const LinkView::Topic& topic : link.topics) {
        const bool is_over = is_cut_over(kafka::link_state_of(topic.state));
        for (const auto& at : topic.partitions) {
            // The controller knows whether the source's end is recent enough to tell the lag.
            const std::int64_t lag =
                topic.lag_records < 0 ? -1 : records_between(at.end_offset, at.source_end_offset);
            rows.push_back({visible(topic.name), std::to_string(at.index),
                            figure_text(at.end_offset), figure_text(at.source_end_offset),
                            time_span_text(at.source_age_ms), is_over ? "-" : figure_text(lag),
                            is_over ? "-" : time_span_text(at.lag_ms),
                            is_over ? figure_text(at.cut_over_offset) : "-"});
        }
    }
    return fitted_table({"TOPIC", "PARTITION", "END", "SOURCE-END", "SOURCE-END-AGE", "LAG",
                         "LAG-TIME", "CUT-OVER"},
                        rows);
}

Json known(std::int64_t number) {
    return number < 0 ? Json() : Json(number);
}

Json partition_json(const LinkView::Topic::Partition& at) {
    Json aborted = Json::array();
    for (const kafka::AbortedByLink& each : at.aborted) {
        aborted.push_back({{"producer_id", each.producer_id}, {"first_offset", each.first_offset}});
    }
    return {{"index", at.index},
            {"is_stopped", at.is_stopped},
            {"problem", at.problem},
            {"end_offset", known(at.end_offset)},
            {"source_end_offset", known(at.source_end_offset)},
            {"source_age_ms", known(at.source_age_ms)},
            {"lag_ms", known(at.lag_ms)},
            {"cut_over_offset", known(at.cut_over_offset)},
            {"cut_over_epoch", known(at.cut_over_epoch)},
            {"aborted", std::move(aborted)}};
}

Json topic_json(const LinkView::Topic& topic) {
    return {{"name", topic.name},
            {"state", topic.state},
            {"partition_count", topic.partition_count},
            {"lag_records", known(topic.lag_records)},
            {"lag_ms", known(topic.lag_ms)},
            {"waiting_for", topic.waiting_for},
            {"late_records", known(topic.late_records)},
            {"aborted_count", topic.aborted_count},
            {"partitions", to_vector<Json>(topic.partitions, partition_json)}};
}

Json link_json(const LinkView& link) {
    Json settings = Json::object();
    for (const kafka::LinkSetting& setting : link.settings) {
        settings[setting.name] = setting.value ? Json(*setting.value) : Json();
    }
    Json problems = Json::array();
    for (const auto& problem : link.problems) {
        problems.push_back({{"kind", problem.kind}, {"message", problem.message}});
    }
    return {{"name", link.name},
            {"state", link.state},
            {"source_cluster_id", link.source_cluster_id},
            {"settings", std::move(settings)},
            {"lag_records", known(link.lag_records)},
            {"lag_ms", known(link.lag_ms)},
            {"bytes_per_second", known(link.bytes_per_second)},
            {"time_left_ms", known(link.time_left_ms)},
            {"detached_topics", link.detached_topics},
            {"problems", std::move(problems)},
            {"topics", to_vector<Json>(link.topics, topic_json)}};
}

}  // namespace

std::string lag_text(const LinkView& link) {
    const std::string rate =
        link.bytes_per_second < 0 ? "unknown" : rebalance::bytes_text(link.bytes_per_second) + "/s";
    if (link.lag_records < 0) {
        return fmt::format("lag unknown, rate {}, time left unknown", rate);
    }
    if (link.lag_records == 0) {
        return fmt::format("lag 0 records, rate {}", rate);
    }
    return fmt::format("lag {} ({}), rate {}, time left {}", counted(link.lag_records, "record"),
                       link.lag_ms < 0 ? "age unknown" : time_span_text(link.lag_ms), rate,
                       time_span_text(link.time_left_ms));
}

std::string problems_text(const LinkView& link) {
    std::string out;
    for (const auto& problem : link.problems) {
        out += fmt::format("Problem ({}): {}\n", visible(problem.kind), visible(problem.message));
    }
    for (const LinkView::Topic& topic : link.topics) {
        for (const auto& at : topic.partitions) {
            if (at.is_stopped || !at.problem.empty()) {
                out += fmt::format("{} ({}-{}): {}\n", at.is_stopped ? "Stopped" : "Problem",
                                   visible(topic.name), at.index, visible(at.problem));
            }
        }
    }
    return out;
}

std::string link_status_text(const LinkView& link, bool with_partitions) {
    std::string out = fmt::format("Link {}: {}\n  Source    {} (cluster {})\n  Settings  {}\n",
                                  visible(link.name), visible(link.state),
                                  visible(setting_of(link, kafka::link_setting::kSource)),
                                  visible(link.source_cluster_id), shown_settings(link));
    if (!is_cut_over(kafka::link_state_of(link.state))) {
        out += fmt::format("  Progress  {}\n", lag_text(link));
    }
    if (!link.detached_topics.empty()) {
        out += fmt::format("  Detached  {}\n", some_names(link.detached_topics));
    }
    out += link.topics.empty() ? "\nThe link has no topics.\n" : topic_table(link);
    out += with_partitions ? partition_table(link) : "";
    const std::string problems = problems_text(link);
    return problems.empty() ? out : out + "\n" + problems;
}

std::string links_json(std::span<const LinkView> links) {
    const Json all{{"links", to_vector<Json>(links, link_json)}};
    return all.dump(2, ' ', true, Json::error_handler_t::replace) + "\n";
}

std::string findings_text(const LinkView& link) {
    std::string out;
    for (const auto& finding : link.findings) {
        out += finding.kind == "copied"
                   ? fmt::format("Copied: {}\n", visible(finding.message))
                   : fmt::format("{} ({}): {}\n", finding.is_blocking ? "BLOCKING" : "WARNING",
                                 visible(finding.kind), visible(finding.message));
    }
    return out;
}

std::string failover_text(const LinkView& link, std::span<const std::string> topics) {
    const auto concerned = to_set<std::string>(topics);
    TableRows behind;
    TableRows aborted;
    std::int64_t aborted_count = 0;
    for (const LinkView::Topic& topic : link.topics) {
        if (!concerned.contains(topic.name)) {
            continue;
        }
        aborted_count += topic.aborted_count;
        for (const auto& at : topic.partitions) {
            behind.push_back(
                {visible(topic.name), std::to_string(at.index), figure_text(at.cut_over_offset),
                 figure_text(at.source_end_offset),
                 figure_text(records_between(at.cut_over_offset, at.source_end_offset)),
                 time_span_text(at.source_age_ms)});
            for (const kafka::AbortedByLink& each : at.aborted) {
                aborted.push_back({visible(topic.name), std::to_string(at.index),
                                   std::to_string(each.producer_id),
                                   figure_text(each.first_offset)});
            }
        }
    }
    std::string out = fitted_table(
        {"TOPIC", "PARTITION", "CUT-OVER", "SOURCE-END", "BEHIND", "SOURCE-END-AGE"}, behind);
    out += "\nSOURCE-END is the last end offset that was seen. The source may have more records.\n";
    if (aborted_count == 0 && aborted.empty()) {
        return out + "No transaction was aborted.\n";
    }
    out += fmt::format(
        "Aborted {}. A transaction may be aborted in one partition and committed in another.\n{}",
        counted(std::max(aborted_count, std::ssize(aborted)), "open transaction"),
        fitted_table({"TOPIC", "PARTITION", "PRODUCER-ID", "FIRST-OFFSET"}, aborted));
    if (aborted_count > std::ssize(aborted)) {
        out += fmt::format("{} more are not listed.\n", aborted_count - std::ssize(aborted));
    }
    return out;
}

}  // namespace millrace::cli
