// The assignor "uniform". Members keep what they may keep, the other partitions go to the least
// loaded subscribers, and then partitions move away from the most loaded members, along chains of
// members where subscriptions differ. Members with one subscription form a team, so the work grows
// with the number of distinct subscriptions and not with members times topics.
#include <algorithm>
#include <set>

#include "broker/group/assignor.h"

namespace millrace::broker::group {
namespace {

class UniformAssignor {
 public:
    UniformAssignor(std::span<const AssignorMember> members, const PartitionCounts& counts)
        : x_members(members.size()) {
        for (const auto& [id, count] : counts) {
            x_topics.push_back(
                {.id = id, .is_taken = std::vector<bool>(static_cast<Index>(std::max(count, 0)))});
        }
        std::map<const std::vector<kafka::Uuid>*, Index> teams;
        for (Index i = 0; i < members.size(); ++i) {
            const auto [team, is_new] = teams.try_emplace(members[i].topics, x_teams.size());
            if (is_new) {
                add_team(*members[i].topics);
            }
            x_members[i].team = team->second;
            keep(x_members[i], members[i]);
            x_teams[team->second].members.emplace(x_members[i].load, i);
        }
    }

    std::vector<Assignment> run() {
        // Topics with few possible owners come first, so that the others can even out the loads.
        std::vector<Ranked> order;
        order.reserve(x_topics.size());
        for (Index topic = 0; topic < x_topics.size(); ++topic) {
            order.emplace_back(x_topics[topic].teams.size(), topic);
        }
        std::ranges::sort(order);
        for (const auto& [teams, topic] : order) {
            hand_out(topic);
        }
        for (Index i = 0; i < x_members.size(); ++i) {
            x_unsettled.emplace(x_members[i].load, i);
        }
        while (!x_unsettled.empty() && x_unsettled.rbegin()->first > 1 && x_steps < kStepsMax) {
            relieve(x_unsettled.rbegin()->second);
        }
        std::vector<Assignment> result(x_members.size());
        for (Index i = 0; i < x_members.size(); ++i) {
            for (auto& [topic, partitions] : x_members[i].held) {
                std::ranges::sort(partitions);
                result[i].emplace_hint(result[i].end(), x_topics[topic].id, std::move(partitions));
            }
        }
        return result;
    }

 private:
    using Index = std::size_t;
    using Ranked = std::pair<std::size_t, Index>;  // a load or another count, and whose it is

    static constexpr Index kNone = SIZE_MAX;
    // Thousands of entangled subscriptions could keep the loop busy for seconds. After this many
    // steps the assignment is valid but not fully balanced, and the next one continues from it.
    static constexpr std::size_t kStepsMax = 5'000'000;

    // In a topic or a team, `visit` numbers the last search that reached it. kNone there means that
    // no search needs to enter it again.
    struct Topic {
        kafka::Uuid id;
        std::vector<bool> is_taken;
        std::vector<Index> teams = {};
        std::size_t lowest_load = 0;  // of its subscribers, when they were last compared
        std::size_t next_team = 0;    // where the next comparison begins
        std::size_t visit = 0;
        Index giver = kNone;  // the member through which the search came
    };
    struct Team {
        std::set<Ranked> members;
        std::size_t visit = 0;
        Index topic = kNone;  // through which the search came
    };
    struct Member {
        Index team = 0;
        std::size_t load = 0;
        std::map<Index, std::vector<std::int32_t>> held;  // by topic; those kept come first
    };

    Index find_topic(const kafka::Uuid& id) const {
        const auto found = std::ranges::lower_bound(x_topics, id, {}, &Topic::id);
        return found != x_topics.end() && found->id == id
                   ? static_cast<Index>(found - x_topics.begin())
                   : kNone;
    }

    void add_team(const std::vector<kafka::Uuid>& topics) {
        for (const kafka::Uuid& id : topics) {
            if (const Index topic = find_topic(id); topic != kNone) {
                x_topics[topic].teams.push_back(x_teams.size());
            }
        }
        x_teams.emplace_back();
    }

    void keep(Member& member, const AssignorMember& given) {
        for (const auto& [id, partitions] : *given.previous) {
            const Index topic = find_topic(id);
            if (topic == kNone || !std::ranges::binary_search(*given.topics, id)) {
                continue;
            }
            std::vector<bool>& is_taken = x_topics[topic].is_taken;
            for (const std::int32_t partition : partitions) {
                const auto at = static_cast<Index>(partition);
                if (at < is_taken.size() && !is_taken[at]) {
                    is_taken[at] = true;
                    member.held[topic].push_back(partition);
                    ++member.load;
                }
            }
        }
    }

    void set_load(Index member, std::size_t load) {
        for (std::set<Ranked>* ranking : {&x_teams[x_members[member].team].members, &x_unsettled}) {
            if (auto node = ranking->extract({x_members[member].load, member})) {
                node.value().first = load;
                ranking->insert(std::move(node));
            }
        }
        x_members[member].load = load;
    }

