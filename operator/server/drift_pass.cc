#include "operator/server/pass.h"

namespace millrace::kube_operator::server {
namespace {

using kube::ObjectName;

// The pause grows with the topics, so that the share of the time that is spent on them does not.
constexpr Duration kShortestPause = 5s;
constexpr Duration kPausePerTopic = 5ms;

// One look at all topics of a cluster; kept alive by the callbacks under way.
class DriftPass : public std::enable_shared_from_this<DriftPass> {
 public:
    DriftPass(World& world, const ObjectName& cluster, std::shared_ptr<TopicLink> link,
              PassDone done)
        : x_world(world),
          x_cluster(cluster),
          x_link(std::move(link)),
          x_done(std::move(done)),
          x_waiting(world.caches.topics_of(cluster)) {
        x_end.again = kShortestPause + kPausePerTopic * std::ssize(x_waiting);
        std::erase_if(world.links.seen(cluster),
                      [this](const auto& entry) { return !x_waiting.contains(entry.first); });
    }

    // One request's worth at a time: the passes of single topics get their turn in between.
    void look_at_next() {
        if (!x_link || x_waiting.empty()) {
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
    void take(const std::string& topic, const std::set<ObjectName>& resources,
              const TopicLink::Observation& observed) {
        const auto& seen = x_world.links.seen(x_cluster);
        const auto before = seen.find(topic);
        if (!observed && observed.error().unreachable) {
            x_waiting.clear();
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
    PassEnd x_end;
};

}  // namespace

void run_drift_pass(World& world, const ObjectName& cluster, PassDone done) {
    const kube::JsonPtr object = world.caches.find("KafkaCluster", cluster);
    if (!object) {
        world.links.forget(cluster);
        done({});
        return;
    }
    const Result<api::KafkaCluster> read = read_resource<api::KafkaCluster>(object);
    if (!read) {
        done({fail(read.error()), {}});
        return;
    }
    std::make_shared<DriftPass>(world, cluster, link_to(world, *read), std::move(done))
        ->look_at_next();
}

}  // namespace millrace::kube_operator::server
