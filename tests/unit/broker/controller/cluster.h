// Controllers over one ZooKeeper in memory, for tests. Every broker is a host that performs what its controller asks for;
// watches and answers arrive as separate events, so that a test can stop a host between any two of them.
#pragma once

#include <functional>

#include "broker/controller/controller.h"
#include "broker/metadata/zk_paths.h"
#include "tests/unit/broker/controller/brokers.h"
#include "tests/unit/broker/controller/host.h"
#include "tests/unit/broker/controller/zookeeper.h"

namespace millrace::broker::controller {

class Cluster : public Brokers {
 public:
    Cluster() {
        for (const std::string& path : paths::persistent()) {
            zk.put(path, {});
        }
        zk.put("/controller_epoch", encode_controller_epoch(0));
    }
    Host& start(std::int32_t id) {
        auto& host = hosts[id];
        host = std::make_unique<Host>(id, *this);
        reg(*host);
        host->take(host->controller.start());
        return *host;
    }
    // Every topic takes a step of its own, and other inputs come between the steps.
    void use_smallest_steps() {
        batches_inputs = true;
        options.partitions_per_step = 1;
        options.partitions_per_request = 1;
        options.operations_under_way = 1;
    }
    void reg(Host& host) {
        zk.put(paths::broker(host.id), encode(registration(host.id)), host.session);
        fire(Watched::brokers);
    }
    // The process dies: nothing it has asked for happens any more, and its session ends.
    void kill(std::int32_t id) {
        hosts.at(id)->stopped = true;
        zk.end_session(hosts.at(id)->session);
        fire(Watched::brokers);
        fire(Watched::controller);
    }
    // The broker goes, the controller in it stays.
    void lose_broker(std::int32_t id) {
        zk.nodes.erase(paths::broker(id));
        fire(Watched::brokers);
    }
    void create(const std::string& name, const std::string& json) {
        zk.put(paths::topic(name), to_bytes(json));
        fire(Watched::topics);
    }
    void request_deletion(const std::string& name) {
        zk.put(paths::delete_topic(name), {});
        fire(Watched::deletions);
    }
    // Writes a state as others do: a leader that has its ISR changed, or an earlier controller.
    void change_state(const std::string& topic, std::int32_t partition,
                      const std::function<void(PartitionState&)>& change) {
        PartitionState state = *zk.state(topic, partition);
        change(state);
        Node& node = zk.nodes.at(paths::partition_state(topic, partition));
        node.data = encode(state);
        ++node.version;
        node.mzxid = ++zk.zxid;
        fire(Watched::topic, topic);
    }
    // The replica has caught up with the leader.
    void join(const std::string& topic, std::int32_t partition, std::int32_t id) {
        change_state(topic, partition, [id](PartitionState& state) {
            if (std::ranges::find(state.isr, id) == state.isr.end()) {
                state.isr.push_back(id);
            }
        });
    }
    void fire(Watched what, const std::string& topic = {}) {
        for (auto& [id, host] : hosts) {
            if (!host->stopped) {
                host->take(host->controller.changed(what, topic));
            }
        }
    }
    void run() {
        for (int i = 0; i < 10'000; ++i) {
            bool any = false;
            for (auto& [id, host] : hosts) {
                any = host->step() || any;
            }
            if (!any) {
                return;
            }
        }
        FAIL("the cluster does not come to rest");
    }
    Host* active() {
        Host* found = nullptr;
        for (auto& [id, host] : hosts) {
            if (!host->stopped && host->controller.is_active()) {
                REQUIRE(found == nullptr);
                found = host.get();
            }
        }
        return found;
    }

