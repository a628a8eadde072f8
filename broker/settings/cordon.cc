#include "broker/settings/cordon.h"

#include <algorithm>

#include "lib/base/java_values.h"

namespace millrace::broker::settings {

bool is_broker_list(std::string_view text) {
    return std::ranges::all_of(java::parse_list(text), [](std::string_view word) {
        return java::parse_int32(word).value_or(-1) >= 0;
    });
}

std::set<std::int32_t> cordoned_brokers(const Config& config) {
    std::set<std::int32_t> ids;
    if (config.is_set(kCordonedBrokers)) {
        for (const std::string& word : config.list(kCordonedBrokers)) {
            ids.insert(java::parse_int32(word).value_or(-1));
        }
    }
    return ids;
}

kafka::BrokerRacks placement_brokers(const kafka::BrokerRacks& live, const Config& config,
                                     std::int64_t replicas) {
    kafka::BrokerRacks open = live;
    for (const std::int32_t id : cordoned_brokers(config)) {
        open.erase(id);
    }
    return std::ssize(open) >= std::max<std::int64_t>(replicas, 1) ? open : live;
}

}  // namespace millrace::broker::settings
