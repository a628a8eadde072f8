// The part of the controller's link that talks to the coordinators.
#include <algorithm>

#include "broker/cluster/controller_driver.h"
#include "broker/metadata/zk_paths.h"
#include "lib/base/log.h"
#include "lib/runtime/count_down.h"

namespace millrace::broker::server {

namespace paths = controller::paths;
using controller::ControllerView;
using controller::LiveBroker;
using controller::TopicView;
using controller::Watched;
using zk::ErrorCode;

std::function<void()> ControllerDriver::on_change(Watched what, const std::string& topic) {
    return [this, what, topic] { perform(x_core.changed(what, topic)); };
}

void ControllerDriver::perform(const controller::ReadController&) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_data(std::string(paths::kController), on_change(Watched::controller),
                      [this](const zk::Answer<zk::NodeData>& answer) {
                          if (!answer.ok()) {
                              await_controller();
                              return;
                          }
                          ControllerView view;
                          // What cannot be read is some controller's node, of whichever broker.
                          view.record = controller::decode_controller(answer.value.data)
                                            .value_or(controller::ControllerRecord{});
                          view.ours = answer.value.stat.ephemeral_owner == x_client->session_id();
                          read_epoch(view);
                      });
}

// There is no controller; a watch tells when there is one.
void ControllerDriver::await_controller() {
    x_reads->exists(std::string(paths::kController), on_change(Watched::controller),
                    [this](const zk::Answer<zk::Stat>& found) {
                        if (found.ok()) {
                            perform(controller::ReadController{});
                        } else {
                            read_epoch({});
                        }
                    });
}

void ControllerDriver::read_epoch(ControllerView view) {
    x_reads->get_data(
        std::string(paths::kControllerEpoch), {},
        [this, view](const zk::Answer<zk::NodeData>& answer) mutable {
            if (!answer.ok()) {
                make_epoch(view);
                return;
            }
            const auto epoch = controller::decode_controller_epoch(answer.value.data);
            if (!epoch) {
                log_error(
                    "controller",
                    "{}: {}; no controller can be elected; fix this znode, then restart a broker",
                    paths::kControllerEpoch, epoch.error().message);
                return;
            }
            view.epoch = *epoch;
            view.epoch_version = answer.value.stat.version;
            view.is_epoch_marked = controller::is_controller_epoch_marked(answer.value.data);
            read_floors(view);
        });
}

// Only a candidate needs them.
void ControllerDriver::read_floors(ControllerView view) {
    if (view.record) {
        perform(x_core.controller_read(view, x_runtime.loop.wall_now()));
        return;
    }
    x_reads->get_data(std::string(paths::kHistory), {},
                      [this, view](const zk::Answer<zk::NodeData>& answer) mutable {
                          if (const auto history = controller::decode_history(answer.value.data)) {
                              view.floors = history->floors;
                          }
                          perform(x_core.controller_read(view, x_runtime.loop.wall_now()));
                      });
}

void ControllerDriver::make_epoch(const ControllerView& view) {
    x_client->create(paths::kControllerEpoch, controller::encode_controller_epoch(0),
                     x_options.core.acl, zk::CreateMode::persistent,
                     [this, view](const zk::Answer<zk::Created>&) {
                         if (x_reads != nullptr) {
                             read_epoch(view);
                         }
                     });
}

void ControllerDriver::perform(const controller::ReadBrokers&) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_children(
        std::string(paths::kBrokerIds), on_change(Watched::brokers),
        [this](const zk::Answer<zk::NodeChildren>& children) {
            const auto brokers = std::make_shared<std::map<std::int32_t, LiveBroker>>();
            runtime::CountDown reads;
            for (const std::string& name : children.value.names) {
                const std::int32_t id = std::atoi(name.c_str());
                x_reads->get_data(
                    paths::broker(id), on_change(Watched::brokers),
                    [brokers, id, finish = reads.add()](const zk::Answer<zk::NodeData>& answer) {
                        const auto record = controller::decode_broker(answer.value.data);
                        if (answer.ok() && record) {
                            (*brokers)[id] = {*record, answer.value.stat.czxid};
                        } else if (answer.ok()) {
                            log_error("controller", "{}: {}; the broker is treated as offline",
                                      paths::broker(id), record.error().message);
                        }
                        finish();
                    });
            }
            std::move(reads).wait(
                [this, brokers] { perform(x_core.brokers_read(std::move(*brokers))); });
        });
}

