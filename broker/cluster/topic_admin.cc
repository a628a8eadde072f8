#include "broker/cluster/topic_admin.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/cluster/coordinator_errors.h"
#include "broker/metadata/topic_collisions.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/cordon.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

namespace paths = controller::paths;
using api::TopicOutcome;

namespace {

// The brokers that added partitions may be on. An explicit assignment may name cordoned ones.
controller::BrokerRacks brokers_for(const controller::MorePartitions& wanted,
                                    const controller::TopicRecord& present,
                                    const controller::BrokerRacks& live,
                                    const settings::BrokerConfig& config) {
    return wanted.assignments || present.partitions.empty()
               ? live
               : settings::placement_brokers(
                     live, config.in_force(),
                     std::ssize(present.partitions.begin()->second.replicas));
}

bool has_all_leaders(const controller::MetadataCache& metadata, const TopicOutcome& outcome) {
    const controller::CachedTopic* topic = metadata.topic(outcome.topic);
    // From the end, because the last partitions get their leaders last.
    return topic != nullptr &&
           std::cmp_greater_equal(topic->partitions.size(), outcome.partitions) &&
           std::all_of(topic->partitions.rbegin(), topic->partitions.rend(),
                       [](const auto& entry) { return entry.second.leader >= 0; });
}

}  // namespace

TopicAdmin::TopicAdmin(runtime::Loop& loop, const settings::BrokerConfig& config,
                       const controller::MetadataCache& metadata, ControllerDriver& controller,
                       AwaitedChanges& awaited)
    : x_loop(loop),
      x_config(config),
      x_metadata(metadata),
      x_controller(controller),
      x_awaited(awaited) {}

TopicAdmin::JobPtr TopicAdmin::make_job(api::CreateOptions options, api::TopicOutcomes then) const {
    const Duration retry_time =
        options.timeout_ms > 0 ? std::chrono::milliseconds(options.timeout_ms) : kDefaultRetryTime;
    return std::make_shared<Job>(std::move(options), std::move(then), x_loop.now() + retry_time);
}

// is_turn_due keeps the topics that finish inside this function from scheduling a turn.
void TopicAdmin::take_turn(const JobPtr& job) {
    job->is_turn_due = true;
    const std::size_t end = std::min(job->outcomes.size(), job->finished + kTopicsUnderWayMax);
    const std::size_t finished_before = job->finished;
    while (job->begun < end) {
        if (x_is_closed && x_is_closed()) {
            finish_topic(job, job->begun++, kafka::ErrorCode::policy_violation,
                         "The cluster waits for a restore; see millrace backup status.");
        } else {
            job->begin(job, job->begun++);
        }
    }
    job->is_turn_due = false;
    if (job->finished == job->outcomes.size()) {
        await_cluster(job);
    } else if (job->finished > finished_before) {
        schedule_turn(job);
    }
}

void TopicAdmin::schedule_turn(const JobPtr& job) {
    if (!std::exchange(job->is_turn_due, true)) {
        x_loop.post(x_life.guard([this, job] { take_turn(job); }));
    }
}

void TopicAdmin::finish_topic(const JobPtr& job, std::size_t at, kafka::ErrorCode error,
                              std::string message) {
    job->outcomes[at].error = error;
    job->outcomes[at].message = std::move(message);
    ++job->finished;
    schedule_turn(job);
}

void TopicAdmin::fail_topic(const JobPtr& job, std::size_t at, zk::ErrorCode error) {
    finish_topic(job, at, to_kafka(error), describe(error));
}

bool TopicAdmin::has_session(const JobPtr& job, std::size_t at) {
    if (x_client == nullptr) {
        finish_topic(job, at, kafka::ErrorCode::unknown_server_error, std::string(kNoSession));
    }
    return x_client != nullptr;
}

bool TopicAdmin::should_retry(const Job& job, zk::ErrorCode error) const {
    return was_lost(error) && x_loop.now() < job.retry_until;
}

void TopicAdmin::await_cluster(const JobPtr& job) {
    const std::int32_t timeout_ms = job->options.validate_only ? 0 : job->options.timeout_ms;
    const auto is_settled = [job](std::size_t at) {
        return job->outcomes[at].error != kafka::ErrorCode::none || job->is_seen(job->outcomes[at]);
    };
    const auto answer = [this, job, timeout_ms, is_settled](std::size_t first_unseen) {
        for (std::size_t at = 0; at < job->outcomes.size(); ++at) {
            TopicOutcome& outcome = job->outcomes[at];
            if (job->options.automatic) {
                x_being_created.erase(outcome.topic);
            }
            if (timeout_ms > 0 && at >= first_unseen && !is_settled(at)) {
                outcome.error = kafka::ErrorCode::request_timed_out;
                outcome.message =
                    "the change is written; the cluster has not carried it out in time";
            }
        }
        job->then(std::move(job->outcomes));
    };
    x_awaited.add(job->outcomes.size(), timeout_ms, is_settled, answer);
}

