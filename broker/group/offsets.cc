#include "broker/group/offsets.h"

#include <algorithm>

namespace millrace::broker::group {

namespace {

void keep_latest(std::map<TopicPartition, CommittedOffset>& offsets, const TopicPartition& at,
                 const CommittedOffset& offset) {
    const auto [entry, fresh] = offsets.try_emplace(at, offset);
    if (!fresh && entry->second.log_offset <= offset.log_offset) {
        entry->second = offset;
    }
}

}  // namespace

void Offsets::stage(std::int64_t producer_id, const Staged& offsets) {
    for (const auto& [at, value] : offsets) {
        x_staged.emplace(at, Pending{producer_id, value});
    }
}

// Returns false if the offset was removed meanwhile, for example with its topic.
bool Offsets::unstage(std::int64_t producer_id, const TopicPartition& at,
                      const OffsetValue& value) {
    for (auto entry = x_staged.lower_bound(at); entry != x_staged.end() && entry->first == at;
         ++entry) {
        if (entry->second.producer_id == producer_id && entry->second.value == value) {
            x_staged.erase(entry);
            return true;
        }
    }
    return false;
}

void Offsets::appended(std::int64_t producer_id, const Staged& offsets, std::int64_t log_offset) {
    for (const auto& [at, value] : offsets) {
        if (unstage(producer_id, at, value)) {
            keep_latest(producer_id < 0 ? x_committed : x_transactional[producer_id], at,
                        {value, log_offset});
        }
    }
}

void Offsets::failed(std::int64_t producer_id, const Staged& offsets) {
    for (const auto& [at, value] : offsets) {
        unstage(producer_id, at, value);
    }
}

// Offsets that are still staged are behind the marker, so they belong to the next transaction.
void Offsets::end_transaction(std::int64_t producer_id, bool commit) {
    const auto node = x_transactional.extract(producer_id);
    if (node.empty() || !commit) {
        return;
    }
    for (const auto& [at, offset] : node.mapped()) {
        keep_latest(x_committed, at, offset);
    }
}

void Offsets::restore(const TopicPartition& at, CommittedOffset offset) {
    x_committed.insert_or_assign(at, std::move(offset));
}

void Offsets::restore_transactional(std::int64_t producer_id, const TopicPartition& at,
                                    CommittedOffset offset) {
    x_transactional[producer_id].insert_or_assign(at, std::move(offset));
}

bool Offsets::unstable(const TopicPartition& at) const {
    return x_staged.contains(at) ||
           std::ranges::any_of(x_transactional, [&at](const auto& producer) {
               return producer.second.contains(at);
           });
}

FetchResponse Offsets::fetch(const FetchRequest& request) const {
    std::vector<TopicPartition> wanted;
    if (request.partitions) {
        wanted = *request.partitions;
    } else {
        wanted.reserve(x_committed.size());
        for (const auto& [at, offset] : x_committed) {
            wanted.push_back(at);
        }
    }
    FetchResponse response;
    response.offsets.reserve(wanted.size());
    for (TopicPartition& at : wanted) {
        FetchedOffset fetched;
        if (request.require_stable && unstable(at)) {
            fetched.error = ErrorCode::unstable_offset_commit;
        } else if (const auto found = x_committed.find(at); found != x_committed.end()) {
            fetched.offset = found->second.value.offset;
            fetched.leader_epoch = found->second.value.leader_epoch;
            fetched.metadata = found->second.value.metadata;
            fetched.topic_id = found->second.value.topic_id;
            fetched.linked = found->second.value.linked;
            fetched.commit_timestamp = found->second.value.commit_timestamp;
        }
        fetched.at = std::move(at);
        response.offsets.push_back(std::move(fetched));
    }
    return response;
}

std::vector<TopicPartition> Offsets::remove(const std::vector<TopicPartition>& partitions) {
    std::vector<TopicPartition> removed;
    for (const TopicPartition& at : partitions) {
        for (auto [staged, end] = x_staged.equal_range(at); staged != end; ++staged) {
            if (staged->second.producer_id >= 0) {
                x_dropped.emplace_back(staged->second.producer_id, at);
            }
        }
        std::size_t records = x_committed.count(at) + x_staged.erase(at);
        x_removed.insert(x_committed.extract(at));
        for (auto producer = x_transactional.begin(); producer != x_transactional.end();) {
            if (producer->second.erase(at) > 0) {
                x_dropped.emplace_back(producer->first, at);
                ++records;
            }
            producer = producer->second.empty() ? x_transactional.erase(producer) : ++producer;
        }
        if (records > 0) {
            removed.push_back(at);
        }
    }
    return removed;
}

std::vector<TopicPartition> Offsets::remove_where(
    const std::function<bool(const TopicPartition&)>& is_affected) {
    std::vector<TopicPartition> affected;
    const auto note = [&](const TopicPartition& at) {
        if (is_affected(at)) {
            affected.push_back(at);
        }
    };
    for (const auto& [at, offset] : x_committed) {
        note(at);
    }
    for (const auto& [at, offset] : x_staged) {
        note(at);
    }
    for (const auto& [producer_id, pending] : x_transactional) {
        for (const auto& [at, offset] : pending) {
            note(at);
        }
    }
    return remove(affected);
}

std::vector<TopicPartition> Offsets::remove_topics(const std::set<std::string>& topics) {
    return remove_where([&](const TopicPartition& at) { return topics.contains(at.topic); });
}

std::vector<TopicPartition> Offsets::remove_all() {
    return remove_where([](const TopicPartition&) { return true; });
}

std::vector<TopicPartition> Offsets::remove_expired(const ExpiryRule& rule, WallTime now,
                                                    std::int64_t retention_ms) {
    std::vector<TopicPartition> expired;
    for (const auto& [at, offset] : x_committed) {
        if (rule.kept_topics.contains(at.topic) || unstable(at)) {
            continue;
        }
        const std::int64_t since = rule.since.value_or(offset.value.commit_timestamp);
        const bool over = offset.value.expire_timestamp != -1
                              ? now.millis >= offset.value.expire_timestamp
                              : since <= now.millis - retention_ms;
        if (over) {
            expired.push_back(at);
        }
    }
    for (const TopicPartition& at : expired) {
        x_removed.insert(x_committed.extract(at));
    }
    return expired;
}

std::optional<std::string> Offsets::invariants() const {
    for (const auto& [at, offset] : x_committed) {
        if (offset.log_offset < 0) {
            return "a committed offset has no place in the log: " + at.topic;
        }
    }
    for (const auto& [producer_id, pending] : x_transactional) {
        if (pending.empty()) {
            return "a producer is remembered without offsets";
        }
    }
    return std::nullopt;
}

}  // namespace millrace::broker::group
