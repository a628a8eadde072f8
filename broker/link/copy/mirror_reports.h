// What the brokers last reported to the controller about their mirror partitions.
#pragma once

#include <map>
#include <set>

#include "broker/api/call/services.h"
#include "broker/drivers/broker_clients.h"
#include "broker/link/model/topic_steps.h"
#include "lib/jobs/job.h"

namespace millrace::broker::link {

class MirrorReports {
 public:
    // The references outlive this object.
    MirrorReports(api::Services& services, const api::Peers& peers);

    // Asks the brokers that are not being asked. It ends when they have answered or are overdue.
    jobs::Future<> poll();

    // The topic must be in this broker's metadata. The result is valid until the next turn.
    TopicFacts facts_of(const std::string& topic, const mirror::MirrorRecord& record) const;
    // A running broker that does not have this revision of the record in force, if there is one.
    std::optional<std::int32_t> broker_behind(const std::string& topic,
                                              std::int64_t revision) const;
    // Since this object was made.
    std::int64_t copied_bytes(const std::string& link) const;
    // Each names a broker.
    std::vector<std::string> problems_of(const std::string& link) const;
    std::size_t partition_count() const { return x_partition_count; }

 private:
    struct Partition {
        PartitionReport report;
        std::int64_t revision = -1;
        Instant reported_at{};
        // The last report that knew the source's end had these.
        std::int64_t source_end = -1;
        Instant source_at{};
        Instant complete_at{};
        Instant written_until{};
    };
    struct Topic {
        kafka::Uuid id;
        std::map<std::int32_t, Partition> partitions;
        std::map<std::int32_t, std::int64_t> revisions;  // by broker
    };
    struct Broker {
        bool is_asked = false;
        std::string problem;
        std::vector<kafka::ReportMirrorsResponse::Link> links;
    };

    void take(std::int32_t broker_id, Result<kafka::ReportMirrorsResponse> response);
    void take_topic(std::int32_t broker_id, kafka::ReportMirrorsResponse::Topic& reported);

    api::Services& x_services;
    api::BrokerClients x_clients;
    std::map<std::int32_t, Broker> x_brokers;
    std::map<std::string, Topic> x_topics;
    std::map<std::string, std::int64_t> x_copied_bytes;
    std::size_t x_partition_count = 0;
};

}  // namespace millrace::broker::link