void ControllerDriver::list_topics(
    std::string_view path, Watched what, ListingPace& pace,
    controller::ControlEffects (controller::Controller::*take)(const std::set<std::string>&)) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_children(
        std::string(path), [this, what, &pace] { pace.when_due(on_change(what)); },
        [this, take, &pace](const zk::Answer<zk::NodeChildren>& answer) {
            const std::vector<std::string>& names = answer.value.names;
            pace.listed(names.size());
            perform((x_core.*take)({names.begin(), names.end()}));
        });
}

void ControllerDriver::perform(const controller::ReadTopics&) {
    list_topics(paths::kTopics, Watched::topics, x_topics_pace,
                &controller::Controller::topics_read);
}

void ControllerDriver::settings_changed(const std::optional<std::string>& topic) {
    std::vector<std::string> outdated;
    const auto& all = x_core.state().topics();
    const auto [first, last] = topic ? all.equal_range(*topic) : std::pair(all.begin(), all.end());
    for (const auto& [name, info] : std::ranges::subrange(first, last)) {
        if (info.unclean_election != x_options.unclean_election(name) ||
            info.epoch_floor != x_options.epoch_floor(name)) {
            outdated.push_back(name);
        }
    }
    for (const std::string& name : outdated) {
        perform(x_core.changed(Watched::topic, name));
    }
}

void ControllerDriver::perform(const controller::ReadTopic& effect) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_data(paths::topic(effect.topic), on_change(Watched::topic, effect.topic),
                      [this, topic = effect.topic](const zk::Answer<zk::NodeData>& answer) {
                          if (!answer.ok()) {
                              perform(x_core.topic_read(topic, std::nullopt));
                              return;
                          }
                          const auto record = controller::decode_topic(answer.value.data);
                          if (!record) {
                              log_error(
                                  "controller",
                                  "{}: {}; the controller ignores this znode until it is fixed",
                                  paths::topic(topic), record.error().message);
                              perform(x_core.topic_unreadable(topic));
                              return;
                          }
                          auto view = std::make_shared<TopicView>();
                          view->record = *record;
                          view->node_version = answer.value.stat.version;
                          read_states(topic, std::move(view));
                      });
}

void ControllerDriver::read_states(const std::string& topic, std::shared_ptr<TopicView> view) {
    x_reads->get_children(
        paths::partitions(topic), {},
        [this, topic, view](const zk::Answer<zk::NodeChildren>& children) {
            view->partitions_node_exists = children.ok();
            runtime::CountDown reads;
            for (const std::string& name : children.value.names) {
                const auto finish = reads.add();
                const std::int32_t partition = std::atoi(name.c_str());
                view->partition_nodes.insert(partition);
                const std::string path = paths::partition_state(topic, partition);
                x_reads->get_data(path, {}, [view, partition, path, finish](const auto& answer) {
                    take_state(*view, partition, path, answer);
                    finish();
                });
            }
            std::move(reads).wait([this, topic, view] { finish_topic_read(topic, view); });
        });
}

// A step of a reassignment writes the topic's znode and states in one multi. If its answer was
// lost, it may take effect between the reads of the two, and the view would pair the old replicas
// with the new states. Only a topic that this controller knows can have such a write under way.
void ControllerDriver::finish_topic_read(const std::string& topic,
                                         std::shared_ptr<TopicView> view) {
    const auto hand_over = [this, topic, view] {
        // Taken last, because settings_changed sees only the topics that the core knows.
        view->unclean_election = x_options.unclean_election(topic);
        view->epoch_floor = x_options.epoch_floor(topic);
        perform(x_core.topic_read(topic, *view));
    };
    if (x_core.state().topic(topic) == nullptr) {
        hand_over();
        return;
    }
    x_reads->exists(paths::topic(topic), {}, [=, this](const zk::Answer<zk::Stat>& node) {
        if (node.ok() && node.value.version == view->node_version) {
            hand_over();
        } else {
            perform(controller::ReadTopic{topic});
        }
    });
}

