// The assignors "range" and "simple". uniform_assignor.cc has "uniform".
#include "broker/group/assignor.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "lib/kafka/ids.h"

namespace millrace::broker::group {
namespace {

// Indexes of members by their subscription, or by topic.
using Subscribers = std::vector<std::size_t>;

// Shares some partitions among some members. Each partition gets the same number of members, the
// smallest with which every member has a partition. The members' counts differ by at most one.
class EvenSharing {
 public:
    // The partitions are ascending. Neither list is empty.
    EvenSharing(std::span<const AssignorMember> members, const Subscribers& subscribers,
                std::vector<kafka::TopicIdPartition> partitions)
        : x_subscribers(subscribers),
          x_partitions(std::move(partitions)),
          x_vacancies(x_partitions.size(),
                      (subscribers.size() + x_partitions.size() - 1) / x_partitions.size()),
          x_held(subscribers.size()) {
        const std::size_t places = x_vacancies.front() * x_partitions.size();
        const std::size_t quota = places / subscribers.size();
        std::size_t extras = places % subscribers.size();
        for (std::size_t i = 0; i < x_held.size(); ++i) {
            keep(i, *members[subscribers[i]].previous, quota);
        }
        for (std::size_t i = 0; i < x_held.size() && extras > 0; ++i) {
            keep(i, *members[subscribers[i]].previous, quota + 1);
            extras -= x_held[i].size() > quota ? 1 : 0;
        }
        fill(quota);
        fill(quota + 1);
    }

    void add_to(std::vector<Assignment>& result) {
        for (std::size_t i = 0; i < x_held.size(); ++i) {
            std::ranges::sort(x_held[i]);
            for (const std::size_t index : x_held[i]) {
                const kafka::TopicIdPartition& held = x_partitions[index];
                result[x_subscribers[i]][held.topic_id].push_back(held.partition.value());
            }
        }
    }

 private:
    void take(std::size_t member, std::size_t partition) {
        // Only shared partitions can be offered twice, and then a member has at most two.
        if (x_vacancies[partition] > 0 &&
            (x_held[member].empty() || x_held[member].front() != partition)) {
            --x_vacancies[partition];
            x_held[member].push_back(partition);
        }
    }

    void keep(std::size_t member, const Assignment& previous, std::size_t limit) {
        for (auto topic = previous.lower_bound(x_partitions.front().topic_id);
             topic != previous.end() && topic->first <= x_partitions.back().topic_id; ++topic) {
            for (const std::int32_t number : topic->second) {
                const kafka::TopicIdPartition wanted{topic->first, kafka::PartitionId(number)};
                const auto found = std::ranges::lower_bound(x_partitions, wanted);
                if (x_held[member].size() < limit && found != x_partitions.end() &&
                    *found == wanted) {
                    take(member, static_cast<std::size_t>(found - x_partitions.begin()));
                }
            }
        }
    }

    // Offers the vacancies to the members below the limit, until either have run out.
    void fill(std::size_t limit) {
        std::vector<std::size_t> wanting;
        for (std::size_t i = x_held.size(); i-- > 0;) {
            if (x_held[i].size() < limit) {
                wanting.push_back(i);
            }
        }
        for (std::size_t partition = 0; partition < x_partitions.size(); ++partition) {
            for (std::size_t i = wanting.size(); i-- > 0 && x_vacancies[partition] > 0;) {
                take(wanting[i], partition);
                if (x_held[wanting[i]].size() == limit) {
                    wanting[i] = wanting.back();
                    wanting.pop_back();
                }
            }
        }
    }

    const Subscribers& x_subscribers;
    std::vector<kafka::TopicIdPartition> x_partitions;
    std::vector<std::size_t> x_vacancies;          // by partition
    std::vector<std::vector<std::size_t>> x_held;  // by subscriber
};

}  // namespace

std::vector<Assignment> assign_range(std::span<const AssignorMember> members,
                                     const PartitionCounts& counts) {
    Subscribers order(members.size());
    std::iota(order.begin(), order.end(), 0);
    std::ranges::sort(order, {}, [members](std::size_t i) {
        return std::tuple(members[i].instance_id.empty(), members[i].instance_id, members[i].id);
    });
    std::map<const std::vector<kafka::Uuid>*, Subscribers> ranks_by_subscription;
    for (std::size_t rank = 0; rank < order.size(); ++rank) {
        ranks_by_subscription[members[order[rank]].topics].push_back(rank);
    }
    // A topic has no use for more subscribers than partitions, so only the first ones are listed.
    std::map<kafka::Uuid, Subscribers> ranks_by_topic;
    for (const auto& [topics, ranks] : ranks_by_subscription) {
        for (const kafka::Uuid& topic : *topics) {
            if (const auto count = counts.find(topic); count != counts.end() && count->second > 0) {
                Subscribers& listed = ranks_by_topic[topic];
                listed.insert(
                    listed.end(), ranks.begin(),
                    ranks.begin() + std::min<std::ptrdiff_t>(std::ssize(ranks), count->second));
            }
        }
    }
    std::vector<Assignment> result(members.size());
    for (auto& [topic, ranks] : ranks_by_topic) {
        std::ranges::sort(ranks);
        const auto count = static_cast<std::size_t>(counts.at(topic));
        std::size_t next = 0;
        for (std::size_t i = 0; next < count; ++i) {
            std::vector<std::int32_t>& range = result[order[ranks[i]]][topic];
            range.resize(count / ranks.size() + (i < count % ranks.size() ? 1 : 0));
            std::iota(range.begin(), range.end(), static_cast<std::int32_t>(next));
            next += range.size();
        }
    }
    return result;
}

std::vector<Assignment> assign_simple(std::span<const AssignorMember> members,
                                      const Assignment& assignable) {
    std::vector<Assignment> result(members.size());
    const auto share = [&](const Subscribers& subscribers, std::span<const kafka::Uuid> topics) {
        std::vector<kafka::TopicIdPartition> partitions;
        for (const kafka::Uuid& topic : topics) {
            if (const auto found = assignable.find(topic); found != assignable.end()) {
                for (const std::int32_t number : found->second) {
                    partitions.push_back({topic, kafka::PartitionId(number)});
                }
            }
        }
        if (!partitions.empty()) {
            EvenSharing(members, subscribers, std::move(partitions)).add_to(result);
        }
    };
    const bool are_equal = std::ranges::all_of(members, [members](const AssignorMember& member) {
        return member.topics == members.front().topics || *member.topics == *members.front().topics;
    });
    if (are_equal && !members.empty()) {
        Subscribers all(members.size());
        std::iota(all.begin(), all.end(), 0);
        share(all, *members.front().topics);
        return result;
    }
    std::map<kafka::Uuid, Subscribers> by_topic;
    for (std::size_t i = 0; i < members.size(); ++i) {
        for (const kafka::Uuid& topic : *members[i].topics) {
            by_topic[topic].push_back(i);
        }
    }
    for (const auto& [topic, subscribers] : by_topic) {
        share(subscribers, {&topic, 1});
    }
    return result;
}

}  // namespace millrace::broker::group