std::set<std::string, std::less<>> TopicAdmin::topics_like(const std::string& name) const {
    std::set<std::string, std::less<>> names;
    if (x_controller.core().is_active()) {
        controller::add_colliding_names(x_controller.core().state().topics(), name, names);
    } else {
        controller::add_colliding_names(x_metadata.topics(), name, names);
    }
    return names;
}

controller::BrokerRacks TopicAdmin::live_brokers() const {
    controller::BrokerRacks racks;
    if (x_controller.core().is_active()) {
        for (const auto& [id, broker] : x_controller.core().state().brokers) {
            racks.emplace(id, broker.registration.rack.value_or(""));
        }
    } else {
        for (const auto& [id, broker] : x_metadata.all_brokers()) {
            racks.emplace(id, broker.rack.value_or(""));
        }
    }
    return racks;
}

void TopicAdmin::create_topics(std::vector<controller::TopicSpec> topics,
                               api::CreateOptions options, api::TopicOutcomes then) {
    const JobPtr job = make_job(std::move(options), std::move(then));
    if (job->options.automatic) {
        std::erase_if(
            topics, [this](const auto& spec) { return !x_being_created.insert(spec.name).second; });
    }
    for (const controller::TopicSpec& spec : topics) {
        job->outcomes.push_back({.topic = spec.name});
    }
    job->begin = [this, topics = std::move(topics)](const JobPtr& self, std::size_t at) {
        plan_topic(self, at, topics[at]);
    };
    job->is_seen = [this](const TopicOutcome& outcome) {
        return has_all_leaders(x_metadata, outcome);
    };
    take_turn(job);
}

void TopicAdmin::plan_topic(const JobPtr& job, std::size_t at, const controller::TopicSpec& spec) {
    if (x_controller.core().is_being_deleted(spec.name)) {
        finish_topic(job, at, kafka::ErrorCode::topic_already_exists,
                     fmt::format("Topic '{}' is marked for deletion.", spec.name));
        return;
    }
    std::set<std::string, std::less<>> similar = topics_like(spec.name);
    controller::add_colliding_names(job->planned, spec.name, similar);
    controller::TopicContext context{.brokers = live_brokers(),
                                     .topics = similar,
                                     .default_partitions = x_config.values().partitions,
                                     .default_replication_factor = static_cast<std::int16_t>(
                                         x_config.values().replication_factor),
                                     .defaults = x_config.values().topics};
    if (spec.assignment.empty()) {
        const std::int16_t replicas = spec.replication_factor < 0
                                          ? context.default_replication_factor
                                          : spec.replication_factor;
        context.brokers =
            settings::placement_brokers(context.brokers, x_config.in_force(), replicas);
    }
    const auto decision = controller::plan_topic(spec, context, x_loop.random());
    if (!decision.plan) {
        finish_topic(job, at, decision.refusal.error, decision.refusal.message);
        return;
    }
    const controller::TopicRecord& record = decision.plan->record;
    if (!job->options.validate_only && !job->options.admit(record.partitions.size())) {
        finish_topic(job, at, kafka::ErrorCode::throttling_quota_exceeded,
                     api::kMutationQuotaExceeded);
        return;
    }
    job->planned.emplace(spec.name, at);
    TopicOutcome& outcome = job->outcomes[at];
    outcome.topic_id = record.id;
    outcome.partitions = static_cast<std::int32_t>(record.partitions.size());
    outcome.replication_factor =
        static_cast<std::int16_t>(record.partitions.begin()->second.replicas.size());
    if (job->options.validate_only) {
        finish_topic(job, at);
    } else {
        create_topic(job, at, *decision.plan, controller::ConfigNode::absent);
    }
}

