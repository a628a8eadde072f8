// Follows the topic of the schemas, and reads it anew when its log has been cut or replaced.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "lib/jobs/signal.h"
#include "registry/server/log_replay.h"
#include "registry/server/options.h"

namespace millrace::registry {

class TopicReader {
 public:
    // One log under one leader.
    struct Leadership {
        kafka::Uuid topic_id;
        std::int32_t epoch = -1;

        bool operator==(const Leadership&) const = default;
    };

    TopicReader(runtime::Loop& loop, runtime::Network& network, const Options& options);

    const State& state() const { return x_replay.state(); }
    std::int64_t position() const { return x_replay.position(); }
    // False until the end of the log has been reached, at the start and after a cut.
    bool is_loaded() const { return x_is_loaded; }
    // Nothing until the topic has been found.
    const std::optional<Leadership>& leadership() const { return x_leadership; }
    void remember_id(std::string_view of, std::int32_t id) { x_replay.remember_id(of, id); }

    // Ends when the state has all that was committed before this call.
    jobs::Job<> catch_up(Instant deadline);
    // Ends when the record at that offset has been read.
    jobs::Job<> read_past(std::int64_t offset, Instant deadline);

 private:
    jobs::Job<> follow();
    jobs::Job<> read_more();
    jobs::Job<> take_over(Leadership found);
    jobs::Job<bool> is_log_intact(Leadership found);
    // Nothing if the topic does not exist, and has never been seen.
    jobs::Job<std::optional<Leadership>> locate(kafka::ClusterClient& cluster);
    jobs::Job<std::int64_t> list_offset(kafka::ClusterClient& cluster, Leadership at,
                                        std::int64_t which);
    jobs::Job<> reach_end();
    jobs::Job<> serve_catch_ups();

    runtime::Loop& x_loop;
    const Options& x_options;
    kafka::LeaderOf x_leader;
    // A fetch waits at the broker, so questions have connections of their own.
    kafka::ClusterClient x_fetches;
    kafka::ClusterClient x_questions;
    LogReplay x_replay;
    std::optional<Leadership> x_leadership;
    bool x_is_loaded = false;
    bool x_must_reload = false;
    std::string x_problem;
    // Callers share a round of catching up if it begins after they have come.
    std::uint64_t x_rounds_begun = 0;
    std::uint64_t x_round_wanted = 0;
    std::uint64_t x_round_done = 0;
    jobs::Signal x_wanted;
    jobs::Signal x_progress;
    jobs::Signal x_pause;
    jobs::Jobs x_jobs;
};

}  // namespace millrace::registry
