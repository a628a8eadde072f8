#include "broker/queue/delivery/given_up.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace millrace::broker::queue {

void GivenUp::add(Why why, std::int64_t first, std::int64_t end, bool has_letters) {
    add_sum({why, has_letters}, {first, end, end - first});
}

void GivenUp::absorb(GivenUp& other) {
    for (const auto& [key, sum] : std::exchange(other.x_sums, {})) {
        add_sum(key, sum);
    }
}

void GivenUp::add_sum(const Key& key, const Sum& more) {
    Sum& sum = x_sums.try_emplace(key, more.first, more.end).first->second;
    sum = {std::min(sum.first, more.first), std::max(sum.end, more.end), sum.count + more.count};
}

std::vector<events::Event> GivenUp::take(const std::string& group,
                                         const kafka::TopicPartition& at) {
    constexpr events::Kind kLetters{"queue_dead_letters", "queue"};
    constexpr events::Kind kRejected{"queue_records_rejected", "queue"};
    constexpr events::Kind kDropped{"queue_records_dropped", "queue", LogLevel::warning,
                                    events::Weight::loss};
    constexpr std::array kWhy{"a member has rejected them",
                              "they have reached share.delivery.count.limit",
                              "they were deleted from the topic before a member accepted them"};
    std::vector<events::Event> taken;
    for (const auto& [key, sum] : x_sums) {
        const auto [why, has_letters] = key;
        const events::Kind& dropped = why == Why::rejected ? kRejected : kDropped;
        taken.push_back(
            {has_letters ? kLetters : dropped,
             events::of_group(group, at.topic, at.partition.value()),
             has_letters ? "records are moved to the dead-letter topic" : "records are dropped",
             fmt::format("{} of the offsets {} to {}", sum.count, sum.first, sum.end - 1),
             kWhy.at(std::to_underlying(why))});
    }
    x_sums.clear();
    return taken;
}

}  // namespace millrace::broker::queue