void TopicAdmin::create_topic(const JobPtr& job, std::size_t at, const controller::TopicPlan& plan,
                              controller::ConfigNode config_node) {
    if (!has_session(job, at)) {
        return;
    }
    x_client->multi(
        controller::creation_ops(plan, config_node),
        [this, job, at, plan, config_node](const zk::Answer<zk::MultiResults>& answer) {
            if (answer.ok()) {
                log_info("topics", "created topic {} with {} partitions", plan.name,
                         job->outcomes[at].partitions);
                x_controller.topic_created(plan.name);
                finish_topic(job, at);
                return;
            }
            const auto failed = std::ranges::find_if(
                answer.value, [](const auto& result) { return result.error != zk::ErrorCode::ok; });
            const auto operation = static_cast<std::size_t>(failed - answer.value.begin());
            if (should_retry(*job, answer.error)) {
                create_topic(job, at, plan, config_node);
            } else if (answer.error != zk::ErrorCode::node_exists) {
                fail_topic(job, at, answer.error);
            } else if (operation == controller::kConfigOp &&
                       config_node == controller::ConfigNode::absent) {
                create_topic(job, at, plan, controller::ConfigNode::present);
            } else {
                compare_topic(job, at, plan);
            }
        });
}

// A topic of the name exists. An attempt whose answer was lost may have created it.
void TopicAdmin::compare_topic(const JobPtr& job, std::size_t at,
                               const controller::TopicPlan& plan) {
    if (!has_session(job, at)) {
        return;
    }
    x_client->get_data(paths::topic(plan.name), {},
                       [this, job, at, plan](const zk::Answer<zk::NodeData>& answer) {
                           const auto present = controller::decode_topic(answer.value.data);
                           if (should_retry(*job, answer.error)) {
                               compare_topic(job, at, plan);
                           } else if (was_lost(answer.error)) {
                               fail_topic(job, at, answer.error);
                           } else if (answer.ok() && present && present->id == plan.record.id) {
                               finish_topic(job, at);
                           } else {
                               finish_topic(job, at, kafka::ErrorCode::topic_already_exists,
                                            fmt::format("Topic '{}' already exists.", plan.name));
                           }
                       });
}

void TopicAdmin::add_partitions(std::vector<controller::MorePartitions> topics,
                                api::CreateOptions options, api::TopicOutcomes then) {
    const JobPtr job = make_job(std::move(options), std::move(then));
    for (const controller::MorePartitions& wanted : topics) {
        job->outcomes.push_back({.topic = wanted.topic, .partitions = wanted.count});
    }
    job->begin = [this, topics = std::move(topics)](const JobPtr& self, std::size_t at) {
        extend_topic(self, at, topics[at]);
    };
    // An old partition may be without a leader. Of the new ones, the last is elected last.
    job->is_seen = [this](const TopicOutcome& outcome) {
        const auto* last = x_metadata.partition(outcome.topic, outcome.partitions - 1);
        return last != nullptr && last->leader_epoch >= 0;
    };
    take_turn(job);
}

void TopicAdmin::extend_topic(const JobPtr& job, std::size_t at,
                              const controller::MorePartitions& wanted) {
    if (!has_session(job, at)) {
        return;
    }
    x_client->get_data(
        paths::topic(wanted.topic), {},
        [this, job, at, wanted](const zk::Answer<zk::NodeData>& answer) {
            if (should_retry(*job, answer.error)) {
                extend_topic(job, at, wanted);
                return;
            }
            if (!answer.ok() && answer.error != zk::ErrorCode::no_node) {
                fail_topic(job, at, answer.error);
                return;
            }
            const auto present = controller::decode_topic(answer.value.data);
            if (!answer.ok() || !present) {
                finish_topic(job, at, kafka::ErrorCode::unknown_topic_or_partition,
                             fmt::format("The topic '{}' does not exist.", wanted.topic));
                return;
            }
            const auto decision = controller::plan_partitions(
                wanted, *present, brokers_for(wanted, *present, live_brokers(), x_config));
            if (!decision.plan) {
                finish_topic(job, at, decision.refusal.error, decision.refusal.message);
            } else if (job->options.validate_only) {
                finish_topic(job, at);
            } else if (!job->options.admit(decision.plan->partitions.size() -
                                           present->partitions.size())) {
                finish_topic(job, at, kafka::ErrorCode::throttling_quota_exceeded,
                             api::kMutationQuotaExceeded);
            } else {
                write_topic(job, at, {wanted.topic, *decision.plan}, answer.value.stat.version);
            }
        });
}

void TopicAdmin::write_topic(const JobPtr& job, std::size_t at, const GrownTopic& topic,
                             std::int32_t version) {
    if (!has_session(job, at)) {
        return;
    }
    x_client->set_data(paths::topic(topic.name), controller::encode(topic.record), version,
                       [this, job, at, topic, version](const zk::Answer<zk::Stat>& written) {
                           if (written.ok()) {
                               finish_topic(job, at);
                           } else if (should_retry(*job, written.error)) {
                               check_topic(job, at, topic, version);
                           } else if (written.error == zk::ErrorCode::bad_version ||
                                      written.error == zk::ErrorCode::no_node) {
                               finish_topic(job, at, kafka::ErrorCode::invalid_request,
                                            "the topic was changed at the same time; try again");
                           } else {
                               fail_topic(job, at, written.error);
                           }
                       });
}

