// One run of a tool that consumes: finds the topics, reads them alone or as a member of a group, hands the records over, ends.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "cli/frame/connection_check.h"
#include "cli/frame/event_runner.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "lib/java/java_pattern.h"
#include "lib/kafka/client/group_member.h"
#include "lib/kafka/client/partition_fetcher.h"
#include "lib/kafka/client/share_consumer.h"

namespace millrace::cli {

struct ConsumerPlan {
    std::vector<runtime::Endpoint> bootstrap;
    kafka::ClusterClientOptions cluster;
    std::optional<std::string> topic;  // absent: every topic that `include` matches
    std::optional<kafka::JavaPattern> include;
    bool exclude_internal = true;                            // from what it matches
    kafka::PartitionFetcher::Starts starts;                  // without a group
    bool reads_other_partitions = true;                      // than those of `starts`
    std::optional<kafka::PartitionFetcher::Positions> ends;  // at which the run ends
    std::optional<kafka::GroupOptions> group;  // absent: every partition, without a group
    // The classic protocol is used, with a warning, if the cluster lacks the group's protocol.
    bool may_fall_back = false;
    std::optional<kafka::ShareOptions> share;  // a share group, instead of `group`
    std::optional<std::int64_t> max_messages;
    std::optional<Duration> timeout;  // without a message
    kafka::FetchOptions fetch;
    bool create_topic = true;  // looking a topic up may create it
    Duration metadata_interval = 10s;
};

// A plan with all that a consumer's properties say, its group included; topics and limits are the caller's to add. client_id holds
// where they name none. Errors: invalid_argument.
Result<ConsumerPlan> consumer_plan(std::string_view bootstrap, const Config& properties,
                                   std::string_view client_id);

bool uses_consumer_protocol(const Config& properties);

// The settings of a member of this group; nothing for an empty id.
std::optional<kafka::GroupOptions> group_options(const Config& properties, std::string id);

// What a tool does with the events of a run. An error ends the run.
class ConsumerListener {
 public:
    virtual ~ConsumerListener() = default;

    // After an error the record does not count as read.
    virtual Status on_record(const kafka::TopicPartition& partition,
                             kafka::TimestampType timestamp_type, const kafka::Record& record) = 0;
    // Is called instead of on_record in a share group. After an error the record is released.
    virtual Result<kafka::AcknowledgeType> on_delivery(const kafka::TopicPartition& partition,
                                                       kafka::TimestampType timestamp_type,
                                                       const kafka::Record& record,
                                                       std::int16_t delivery_count);
    // At the end of a turn of the loop that brought records.
    virtual Status on_records_end() = 0;
    // True while records that were taken have not been dealt with. No more are shown or committed
    // meanwhile, and on_records_end is repeated. Never true in a share group.
    virtual bool has_backlog() const { return false; }
    virtual void on_assigned(const kafka::PartitionFetcher::Starts&) {}
    virtual void on_reset(const kafka::TopicPartition&, std::int64_t /*position*/) {}
    virtual void on_revoked(const std::set<kafka::TopicPartition>&) {}
    virtual void on_committed(const kafka::PartitionFetcher::Positions&, const Status&) {}
};

// The runner and the listener outlive it, and the loop turns no more after its end.
class ConsumerRun {
 public:
    ConsumerRun(EventRunner& runner, ConsumerPlan plan, ConsumerListener& listener);

    // Until the messages, the time or a signal end it.
    Status run();
    // Ends run(). A record that the listener is taking still counts as read.
    void finish(Status why);
    // After run(): commits and leaves the group, if there is one.
    void close();
    std::uint64_t messages() const { return x_messages; }
    bool timed_out() const { return x_timed_out; }

 private:
    void make_member();
    void make_share_consumer();
    bool explain_missing_protocol();
    void discover();
    void discovered(Result<kafka::MetadataResponse> response);
    void discover_again(Duration delay);
    Status use_topics(const kafka::MetadataResponse& response);
    bool take(const kafka::TopicPartition& partition, kafka::TimestampType timestamp_type,
              const kafka::Record& record);
    bool count(Status taken);
    bool is_holding_back() const;
    void resume_when_ready();
    void end_turn();
    bool end_records();
    kafka::PartitionFetcher::Positions positions_to_commit();
    void watch_timeout();
    bool over() const { return x_end.has_value() || x_runner.interrupted() != 0; }

    ConsumerPlan x_plan;
    EventRunner& x_runner;
    ConsumerListener& x_listener;
    kafka::ClusterClient x_cluster;
    std::unique_ptr<kafka::ClusterClient> x_patient;
    std::unique_ptr<ConnectionCheck> x_check;  // until the first record
    kafka::PartitionFetcher x_fetcher;
    std::unique_ptr<kafka::GroupMember> x_member;
    std::unique_ptr<kafka::GroupMember> x_refused_member;  // its callbacks may still be pending
    std::unique_ptr<kafka::ShareConsumer> x_share;
    std::vector<std::string> x_topics;  // of the last subscription
    std::optional<Status> x_end;
    // The positions when the listener last dealt with all records. They count during a backlog and after a failure.
    kafka::PartitionFetcher::Positions x_delivered;
    bool x_has_undelivered = false;
    bool x_turn_has_records = false;
    bool x_has_refused_record = false;  // that has paused the fetcher
    Instant x_awaits_revocation_until;
    bool x_warned_of_topic = false;
    bool x_timed_out = false;
    std::uint64_t x_messages = 0;
    Instant x_last_message;
};

}  // namespace millrace::cli
