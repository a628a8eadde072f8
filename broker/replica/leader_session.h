// The fetch session of this broker with one leader, as its client (KIP-227): a request says only what the leader does not know yet.
// A pure core; the fetcher sends the requests.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "broker/log/format/log_config.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/uuid.h"

namespace millrace::broker::replica {

class LeaderSession {
 public:
    struct Wanted {
        kafka::Uuid topic_id;  // zero: the topic has none
        kafka::FetchRequest::Topic::Partition position;

        bool operator==(const Wanted&) const = default;
    };

    // What is asked of a partition from the next request on; nullopt: nothing.
    void want(const kafka::TopicPartition& id, const std::optional<Wanted>& wanted);
    bool wants_nothing() const { return x_wanted.empty(); }
    // Whether the leader has the partition in the session, as of the last request.
    bool knows(const kafka::TopicPartition& id) const;
    // Whether every wanted topic has an id.
    bool has_ids() const { return !x_topics.contains(kafka::Uuid{}); }
    // Of a wanted topic; null when none has this id.
    const std::string* name_of(const kafka::Uuid& topic_id) const;

    // Completes a request, in which topics go by their ids or by their names.
    void ask(bool by_id, kafka::FetchRequest& request);
    // The answer to it. False when the leader does not know the session any more: the next request begins another one.
    bool answered(const kafka::FetchResponse& response);
    // No answer came.
    void lost() { x_epoch = 0; }

 private:
    struct Topic {
        std::string name;
        std::size_t partitions = 0;
    };

    // The partitions of the last topic in a list of a request. The topic is added if it is another.
    auto& partitions_in(auto& all, const kafka::TopicPartition& id, const Wanted& wanted) const;

    std::int32_t x_id = 0;
    std::int32_t x_epoch = 0;  // of the next request; 0 asks for a new session, and ends x_id
    bool x_by_id = false;      // in this session
    std::map<kafka::TopicPartition, Wanted> x_wanted;
    std::map<kafka::Uuid, Topic> x_topics;  // of x_wanted
    // What the leader knows of the partitions whose wish has changed since the last request.
    std::map<kafka::TopicPartition, std::optional<Wanted>> x_changed;
    std::size_t x_turn = 0;  // who is first in the next request that names all
};

}  // namespace millrace::broker::replica