void ControllerDriver::take_state(TopicView& view, std::int32_t partition, const std::string& path,
                                  const zk::Answer<zk::NodeData>& answer) {
    if (!answer.ok()) {
        return;
    }
    const auto state =
        controller::decode_partition_state(answer.value.data, answer.value.stat.version);
    if (state) {
        view.states[partition] = *state;
        view.written_at[partition] = answer.value.stat.mzxid;
    } else {
        log_error("controller",
                  "{}: {}; the partition is skipped; fix this znode, then restart this broker",
                  path, state.error().message);
        view.unreadable_states.insert(partition);
    }
}

void ControllerDriver::perform(const controller::ReadDeletions&) {
    list_topics(paths::kDeleteTopics, Watched::deletions, x_deletions_pace,
                &controller::Controller::deletions_read);
}

void ControllerDriver::perform(const controller::ReadLogDirEvents&) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_children(
        std::string(paths::kLogDirEvents), on_change(Watched::log_dir_events),
        [this](const zk::Answer<zk::NodeChildren>& children) {
            const auto events = std::make_shared<controller::LogDirEvents>();
            const std::size_t count = children.value.names.size();
            for (const std::string& name : children.value.names) {
                x_reads->get_data(
                    fmt::format("{}/{}", paths::kLogDirEvents, name), {},
                    [this, events, count, name](const zk::Answer<zk::NodeData>& answer) {
                        (*events)[name] =
                            controller::decode_log_dir_event(answer.value.data).value_or(-1);
                        if (events->size() == count) {
                            perform(x_core.log_dir_events_read(*events));
                        }
                    });
            }
        });
}

void ControllerDriver::read_wishes(std::string_view path, Watched what,
                                   std::function<void(const zk::NodeData*)> then) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_data(std::string(path), on_change(what),
                      [this, path, what, then](const zk::Answer<zk::NodeData>& answer) {
                          if (answer.ok()) {
                              then(&answer.value);
                              return;
                          }
                          x_reads->exists(std::string(path), on_change(what),
                                          [this, path, what, then](const auto& found) {
                                              if (found.ok()) {
                                                  read_wishes(path, what, then);
                                              } else {
                                                  then(nullptr);
                                              }
                                          });
                      });
}

void ControllerDriver::perform(const controller::ReadPreferredElections&) {
    read_wishes(paths::kPreferredElection, Watched::preferred_elections,
                [this](const zk::NodeData* node) {
                    if (node == nullptr) {
                        perform(x_core.preferred_elections_read(std::nullopt));
                        return;
                    }
                    const auto partitions = controller::decode_partition_list(node->data);
                    if (!partitions) {
                        log_warning("controller", "{}: {}; the election request is ignored",
                                    paths::kPreferredElection, partitions.error().message);
                    }
                    perform(x_core.preferred_elections_read(
                        partitions ? *partitions : std::vector<kafka::TopicPartition>()));
                });
}

void ControllerDriver::perform(const controller::ReadReassignments&) {
    read_wishes(paths::kReassignPartitions, Watched::reassignments,
                [this](const zk::NodeData* node) {
                    if (node == nullptr) {
                        perform(x_core.listed_reassignments_read(std::nullopt));
                        return;
                    }
                    auto targets = controller::decode_reassignments(node->data);
                    if (!targets) {
                        log_warning("controller", "{}: {}; the reassignment request is ignored",
                                    paths::kReassignPartitions, targets.error().message);
                    }
                    perform(x_core.listed_reassignments_read(controller::ListedReassignments{
                        .targets = targets ? std::move(*targets) : controller::ReplicaTargets(),
                        .node_version = node->stat.version}));
                });
}

void ControllerDriver::perform(const controller::ReadProducerIds&) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_data(
        std::string(paths::kProducerIdBlock), {}, [this](const zk::Answer<zk::NodeData>& answer) {
            const Result<std::int64_t> first =
                answer.ok() ? controller::first_free_producer_id(answer.value.data)
                            : fail(Errc::not_found, "the znode does not exist");
            if (!first) {
                log_error("controller", "{}: {}; no producer ids are allocated until it is fixed",
                          paths::kProducerIdBlock, first.error().message);
            }
            perform(x_core.producer_ids_read(first, answer.value.stat.version));
        });
}

void ControllerDriver::perform(const controller::ReadLevels&) {
    if (x_reads == nullptr) {
        return;
    }
    x_reads->get_data(std::string(paths::kLevels), {}, [this](const auto& answer) {
        perform(x_core.levels_read(answer.ok() ? controller::decode_levels(answer.value.data)
                                               : controller::LevelsRecord()));
    });
}

