// Properties of the three assignors, on random groups and on large ones.
#include "broker/group/assignor.h"

#include <algorithm>
#include <deque>
#include <numeric>
#include <set>

#include "lib/base/random.h"

namespace assignor_test {

using namespace millrace;
using namespace millrace::broker::group;

namespace {

using Topics = std::vector<kafka::Uuid>;
using Assignments = std::vector<Assignment>;
using Owners = std::map<std::pair<kafka::Uuid, std::int32_t>, std::size_t>;

kafka::Uuid topic(std::size_t number) {
    kafka::Uuid id;
    id.bytes[0] = static_cast<std::byte>(number >> 8);
    id.bytes[1] = static_cast<std::byte>(number);
    return id;
}

std::size_t load_of(const Assignment& assignment) {
    std::size_t load = 0;
    for (const auto& [id, partitions] : assignment) {
        load += partitions.size();
    }
    return load;
}

std::size_t spread_of(const Assignments& all) {
    const auto [least, most] = std::ranges::minmax_element(all, {}, load_of);
    return load_of(*most) - load_of(*least);
}

struct Group {
    void add(const Topics& topics, std::string instance_id = "") {
        names.push_back(fmt::format("m{:05}", names.size()));
        names.push_back(std::move(instance_id));
        members.push_back({names[names.size() - 2], names.back(), &*lists.insert(topics).first});
        previous.emplace_back();
    }
    void remove(std::size_t index) {
        members.erase(members.begin() + static_cast<std::ptrdiff_t>(index));
        previous.erase(previous.begin() + static_cast<std::ptrdiff_t>(index));
    }
    Topics make_topics(std::size_t count, std::int32_t partitions) {
        Topics made;
        while (made.size() < count) {
            made.push_back(topic(counts.size()));
            counts[made.back()] = partitions;
        }
        return made;
    }
    const std::vector<AssignorMember>& input() {
        for (std::size_t i = 0; i < members.size(); ++i) {
            members[i].previous = &previous[i];
        }
        return members;
    }
    Assignments uniform() { return assign_uniform(input(), counts); }
    Assignments range() { return assign_range(input(), counts); }
    Assignments simple() {
        Assignment assignable;
        for (const auto& [id, count] : counts) {
            assignable[id].resize(static_cast<std::size_t>(count));
            std::iota(assignable[id].begin(), assignable[id].end(), 0);
        }
        return assign_simple(input(), assignable);
    }

    bool subscribes(std::size_t member, const kafka::Uuid& id) const {
        return std::ranges::binary_search(*members[member].topics, id);
    }
    // The number of owners of each subscribed partition. Nothing else may be assigned.
    Owners owners_in(const Assignments& result) const {
        Owners owners;
        for (const kafka::Uuid& id : subscribed()) {
            for (std::int32_t partition = 0; partition < counts.at(id); ++partition) {
                owners[{id, partition}] = 0;
            }
        }
        bool is_valid = result.size() == members.size();
        for (std::size_t i = 0; i < result.size(); ++i) {
            for (const auto& [id, partitions] : result[i]) {
                is_valid &= subscribes(i, id) && !partitions.empty() &&
                            std::ranges::adjacent_find(partitions, std::greater_equal{}) ==
                                partitions.end();
                for (const std::int32_t partition : partitions) {
                    ++owners.at({id, partition});
                }
            }
        }
        REQUIRE(is_valid);
        return owners;
    }
    std::set<kafka::Uuid> subscribed() const {
        std::set<kafka::Uuid> all;
        for (const AssignorMember& member : members) {
            all.insert(member.topics->begin(), member.topics->end());
        }
        return all;
    }
    bool has_one_owner_each(const Assignments& result) const {
        return std::ranges::all_of(owners_in(result),
                                   [](const auto& one) { return one.second == 1; });
    }
    // Whether a chain of moves leads from some member to one with at least two partitions fewer.
    bool can_be_improved(const Assignments& result) const {
        for (std::size_t source = 0; source < result.size(); ++source) {
            std::vector<std::size_t> reached{source};
            for (std::size_t i = 0; i < reached.size(); ++i) {
                for (std::size_t next = 0; next < result.size(); ++next) {
                    const auto is_wanted = [&](const auto& held) {
                        return subscribes(next, held.first);
                    };
                    if (std::ranges::count(reached, next) == 0 &&
                        std::ranges::any_of(result[reached[i]], is_wanted)) {
                        reached.push_back(next);
                    }
                }
                if (load_of(result[reached[i]]) + 2 <= load_of(result[source])) {
                    return true;
                }
            }
        }
        return false;
    }
    std::size_t kept_in(const Assignments& result) const {
        std::vector<std::int32_t> kept;
        for (std::size_t i = 0; i < result.size(); ++i) {
            for (const auto& [id, partitions] : result[i]) {
                if (previous[i].contains(id)) {
                    std::ranges::set_intersection(partitions, previous[i].at(id),
                                                  std::back_inserter(kept));
                }
            }
        }
        return kept.size();
    }
    // The most that a balanced assignment can keep, with equal subscriptions and single owners.
    std::size_t keepable(std::size_t partitions) const {
        const std::size_t quota = partitions / members.size();
        std::size_t kept = 0;
        std::size_t above = 0;
        for (const Assignment& held : previous) {
            kept += std::min(load_of(held), quota);
            above += load_of(held) > quota ? 1 : 0;
        }
        return kept + std::min(above, partitions % members.size());
    }

