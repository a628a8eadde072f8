#include "broker/group/consumer_roster.h"

#include <algorithm>

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/kafka/versioned.h"

namespace millrace::broker::group {
namespace {

void count_name(std::map<std::string, std::size_t>& counts, const std::string& name,
                bool is_added) {
    if (is_added) {
        ++counts[name];
    } else if (--counts[name] == 0) {
        counts.erase(name);
    }
}

}  // namespace

ConsumerMember* ConsumerRoster::find(std::string_view id) {
    return value_or(x_by_id, id, nullptr);
}

const ConsumerMember* ConsumerRoster::find(std::string_view id) const {
    return value_or(x_by_id, id, nullptr);
}

ConsumerMember* ConsumerRoster::find_static(const std::optional<std::string>& instance_id) {
    const auto found = instance_id ? x_static.find(*instance_id) : x_static.end();
    return found == x_static.end() ? nullptr : find(found->second);
}

bool ConsumerRoster::any_common(const std::vector<Protocol>& protocols) const {
    return std::ranges::any_of(protocols, [this](const Protocol& protocol) {
        const auto found = x_protocol_counts.find(protocol.name);
        return (found == x_protocol_counts.end() ? 0 : found->second) == x_classic_count;
    });
}

const std::string& ConsumerRoster::preferred_assignor(
    const std::vector<std::string>& assignors) const {
    return *std::ranges::max_element(assignors, {}, [this](const std::string& name) {
        const auto votes = x_assignor_votes.find(name);
        return votes == x_assignor_votes.end() ? 0 : votes->second;
    });
}

void ConsumerRoster::write(const ModernKey& key, std::optional<Bytes> value, Step& step) const {
    step.records.push_back({encode_modern_key(x_group_id, key), std::move(value)});
}

// Kafka's loader demands this order.
void ConsumerRoster::write_member_tombstones(const std::string& id, Step& step) const {
    for (const std::int16_t type :
         {kConsumerAssignmentRecord, kConsumerTargetRecord, kConsumerMemberRecord}) {
        write({type, id}, std::nullopt, step);
    }
}

void ConsumerRoster::index(const ConsumerMember& member, bool is_added) {
    const MemberProfile& profile = member.profile;
    if (profile.instance_id && is_added) {
        const bool is_new = x_static.emplace(*profile.instance_id, member.id).second;
        CHECK(is_new, "an instance id has one member");
    } else if (profile.instance_id) {
        x_static.erase(*profile.instance_id);
    }
    if (profile.assignor) {
        count_name(x_assignor_votes, *profile.assignor, is_added);
    }
    if (!profile.classic) {
        return;
    }
    x_classic_count = is_added ? x_classic_count + 1 : x_classic_count - 1;
    const auto names = to_set<std::string>(profile.classic->protocols, &Protocol::name);
    for (const std::string& name : names) {
        count_name(x_protocol_counts, name, is_added);
    }
}

void ConsumerRoster::release_partitions(const ConsumerMember& member) {
    for (const HeldPartitions* held : {&member.current.assigned, &member.current.revoking}) {
        for (const auto& [key, epoch] : *held) {
            x_taken.erase(key);
        }
    }
}

void ConsumerRoster::release_subscription(Subscriptions::Handle handle, Step& step) {
    const ModernKey regex{kConsumerRegexRecord, handle->first.regex};
    if (x_subscriptions.release(handle)) {
        write(regex, std::nullopt, step);
    }
}

ConsumerMember& ConsumerRoster::add(std::string id, Step& step) {
    const auto [entry, is_new] = x_members.try_emplace(id);
    CHECK(is_new, "a member id has one member");
    entry->second.id = std::move(id);
    x_by_id.emplace(entry->first, &entry->second);
    entry->second.subscription = x_subscriptions.acquire({}, step.cluster);
    return entry->second;
}

void ConsumerRoster::remove(ConsumerMember& member, Step& step) {
    write_member_tombstones(member.id, step);
    index(member, false);
    release_partitions(member);
    release_subscription(member.subscription, step);
    x_by_id.erase(member.id);
    x_members.erase(x_members.find(member.id));
}

ConsumerMember& ConsumerRoster::replace(ConsumerMember& member, std::string id, Step& step) {
    write_member_tombstones(member.id, step);
    index(member, false);
    x_by_id.erase(member.id);
    auto node = x_members.extract(member.id);
    node.key() = node.mapped().id = std::move(id);
    const auto inserted = x_members.insert(std::move(node));
    CHECK(inserted.inserted, "a member id has one member");
    ConsumerMember& next = inserted.position->second;
    x_by_id.emplace(inserted.position->first, &next);
    index(next, true);
    next.current.epoch = next.current.previous_epoch = 0;
    next.has_target = true;
    next.rebalance_deadline.reset();
    write({kConsumerMemberRecord, next.id},
          encode_member_metadata(next.profile, next.subscription->first), step);
    write({kConsumerTargetRecord, next.id}, encode_target_assignment(next.target), step);
    write({kConsumerAssignmentRecord, next.id}, encode_current_assignment(next.current), step);
    return next;
}

void ConsumerRoster::set_metadata(ConsumerMember& member, MemberProfile profile,
                                  std::optional<Subscription> subscription, Step& step) {
    index(member, false);
    member.profile = std::move(profile);
    index(member, true);
    write({kConsumerMemberRecord, member.id},
          encode_member_metadata(member.profile,
                                 subscription ? *subscription : member.subscription->first),
          step);
    if (subscription) {
        // In this order, a regular expression that stays also stays resolved.
        const auto next = x_subscriptions.acquire(std::move(*subscription), step.cluster);
        release_subscription(std::exchange(member.subscription, next), step);
    }
}

void ConsumerRoster::set_target(ConsumerMember& member, Assignment target, Step& step) {
    member.target = std::move(target);
    member.has_target = true;
    write({kConsumerTargetRecord, member.id}, encode_target_assignment(member.target), step);
}

void ConsumerRoster::set_current(ConsumerMember& member, CurrentAssignment current, Step& step) {
    // In a large group, nearly all members only move on to the next epoch.
    if (current.assigned != member.current.assigned ||
        current.revoking != member.current.revoking) {
        release_partitions(member);
        for (HeldPartitions* held : {&current.assigned, &current.revoking}) {
            std::erase_if(*held,
                          [this](const auto& one) { return !x_taken.insert(one.first).second; });
        }
    }
    member.current = std::move(current);
    write({kConsumerAssignmentRecord, member.id}, encode_current_assignment(member.current), step);
}

Status ConsumerRoster::restore_metadata(const std::string& id, BytesView value, Step& step) {
    MemberMetadata metadata = TRY(decode_member_metadata(value));
    if (find_static(metadata.profile.instance_id) != nullptr) {
        metadata.profile.instance_id.reset();
    }
    set_metadata(add(id, step), std::move(metadata.profile), std::move(metadata.subscription),
                 step);
    return {};
}

void ConsumerRoster::restore(const StoredRecords& records, Step& step) {
    Step unwritten{step.at, step.random, step.out, step.cluster};
    using Rank = std::pair<std::int32_t, std::int32_t>;
    std::multimap<Rank, std::pair<ConsumerMember*, CurrentAssignment>, std::greater<>> by_epoch;
    // Members come before their assignments and regular expressions in the order of the keys.
    const auto restore_one = [&](const ModernKey& key, BytesView value) -> Status {
        ConsumerMember* member = find(key.name);
        if (key.type == kConsumerMemberRecord) {
            return restore_metadata(key.name, value, unwritten);
        }
        if (key.type == kConsumerAssignmentRecord) {
            CurrentAssignment current = TRY(decode_current_assignment(value));
            // A static member that has left has epoch -2, but it had reached its previous epoch.
            const Rank rank{std::max(current.epoch, current.previous_epoch), current.epoch};
            member = member != nullptr ? member : &add(key.name, unwritten);
            by_epoch.emplace(rank, std::pair(member, std::move(current)));
        } else if (key.type == kConsumerTargetRecord && member != nullptr) {
            member->target = TRY(decode_target_assignment(value));
            member->has_target = true;
        } else if (key.type == kConsumerRegexRecord && x_subscriptions.has_regex(key.name)) {
            auto resolved =
                TRY(kafka::decode_versioned<kafka::ConsumerGroupRegularExpressionValue>(value));
            x_subscriptions.set_matches(key.name, sorted_distinct(std::move(resolved.topics)),
                                        step.cluster);
        } else if (key.type != kConsumerEpochRecord && key.type != kConsumerTargetEpochRecord) {
            write(key, std::nullopt, step);
        }
        return {};
    };
    for (const auto& [key, value] : records) {
        if (const Status restored = restore_one(key, value); !restored) {
            log_warning("group", "group {:.200}: a record of type {} is skipped: {}", x_group_id,
                        key.type, restored.error().message);
        }
    }
    // A load that races with compaction can miss the record that freed a partition (KAFKA-19862).
    // The member with the higher epoch got it later, and keeps it.
    for (auto& [rank, entry] : by_epoch) {
        CurrentAssignment& current = entry.second;
        if (!current.revoking.empty() && current.state != MemberState::unknown) {
            current.state = MemberState::unrevoked;
        }
        set_current(*entry.first, std::move(current), unwritten);
    }
}

std::optional<std::string> ConsumerRoster::invariants() const {
    std::set<PartitionKey> held;
    std::size_t static_count = 0;
    std::size_t classic_members = 0;
    for (const auto& [id, member] : x_members) {
        for (const HeldPartitions* list : {&member.current.assigned, &member.current.revoking}) {
            for (const auto& [key, epoch] : *list) {
                if (!held.insert(key).second) {
                    return "a partition has a second owner: " + id;
                }
            }
        }
        if (const auto& instance_id = member.profile.instance_id) {
            ++static_count;
            if (const auto at = x_static.find(*instance_id);
                at == x_static.end() || at->second != id) {
                return "an instance id points to another member than " + id;
            }
        }
        classic_members += member.profile.classic ? 1 : 0;
    }
    const auto is_found = [this](const auto& entry) { return find(entry.first) == &entry.second; };
    if (x_by_id.size() != x_members.size() || !std::ranges::all_of(x_members, is_found)) {
        return "the index of ids differs from the members";
    }
    if (held != x_taken) {
        return "the index of partitions differs from what the members hold";
    }
    if (static_count != x_static.size() || classic_members != x_classic_count) {
        return "the count of static or classic members is wrong";
    }
    return std::nullopt;
}

}  // namespace millrace::broker::group
