#include "broker/cluster/topic_admin.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/cluster/coordinator_errors.h"
#include "broker/events/event.h"
#include "broker/metadata/topic_collisions.h"
#include "broker/metadata/zk_paths.h"
#include "broker/settings/cordon.h"
#include "lib/jobs/in_parallel.h"
#include "lib/jobs/signal.h"

namespace millrace::broker::server {

namespace paths = controller::paths;
using api::TopicOutcome;
using controller::Refusal;

namespace {

constexpr events::Kind kTopicCreated{"topic_created", "topics", LogLevel::info,
                                     events::Weight::audit};
constexpr events::Kind kPartitionsAdded{"partitions_added", "topics", LogLevel::info,
                                        events::Weight::audit};
constexpr events::Kind kDeletionRequested{"deletion_requested", "topics", LogLevel::info,
                                          events::Weight::audit};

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

TopicAdmin::TopicAdmin(runtime::Loop& loop, Znodes znodes, const settings::BrokerConfig& config,
                       const controller::MetadataCache& metadata, ControllerDriver& controller,
                       AwaitedChanges& awaited)
    : x_loop(loop),
      x_znodes(std::move(znodes)),
      x_config(config),
      x_metadata(metadata),
      x_controller(controller),
      x_awaited(awaited) {}

TopicAdmin::BatchPtr TopicAdmin::make_batch(api::CreateOptions options,
                                            api::TopicOutcomes then) const {
    const Duration retry_time =
        options.timeout_ms > 0 ? std::chrono::milliseconds(options.timeout_ms) : kDefaultRetryTime;
    const Znodes znodes = x_znodes.on_behalf_of(options.by);
    return std::make_shared<Batch>(znodes, std::move(options), std::move(then),
                                   x_loop.now() + retry_time);
}

void TopicAdmin::run(const BatchPtr& batch) {
    const auto step = [this, batch](std::size_t at) { return run_topic(*batch, at); };
    x_jobs.start(jobs::in_parallel(batch->outcomes.size(), kTopicsUnderWayMax, step),
                 [this, batch](const Status& /*always_ok*/) { await_cluster(batch); });
}

// The topics of a large request end in a later turn, so that it does not hold the loop.
jobs::Job<> TopicAdmin::run_topic(Batch& batch, std::size_t at) {
    Refusal refusal{kafka::ErrorCode::policy_violation,
                    "The cluster waits for a restore; see millrace backup status."};
    if (!x_is_closed || !x_is_closed()) {
        const Result<Refusal> result = co_await batch.begin(batch, at);
        refusal = result ? *result : to_kafka(fail(result.error()));
    }
    batch.outcomes[at].error = refusal.error;
    batch.outcomes[at].message = std::move(refusal.message);
    if (batch.outcomes.size() > kTopicsUnderWayMax) {
        CO_TRY(co_await jobs::next_turn(x_loop));
    }
    co_return {};
}

ChangeOptions TopicAdmin::retries_of(const Batch& batch) const {
    return {.is_repeatable = true, .retry_time = batch.retry_until - x_loop.now()};
}

void TopicAdmin::await_cluster(const BatchPtr& batch) {
    const std::int32_t timeout_ms = batch->options.validate_only ? 0 : batch->options.timeout_ms;
    const auto is_settled = [batch](std::size_t at) {
        return batch->outcomes[at].error != kafka::ErrorCode::none ||
               batch->is_seen(batch->outcomes[at]);
    };
    const auto answer = [this, batch, timeout_ms, is_settled](std::size_t first_unseen) {
        for (std::size_t at = 0; at < batch->outcomes.size(); ++at) {
            TopicOutcome& outcome = batch->outcomes[at];
            if (batch->options.automatic) {
                x_being_created.erase(outcome.topic);
            }
            if (timeout_ms > 0 && at >= first_unseen && !is_settled(at)) {
                outcome.error = kafka::ErrorCode::request_timed_out;
                outcome.message =
                    "the change is written; the cluster has not carried it out in time";
            }
        }
        batch->then(std::move(batch->outcomes));
    };
    x_awaited.add(batch->outcomes.size(), timeout_ms, is_settled, answer);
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
    const BatchPtr batch = make_batch(std::move(options), std::move(then));
    if (batch->options.automatic) {
        std::erase_if(
            topics, [this](const auto& spec) { return !x_being_created.insert(spec.name).second; });
    }
    for (const controller::TopicSpec& spec : topics) {
        batch->outcomes.push_back({.topic = spec.name});
    }
    batch->begin = [this, topics = std::move(topics)](Batch& self, std::size_t at) {
        return create_topic(self, at, topics[at]);
    };
    batch->is_seen = [this](const TopicOutcome& outcome) {
        return has_all_leaders(x_metadata, outcome);
    };
    run(batch);
}

TopicAdmin::TopicJob TopicAdmin::create_topic(Batch& batch, std::size_t at,
                                              const controller::TopicSpec& spec) {
    if (x_controller.core().is_being_deleted(spec.name)) {
        co_return Refusal{kafka::ErrorCode::topic_already_exists,
                          fmt::format("Topic '{}' is marked for deletion.", spec.name)};
    }
    std::set<std::string, std::less<>> similar = topics_like(spec.name);
    controller::add_colliding_names(batch.planned, spec.name, similar);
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
        co_return decision.refusal;
    }
    const controller::TopicRecord& record = decision.plan->record;
    if (!batch.options.validate_only && !batch.options.admit(record.partitions.size())) {
        co_return Refusal{kafka::ErrorCode::throttling_quota_exceeded, api::kMutationQuotaExceeded};
    }
    batch.planned.emplace(spec.name, at);
    TopicOutcome& outcome = batch.outcomes[at];
    outcome.topic_id = record.id;
    outcome.partitions = static_cast<std::int32_t>(record.partitions.size());
    outcome.replication_factor =
        static_cast<std::int16_t>(record.partitions.begin()->second.replicas.size());
    if (batch.options.validate_only) {
        co_return Refusal();
    }
    if (!CO_TRY(co_await write_topic(batch, *decision.plan))) {
        co_return Refusal{kafka::ErrorCode::topic_already_exists,
                          fmt::format("Topic '{}' already exists.", spec.name)};
    }
    x_controller.sink().emit({kTopicCreated, events::of_topic(spec.name), "the topic is created",
                              fmt::format("{} partitions, replication factor {}",
                                          outcome.partitions, outcome.replication_factor),
                              batch.options.automatic ? "it was needed and did not exist" : "",
                              batch.options.by});
    std::string values;
    for (const auto& [name, value] : spec.configs) {
        values += fmt::format("{}{}={}", values.empty() ? "" : ", ", name, value);
    }
    if (!values.empty()) {
        constexpr events::Kind kSettings{"topic_settings", "topics", LogLevel::info,
                                         events::Weight::audit, true};
        x_controller.sink().emit({kSettings, events::of_topic(spec.name),
                                  "the new topic has settings", values, "", batch.options.by});
    }
    x_controller.topic_created(spec.name);
    co_return Refusal();
}

// The first attempt reads nothing. A topic with the planned id comes from a write whose answer was lost.
jobs::Job<bool> TopicAdmin::write_topic(const Batch& batch, const controller::TopicPlan& plan) {
    using enum controller::ConfigNode;
    const Status first = co_await batch.znodes.write(controller::creation_ops(plan, absent));
    if (zk_code_of(first) != zk::ErrorCode::node_exists && !is_transient(zk_code_of(first))) {
        CO_TRY(first);
        co_return true;
    }
    const Znodes::Node config =
        CO_TRY(co_await batch.znodes.get(paths::config(paths::topic_entity(plan.name))));
    bool is_own = false;
    const auto edit = [&](const Znodes::Node& node) {
        const auto stored = controller::decode_topic(data_of(node));
        is_own = !node || (stored && stored->id == plan.record.id);
        return node ? Znodes::Ops() : controller::creation_ops(plan, config ? present : absent);
    };
    CO_TRY(co_await batch.znodes.change(paths::topic(plan.name), edit, retries_of(batch)));
    co_return is_own;
}

void TopicAdmin::add_partitions(std::vector<controller::MorePartitions> topics,
                                api::CreateOptions options, api::TopicOutcomes then) {
    const BatchPtr batch = make_batch(std::move(options), std::move(then));
    for (const controller::MorePartitions& wanted : topics) {
        batch->outcomes.push_back({.topic = wanted.topic, .partitions = wanted.count});
    }
    batch->begin = [this, topics = std::move(topics)](Batch& self, std::size_t at) {
        return extend_topic(self, topics[at]);
    };
    // An old partition may be without a leader. Of the new ones, the last is elected last.
    batch->is_seen = [this](const TopicOutcome& outcome) {
        const auto* last = x_metadata.partition(outcome.topic, outcome.partitions - 1);
        return last != nullptr && last->leader_epoch >= 0;
    };
    run(batch);
}

// The partitions are planned once. After a lost answer, the znode shows whether they are written.
TopicAdmin::TopicJob TopicAdmin::extend_topic(const Batch& batch,
                                              const controller::MorePartitions& wanted) {
    const std::string path = paths::topic(wanted.topic);
    const Znodes::Node before = CO_TRY(co_await batch.znodes.get(path));
    const auto present = controller::decode_topic(data_of(before));
    if (!before || !present) {
        co_return Refusal{kafka::ErrorCode::unknown_topic_or_partition,
                          fmt::format("The topic '{}' does not exist.", wanted.topic)};
    }
    const auto decision = controller::plan_partitions(
        wanted, *present, brokers_for(wanted, *present, live_brokers(), x_config));
    if (!decision.plan || batch.options.validate_only) {
        co_return decision.refusal;
    }
    if (!batch.options.admit(decision.plan->partitions.size() - present->partitions.size())) {
        co_return Refusal{kafka::ErrorCode::throttling_quota_exceeded, api::kMutationQuotaExceeded};
    }
    const Bytes planned = controller::encode(*decision.plan);
    bool may_be_written = false;
    bool is_own = false;
    const auto edit = [&](const Znodes::Node& node) {
        const bool is_unchanged = node && node->stat.mzxid == before->stat.mzxid;
        is_own = is_unchanged || (may_be_written && node && node->data == planned);
        return is_unchanged ? put(path, node, planned) : Znodes::Ops();
    };
    ChangeOptions options = retries_of(batch);
    options.on_lost_write = [&] { may_be_written = true; };
    CO_TRY(co_await batch.znodes.change(path, edit, options));
    if (!is_own) {
        co_return Refusal{kafka::ErrorCode::invalid_request,
                          "the topic was changed at the same time; try again"};
    }
    x_controller.sink().emit(
        {kPartitionsAdded, events::of_topic(wanted.topic), "partitions are added",
         fmt::format("from {} to {}", present->partitions.size(), wanted.count), "",
         batch.options.by});
    co_return Refusal();
}

void TopicAdmin::delete_topics(std::vector<std::string> topics, std::int32_t timeout_ms,
                               api::TopicOutcomes then, const events::Asker& by) {
    const BatchPtr batch = make_batch({.timeout_ms = timeout_ms, .by = by}, std::move(then));
    for (std::string& name : topics) {
        const controller::CachedTopic* topic = x_metadata.topic(name);
        batch->outcomes.push_back(
            {.topic = std::move(name), .topic_id = topic == nullptr ? kafka::Uuid() : topic->id});
    }
    batch->begin = [this](Batch& self, std::size_t at) {
        return request_deletion(self, self.outcomes[at]);
    };
    batch->is_seen = [this](const TopicOutcome& outcome) {
        // With its settings and the request gone too: a topic of the same name may be made at once.
        const controller::Controller& core = x_controller.core();
        const bool is_gone =
            core.state().topic(outcome.topic) == nullptr && !core.is_being_deleted(outcome.topic);
        return x_metadata.topic(outcome.topic) == nullptr &&
               (is_gone || core.is_deleted_where_live(outcome.topic));
    };
    run(batch);
}

// The name may pass to another topic in the turns since the request came, and while an answer is lost.
TopicAdmin::TopicJob TopicAdmin::request_deletion(const Batch& batch, const TopicOutcome& outcome) {
    const auto is_other = [&](const auto& topic) {
        return topic && !outcome.topic_id.is_zero() && topic->id != outcome.topic_id;
    };
    if (is_other(x_metadata.topic(outcome.topic)) ||
        !topics_like(outcome.topic).contains(outcome.topic)) {
        co_return Refusal{kafka::ErrorCode::unknown_topic_or_partition,
                          "This server does not host this topic-partition."};
    }
    // Before the write, which another controller may carry out if this one dies.
    x_controller.sink().emit({kDeletionRequested, events::of_topic(outcome.topic),
                              "the topic is to be deleted", "", "", batch.options.by});
    const Znodes::Ops request = put(paths::delete_topic(outcome.topic), std::nullopt, {});
    for (;;) {
        const Status written = co_await batch.znodes.write(request);
        if (written || zk_code_of(written) == zk::ErrorCode::node_exists) {
            x_controller.deletion_requested(outcome.topic);
            break;
        }
        if (!was_lost(zk_code_of(written)) || x_loop.now() >= batch.retry_until) {
            co_return fail(written.error());
        }
        const Znodes::Node node = CO_TRY(co_await batch.znodes.get(paths::topic(outcome.topic)));
        if (!node || is_other(controller::decode_topic(node->data))) {
            break;
        }
    }
    co_return Refusal();
}

}  // namespace millrace::broker::server