// The answer to the write of the topic was lost: the znode shows whether it has happened.
void TopicAdmin::check_topic(const JobPtr& job, std::size_t at, const GrownTopic& topic,
                             std::int32_t version) {
    if (!has_session(job, at)) {
        return;
    }
    x_client->get_data(paths::topic(topic.name), {},
                       [this, job, at, topic, version](const zk::Answer<zk::NodeData>& answer) {
                           const auto present = controller::decode_topic(answer.value.data);
                           if (should_retry(*job, answer.error)) {
                               check_topic(job, at, topic, version);
                           } else if (was_lost(answer.error)) {
                               fail_topic(job, at, answer.error);
                           } else if (answer.ok() && present && *present == topic.record) {
                               finish_topic(job, at);
                           } else {
                               write_topic(job, at, topic, version);
                           }
                       });
}

void TopicAdmin::delete_topics(std::vector<std::string> topics, std::int32_t timeout_ms,
                               api::TopicOutcomes then) {
    const JobPtr job = make_job({.timeout_ms = timeout_ms}, std::move(then));
    for (std::string& name : topics) {
        const controller::CachedTopic* topic = x_metadata.topic(name);
        job->outcomes.push_back(
            {.topic = std::move(name), .topic_id = topic == nullptr ? kafka::Uuid() : topic->id});
    }
    job->begin = [this](const JobPtr& self, std::size_t at) {
        // In the turns since the request came, the name may have passed to another topic.
        const TopicOutcome& outcome = self->outcomes[at];
        const controller::CachedTopic* topic = x_metadata.topic(outcome.topic);
        const bool is_other =
            topic != nullptr && !outcome.topic_id.is_zero() && topic->id != outcome.topic_id;
        if (!is_other && topics_like(outcome.topic).contains(outcome.topic)) {
            request_deletion(self, at);
        } else {
            finish_topic(self, at, kafka::ErrorCode::unknown_topic_or_partition,
                         "This server does not host this topic-partition.");
        }
    };
    job->is_seen = [this](const TopicOutcome& outcome) {
        // With its settings and the request gone too: a topic of the same name may be made at once.
        const controller::Controller& core = x_controller.core();
        const bool is_gone =
            core.state().topic(outcome.topic) == nullptr && !core.is_being_deleted(outcome.topic);
        return x_metadata.topic(outcome.topic) == nullptr &&
               (is_gone || core.is_deleted_where_live(outcome.topic));
    };
    take_turn(job);
}

void TopicAdmin::request_deletion(const JobPtr& job, std::size_t at) {
    if (!has_session(job, at)) {
        return;
    }
    x_client->create(paths::delete_topic(job->outcomes[at].topic), {}, zk::open_acl(),
                     zk::CreateMode::persistent,
                     [this, job, at](const zk::Answer<zk::Created>& answer) {
                         if (should_retry(*job, answer.error)) {
                             check_deletion(job, at);
                         } else if (answer.ok() || answer.error == zk::ErrorCode::node_exists) {
                             x_controller.deletion_requested(job->outcomes[at].topic);
                             finish_topic(job, at);
                         } else {
                             fail_topic(job, at, answer.error);
                         }
                     });
}

// The answer to the request was lost. It is repeated for the same topic only: another topic of the
// name may have been created since.
void TopicAdmin::check_deletion(const JobPtr& job, std::size_t at) {
    if (!has_session(job, at)) {
        return;
    }
    x_client->get_data(paths::topic(job->outcomes[at].topic), {},
                       [this, job, at](const zk::Answer<zk::NodeData>& answer) {
                           const auto topic = controller::decode_topic(answer.value.data);
                           const kafka::Uuid& id = job->outcomes[at].topic_id;
                           const bool is_other = topic && !id.is_zero() && topic->id != id;
                           if (should_retry(*job, answer.error)) {
                               check_deletion(job, at);
                           } else if (was_lost(answer.error)) {
                               fail_topic(job, at, answer.error);
                           } else if (answer.error == zk::ErrorCode::no_node || is_other) {
                               finish_topic(job, at);
                           } else {
                               request_deletion(job, at);
                           }
                       });
}

}  // namespace millrace::broker::server