    const Ranked& least_loaded(Index team) const { return *x_teams[team].members.begin(); }

    // Gives each partition without an owner to the subscriber that has the fewest.
    void hand_out(Index index) {
        const Topic& topic = x_topics[index];
        std::vector<Ranked> heap;
        for (Index partition = 0; partition < topic.is_taken.size(); ++partition) {
            if (topic.is_taken[partition] || topic.teams.empty()) {
                continue;
            }
            if (heap.empty()) {
                for (const Index team : topic.teams) {
                    heap.push_back(least_loaded(team));
                }
                std::ranges::make_heap(heap, std::greater{});
            }
            std::ranges::pop_heap(heap, std::greater{});
            const auto [load, member] = heap.back();
            x_members[member].held[index].push_back(static_cast<std::int32_t>(partition));
            set_load(member, load + 1);
            heap.back() = least_loaded(x_members[member].team);
            std::ranges::push_heap(heap, std::greater{});
        }
    }

    // Returns a subscriber with a load of at most load_max, the least loaded one as far as is known.
    // Teams that the search has not reached before are added to `reached`.
    Index visit_topic(Index index, std::size_t load_max, std::vector<Index>& reached) {
        Topic& topic = x_topics[index];
        Ranked best(SIZE_MAX, kNone);
        for (std::size_t left = topic.teams.size(); left > 0; --left) {
            ++x_steps;
            const Index team = topic.teams[topic.next_team++ % topic.teams.size()];
            if (x_teams[team].visit >= x_visit) {
                continue;
            }
            x_teams[team].visit = x_visit;
            x_teams[team].topic = index;
            reached.push_back(team);
            best = std::min(best, least_loaded(team));
            if (best.first <= std::min(topic.lowest_load, load_max)) {
                return best.second;
            }
        }
        if (best.first > load_max) {
            return kNone;
        }
        topic.lowest_load = best.first;
        return best.second;
    }

    Index visit_member(Index member, std::size_t load_max, std::vector<Index>& topics,
                       std::vector<Index>& teams) {
        for (const auto& [topic, partitions] : x_members[member].held) {
            ++x_steps;
            if (x_topics[topic].visit >= x_visit) {
                continue;
            }
            x_topics[topic].visit = x_visit;
            x_topics[topic].giver = member;
            topics.push_back(topic);
            if (const Index found = visit_topic(topic, load_max, teams); found != kNone) {
                return found;
            }
        }
        return kNone;
    }

    // Searches breadth first for a member with at least two partitions fewer than the source, and
    // passes one partition along each link of the chain that leads there.
    void relieve(Index source) {
        ++x_visit;
        const std::size_t load = x_members[source].load;
        std::vector<Index> topics;
        std::vector<Index> teams;
        Index taker = visit_member(source, load - 2, topics, teams);
        for (std::size_t i = 0; taker == kNone && i < teams.size(); ++i) {
            for (const auto& [its_load, member] : x_teams[teams[i]].members) {
                taker = visit_member(member, load - 2, topics, teams);
                if (taker != kNone) {
                    break;
                }
            }
        }
        if (taker == kNone) {
            settle(source, topics, teams);
            return;
        }
        set_load(taker, x_members[taker].load + 1);
        set_load(source, load - 1);
        while (taker != source) {
            const Index topic = x_teams[x_members[taker].team].topic;
            const Index giver = x_topics[topic].giver;
            const auto given = x_members[giver].held.find(topic);
            x_members[taker].held[topic].push_back(given->second.back());
            given->second.pop_back();
            if (given->second.empty()) {
                x_members[giver].held.erase(given);
            }
            taker = giver;
        }
    }

    // The members that a failed search has reached are balanced, and none of their partitions can
    // leave them. They are of no use to later searches, whose sources have no higher load.
    void settle(Index source, const std::vector<Index>& topics, const std::vector<Index>& teams) {
        x_unsettled.erase({x_members[source].load, source});
        for (const Index topic : topics) {
            x_topics[topic].visit = kNone;
        }
        for (const Index team : teams) {
            x_teams[team].visit = kNone;
            for (const Ranked& member : x_teams[team].members) {
                x_unsettled.erase(member);
            }
        }
    }

    std::vector<Topic> x_topics;  // by id
    std::vector<Team> x_teams;
    std::vector<Member> x_members;
    std::set<Ranked> x_unsettled;
    std::size_t x_visit = 0;
    std::size_t x_steps = 0;
};

}  // namespace

std::vector<Assignment> assign_uniform(std::span<const AssignorMember> members,
                                       const PartitionCounts& counts) {
    return UniformAssignor(members, counts).run();
}

}  // namespace millrace::broker::group
