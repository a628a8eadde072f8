#include "broker/link/copy/source_ends.h"

#include <fmt/format.h>

#include "broker/link/copy/chore.h"

namespace millrace::broker::link {
namespace {

Status take_ends(const std::map<kafka::TopicPartition, std::int32_t>& asked,
                 const Result<kafka::ListOffsetsResponse>& response, Ends& ends) {
    const Ends told = response ? mirror::offsets_in(*response) : Ends();
    for (const auto& [id, epoch] : asked) {
        if (!told.contains(id)) {
            return fail(Errc::busy,
                        fmt::format("the source does not tell where {} ends{}", id.to_string(),
                                    response ? "" : ": " + response.error().message));
        }
        ends.emplace(id, told.at(id));
    }
    return {};
}

}  // namespace

void ask_source_ends(LinkContext& link, const std::vector<MirrorTopic>& topics,
                     mirror::SourceOffset which,
                     const std::function<void(const Result<Ends>&)>& then) {
    std::map<std::int32_t, std::map<kafka::TopicPartition, std::int32_t>> by_leader;
    for (const MirrorTopic& topic : topics) {
        const auto* theirs = link.at_source(topic);
        if (theirs == nullptr) {
            then(fail(Errc::not_found,
                      fmt::format("the source does not show the topic {}", topic.name)));
            return;
        }
        for (const auto& [index, partition] : theirs->partitions) {
            by_leader[partition.leader][{topic.name, kafka::PartitionId(index)}] = partition.epoch;
        }
    }
    const auto ends = std::make_shared<Ends>();
    Steps requests;
    for (const auto& [leader, partitions] : by_leader) {
        const auto take = [ends, partitions, done = requests.add()](
                              const Result<kafka::ListOffsetsResponse>& response) {
            done(take_ends(partitions, response, *ends));
        };
        if (leader < 0) {
            take(fail(Errc::busy, "it has no leader"));
        } else {
            link.source->call(kafka::BrokerId(leader), mirror::offsets_request(partitions, which),
                              mirror::kListOffsetsVersions, take);
        }
    }
    std::move(requests).wait([ends, then](const Status& status) {
        then(status ? Result<Ends>(*ends) : fail(status.error()));
    });
}

}  // namespace millrace::broker::link