void ControllerDriver::perform(const controller::ReadFeatureReports& effect) {
    x_runtime.loop.cancel(x_reports);
    x_reports = x_runtime.loop.run_after(effect.after, [this] { read_feature_reports(); });
}

void ControllerDriver::read_feature_reports() {
    if (x_reads == nullptr) {
        return;
    }
    const auto reports = std::make_shared<std::map<std::int32_t, controller::FeatureReport>>();
    runtime::CountDown reads;
    for (const auto& entry : x_core.state().brokers) {
        const auto finish = reads.add();
        const std::int32_t id = entry.first;
        x_reads->get_data(paths::feature_report(id), {}, [reports, id, finish](const auto& answer) {
            if (auto report = controller::decode_feature_report(answer.value.data)) {
                reports->emplace(id, *std::move(report));
            }
            finish();
        });
    }
    std::move(reads).wait([this, reports] {
        perform(x_core.feature_reports_read(std::move(*reports), x_runtime.loop.now()));
    });
}

void ControllerDriver::perform(controller::Write& effect) {
    if (x_client == nullptr) {
        return;
    }
    x_client->multi(effect.ops,
                    [this, ticket = effect.ticket](const zk::Answer<zk::MultiResults>& answer) {
                        if (answer.error == ErrorCode::connection_loss) {
                            await_lost_writes();
                        }
                        perform(x_core.written(ticket, answer.error, answer.value));
                    });
}

// The core reads what has become of a write without an answer, and the next server may not have
// applied it yet. The session's later reads wait for this sync. Without it, a leader could be told
// that a replica was refused which then enters the stored ISR.
void ControllerDriver::await_lost_writes() {
    if (x_client == nullptr || std::exchange(x_awaits_lost_writes, true)) {
        return;
    }
    x_client->sync("/", x_life.guard([this](const zk::Answer<zk::Nothing>& answer) {
        x_awaits_lost_writes = false;
        if (answer.error == ErrorCode::connection_loss) {
            await_lost_writes();
        }
    }));
}

void ControllerDriver::perform(const controller::DeleteTree& effect) {
    if (x_client == nullptr) {
        return;
    }
    delete_all(effect.path, effect.epoch, [this, ticket = effect.ticket](ErrorCode error) {
        perform(x_core.written(ticket, error, {}));
    });
}

void ControllerDriver::delete_all(const std::string& path, const zk::CheckOp& epoch,
                                  std::function<void(ErrorCode)> then) {
    x_reads->get_children(
        path, {},
        [this, path, epoch, then = std::move(then)](const zk::Answer<zk::NodeChildren>& children) {
            if (!children.ok()) {
                then(ErrorCode::ok);
                return;
            }
            // Counts down the children; the last one to go takes the node itself along.
            struct Progress {
                std::size_t open = 1;
                ErrorCode error = ErrorCode::ok;
            };
            auto progress = std::make_shared<Progress>();
            const auto finish = [this, progress, path, epoch, then](ErrorCode error) {
                if (error != ErrorCode::ok) {
                    progress->error = error;
                }
                if (--progress->open > 0) {
                    return;
                }
                if (progress->error != ErrorCode::ok) {
                    then(progress->error);
                    return;
                }
                x_client->multi(
                    {epoch, zk::DeleteOp{path}},
                    [then](const zk::Answer<zk::MultiResults>& answer) {
                        then(answer.error == ErrorCode::no_node ? ErrorCode::ok : answer.error);
                    });
            };
            for (const std::string& name : children.value.names) {
                ++progress->open;
                delete_all(path + "/" + name, epoch, finish);
            }
            finish(ErrorCode::ok);
        });
}

void ControllerDriver::perform(const controller::ClearNotifications& effect) {
    if (x_client != nullptr) {
        clear_children(std::string(paths::kIsrChanges), effect.epoch);
    }
}

void ControllerDriver::clear_children(const std::string& path, const zk::CheckOp& epoch) {
    x_reads->get_children(path, {},
                          [this, path, epoch](const zk::Answer<zk::NodeChildren>& answer) {
                              for (const std::string& name : answer.value.names) {
                                  x_client->multi({epoch, zk::DeleteOp{path + "/" + name}},
                                                  [](const zk::Answer<zk::MultiResults>&) {});
                              }
                          });
}

}  // namespace millrace::broker::server
