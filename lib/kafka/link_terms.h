// The words of links.schema that brokers and their clients share.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string_view>

#include "lib/base/collections.h"
#include "lib/base/enum_names.h"
#include "lib/kafka/links.h"

namespace millrace::kafka {

enum class LinkAction : std::int8_t {
    create,
    update,
    pause,
    resume,
    promote,
    failover,
    remove,
    attach,
    detach
};

// How stopped partitions go on. Each remedy applies only to the stops that name it.
enum class LinkRemedy : std::int8_t {
    none,            // asks the source again
    set_aside_tail,  // moves the records that the source no longer has out of the log
    skip_lost,       // restarts the log where the source's begins
    accept_gaps,     // goes on although the source may have removed tombstones or markers
    copy_anew,       // deletes the topic here, so that the link creates it again
};

// The states of a link and of its topics.
enum class LinkState : std::int8_t {
    unknown,
    mirroring,
    paused,
    stopped,  // at least one partition is
    promoting,
    failing_over,
    promoted,
    failed_over,
};
inline constexpr std::string_view kLinkStateNames[] = {"unknown",  "mirroring",  "paused",
                                                       "stopped",  "promoting",  "failing-over",
                                                       "promoted", "failed-over"};

constexpr std::string_view name_of(LinkState value) {
    return kLinkStateNames[static_cast<std::size_t>(value)];
}
constexpr LinkState link_state_of(std::string_view word) {
    return enum_named<LinkState>(kLinkStateNames, word);
}
// Every running broker accepts writes in these two states.
constexpr bool is_cut_over(LinkState state) {
    return state == LinkState::promoted || state == LinkState::failed_over;
}

inline constexpr std::string_view kSchemasTopic = "_schemas";

// The source's own monitoring never stops writing these topics, so a link takes them only if its
// pattern spells them out.
constexpr bool is_left_out_by_default(std::string_view topic, std::string_view pattern) {
    for (const std::string_view prefix :
         {"__amazon_msk_canary", "__strimzi_canary", "__CruiseControlMetrics",
          "__KafkaCruiseControl", "strimzi.cruisecontrol.", "_confluent-metrics",
          "_confluent-telemetry-metrics"}) {
        if (topic.starts_with(prefix)) {
            return !pattern.contains(prefix);
        }
    }
    return false;
}

// The settings of a link, besides those of Kafka's clients for TLS and SASL.
namespace link_setting {
// A request has a longer value in pieces of this size, all under its name.
inline constexpr std::size_t kPieceBytes = INT16_MAX;
inline constexpr std::string_view kSource = "bootstrap.servers";
inline constexpr std::string_view kTopics = "topics";  // a pattern, as kafka-topics.sh reads it
inline constexpr std::string_view kGroups = "groups";  // likewise; without it no offsets are copied
inline constexpr std::string_view kAcls = "acls";      // true or false
inline constexpr std::string_view kQuotas = "quotas";  // true or false
inline constexpr std::string_view kRate = "rate.bytes";  // per second, for the whole link
// From each broker here to each broker of the source.
inline constexpr std::string_view kConnections = "connections";
inline constexpr std::string_view kReplicationFactor = "replication.factor";
inline constexpr std::string_view kFollowLogStart = "follow.log.start";  // true by default
inline constexpr std::string_view kExcludedTopics = "topics.exclude";    // a pattern
// Unless it is false, kSchemasTopic is copied even if the pattern of topics does not match it.
inline constexpr std::string_view kSchemas = "schemas";
inline constexpr std::string_view kSkipLost = "skip.lost";  // applies that remedy without an order
// Topics that exist on both sides are attached.
inline constexpr std::string_view kReverse = "reverse";
// How long the source must stand still before a promotion completes.
inline constexpr std::string_view kQuietTime = "promote.quiet.ms";
}  // namespace link_setting

// An empty string if the link has no such setting, or if it is a secret.
inline std::string setting_of(const DescribeLinksResponse::Link& link, std::string_view name) {
    const LinkSetting* setting = find_by(link.settings, name, &LinkSetting::name);
    return setting == nullptr ? "" : setting->value.value_or("");
}

}  // namespace millrace::kafka
