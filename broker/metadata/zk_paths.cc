#include "broker/metadata/zk_paths.h"

#include <fmt/format.h>

#include "lib/base/percent.h"

namespace millrace::broker::controller::paths {

const std::vector<std::string>& persistent() {
    static const std::vector<std::string> nodes = {
        "/consumers",
        "/brokers",
        "/brokers/ids",
        "/brokers/topics",
        "/config",
        "/config/changes",
        "/admin",
        "/admin/delete_topics",
        "/brokers/seqid",
        "/isr_change_notification",
        "/latest_producer_id_block",
        "/log_dir_event_notification",
        "/config/topics",
        "/config/clients",
        "/config/users",
        "/config/brokers",
        "/config/ips",
    };
    return nodes;
}

std::string feature_report(std::int32_t broker_id) {
    return fmt::format("{}/{}", kSurvey, broker_id);
}

std::string broker(std::int32_t broker_id) {
    return fmt::format("{}/{}", kBrokerIds, broker_id);
}

std::string topic(std::string_view topic) {
    return fmt::format("{}/{}", kTopics, topic);
}

std::string partitions(std::string_view topic) {
    return fmt::format("{}/{}/partitions", kTopics, topic);
}

std::string partition(std::string_view topic, std::int32_t partition) {
    return fmt::format("{}/{}/partitions/{}", kTopics, topic, partition);
}

std::string partition_state(std::string_view topic, std::int32_t partition) {
    return fmt::format("{}/{}/partitions/{}/state", kTopics, topic, partition);
}

std::string delete_topic(std::string_view topic) {
    return fmt::format("{}/{}", kDeleteTopics, topic);
}

std::string topic_entity(std::string_view topic) {
    return fmt::format("topics/{}", topic);
}

std::string broker_entity(std::int32_t broker_id) {
    return fmt::format("brokers/{}", broker_id);
}

std::string config(std::string_view entity) {
    return fmt::format("/config/{}", entity);
}

std::string sanitize(std::string_view name) {
    // What java.net.URLEncoder leaves alone, without '*' and '+', which Kafka replaces afterwards.
    return percent_escape(name, "._-");
}

std::string unsanitize(std::string_view name) {
    return percent_unescape(name, ' ');
}

}  // namespace millrace::broker::controller::paths
