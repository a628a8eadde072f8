// Limits for what one request becomes in memory. socket.request.max.bytes alone is not enough: an
// element of one byte takes dozens once it is decoded, and hundreds once it is answered.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "lib/base/result.h"
#include "lib/kafka/request_frame.h"

namespace millrace::broker::api {

struct RequestBudget {
    std::size_t decoded_bytes = 0;  // of all arrays; strings take no more than on the wire
    std::size_t entries = 0;        // topics, partitions, groups and other things to be answered
    std::size_t name_bytes = 0;     // handlers copy the topic and the group for each partition

    // Requests for 200,000 partitions fit, even if each has a topic of its own. The limits grow
    // with socket.request.max.bytes above its default.
    static RequestBudget of(bool is_between_brokers, std::size_t request_bytes_max);
};

// What a decoded request takes of a budget.
struct RequestCost {
    std::size_t entries = 0;
    std::size_t name_bytes = 0;

    // Adds a request or one of its entries. `outer_bytes` is the length of the names above it.
    template <class Entry>
    void add(const Entry& entry, std::size_t outer_bytes = 0);

 private:
    static std::size_t length_of(const std::string& name) { return name.size(); }
    static std::size_t length_of(const std::optional<std::string>& name) {
        return name ? name->size() : 0;
    }
    // AlterLink names its topics by a pattern.
    void add_list(const std::string& /*pattern*/, std::size_t /*outer_bytes*/) {}
    template <class Entry>
    void add_list(const std::vector<Entry>& list, std::size_t outer_bytes) {
        entries += list.size();
        name_bytes += list.size() * outer_bytes;
        for (const Entry& entry : list) {
            add(entry, outer_bytes);
        }
    }
    template <class Entry>
    void add_list(const std::optional<std::vector<Entry>>& list, std::size_t outer_bytes) {
        if (list) {
            add_list(*list, outer_bytes);
        }
    }
};

// The error for a request whose arrays exceed decoded_bytes.
Error decoded_size_error(kafka::ApiKey api, const RequestBudget& budget);
// Errors: too_large, naming the request, the limit and the setting that raises it.
Status check_cost(kafka::ApiKey api, const RequestCost& cost, const RequestBudget& budget);

// The fields are those of Kafka's message definitions. Lists that are not named here have large
// elements or need no answer each, so decoded_bytes is enough for them.
template <class Entry>
void RequestCost::add([[maybe_unused]] const Entry& entry,
                      [[maybe_unused]] std::size_t outer_bytes) {
#define MILLRACE_NAME(field)                   \
    if constexpr (requires { entry.field; }) { \
        outer_bytes += length_of(entry.field); \
    }
#define MILLRACE_LIST(field)                   \
    if constexpr (requires { entry.field; }) { \
        add_list(entry.field, outer_bytes);    \
    }
    MILLRACE_NAME(group_id)
    MILLRACE_NAME(name)
    MILLRACE_NAME(path)
    MILLRACE_NAME(topic)
    MILLRACE_NAME(topic_name)
    MILLRACE_LIST(assignments)
    MILLRACE_LIST(configuration_keys)
    MILLRACE_LIST(coordinator_keys)
    MILLRACE_LIST(dirs)
    MILLRACE_LIST(forgotten_topics_data)
    MILLRACE_LIST(group_ids)
    MILLRACE_LIST(groups)
    MILLRACE_LIST(groups_names)
    MILLRACE_LIST(markers)
    MILLRACE_LIST(members)
    MILLRACE_LIST(partition_indexes)
    MILLRACE_LIST(partition_states)
    MILLRACE_LIST(partitions)
    MILLRACE_LIST(producer_id_filters)
    MILLRACE_LIST(resources)
    MILLRACE_LIST(state_filters)
    MILLRACE_LIST(subscribed_topic_names)
    MILLRACE_LIST(topic_names)
    MILLRACE_LIST(topic_partitions)
    MILLRACE_LIST(topic_states)
    MILLRACE_LIST(topics)
    MILLRACE_LIST(transactional_ids)
    MILLRACE_LIST(transactions)
    MILLRACE_LIST(ungrouped_partitions)
    MILLRACE_LIST(users)
    MILLRACE_LIST(v3_and_below_topics)
#undef MILLRACE_LIST
#undef MILLRACE_NAME
}

}  // namespace millrace::broker::api
