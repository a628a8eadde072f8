// Cluster links as the API handlers and the metrics see them. broker/link implements this.
#pragma once

#include <functional>
#include <vector>

#include "broker/events/event.h"
#include "broker/replica/partition.h"
#include "lib/kafka/links.h"

namespace millrace::broker::api {

class Links {
 public:
    virtual ~Links() = default;

    // Only the controller serves these two. A callback may run inside the call.
    virtual void alter(kafka::AlterLinkRequest request, const events::Asker& by,
                       std::function<void(kafka::AlterLinkResponse)> then) = 0;
    virtual void describe(const kafka::DescribeLinksRequest& request,
                          std::function<void(kafka::DescribeLinksResponse)> then) = 0;
    // All links as they are known now. It is empty unless this broker is the controller.
    virtual std::vector<kafka::DescribeLinksResponse::Link> snapshot(
        bool with_partitions) const = 0;

    // Whether the topic belongs to a link and has not been promoted.
    virtual bool is_mirror(const std::string& topic) const = 0;
    // Whether the topic's link keeps the records that the source deletes.
    virtual bool keeps_log_start(const std::string& topic) const = 0;
    // The offset at which a link was last ordered to truncate the log, if that order was still pending
    // in this leader epoch or came later. An order that names only an epoch has none.
    virtual std::optional<std::int64_t> truncation_since(const kafka::TopicPartition& at,
                                                         std::int32_t epoch) const = 0;
    // The lowest leader epoch that the topic may have. After a cut-over, its own epochs begin there.
    virtual std::int32_t epoch_floor(const std::string& topic) const = 0;
    // Where the copy of a partition has ended, or INT64_MAX if no cut-over of it is known.
    virtual std::int64_t copy_end(const std::string& topic, std::int32_t partition) const = 0;
    // The offset to which the positions in a partition have yet to be lowered, or INT64_MAX.
    virtual std::int64_t owed_limit(const std::string& topic, std::int32_t partition) const = 0;
    // The mirror partitions that this broker leads.
    virtual kafka::ReportMirrorsResponse report() = 0;
    virtual void leader_changed(replica::Partition& partition) = 0;
};

}  // namespace millrace::broker::api
