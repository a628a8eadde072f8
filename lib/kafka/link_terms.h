// The words of links.schema that brokers and their clients share.
#pragma once

#include <cstdint>
#include <string_view>

namespace millrace::kafka {

enum class LinkAction : std::int8_t { create, update, pause, resume, promote, failover, remove };

// How stopped partitions go on. Each remedy applies only to the stops that name it.
enum class LinkRemedy : std::int8_t {
    none,            // asks the source again
    set_aside_tail,  // moves the records that the source no longer has out of the log
    skip_lost,       // restarts the log where the source's begins
    accept_gaps,     // goes on although the source may have removed tombstones or markers
    copy_anew,       // deletes the topic here, so that the link creates it again
};

// The states of a link and of its topics.
namespace link_state {
inline constexpr std::string_view kMirroring = "mirroring";
inline constexpr std::string_view kPaused = "paused";
inline constexpr std::string_view kStopped = "stopped";  // at least one partition is
inline constexpr std::string_view kPromoting = "promoting";
inline constexpr std::string_view kFailingOver = "failing-over";
// Every running broker accepts writes in these two states.
inline constexpr std::string_view kPromoted = "promoted";
inline constexpr std::string_view kFailedOver = "failed-over";
}  // namespace link_state

// The settings of a link, besides those of Kafka's clients for TLS and SASL.
namespace link_setting {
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
// Topics that the source once promoted from this cluster become its mirrors.
inline constexpr std::string_view kReverse = "reverse";
// How long the source must stand still before a promotion completes.
inline constexpr std::string_view kQuietTime = "promote.quiet.ms";
}  // namespace link_setting

}  // namespace millrace::kafka
