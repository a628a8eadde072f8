#include "broker/link/copy/mirror_reports.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/api/call/links.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::link {
namespace {

using ReportedLink = kafka::ReportMirrorsResponse::Link;

constexpr Duration kReportTimeout = 10s;
constexpr Duration kReportPatience = 1s;
constexpr Duration kReportAgeMax = 15s;

}  // namespace

MirrorReports::MirrorReports(api::Services& services, const api::Peers& peers)
    : x_services(services), x_clients(api::with_timeouts(peers, kReportTimeout), "link-reports") {}

jobs::Future<> MirrorReports::poll() {
    const controller::MetadataCache& metadata = x_services.metadata;
    std::erase_if(x_brokers, [&](const auto& entry) {
        return !entry.second.is_asked && !metadata.is_alive(entry.first);
    });
    x_partition_count = 0;
    std::erase_if(x_topics, [&](const auto& entry) {
        x_partition_count += entry.second.partitions.size();
        return metadata.topic(entry.first) == nullptr;
    });
    runtime::CountDown answers;
    for (const auto& [id, known] : metadata.all_brokers()) {
        kafka::Client* client = id == x_services.broker_id ? nullptr : x_clients.find(id);
        if (id == x_services.broker_id) {
            take(id, x_services.links->report());
        } else if (client != nullptr && !std::exchange(x_brokers[id].is_asked, true)) {
            client->send<kafka::ReportMirrorsRequest>(
                {},
                [this, id, done = answers.add()](Result<kafka::ReportMirrorsResponse> response) {
                    take(id, std::move(response));
                    done();
                });
        }
    }
    return jobs::Future<>([&](const auto& done) {
        x_services.loop.run_after(kReportPatience, [done] { done({}); });
        std::move(answers).wait([this, done] { x_services.loop.post([done] { done({}); }); });
    });
}

void MirrorReports::take(std::int32_t broker_id, Result<kafka::ReportMirrorsResponse> response) {
    Broker& broker = x_brokers[broker_id];
    broker.is_asked = false;
    broker.problem = !response ? response.error().message
                     : response->error_code != 0
                         ? std::string(name_of(kafka::error_from_wire(response->error_code)))
                         : "";
    if (!broker.problem.empty()) {
        return;
    }
    for (const auto& link : response->links) {
        if (const auto* before = find_by(broker.links, link.name, &ReportedLink::name)) {
            x_copied_bytes[link.name] +=
                std::max<std::int64_t>(link.copied_bytes - before->copied_bytes, 0);
        }
    }
    broker.links = std::move(response->links);
    for (auto& topic : response->topics) {
        take_topic(broker_id, topic);
    }
}

void MirrorReports::take_topic(std::int32_t broker_id,
                               kafka::ReportMirrorsResponse::Topic& reported) {
    const controller::CachedTopic* known = x_services.metadata.topic(reported.name);
    if (known == nullptr || known->id != reported.topic_id) {
        return;
    }
    Topic& topic = x_topics[reported.name];
    if (topic.id != known->id) {
        topic = {.id = known->id};
    }
    topic.revisions[broker_id] = reported.revision;
    const Instant now = x_services.loop.now();
    for (PartitionReport& report : reported.partitions) {
        Partition& partition = topic.partitions[report.index];
        if (report.leader_epoch < partition.report.leader_epoch) {
            continue;
        }
        if (partition.source_end >= 0 && report.source_end_offset > partition.source_end) {
            partition.written_until = now + 60s;
        }
        if (report.source_end_offset >= 0) {
            partition.source_end = report.source_end_offset;
            partition.source_at = now - std::chrono::milliseconds(report.source_age_ms);
            partition.complete_at = now - std::chrono::milliseconds(report.lag_ms);
        }
        partition.report = std::move(report);
        partition.revision = reported.revision;
        partition.reported_at = now;
    }
}

TopicFacts MirrorReports::facts_of(const std::string& topic,
                                   const mirror::MirrorRecord& record) const {
    static const Topic kUnreported;
    const controller::CachedTopic& known = *x_services.metadata.topic(topic);
    const auto found = x_topics.find(topic);
    const Topic& reports =
        found == x_topics.end() || found->second.id != known.id ? kUnreported : found->second;
    const auto& own = x_services.cluster.config_of(controller::paths::topic_entity(topic));
    const Instant now = x_services.loop.now();
    TopicFacts facts{
        .lowest_epoch = INT32_MAX,
        .now_millis = x_services.loop.wall_now().millis,
        .delete_retention_ms = x_services.config.values().topics.log.delete_retention_ms};
    if (const auto* retention = find_value(own, "delete.retention.ms")) {
        facts.delete_retention_ms = java::parse_int64(*retention).value_or(0);
    }
    facts.is_compacted = value_or(own, "cleanup.policy", "").contains("compact");
    facts.has_old_broker = std::ranges::any_of(x_brokers, [](const auto& broker) {
        return !broker.second.links.empty() && !broker.second.links.front().name.empty();
    });
    facts.partitions.reserve(known.partitions.size());
    for (const auto& [index, state] : known.partitions) {
        facts.highest_epoch = std::max(facts.highest_epoch, state.leader_epoch);
        facts.lowest_epoch = std::min(facts.lowest_epoch, state.leader_epoch);
        PartitionFacts& one = facts.partitions.emplace_back(index);
        one.has_leader = state.leader >= 0;
        if (!reports.partitions.contains(index)) {
            continue;
        }
        const Partition& partition = reports.partitions.at(index);
        facts.highest_epoch = std::max(facts.highest_epoch, partition.report.leader_epoch);
        if (partition.revision == record.revision && state.leader >= 0 &&
            partition.report.leader_epoch >= state.leader_epoch &&
            now - partition.reported_at < kReportAgeMax) {
            one.report = &partition.report;
        }
        one.is_written = now < partition.written_until;
        one.high_watermark = partition.report.high_watermark;
        if (partition.source_end >= 0) {
            one.source_end = partition.source_end;
            one.source_age_ms = to_millis(now - partition.source_at);
            one.lag_ms = to_millis(now - partition.complete_at);
        }
    }
    return facts;
}

std::optional<std::int32_t> MirrorReports::broker_behind(const std::string& topic,
                                                         std::int64_t revision) const {
    const auto found = x_topics.find(topic);
    for (const auto& [id, broker] : x_services.metadata.all_brokers()) {
        if (found == x_topics.end() || value_or(found->second.revisions, id, -1) < revision) {
            return id;
        }
    }
    return std::nullopt;
}

std::int64_t MirrorReports::copied_bytes(const std::string& link) const {
    return value_or(x_copied_bytes, link, 0);
}

std::vector<std::string> MirrorReports::problems_of(const std::string& link) const {
    std::vector<std::string> problems;
    for (const auto& [id, broker] : x_brokers) {
        const auto* own = find_by(broker.links, link, &ReportedLink::name);
        if (!broker.problem.empty()) {
            problems.push_back(fmt::format("broker {} does not report: {}", id, broker.problem));
        } else if (own != nullptr && !own->problem.empty()) {
            problems.push_back(fmt::format("broker {}: {}", id, own->problem));
        }
    }
    return problems;
}

}  // namespace millrace::broker::link
