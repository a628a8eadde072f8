#include "broker/replica/leader_range.h"

#include "lib/kafka/produce_fetch.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::replica {

// One request cannot ask for both ends of a partition.
void ask_leader_range(kafka::Client& leader, const RangeQuestion& question,
                      const std::function<void(const std::optional<Follower::Range>&)>& then) {
    constexpr std::int64_t kLatest = -1;
    constexpr std::int64_t kEarliest = -2;
    constexpr std::int64_t kEarliestLocal = -4;
    constexpr std::int16_t kEarliestLocalFrom = 8;  // only Millrace leaders send a follower there
    std::vector<std::pair<std::int64_t, std::int64_t Follower::Range::*>> questions{
        {kEarliest, &Follower::Range::start}, {kLatest, &Follower::Range::end}};
    if (question.with_local_start) {
        questions.emplace_back(kEarliestLocal, &Follower::Range::local_start);
    }
    const auto range = std::make_shared<Follower::Range>(-1, -1);
    runtime::CountDown answers;
    for (const auto& [which, field] : questions) {
        kafka::ListOffsetsRequest request;
        request.replica_id = question.follower_id;
        auto& topic = request.topics.emplace_back();
        topic.name = question.partition.topic;
        auto& asked = topic.partitions.emplace_back();
        asked.partition_index = question.partition.partition.value();
        asked.current_leader_epoch = question.leader_epoch;
        asked.timestamp = which;
        leader.send<kafka::ListOffsetsRequest>(
            std::move(request), which == kEarliestLocal ? kEarliestLocalFrom : question.version,
            [range, field,
             done = answers.add()](const Result<kafka::ListOffsetsResponse>& response) {
                const bool is_answered = response && !response->topics.empty() &&
                                         !response->topics[0].partitions.empty() &&
                                         response->topics[0].partitions[0].error_code == 0;
                if (is_answered) {
                    (*range).*field = response->topics[0].partitions[0].offset;
                }
                done();
            });
    }
    std::move(answers).wait([range, then] {
        then(range->start >= 0 && range->end >= 0 ? std::optional(*range) : std::nullopt);
    });
}

}  // namespace millrace::broker::replica
