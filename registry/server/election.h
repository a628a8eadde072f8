// The replicas agree on their writer in a Kafka group. Two writers at once are only a waste, since
// the topic's transactions keep them apart.
#pragma once

#include <optional>
#include <string>

#include "lib/jobs/signal.h"
#include "lib/kafka/groups.h"
#include "registry/server/options.h"

namespace millrace::registry {

class Election {
 public:
    struct Writer {
        std::string url;
        bool is_self = false;
        std::string own_member;  // the id of this replica in the group
        std::int32_t generation = -1;
        std::int32_t own_since = -1;  // the generation from which this replica has been the writer
    };

    Election(runtime::Loop& loop, runtime::Network& network, const Options& options);

    // Joins the group, unless this replica has done so.
    void start();
    // Also starts. Errors: timed_out, and not_found if no replica is eligible.
    jobs::Job<Writer> writer(Instant deadline);
    // Asks the group. A writer keeps its role for as long as it is a member under the same id.
    jobs::Job<bool> is_member(std::string member);
    // Whether the group has elected a writer with another URL.
    bool has_deposed(const std::string& url) const { return x_writer && x_writer->url != url; }
    bool is_writer() const { return x_writer && x_writer->is_self; }
    bool misses_writer() const { return x_jobs.size() > 0 && (!x_writer || x_writer->url.empty()); }
    // Lets the others elect a writer without waiting for this replica's session to end.
    jobs::Job<> leave();

 private:
    jobs::Job<> take_part();
    jobs::Job<> join();
    jobs::Job<> send_heartbeats();
    Status check_membership(kafka::ErrorCode code);

    runtime::Loop& x_loop;
    const Options& x_options;
    kafka::ClusterClient x_cluster;
    kafka::CoordinatorOf x_coordinator;
    std::string x_member;
    std::int32_t x_generation = -1;
    std::optional<Writer> x_writer;
    bool x_was_writer = false;
    std::int32_t x_writer_since = -1;
    std::string x_problem;
    jobs::Signal x_elected;
    jobs::Signal x_pause;
    jobs::Jobs x_jobs;
};

}  // namespace millrace::registry
