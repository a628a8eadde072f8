#include "cli/kafka/records/producer_run.h"

#include <fmt/format.h>

#include <memory>

#include "cli/frame/command.h"

namespace millrace::cli {
namespace {

// Messages between two turns of the loop, in which answers are taken and the clock is read.
constexpr std::int64_t kMessagesPerTurn = 128;

// Errors: unsupported for a class of an application, because its messages would land in other
// partitions than those where its consumers expect their keys.
Result<kafka::Partitioner> partitioner_of(const Config& properties) {
    const std::string& name = properties.text("partitioner.class");
    if (name.empty()) {
        return properties.boolean("partitioner.ignore.keys") ? kafka::Partitioner::sticky
                                                             : kafka::Partitioner::by_key;
    }
    if (name == "org.apache.kafka.clients.producer.internals.DefaultPartitioner") {
        return kafka::Partitioner::by_key;
    }
    if (name == "org.apache.kafka.clients.producer.UniformStickyPartitioner") {
        return kafka::Partitioner::sticky;
    }
    if (name == "org.apache.kafka.clients.producer.RoundRobinPartitioner") {
        return kafka::Partitioner::round_robin;
    }
    return fail(Errc::unsupported,
                fmt::format("{}: partitioner.class: classes cannot be loaded, and without {} "
                            "messages would go to other partitions; set the property to an empty "
                            "value to partition by the hash of the key",
                            properties.values().at("partitioner.class").origin, name));
}

kafka::ProducerOptions producer_options(std::string topic, const Config& properties) {
    kafka::ProducerOptions made;
    made.topic = std::move(topic);
    const std::string& acks = properties.text("acks");
    made.acks = static_cast<std::int16_t>(acks == "0" ? 0 : acks == "1" ? 1 : -1);
    made.codec = *kafka::codec_from_name(properties.text("compression.type"));
    made.request_bytes_max = static_cast<std::size_t>(properties.int32("max.request.size"));
    if (properties.has("batch.size")) {
        made.batch_bytes = static_cast<std::size_t>(properties.int32("batch.size"));
    }
    made.batch_bytes = std::min(made.batch_bytes, made.request_bytes_max);
    made.buffer_bytes = static_cast<std::size_t>(properties.int64("buffer.memory"));
    made.linger = millis_of(properties, "linger.ms");
    made.timeout_ms = properties.int32("request.timeout.ms");
    made.transaction_timeout_ms = properties.int32("transaction.timeout.ms");
    if (properties.has("retries")) {
        made.retries_most = properties.int32("retries");
    }
    made.idempotent = properties.has("enable.idempotence")
                          ? properties.boolean("enable.idempotence")
                          : made.acks == -1 && made.retries_most != 0;
    return made;
}

// How long after the first message this one is due.
Duration due_after(const Pace& pace, std::int64_t number) {
    if (pace.per_second < 0 || number == 0) {
        return {};
    }
    if (pace.per_second == 0) {
        return EventRunner::kForever;
    }
    const std::chrono::duration<double> after(static_cast<double>(number) / pace.per_second);
    return after < EventRunner::kForever ? std::chrono::duration_cast<Duration>(after)
                                         : EventRunner::kForever;
}

}  // namespace

Result<ProducerPlan> producer_plan(std::string_view bootstrap, std::string topic,
                                   const Config& properties, std::string_view client_id) {
    ProducerPlan plan;
    plan.bootstrap = TRY(parse_bootstrap(bootstrap));
    plan.producer = producer_options(std::move(topic), properties);
    plan.producer.partitioner = TRY(partitioner_of(properties));
    if (plan.producer.idempotent && plan.producer.acks != -1) {
        return fail(Errc::invalid_argument,
                    "Must set acks to all in order to use the idempotent producer. Otherwise we "
                    "cannot guarantee idempotence.");
    }
    plan.cluster = TRY(cluster_options(properties));
    if (!properties.has("client.id")) {
        plan.cluster.connection.client_id = client_id;
    }
    plan.cluster.call_timeout = std::chrono::milliseconds(properties.int32("delivery.timeout.ms"));
    plan.producer.delivery_timeout = plan.cluster.call_timeout;
    plan.topic_wait = millis_of(properties, "max.block.ms");
    return plan;
}

ProducerRun::ProducerRun(EventRunner& runner, ProducerPlan plan, kafka::Producer::Events events)
    : x_runner(runner),
      x_plan(std::move(plan)),
      x_cluster(runner.loop(), runner.network(), x_plan.bootstrap, x_plan.cluster),
      x_check(runner, x_plan.bootstrap, x_plan.cluster.connection),
      x_producer(runner.loop(), x_cluster, x_plan.producer, std::move(events)) {}

Status ProducerRun::start() {
    const std::string& topic = x_plan.producer.topic;
    x_runner.when_slow(
        fmt::format("Topic {} is not known to the brokers yet, or they do not answer.", topic));
    const auto started = std::make_shared<std::optional<Status>>();
    x_producer.start([started](Status status) { *started = std::move(status); });
    x_runner.run_until([&] { return started->has_value() || interrupted(); }, x_plan.topic_wait);
    x_runner.when_slow("");
    if (!started->has_value()) {
        return fail(Errc::timed_out, fmt::format("Topic {} not present in metadata after {} ms.",
                                                 topic, to_millis(x_plan.topic_wait)));
    }
    return with_context("Topic " + topic, **started);
}

std::int64_t ProducerRun::send(const Pace& pace, const std::function<void(std::int64_t)>& add) {
    const Instant began = x_runner.loop().now();
    std::optional<Instant> transaction_began;
    std::int64_t number = 0;
    for (; pace.messages < 0 || number < pace.messages; ++number) {
        if (number % kMessagesPerTurn == 0) {
            x_runner.loop().run_turn(Duration{});
        }
        if (const Duration early = began + due_after(pace, number) - x_runner.loop().now();
            early > Duration{}) {
            x_runner.run_until([this] { return interrupted(); }, early);
        }
        if (x_producer.full()) {
            x_runner.run_until(
                [this] { return !x_producer.full() || x_producer.idle() || interrupted(); });
        }
        if (interrupted()) {
            break;
        }
        add(number);
        if (x_plan.producer.transactional_id) {
            transaction_began = transaction_began.value_or(x_runner.loop().now());
            if (x_runner.loop().now() - *transaction_began >= x_plan.transaction_age) {
                transaction_began.reset();
                if (!drain()) {
                    return number + 1;
                }
            }
        }
    }
    drain();
    return number;
}

int ProducerRun::send_lines(const std::function<Status(std::string_view, std::uint64_t)>& take,
                            LineStyle style) {
    LineInput input(x_runner.loop(), style);
    std::uint64_t lines = 0;
    bool is_broken = false;
    const auto note = [&](const Status& status) {
        if (!status && !std::exchange(is_broken, true)) {
            fmt::print(stderr, "{}\n", status.error().message);
        }
        if (is_broken || x_producer.full()) {
            input.pause();
        }
    };
    input.start([&](std::string_view line) { note(is_broken ? Status() : take(line, ++lines)); },
                [&](const Status& end) {
                    const bool is_numbered = style != LineStyle::java;
                    note(is_numbered ? with_context(fmt::format("line {}", lines + 1), end) : end);
                });
    x_runner.run_until([&] {
        if (!x_producer.full()) {
            input.resume();
        }
        return input.ended() || is_broken || interrupted();
    });
    input.pause();
    x_runner.loop().run_turn(Duration{});  // takes a signal that has ended a registration
    const bool is_complete = drain() && !is_broken;
    return interrupted() ? exit_of_signals + x_runner.interrupted()
           : is_complete ? exit_ok
                         : exit_failed;
}

bool ProducerRun::drain() {
    x_producer.flush();
    x_runner.run_until([this] { return x_producer.idle(); });
    if (x_plan.producer.transactional_id) {
        x_transaction_status =
            x_runner.await<Status>([this](auto then) { x_producer.end_transaction(then); });
    }
    return x_transaction_status && x_producer.lost() == 0;
}

}  // namespace millrace::cli
