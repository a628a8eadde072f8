#include "broker/link/copy/source_ends.h"

#include <fmt/format.h>
#include "broker/link/partition/source_offsets.h"

namespace millrace::broker::link {
namespace {

std::unexpected<Error> untold_end(const kafka::TopicPartition& id, const std::string& why) {
    return fail(Errc::busy, fmt::format("the source does not tell where {} ends{}{}",
                                        id.to_string(), why.empty() ? "" : ": ", why));
}

}  // namespace

Job<Ends> ask_source_ends(const LinkContext& link, const std::vector<MirrorTopic>& topics,
                          SourceEnd which) {
    std::map<std::int32_t, admin::OffsetQuery> by_leader;
    for (const MirrorTopic& topic : topics) {
        const auto* theirs = link.at_source(topic);
        if (theirs == nullptr) {
            co_return fail(Errc::not_found,
                           fmt::format("the source does not show the topic {}", topic.name));
        }
        for (const auto& [index, partition] : theirs->partitions) {
            const kafka::TopicPartition id{topic.name, kafka::PartitionId(index)};
            if (partition.leader < 0) {
                co_return untold_end(id, "it has no leader");
            }
            by_leader[partition.leader].epochs[id] = partition.epoch;
        }
    }
    std::map<std::int32_t, Future<admin::FoundOffsets>> calls;
    for (auto& [leader, query] : by_leader) {
        query.is_committed = which == SourceEnd::last_stable;
        calls.emplace(leader,
                      link.ask_source(mirror::list_source_offsets(kafka::BrokerId(leader), query)));
    }
    // Every call is awaited, so that the rounds do not pile requests up at a slow broker.
    Status status;
    Ends ends;
    for (auto& [leader, call] : calls) {
        const Result<admin::FoundOffsets> found = co_await call;
        const Ends told = mirror::offsets_in(found);
        for (const auto& [id, epoch] : by_leader.at(leader).epochs) {
            if (told.contains(id)) {
                ends.emplace(id, told.at(id));
            } else if (status) {
                status = untold_end(id, found ? "" : found.error().message);
            }
        }
    }
    CO_TRY(status);
    co_return ends;
}

}  // namespace millrace::broker::link
