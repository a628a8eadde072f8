#include "broker/metadata/zk_paths.h"

#include <fmt/format.h>

#include <cctype>

#include "lib/base/text.h"

namespace millrace::broker::controller::paths {
namespace {

// What java.net.URLEncoder leaves alone, without '*' and '+', which Kafka replaces afterwards.
bool is_plain(char letter) {
    return std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '.' ||
           letter == '-' || letter == '_';
}

}  // namespace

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
    std::string text;
    for (const char letter : name) {
        if (is_plain(letter)) {
            text += letter;
        } else {
            text += fmt::format("%{:02X}", static_cast<unsigned char>(letter));
        }
    }
    return text;
}

std::string unsanitize(std::string_view name) {
    std::string text;
    for (std::size_t i = 0; i < name.size(); ++i) {
        const bool may_be_escape = name[i] == '%' && i + 2 < name.size();
        const auto byte =
            may_be_escape ? parse_integer<unsigned char>(name.substr(i + 1, 2), 16) : std::nullopt;
        if (byte) {
            text += static_cast<char>(*byte);
            i += 2;
        } else {
            text += name[i] == '+' ? ' ' : name[i];
        }
    }
    return text;
}

}  // namespace millrace::broker::controller::paths
