#include "operator/clients/coordinator_access.h"
#include "operator/server/pass.h"

namespace millrace::kube_operator::server {
namespace {

using kube::ObjectName;

// Where nothing can be watched, the pause grows with the topics, so that the share of the time that is spent on them does not.
constexpr Duration kShortestPause = 5s;
constexpr Duration kPausePerTopic = 5ms;
constexpr Duration kUntilSecondLook = 1s;

// One look at the topics of a cluster that may have changed; kept alive by the callbacks under way.
class DriftPass : public std::enable_shared_from_this<DriftPass> {
 public:
    DriftPass(World& world, const ObjectName& cluster, std::shared_ptr<TopicLink> link,
              const TopicWatches::Changes& changes, PassDone done)
        : x_world(world),
          x_cluster(cluster),
          x_link(std::move(link)),
          x_done(std::move(done)),
          x_waiting(world.caches.claims("KafkaTopic").of(cluster)) {
        x_pause = kShortestPause + kPausePerTopic * std::ssize(x_waiting);
        x_end.again = !changes.is_watched      ? x_pause
                      : changes.topics.empty() ? Duration()
                                               : kUntilSecondLook;
        std::erase_if(world.links.seen(cluster),
                      [this](const auto& entry) { return !x_waiting.contains(entry.first); });
        // The status of a broker, by which an idle cluster is checked, does not show overrides.
        if (changes.has_broker_settings || !changes.is_complete) {
            world.idle.wake(WorkKey{Subject::cluster, cluster});
        }
        if (changes.has_broker_settings) {
            x_end.enqueue.push_back({Subject::cluster, cluster});
        }
        if (changes.is_complete) {
            std::erase_if(x_waiting, [&changes](const auto& entry) {
                return !changes.topics.contains(entry.first);
            });
        }
    }

    // One request's worth at a time: the passes of single topics get their turn in between.
    void look_at_next() {
        if (!x_link && !x_waiting.empty()) {
            give_up();
        }
        if (x_waiting.empty()) {
            x_done(std::move(x_end));
            return;
        }
        x_open = std::min(x_waiting.size(), TopicLink::kBatchMax);
        for (std::size_t i = x_open; i > 0; --i) {
            auto topic = x_waiting.extract(x_waiting.begin());
            x_link->observe(topic.key(), [self = shared_from_this(), name = topic.key(),
                                          resources = std::move(topic.mapped())](auto observed) {
                self->take(name, resources, observed);
            });
        }
    }

 private:
    // What was not looked at is unknown: the next pass looks at all topics.
    void give_up() {
        x_waiting.clear();
        x_end.again = x_pause;
        x_world.watches.miss(x_cluster);
    }

    void take(const std::string& topic, const std::set<ObjectName>& resources,
              const TopicLink::Observation& observed) {
        const auto& seen = x_world.links.seen(x_cluster);
        const auto before = seen.find(topic);
        if (!observed && observed.error().unreachable) {
            give_up();
        } else if (observed && (before == seen.end() || before->second != digest_of(*observed))) {
            for (const ObjectName& name : resources) {
                x_end.enqueue.push_back({Subject::topic, name});
            }
        }
        if (--x_open == 0) {
            look_at_next();
        }
    }

    World& x_world;
    ObjectName x_cluster;
    std::shared_ptr<TopicLink> x_link;  // null: no broker serves
    PassDone x_done;
    std::map<std::string, std::set<ObjectName>> x_waiting;
    std::size_t x_open = 0;
    Duration x_pause;
    PassEnd x_end;
};

}  // namespace

void run_drift_pass(World& world, const ObjectName& cluster, PassDone done) {
    const kube::JsonPtr object = world.caches.find("KafkaCluster", cluster);
    if (!object) {
        world.links.forget(cluster);
        world.watches.forget(cluster);
        done({});
        return;
    }
    const Result<api::KafkaCluster> read = read_resource<api::KafkaCluster>(object);
    if (!read) {
        done({fail(read.error()), {}});
        return;
    }
    const std::optional<zk::ConnectString> coordinators = coordinators_of(world, *read);
    const std::optional<TopicWatches::Access> access = watch_access(world.caches, *read);
    const TopicWatches::Changes changes = coordinators && access
                                              ? world.watches.take(cluster, *coordinators, *access)
                                              : TopicWatches::Changes();
    std::make_shared<DriftPass>(world, cluster, link_to(world, *read), changes, std::move(done))
        ->look_at_next();
}

}  // namespace millrace::kube_operator::server
