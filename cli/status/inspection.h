// One look at a cluster, with the console's sampler and rules.
#pragma once

#include <functional>
#include <memory>
#include <set>

#include "cli/frame/event_runner.h"
#include "cli/frame/options.h"
#include "cli/status/findings.h"
#include "console/ensemble.h"
#include "console/sampler.h"
#include "console/timeline.h"

namespace millrace::cli {

inline constexpr Option kPatienceOption{"timeout", "seconds",
                                        "How long to wait for a broker's answers; default 4."};
inline constexpr Option kEnsembleOption{"zookeeper", "host:port,...",
                                        "Ask these ZooKeeper servers too, without TLS."};

// The cluster that a command means. Unless one is named, that of `dev` or `up` comes first.
struct ClusterPlace {
    std::string bootstrap;  // empty if there is none to ask
    std::string name;
    std::string directory{};  // empty if a cluster is named
    std::string selector{};   // the options that lead other commands to it, if they need any
    bool is_of_up = false;
    Duration patience{};
    std::vector<runtime::Endpoint> ensemble{};

    // Errors: invalid_argument.
    static Result<ClusterPlace> of(const Options& options);
};

// Bytes that are not UTF-8 are replaced, and characters beyond ASCII are escaped.
std::string json_line(const nlohmann::json& value);

class Inspection {
 public:
    using Route = std::function<void(const console::CallPtr&)>;

    // Errors: those of the address and of the client's properties.
    static Result<std::unique_ptr<Inspection>> open(const ClusterPlace& place,
                                                    const Options& options);
    Inspection(const ClusterPlace& place, const std::vector<runtime::Endpoint>& bootstrap,
               const kafka::ClusterClientOptions& client);

    // Fills state(), which has no brokers if the cluster has not answered. It is called once.
    Findings examine();
    // Reads only the brokers into state(). Those that are down are found by the topics.
    Status find_brokers(bool with_topics);
    // The events since the last call, oldest first. `gaps` gets a sentence for each missing part.
    std::vector<console::PlacedEvent> next_events(kafka::DescribeEventsRequest request,
                                                  std::set<std::string>& gaps);
    bool has_timeline() const { return !x_read_events.empty(); }
    // The answer of one of the console's routes. Errors: timed_out, and io_error for its trouble.
    Result<nlohmann::json> ask(const Route& route, console::Call::Query query = {},
                               Duration longer = {});

    EventRunner& runner() { return x_runner; }
    console::KafkaClient& link() { return x_link; }
    console::Sampler& sampler() { return x_sampler; }
    console::ClusterState& state() { return x_sampler.state(); }

 private:
    Status sample();
    Status watch();
    void ask_quorum();
    void ask_unlisted_topic();
    void ask_past(bool with_members, std::int64_t timestamp,
                  std::int64_t console::LogPast::* field);
    void add_quorum(Findings& found);

    ClusterPlace x_place;
    EventRunner x_runner;
    // A broker answers the requests of one connection in order, and some wait for the ensemble.
    console::KafkaClient x_link;
    console::KafkaClient x_settings_link;
    console::KafkaClient x_quorum_link;
    console::Sampler x_sampler;
    console::Timeline x_timeline;
    console::EnsemblePoll x_ensemble;
    console::ClusterEvents x_read_events;  // where each broker's events continue
    kafka::DescribeQuorumResponse::Topic::Partition x_quorum;
    console::Trouble x_quorum_trouble{console::Trouble::unreachable, "No broker has answered."};
    std::set<std::string> x_gaps;
    int x_open = 0;  // requests beside the sampler's
};

}  // namespace millrace::cli
