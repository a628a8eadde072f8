// Answers calls: from the state, by writing to the topic, or by forwarding them to the writer.
#pragma once

#include <memory>
#include <string>

#include "lib/metrics/metric_text.h"
#include "registry/api/decision.h"
#include "registry/server/election.h"
#include "registry/server/examiner.h"
#include "registry/server/forwarder.h"
#include "registry/server/logins.h"
#include "registry/server/topic_writer.h"

namespace millrace::registry {

inline constexpr Duration kRequestTime = 25s;

class Replica {
 public:
    // `network` reaches the brokers, and `peers` the other replicas.
    Replica(runtime::Loop& loop, runtime::Network& network, runtime::Network& peers,
            const Options& options, const Formats& formats);

    // Errors: why the cluster could not be used. All other failures are replies.
    jobs::Job<Reply> serve(runtime::HttpRequest http, std::string peer, Certified certified);
    void add_metrics(runtime::MetricText& out) const;
    bool is_ready() const { return x_reader.is_loaded(); }
    jobs::Job<> leave() { return x_election.leave(); }

 private:
    struct Request {
        runtime::HttpRequest http;
        Call call;
        Logins::SessionPtr session;  // null without logins
        Instant deadline;
    };

    jobs::Job<> tend_topic();
    jobs::Job<Decision> evaluate(const Request& request, bool may_write);
    // Writes nothing, and refuses only after it has caught up.
    jobs::Job<Decision> evaluate_current(const Request& request);
    jobs::Job<Reply> change(const Request& request);
    jobs::Job<Reply> change_at_writer(const Request& request);
    jobs::Job<Reply> write_in_turn(const Request& request, const Election::Writer& self);
    jobs::Job<Reply> write(const Request& request, const Election::Writer& self);

    runtime::Loop& x_loop;
    const Options& x_options;
    TopicReader x_reader;
    TopicWriter x_writer;
    Election x_election;
    std::unique_ptr<Logins> x_logins;
    bool x_is_writing = false;
    jobs::Signal x_write_ended;
    jobs::Signal x_pause;
    Forwarder x_forwarder;
    Examiner x_examiner;
    bool x_is_topic_healthy = true;
    jobs::Jobs x_tending;
};

}  // namespace millrace::registry
