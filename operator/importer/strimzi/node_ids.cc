#include "operator/importer/strimzi/node_ids.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "operator/importer/strimzi/metadata.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::strimzi {
namespace {

using Ids = std::set<std::int64_t>;

constexpr std::int64_t kDefaultRangeEnd = 999;
constexpr std::int64_t kSpareIds = 100;  // a pool has at most this many brokers

std::optional<std::int64_t> read_id(std::string_view text) {
    const std::int32_t id = parse_integer<std::int32_t>(trim_text(text)).value_or(-1);
    return id >= 0 ? std::optional<std::int64_t>(id) : std::nullopt;
}

// The ranges of an annotation such as "[3, 10-20, 9-5]". Empty if it is not of that form.
std::vector<std::pair<std::int64_t, std::int64_t>> read_ranges(const Source& annotation) {
    const std::string value = annotation.take_text();
    const std::string_view text = trim_text(value, " \t\n");
    std::vector<std::pair<std::int64_t, std::int64_t>> ranges;
    for (const std::string_view range : split_text(trim_text(text, "[]"), ',')) {
        const std::vector<std::string_view> ends = split_text(range, '-', 2);
        const auto first = read_id(ends.front());
        const auto last = read_id(ends.back());
        if (!first || !last || !text.starts_with('[') || !text.ends_with(']')) {
            annotation.drop("it is not a string such as \"[0-2, 5]\", so Strimzi ignores it");
            return {};
        }
        ranges.emplace_back(*first, *last);
    }
    return ranges;
}

// Gives the pools the IDs in their statuses, and returns all of these.
Ids take_reported_ids(const std::vector<NodePool*>& pools) {
    Ids used;
    for (NodePool* pool : pools) {
        pool->ids.clear();
        pool->ids_are_guessed = false;
        for (const Source& item : pool->resource["status"]["nodeIds"].items()) {
            if (const auto id = read_id(item.text()); id && used.insert(*id).second) {
                pool->ids.push_back(*id);
            }
        }
        std::ranges::sort(pool->ids);
    }
    return used;
}

void assign_ids(const std::vector<NodePool*>& pools) {
    Ids used = take_reported_ids(pools);
    std::int64_t lowest_free = 0;
    for (NodePool* pool : pools) {
        const auto wanted = static_cast<std::size_t>(replicas_of(pool->spec));
        std::vector<std::int64_t>& ids = pool->ids;
        ids.resize(std::min(ids.size(), wanted));
        for (const auto& [first, last] :
             read_ranges(annotation_of(pool->resource, "strimzi.io/next-node-ids"))) {
            const std::int64_t step = first <= last ? 1 : -1;
            for (std::int64_t id = first; id != last + step && ids.size() < wanted; id += step) {
                if (used.insert(id).second) {
                    ids.push_back(id);
                }
            }
        }
        for (; ids.size() < wanted; ++lowest_free) {
            if (used.insert(lowest_free).second) {
                ids.push_back(lowest_free);
                pool->ids_are_guessed = pools.size() > 1;
            }
        }
        std::ranges::sort(ids);
    }
}

// The number of entries in the listeners' `brokers` that name a broker of the pools.
std::ptrdiff_t matching_entries(const std::vector<NodePool>& pools, const Source& listeners) {
    Ids brokers;
    for (const NodePool& pool : pools) {
        if (pool.has_brokers) {
            brokers.insert(pool.ids.begin(), pool.ids.end());
        }
    }
    std::ptrdiff_t count = 0;
    for (const Source& listener : listeners.items()) {
        count += std::ranges::count_if(
            listener["configuration"]["brokers"].items(), [&brokers](const Source& entry) {
                return brokers.contains(read_id(entry["broker"].text()).value_or(-1));
            });
    }
    return count;
}

bool depend_on_ids(const Source& listeners) {
    const std::string text = kube::to_text(listeners.value());
    return text.contains("\"broker\":") || text.contains("{nodeId}") ||
           text.contains("{nodePodName}");
}

void set_range(NodePool& pool, std::int64_t start, std::optional<std::int64_t> next_start) {
    const std::int64_t size = std::ssize(pool.ids);
    const std::int64_t end =
        next_start ? *next_start - 1 : std::max(kDefaultRangeEnd, pool.ids.back() + kSpareIds);
    if (start != 0 || end != kDefaultRangeEnd) {
        pool.range = IdRange{start, std::max(end, start + size - 1)};
    }
    if (end < start + size) {
        pool.spec["replicas"].note(
            "nodeIdRange ends before the next pool's IDs; raise its end before you add brokers");
    }
}

}  // namespace

std::int64_t replicas_of(const Source& spec) {
    return std::min<std::int64_t>(read_id(spec["replicas"].text()).value_or(0), 1000);
}

void find_node_ids(std::vector<NodePool>& pools, const Source& listeners) {
    const auto as_given = to_vector<NodePool*>(pools, [](NodePool& pool) { return &pool; });
    // Strimzi numbers pools that it sees together in the order of their names. It may have seen
    // them one by one, which shows if the listeners fit the order of the input better.
    assign_ids(as_given);
    const std::ptrdiff_t matches_as_given = matching_entries(pools, listeners);
    std::vector<NodePool*> by_name = as_given;
    std::ranges::sort(by_name, {}, &NodePool::name);
    assign_ids(by_name);
    if (matching_entries(pools, listeners) < matches_as_given) {
        assign_ids(as_given);
    }
}

BrokerIds set_id_ranges(std::vector<NodePool>& pools, const Source& listeners, bool keeps_ids) {
    std::map<std::int64_t, NodePool*> by_first_id;
    bool ids_matter = keeps_ids || depend_on_ids(listeners);
    for (NodePool& pool : pools) {
        if (pool.has_brokers && !pool.ids.empty()) {
            by_first_id[pool.ids.front()] = &pool;
            ids_matter = ids_matter || !pool.ids_are_guessed;
        }
    }
    BrokerIds brokers;
    std::int64_t next = 0;
    for (auto at = by_first_id.begin(); at != by_first_id.end(); ++at) {
        NodePool& pool = *at->second;
        const Source place = pool.resource["status"]["nodeIds"];
        // Tight ranges would keep pools from growing, for the sake of IDs that nothing uses.
        if (!ids_matter && by_first_id.size() > 1) {
            place.note("it is missing, so the brokers may get other IDs than in Strimzi");
            continue;
        }
        if (pool.ids_are_guessed) {
            place.note(fmt::format(
                "it is missing, so the broker IDs {} are a guess from the order of the pools; to be "
                "sure, import the output of kubectl get",
                fmt::join(pool.ids, ", ")));
        }
        const std::int64_t start = keeps_ids ? at->first : std::max(at->first, next);
        next = start;
        for (const std::int64_t id : pool.ids) {
            brokers[id] = keeps_ids ? id : next++;
            if (brokers[id] != id) {
                place.note(fmt::format("broker {} became broker {}: nodeIdRange has no gaps", id,
                                       brokers[id]));
            }
        }
        const auto following = std::next(at);
        set_range(pool, start,
                  keeps_ids || following == by_first_id.end() ? std::nullopt
                                                              : std::optional(following->first));
    }
    return brokers;
}

}  // namespace millrace::kube_operator::strimzi
