// Keeps a ClusterState up to date while somebody uses the console. The load on the cluster does not
// depend on the number of open pages, and a broker that hangs delays only its own figures.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "console/cluster_state.h"
#include "console/kafka_client.h"
#include "console/settings_probe.h"
#include "lib/runtime/life.h"

namespace millrace::console {

class Sampler {
 public:
    // Sampling stops when no page has asked for this long.
    static constexpr Duration kIdleTime = std::chrono::minutes(10);

    // Nobody else sends requests on the links. With `patience`, a sample waits that long for all
    // brokers, and the next one is taken only after invalidate().
    Sampler(runtime::Loop& loop, KafkaClient& link, KafkaClient& settings_link,
            std::optional<Duration> patience = std::nullopt)
        : x_loop(loop), x_link(link), x_patience(patience), x_settings(settings_link, x_state) {}

    // Runs `then` once the state has been read, which is at once for all but the first call. Fails
    // the call instead while the cluster is unreachable.
    void with_state(const CallPtr& call, std::function<void(const ClusterState&)> then);
    // Makes the next calls wait for a new sample, because the cluster has been changed.
    void invalidate();
    // The same, and the topic's settings are read again.
    void invalidate(const std::string& topic);
    // Without this, a deleted group would stay for a few samples, like one that is moving.
    void forget_group(const std::string& id) { x_state.groups.erase(id); }
    ClusterState& state() { return x_state; }
    // Whether every request of the last sample has ended.
    bool is_complete() const { return x_completed == x_started; }

 private:
    void sample();
    void ask_metadata(const kafka::Target& target);
    void take_metadata(const kafka::MetadataResponse* metadata, const Trouble& trouble);
    void list_moves(const std::function<void()>& done);
    void describe_links(const std::function<void()>& done);
    void describe_backup(const std::function<void()>& done);
    void probe(std::int32_t broker, const std::function<void()>& done);
    void list_offsets(std::int32_t broker, OffsetKind kind, const std::function<void()>& done);
    void finish_sample(std::uint64_t number);
    void mark_slow();
    Duration interval() const;

    runtime::Loop& x_loop;
    KafkaClient& x_link;
    std::optional<Duration> x_patience;
    ClusterState x_state;
    SettingsProbe x_settings;
    Trouble x_trouble;  // of the last Metadata request
    std::vector<std::function<void()>> x_waiting;
    std::map<std::int32_t, Instant> x_probing_since;  // by broker
    std::optional<Instant> x_sampling_since;
    std::set<std::int32_t> x_also_asked;  // for the metadata of the present sample
    bool x_awaits_metadata = false;
    bool x_is_listing_moves = false;
    bool x_is_describing_links = false;
    bool x_is_describing_backup = false;
    std::uint64_t x_started = 0;  // the number of the latest sample
    std::uint64_t x_finished = 0;
    std::uint64_t x_completed = 0;
    std::uint64_t x_wanted = 1;  // calls wait until this sample has finished
    Instant x_used_at;
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

}  // namespace millrace::console
