#include "cli/kafka/backup/expiry_forecast.h"

#include <fmt/format.h>

#include "cli/kafka/admin/report_text.h"
#include "lib/base/java_values.h"
#include "lib/kafka/admin/cluster.h"

namespace millrace::cli {
namespace {

using DescribedTopic = kafka::MetadataResponse::Topic;

// The number of offsets before the first record from this time on.
Result<std::int64_t> count_older(AdminSession& session, const DescribedTopic& topic,
                                 std::int64_t time_ms) {
    admin::Partitions partitions;
    for (const auto& partition : topic.partitions) {
        if (partition.leader_id < 0) {
            return fail(Errc::busy, "a partition has no leader");
        }
        partitions.push_back({*topic.name, kafka::PartitionId(partition.partition_index)});
    }
    const Offsets starts = session.offsets(partitions, admin::kEarliestTimestamp);
    const Offsets ends = session.offsets(partitions, admin::kLatestTimestamp);
    std::int64_t count = 0;
    for (const auto& [at, found] : session.offsets(partitions, time_ms)) {
        const std::int64_t kept = TRY(found).offset;
        const std::int64_t end = TRY(ends.at(at)).offset;
        count += (kept < 0 ? end : kept) - TRY(starts.at(at)).offset;
    }
    return count;
}

Status forecast_topic(AdminSession& session, const DescribedTopic& topic,
                      std::vector<std::string>& out) {
    const auto entries =
        TRY(admin::only(session.ask(admin::describe_configs({{.owner = {.name = *topic.name}}}))));
    const auto value_of = [&entries](std::string_view name) {
        const auto* entry = find_by(entries, name, &admin::ConfigEntry::name);
        return entry == nullptr ? "" : entry->value.value_or("");
    };
    if (!value_of("cleanup.policy").contains("delete")) {
        return {};
    }
    const std::int64_t now = session.runner().loop().wall_now().millis;
    const std::int64_t millis = java::parse_int64(value_of("retention.ms")).value_or(-1);
    if (millis >= 0 && millis < now) {
        if (const std::int64_t count = TRY(count_older(session, topic, now - millis)); count > 0) {
            out.push_back(fmt::format("{}: retention.ms={} would delete up to {}.", *topic.name,
                                      millis, counted(count, "record")));
        }
    }
    if (const auto bytes = java::parse_int64(value_of("retention.bytes")).value_or(-1);
        bytes >= 0) {
        out.push_back(fmt::format(
            "{}: retention.bytes={} would delete the oldest records of each partition that is larger.",
            *topic.name, bytes));
    }
    return {};
}

}  // namespace

Result<std::vector<std::string>> forecast_expiry(AdminSession& session) {
    const kafka::MetadataResponse metadata = TRY(session.metadata());
    std::vector<std::string> sentences;
    for (const DescribedTopic& topic : metadata.topics) {
        if (!topic.name || topic.is_internal) {
            continue;
        }
        if (const Status known = forecast_topic(session, topic, sentences); !known) {
            sentences.push_back(fmt::format("{}: it is not known what retention would delete: {}",
                                            *topic.name, known.error().message));
        }
    }
    return sentences;
}

}  // namespace millrace::cli