    Zookeeper zk;
    std::map<std::int32_t, std::unique_ptr<Host>> hosts;
    std::int64_t next_session = 1;
    ControllerOptions options;  // of the hosts that start from now on
    // False: a step follows each input at once. True: it waits behind the effects before it.
    bool batches_inputs = false;
    // Whether the ZooKeeper client refuses a write for its size.
    std::function<bool(const Write&)> is_too_large = [](const Write&) { return false; };
    // Asked when a tree has been deleted: whether the controller does not hear of it.
    std::function<bool(const std::string& path)> loses_answer = [](const std::string&) {
        return false;
    };
    bool loses_next_write = false;  // its answer
};

inline Host::Host(std::int32_t broker_id, Cluster& owner)
    : id(broker_id),
      session(owner.next_session++),
      cluster(owner),
      random(static_cast<std::uint64_t>(broker_id)),
      controller(
          [&] {
              ControllerOptions options = owner.options;
              options.broker_id = broker_id;
              options.listener = "INTERNAL";
              return options;
          }(),
          random) {}

inline void Host::take(ControlEffects effects) {
    bool steps_now = false;
    for (ControlEffect& effect : effects) {
        if (std::holds_alternative<Step>(effect) && !cluster.batches_inputs) {
            steps_now = true;
            continue;
        }
        note(std::move(effect));
    }
    check();
    if (steps_now) {
        take(controller.step());
    }
}

inline bool Host::step() {
    if (stopped || queue.empty()) {
        return false;
    }
    const ControlEffect effect = std::move(queue.front());
    queue.pop_front();
    perform(effect);
    return true;
}

inline void Host::perform(const Write& write) {
    if (cluster.is_too_large(write)) {
        take(controller.written(write.ticket, zk::kRequestTooLarge, {}));
        return;
    }
    zk::MultiResults results;
    const zk::ErrorCode error = cluster.zk.apply(write.ops, session, results);
    if (std::exchange(cluster.loses_next_write, false)) {
        take(controller.written(write.ticket, zk::ErrorCode::connection_loss, {}));
    } else {
        take(controller.written(write.ticket, error, results));
    }
}

inline void Host::perform(const ControlEffect& effect) {
    Zookeeper& zk = cluster.zk;
    if (std::holds_alternative<Step>(effect)) {
        take(controller.step());
    } else if (std::holds_alternative<ReadController>(effect)) {
        ControllerView view;
        const auto at = zk.nodes.find("/controller");
        if (at != zk.nodes.end()) {
            view.record = *decode_controller(at->second.data);
            view.ours = at->second.owner == session;
        }
        const Node& epoch = zk.nodes.at("/controller_epoch");
        view.epoch = *decode_controller_epoch(epoch.data);
        view.epoch_version = epoch.version;
        view.is_epoch_marked = is_controller_epoch_marked(epoch.data);
        view.floors = zk.floors();
        take(controller.controller_read(view, {1}));
    } else if (std::holds_alternative<ReadBrokers>(effect)) {
        std::map<std::int32_t, LiveBroker> brokers;
        for (const std::string& child : zk.children(paths::kBrokerIds)) {
            const Node& node = zk.nodes.at(paths::broker(std::stoi(child)));
            brokers[std::stoi(child)] = {*decode_broker(node.data), node.czxid};
        }
        take(controller.brokers_read(std::move(brokers)));
    } else if (std::holds_alternative<ReadTopics>(effect)) {
        take(controller.topics_read(zk.children(paths::kTopics)));
    } else if (const auto* topic = std::get_if<ReadTopic>(&effect)) {
        take(controller.topic_read(topic->topic, zk.topic(topic->topic)));
    } else if (std::holds_alternative<ReadDeletions>(effect)) {
        take(controller.deletions_read(zk.children(paths::kDeleteTopics)));
    } else if (std::holds_alternative<ReadPreferredElections>(effect)) {
        const auto at = zk.nodes.find(std::string(paths::kPreferredElection));
        take(controller.preferred_elections_read(
            at == zk.nodes.end() ? std::nullopt
                                 : std::optional(*decode_partition_list(at->second.data))));
    } else if (std::holds_alternative<ReadReassignments>(effect)) {
        const auto at = zk.nodes.find(std::string(paths::kReassignPartitions));
        take(controller.listed_reassignments_read(
            at == zk.nodes.end() ? std::nullopt
                                 : std::optional(ListedReassignments{
                                       .targets = *decode_reassignments(at->second.data),
                                       .node_version = at->second.version})));
    } else if (std::holds_alternative<ReadProducerIds>(effect)) {
        const Node& node = zk.nodes.at(std::string(paths::kProducerIdBlock));
        take(controller.producer_ids_read(first_free_producer_id(node.data), node.version));
    } else if (std::holds_alternative<ReadLevels>(effect)) {
        take(controller.levels_read(zk.levels()));
    } else if (const auto* write = std::get_if<Write>(&effect)) {
        perform(*write);
    } else if (const auto* tree = std::get_if<DeleteTree>(&effect)) {
        zk::MultiResults results;
        zk::ErrorCode error = zk.apply({tree->epoch}, session, results);
        if (error == zk::ErrorCode::ok) {
            std::erase_if(zk.nodes, [&](const auto& node) {
                return node.first == tree->path || node.first.starts_with(tree->path + "/");
            });
            if (cluster.loses_answer(tree->path)) {
                error = zk::ErrorCode::connection_loss;
            }
        }
        take(controller.written(tree->ticket, error, results));
        cluster.fire(Watched::topics);
    } else if (const auto* send = std::get_if<Send>(&effect)) {
        take(cluster.answer(controller, *send));
    }
}

constexpr const char* kOrders =
    R"({"version":3,"topic_id":"CbYPrXjGRc6cjM5MdPgbEA","partitions":{"0":[1],"1":[2]}})";

}  // namespace millrace::broker::controller
