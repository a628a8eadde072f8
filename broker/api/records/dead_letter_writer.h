// Performs the orders of this broker's queues: it checks the dead-letter topic, reads the dead records
// from their log, and produces the letters over the inter-broker listener with acks=all.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <string>

#include "broker/api/call/services.h"
#include "broker/drivers/broker_clients.h"
#include "broker/log/partition/record_reader.h"
#include "broker/queue/delivery/dead_letters.h"

namespace millrace::broker::api {

class DeadLetterWriter {
 public:
    // The services outlive it. Their queues give it their orders from now on.
    DeadLetterWriter(const Peers& peers, Services& services);
    ~DeadLetterWriter();
    DeadLetterWriter(const DeadLetterWriter&) = delete;
    DeadLetterWriter& operator=(const DeadLetterWriter&) = delete;

 private:
    // Null if no group that is below its limit of jobs has an order.
    std::shared_ptr<queue::LetterOrder> next_order();

    // One attempt at an order. Its steps follow in their order, and each may finish it.
    struct Job;
    void start_jobs();
    void find_topic(Job& job);
    void create_topic(Job& job);
    void check_topic(Job& job);
    void read(Job& job);
    void compose(Job& job, Result<log::Records> stored);
    void produce(Job& job);
    void take_response(Job& job, const Result<kafka::ProduceResponse>& response);
    void give_up(Job& job, std::string_view why);
    // Destroys the job.
    void finish(Job& job, std::optional<std::int64_t> end_offset);

    Services& x_services;
    BrokerClients x_leaders;
    // By group, and one for each queue at most. The groups take turns.
    std::map<std::string, std::deque<std::weak_ptr<queue::LetterOrder>>> x_waiting;
    std::string x_last_group;
    std::vector<std::unique_ptr<Job>> x_jobs;
    // The ids of the dead-letter topics whose settings this broker has read.
    std::map<std::string, kafka::Uuid> x_known_topics;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
