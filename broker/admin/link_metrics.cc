#include "broker/admin/link_metrics.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "lib/kafka/link_terms.h"

namespace millrace::broker::server {
namespace {

using DescribedLink = kafka::DescribeLinksResponse::Link;

// Each has a series at 0, so that a dashboard can tell "no problem" from "no data".
constexpr auto kLinkProblemKinds =
    std::to_array<std::string_view>({"source", "topics", "schemas", "settings", "groups", "acls",
                                     "quotas", "differences", "brokers"});

// What a link and each of its topics both have.
struct CopyFigures {
    std::string labels;
    std::string_view state;
    std::int64_t lag_records = -1;
    std::int64_t lag_ms = -1;
    std::int64_t stopped = 0;
    std::int64_t late_records = -1;

    // After a cut-over nothing is copied, so there is no lag that could be unknown.
    bool is_copying() const { return !is_cut_over(kafka::link_state_of(state)); }
};

void write_copy_figures(const std::string& prefix, std::string_view subject,
                        const std::vector<CopyFigures>& copies, runtime::MetricText& out) {
    out.family(prefix + "state", fmt::format("Always 1; the label is the state of {}.", subject));
    for (const CopyFigures& copy : copies) {
        out.sample(copy.labels + "," + runtime::label("state", copy.state), 1);
    }
    out.family(prefix + "lag_records",
               fmt::format("Records that {} has yet to copy; only while known.", subject));
    for (const CopyFigures& copy : copies) {
        if (copy.is_copying() && copy.lag_records >= 0) {
            out.sample(copy.labels, copy.lag_records);
        }
    }
    out.family(prefix + "lag_seconds",
               fmt::format("Time since {} last had all records; only while known.", subject));
    for (const CopyFigures& copy : copies) {
        if (copy.is_copying() && copy.lag_ms >= 0) {
            out.sample(copy.labels, static_cast<double>(copy.lag_ms) / 1000);
        }
    }
    out.family(prefix + "lag_unknown", fmt::format("1 while the lag of {} is unknown.", subject));
    for (const CopyFigures& copy : copies) {
        out.sample(copy.labels, copy.is_copying() && (copy.lag_records < 0 || copy.lag_ms < 0));
    }
    out.family(prefix + "stopped_partitions",
               fmt::format("Partitions of {} that have stopped and wait for a command.", subject));
    for (const CopyFigures& copy : copies) {
        out.sample(copy.labels, copy.stopped);
    }
}

void write_link_problems(const std::vector<DescribedLink>& links, runtime::MetricText& out) {
    out.family("millrace_broker_link_problems", "Problems of a link, by the kind of copying.");
    for (const DescribedLink& link : links) {
        for (const std::string_view kind : kLinkProblemKinds) {
            out.sample(runtime::label("link", link.name) + "," + runtime::label("kind", kind),
                       std::ranges::count(link.problems, kind, &DescribedLink::Problem::kind));
        }
    }
}

}  // namespace

void write_link_metrics(const std::vector<DescribedLink>& links, runtime::MetricText& out) {
    if (links.empty()) {
        return;
    }
    std::vector<CopyFigures> of_links;
    std::vector<CopyFigures> of_topics;
    for (const DescribedLink& link : links) {
        CopyFigures whole{runtime::label("link", link.name), link.state, link.lag_records,
                          link.lag_ms};
        for (const auto& topic : link.topics) {
            const std::int64_t stopped = std::ranges::count_if(
                topic.partitions, [](const auto& partition) { return partition.is_stopped; });
            whole.stopped += stopped;
            of_topics.push_back({whole.labels + "," + runtime::label("topic", topic.name),
                                 topic.state, topic.lag_records, topic.lag_ms, stopped,
                                 topic.late_records});
        }
        of_links.push_back(std::move(whole));
    }
    write_copy_figures("millrace_broker_link_", "a link", of_links, out);
    write_copy_figures("millrace_broker_link_topic_", "a mirror topic", of_topics, out);
    out.family("millrace_broker_link_topic_late_records",
               "Offsets that the source has beyond the cut-over of a topic; only while known.");
    for (const CopyFigures& topic : of_topics) {
        if (topic.late_records >= 0) {
            out.sample(topic.labels + "," + runtime::label("state", topic.state),
                       topic.late_records);
        }
    }
    out.family("millrace_broker_link_bytes_per_second", "The rate at which a link copies.");
    for (const DescribedLink& link : links) {
        out.sample(runtime::label("link", link.name), link.bytes_per_second);
    }
    write_link_problems(links, out);
}

}  // namespace millrace::broker::server