    PartitionCounts counts;
    std::set<Topics> lists;
    std::deque<std::string> names;
    std::vector<AssignorMember> members;
    Assignments previous;
};

// Members join and leave and topics grow. After each change, step computes and checks the result.
void churn(bool has_equal_subscriptions, const std::function<Assignments(Group&)>& step) {
    for (std::uint64_t seed = 0; seed < 60; ++seed) {
        CAPTURE(seed);
        Random random(seed);
        Group group;
        const Topics all = group.make_topics(1 + random.below(5), 1);
        for (int round = 0; round < 12; ++round) {
            for (std::uint64_t i = random.below(3) + (round == 0 ? 1 : 0); i > 0; --i) {
                Topics some = all;
                std::erase_if(some, [&](const auto&) {
                    return !has_equal_subscriptions && random.chance(0.55);
                });
                group.add(some);
            }
            if (group.members.size() > 1 && random.chance(0.4)) {
                group.remove(random.below(group.members.size()));
            }
            group.counts[all[random.below(all.size())]] +=
                static_cast<std::int32_t>(random.below(1 + seed % 7));
            group.previous = step(group);
        }
    }
}

}  // namespace

TEST_CASE("uniform balances equal subscriptions with the fewest moves") {
    churn(true, [](Group& group) {
        Assignments result = group.uniform();
        REQUIRE(group.has_one_owner_each(result));
        REQUIRE(spread_of(result) <= 1);
        REQUIRE(group.kept_in(result) == group.keepable(group.owners_in(result).size()));
        return result;
    });
}

TEST_CASE("uniform balances unequal subscriptions as far as possible, and then moves nothing") {
    churn(false, [](Group& group) {
        group.previous = group.uniform();
        REQUIRE(group.has_one_owner_each(group.previous));
        REQUIRE(!group.can_be_improved(group.previous));
        REQUIRE(group.uniform() == group.previous);
        return group.previous;
    });
}

TEST_CASE("Assignors ignore impossible previous assignments") {
    Group group;
    const Topics topics = group.make_topics(2, 4);
    group.add({topics[0]});
    group.add(topics);
    group.add({});
    group.previous.assign(3, {{topics[0], {-1, 0, 0, 1, 4}}, {topics[1], {3, 2}}, {topic(9), {0}}});
    REQUIRE(group.has_one_owner_each(group.uniform()));
    REQUIRE(group.has_one_owner_each(group.range()));
    REQUIRE(group.has_one_owner_each(group.simple()));
    REQUIRE((Group().uniform().empty() && Group().range().empty() && Group().simple().empty()));
}

TEST_CASE("range gives contiguous ranges in the order of instance ids, then of member ids") {
    Group group;
    const Topics topics = group.make_topics(2, 8);
    group.add(topics);
    group.add(topics, "b");
    group.add(topics, "a");
    const auto both = [&](const std::vector<std::int32_t>& partitions) {
        return Assignment{{topics[0], partitions}, {topics[1], partitions}};
    };
    REQUIRE(group.range() == Assignments{both({6, 7}), both({3, 4, 5}), both({0, 1, 2})});
    // The instance "b" restarts, and gets a member id that sorts last.
    group.remove(1);
    group.add(topics, "b");
    REQUIRE(group.range() == Assignments{both({6, 7}), both({0, 1, 2}), both({3, 4, 5})});
    churn(false, [](Group& changing) {
        Assignments result = changing.range();
        REQUIRE(changing.has_one_owner_each(result));
        return result;
    });
}

TEST_CASE("simple gives every member a partition and every partition the same number of members") {
    churn(true, [](Group& group) {
        const Assignments result = group.simple();
        const Owners owners = group.owners_in(result);
        const std::size_t sharing = (group.members.size() + owners.size() - 1) / owners.size();
        REQUIRE(
            std::ranges::all_of(owners, [&](const auto& one) { return one.second == sharing; }));
        REQUIRE(std::ranges::none_of(result, &Assignment::empty));
        REQUIRE(spread_of(result) <= 1);
        group.previous = result;
        REQUIRE(group.simple() == result);
        return group.previous;
    });
    churn(false, [](Group& group) {
        Assignments result = group.simple();
        REQUIRE(std::ranges::all_of(group.owners_in(result),
                                    [](const auto& one) { return one.second > 0; }));
        // Each topic is shared on its own, unless the subscriptions happen to be equal.
        const bool are_equal = std::ranges::all_of(group.members, [&](const auto& member) {
            return member.topics == group.members.front().topics;
        });
        for (std::size_t i = 0; !are_equal && i < result.size(); ++i) {
            REQUIRE(result[i].size() == group.members[i].topics->size());
        }
        return result;
    });
}

TEST_CASE("Ten thousand members are balanced within the assignor's limit of steps") {
    constexpr std::size_t kMembers = 10'000;
    Group group;
    SECTION("equal subscriptions to ten thousand topics") {
        const Topics topics = group.make_topics(kMembers, 1);
        group.add(topics);
        group.previous = group.uniform();
        group.members.resize(kMembers, group.members.front());
        group.previous.resize(kMembers);
    }
    SECTION("a topic for all, and one for each") {
        const kafka::Uuid common = group.make_topics(1, kMembers).front();
        group.add({common, group.make_topics(1, 1).front()});
        group.previous = group.uniform();
        while (group.members.size() < kMembers) {
            group.add({common, group.make_topics(1, 1).front()});
        }
    }
    const Assignments result = group.uniform();
    REQUIRE(spread_of(result) == 0);
    REQUIRE(group.kept_in(result) == load_of(result.front()));
    REQUIRE(group.range().size() == kMembers);
    REQUIRE(std::ranges::none_of(group.simple(), &Assignment::empty));
}

}  // namespace assignor_test
