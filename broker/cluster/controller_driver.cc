#include "broker/cluster/controller_driver.h"

#include <algorithm>

#include "lib/base/log.h"

namespace millrace::broker::server {

namespace {

// A new controller lets the brokers come first, as Kafka's does.
constexpr Duration kFirstBalance = 5s;

}  // namespace

ControllerDriver::ControllerDriver(runtime::Runtime runtime, ControllerDriverOptions options)
    : x_runtime(runtime),
      x_options(std::move(options)),
      x_core(x_options.core, runtime.loop.random()),
      x_topics_pace(runtime.loop),
      x_deletions_pace(runtime.loop) {}

ControllerDriver::~ControllerDriver() {
    x_runtime.loop.cancel(x_balance);
    x_runtime.loop.cancel(x_reports);
}

void ControllerDriver::start(zk::Client& client, CoordinatorReads& reads) {
    x_client = &client;
    x_reads = &reads;
    x_awaits_lost_writes = false;
    perform(x_core.start());
}

void ControllerDriver::session_expired() {
    x_client = nullptr;
    x_reads = nullptr;
    perform(x_core.session_expired());
}

template <class Expected>
controller::ControlToken ControllerDriver::expect(std::function<void(Expected)> then) {
    const controller::ControlToken token(x_next_token++);
    x_waiting[token.value()] = [then = std::move(then)](const controller::Answer& answer) {
        then(std::get<Expected>(answer.answer));
    };
    return token;
}

void ControllerDriver::controlled_shutdown(std::int32_t broker_id, std::int64_t broker_epoch,
                                           std::function<void(controller::ShutdownAnswer)> then) {
    perform(x_core.controlled_shutdown(expect(std::move(then)), broker_id, broker_epoch));
}

void ControllerDriver::alter_partition(const kafka::AlterPartitionRequest& request,
                                       std::function<void(kafka::AlterPartitionResponse)> then) {
    perform(x_core.alter_partition(expect(std::move(then)), request));
}

void ControllerDriver::allocate_producer_ids(
    std::int32_t broker_id, std::int64_t broker_epoch,
    std::function<void(controller::ProducerIdsAnswer)> then) {
    perform(x_core.allocate_producer_ids(expect(std::move(then)), broker_id, broker_epoch));
}

void ControllerDriver::elect_leaders(controller::ElectionKind kind,
                                     const std::set<kafka::TopicPartition>& partitions,
                                     std::function<void(controller::PartitionsAnswer)> then,
                                     const events::Asker& by) {
    perform(x_core.elect_leaders(expect(std::move(then)), kind, partitions, by));
}

void ControllerDriver::alter_reassignments(const controller::WantedReplicas& wanted,
                                           bool may_resize,
                                           std::function<void(controller::PartitionsAnswer)> then,
                                           const events::Asker& by) {
    perform(x_core.alter_reassignments(expect(std::move(then)), wanted, may_resize, by));
}

void ControllerDriver::update_features(const kafka::UpdateFeaturesRequest& request,
                                       std::function<void(controller::FeaturesAnswer)> then) {
    perform(x_core.update_features(expect(std::move(then)), request, x_runtime.loop.now()));
}

void ControllerDriver::topic_created(const std::string& topic) {
    perform(x_core.changed(controller::Watched::topic, topic));
}

void ControllerDriver::deletion_requested(const std::string& topic) {
    if (x_core.is_active()) {
        perform(x_core.deletions_read({topic}));
    }
}

void ControllerDriver::balance_leaders_after(Duration delay) {
    x_runtime.loop.cancel(x_balance);
    x_balance = x_runtime.loop.run_after(delay, [this] {
        balance_leaders_after(x_core.is_active() ? std::max<Duration>(x_options.balance_every, 1s)
                                                 : kFirstBalance);
        perform(x_core.balance_leaders());
    });
}

void ControllerDriver::perform(controller::ControlEffects effects) {
    for (controller::ControlEffect& effect : effects) {
        if (log_enabled(LogLevel::debug)) {
            log_debug("controller", "{}", to_string(effect));
        }
        std::visit([this](auto& one) { this->perform(one); }, effect);
    }
    tell_controller();
    x_options.on_step();
}

void ControllerDriver::tell_controller() {
    if (x_core.controller_id() != x_told_controller) {
        x_told_controller = x_core.controller_id();
        x_options.on_controller(x_told_controller);
    }
}

void ControllerDriver::perform(const controller::Answer& effect) {
    auto waiting = x_waiting.extract(effect.token.value());
    if (!waiting.empty()) {
        waiting.mapped()(effect);
    }
}

void ControllerDriver::perform(const controller::Step&) {
    x_runtime.loop.post(x_life.guard([this] { perform(x_core.step()); }));
}

void ControllerDriver::perform(const controller::Elected&) {
    if (x_options.balance_every > Duration::zero()) {
        balance_leaders_after(kFirstBalance);
    }
}

void ControllerDriver::perform(const controller::Resigned&) {
    x_runtime.loop.cancel(x_balance);
}

void ControllerDriver::perform(const controller::LoweringWaits& effect) {
    log_info("controller", "lowering waits for {}", effect.what);
}

void ControllerDriver::perform(const controller::Connect& effect) {
    const std::int32_t id = effect.broker_id;
    ControlChannel::Options options;
    options.broker_id = id;
    options.endpoint = id == x_options.core.broker_id
                           ? x_options.own_address()
                           : runtime::Endpoint{effect.endpoint.host,
                                               static_cast<std::uint16_t>(effect.endpoint.port)};
    options.client_id = std::to_string(x_options.core.broker_id);
    options.client = x_options.client;
    options.protocol = x_options.core.protocol;
    options.request_timeout = x_options.request_timeout;
    options.on_stopped = [this, id](const auto& request, const auto& response) {
        perform(x_core.stop_replica_answered(id, request, response));
    };
    options.on_log_ends = [this, id](const auto& request, const auto* response) {
        perform(x_core.log_ends_answered(id, request, response));
    };
    options.on_leader_and_isr = [this, id](const auto& response) {
        perform(x_core.leader_and_isr_answered(id, response));
    };
    auto channel = std::make_unique<ControlChannel>(x_runtime, std::move(options));
    if (const auto former = x_channels.find(id); former != x_channels.end()) {
        channel->take_over(*former->second);  // the same life of the broker, at another address
    }
    disconnect(id);
    x_channels[id] = std::move(channel);
}

void ControllerDriver::perform(const controller::Disconnect& effect) {
    disconnect(effect.broker_id);
}

void ControllerDriver::disconnect(std::int32_t broker_id) {
    const auto found = x_channels.find(broker_id);
    if (found != x_channels.end()) {
        found->second->retire();
        x_runtime.loop.post([gone = std::move(found->second)] {});
        x_channels.erase(found);
    }
}

void ControllerDriver::perform(controller::Send& effect) {
    const auto found = x_channels.find(effect.broker_id);
    if (found != x_channels.end()) {
        found->second->send(std::move(effect.request));
    }
}

}  // namespace millrace::broker::server
