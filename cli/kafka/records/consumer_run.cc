#include "cli/kafka/records/consumer_run.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cli/kafka/connection/feature_advice.h"
#include "lib/base/java_values.h"
#include "lib/kafka/client/classic_member.h"
#include "lib/kafka/client/consumer_member.h"
#include "lib/kafka/client/metadata_request.h"

namespace millrace::cli {
namespace {

constexpr Duration kMetadataIntervalLeast = 100ms;
constexpr Duration kBacklogRetry = 10ms;
constexpr Duration kRevocationWait = 20s;  // longer than the usual intervals of heartbeats
constexpr Duration kBacklogAfterSignal = 1s;
constexpr Duration kTopicRetry = 200ms;
// A join is answered when the last member has come, at the latest after the rebalance timeout.
constexpr Duration kJoinMargin = 5s;

kafka::ClusterClientOptions patient_options(kafka::ClusterClientOptions options,
                                            const kafka::GroupOptions& group) {
    const Duration longest = std::chrono::milliseconds(group.rebalance_timeout_ms) + kJoinMargin;
    options.connection.request_timeout = longest;
    options.call_timeout = 2 * longest;
    return options;
}

kafka::OffsetReset offset_reset(const Config& properties) {
    if (!properties.has("auto.offset.reset") || properties.text("auto.offset.reset") == "latest") {
        return kafka::OffsetReset::latest;
    }
    return properties.text("auto.offset.reset") == "earliest" ? kafka::OffsetReset::earliest
                                                              : kafka::OffsetReset::none;
}

// Classes that are not Kafka's are left out; client_properties() has warned of them.
std::vector<kafka::Assignor> assignors_of(const Config& properties) {
    std::vector<kafka::Assignor> assignors;
    for (const std::string& name : properties.list("partition.assignment.strategy")) {
        const auto assignor = kafka::find_assignor(name);
        if (assignor && std::ranges::count(assignors, *assignor) == 0) {
            assignors.push_back(*assignor);
        }
    }
    return assignors.empty() ? std::vector{kafka::Assignor::range} : assignors;
}

}  // namespace

bool uses_consumer_protocol(const Config& properties) {
    return java::equals_ignoring_case(properties.text("group.protocol"), "consumer");
}

std::optional<kafka::GroupOptions> group_options(const Config& properties, std::string id) {
    if (id.empty()) {
        return std::nullopt;
    }
    kafka::GroupOptions group;
    group.group = std::move(id);
    if (properties.has("group.instance.id")) {
        group.instance = properties.text("group.instance.id");
    }
    if (uses_consumer_protocol(properties)) {
        group.protocol = kafka::GroupProtocol::consumer;
    }
    if (properties.has("group.remote.assignor")) {
        group.remote_assignor = properties.text("group.remote.assignor");
    }
    group.assignors = assignors_of(properties);
    group.session_timeout_ms = properties.int32("session.timeout.ms");
    group.rebalance_timeout_ms = properties.int32("max.poll.interval.ms");
    group.heartbeat_interval = std::chrono::milliseconds(properties.int32("heartbeat.interval.ms"));
    group.auto_commit = properties.boolean("enable.auto.commit");
    group.commit_interval =
        std::chrono::milliseconds(std::max(1, properties.int32("auto.commit.interval.ms")));
    return group;
}

Result<ConsumerPlan> consumer_plan(std::string_view bootstrap, const Config& properties,
                                   std::string_view client_id) {
    ConsumerPlan plan;
    plan.bootstrap = TRY(parse_bootstrap(bootstrap));
    plan.cluster = TRY(cluster_options(properties));
    if (!properties.has("client.id")) {
        plan.cluster.connection.client_id = client_id;
    }
    plan.group =
        group_options(properties, properties.has("group.id") ? properties.text("group.id") : "");
    plan.fetch = {.min_bytes = properties.int32("fetch.min.bytes"),
                  .max_bytes = properties.int32("fetch.max.bytes"),
                  .max_wait_ms = properties.int32("fetch.max.wait.ms"),
                  .partition_bytes = properties.int32("max.partition.fetch.bytes"),
                  .committed_only = properties.text("isolation.level") == "read_committed",
                  .reset = offset_reset(properties)};
    plan.create_topic = properties.boolean("allow.auto.create.topics");
    plan.exclude_internal = properties.boolean("exclude.internal.topics");
    plan.metadata_interval =
        std::max<Duration>(millis_of(properties, "metadata.max.age.ms"), kMetadataIntervalLeast);
    return plan;
}

Result<kafka::AcknowledgeType> ConsumerListener::on_delivery(const kafka::TopicPartition& partition,
                                                             kafka::TimestampType timestamp_type,
                                                             const kafka::Record& record,
                                                             std::int16_t /*delivery_count*/) {
    TRY(on_record(partition, timestamp_type, record));
    return kafka::AcknowledgeType::accept;
}

ConsumerRun::ConsumerRun(EventRunner& runner, ConsumerPlan plan, ConsumerListener& listener)
    : x_plan(std::move(plan)),
      x_runner(runner),
      x_listener(listener),
      x_cluster(x_runner.loop(), x_runner.network(), x_plan.bootstrap, x_plan.cluster),
      x_check(
          std::make_unique<ConnectionCheck>(x_runner, x_plan.bootstrap, x_plan.cluster.connection)),
      x_fetcher(x_runner.loop(), x_cluster, x_plan.fetch,
                {.on_record =
                     [this](const auto& partition, auto timestamp_type, const auto& record) {
                         return take(partition, timestamp_type, record);
                     },
                 .on_failure = [this](const Error& error) { finish(fail(error)); },
                 .on_end = [this] { finish({}); },
                 .on_reset = [this](const auto& at,
                                    auto position) { x_listener.on_reset(at, position); }}) {
    if (x_plan.ends) {
        x_fetcher.stop_at(*x_plan.ends, x_plan.cluster.connection.request_timeout);
    }
    if (x_plan.share) {
        make_share_consumer();
    } else if (x_plan.group) {
        make_member();
    }
}

void ConsumerRun::make_member() {
    kafka::GroupMember::Events events{
        .on_assigned =
            [this](const kafka::PartitionFetcher::Starts& starts) {
                x_listener.on_assigned(starts);
                if (x_plan.ends && starts.empty() && x_member->partitions().empty()) {
                    fmt::print(
                        stderr,
                        "Other members of the group have all partitions; waiting for one.\n");
                }
                x_fetcher.add(starts);
            },
        .on_revoked =
            [this](const std::set<kafka::TopicPartition>& lost) {
                x_awaits_revocation_until = {};
                x_fetcher.remove(lost);
                end_records();
                std::erase_if(x_delivered,
                              [&](const auto& entry) { return lost.contains(entry.first); });
                x_listener.on_revoked(lost);
            },
        .positions = [this] { return positions_to_commit(); },
        .on_failure = [this](const Error& error) { finish(fail(error)); },
        .on_committed = [this](
                            const kafka::PartitionFetcher::Positions& positions,
                            const Status& status) { x_listener.on_committed(positions, status); },
        .defers_revocation =
            [this] {
                if (x_listener.has_backlog()) {
                    x_awaits_revocation_until = x_runner.loop().now() + kRevocationWait;
                }
                return x_listener.has_backlog();
            }};
    if (x_plan.group->protocol == kafka::GroupProtocol::consumer) {
        x_member = std::make_unique<kafka::ConsumerMember>(x_runner.loop(), x_cluster,
                                                           *x_plan.group, std::move(events));
        return;
    }
    x_patient = std::make_unique<kafka::ClusterClient>(
        x_runner.loop(), x_runner.network(), x_plan.bootstrap,
        patient_options(x_plan.cluster, *x_plan.group));
    x_member = std::make_unique<kafka::ClassicMember>(x_runner.loop(), x_cluster, *x_patient,
                                                      *x_plan.group, std::move(events));
}

void ConsumerRun::make_share_consumer() {
    const auto deliver = [this](
                             const kafka::TopicPartition& partition, kafka::TimestampType type,
                             const kafka::Record& record,
                             std::int16_t delivery_count) -> std::optional<kafka::AcknowledgeType> {
        if (over()) {
            return std::nullopt;
        }
        const auto outcome = x_listener.on_delivery(partition, type, record, delivery_count);
        return count(outcome ? Status{} : fail(outcome.error())) ? std::optional(*outcome)
                                                                 : std::nullopt;
    };
    x_share = std::make_unique<kafka::ShareConsumer>(
        x_runner.loop(), x_cluster, *x_plan.share, x_plan.fetch,
        kafka::ShareFetcher::Events{
            .on_record = deliver,
            .on_records_end = [this] { return end_records(); },
            .on_unacknowledged =
                [](const std::string& why) {
                    fmt::print(
                        stderr,
                        "WARNING: Messages may be delivered again, because their acknowledgement failed: {}\n",
                        why);
                },
            .on_failure = [this](const Error& error) { finish(fail(error)); }});
}

// If the run has ended because the cluster lacks the protocol of the group, this adds what to do to
// the error. Returns true if the run goes on with the classic protocol instead.
bool ConsumerRun::explain_missing_protocol() {
    const bool is_new =
        x_plan.share || (x_plan.group && x_plan.group->protocol == kafka::GroupProtocol::consumer);
    if (!is_new || !x_end || *x_end || x_end->error().code != Errc::unsupported) {
        return false;
    }
    const auto advice = feature_advice(
        x_runner, x_cluster, x_plan.share ? kafka::Feature::share : kafka::Feature::group);
    if (!advice || !x_plan.may_fall_back) {
        x_end = fail(Errc::unsupported, advice.value_or(x_end->error().message));
        return false;
    }
    fmt::print(stderr, "WARNING: group.protocol=consumer: going on with the classic protocol. {}\n",
               *advice);
    x_plan.group->protocol = kafka::GroupProtocol::classic;
    x_refused_member = std::move(x_member);
    x_end.reset();
    make_member();
    x_member->subscribe(x_topics);
    watch_timeout();
    return true;
}

Status ConsumerRun::run() {
    x_last_message = x_runner.loop().now();
    watch_timeout();
    if (x_plan.max_messages == 0) {
        finish({});
    }
    discover();
    x_runner.run_until([this] { return over(); });
    if (explain_missing_protocol()) {
        x_runner.run_until([this] { return over(); });
    }
    const auto is_written = [this] { return !x_listener.has_backlog(); };
    x_runner.run_until([&] { return is_written() || x_runner.interrupted() != 0; });
    x_runner.run_until(is_written, kBacklogAfterSignal);
    return x_end.value_or(Status{});
}

void ConsumerRun::close() {
    bool left = false;
    if (x_share != nullptr) {
        x_share->close([&left] { left = true; });
        x_runner.run_until([&left] { return left; });
    } else if (x_member != nullptr) {
        x_member->leave([&left] { left = true; });
        x_runner.run_until([&left] { return left; });
        x_listener.on_revoked(x_member->partitions());
    }
}

void ConsumerRun::discover() {
    auto request = kafka::metadata_request(
        x_plan.topic.transform([](const std::string& name) { return std::vector{name}; }));
    request.allow_auto_topic_creation = x_plan.topic && x_plan.create_topic;
    x_cluster.call<kafka::MetadataRequest>(
        kafka::AnyBroker{}, std::move(request),
        [this](Result<kafka::MetadataResponse> response) { discovered(std::move(response)); },
        {.versions = kafka::kWithoutCreation});
}

void ConsumerRun::discover_again(Duration delay) {
    x_runner.loop().run_after(delay, [this] { discover(); });
}

void ConsumerRun::discovered(Result<kafka::MetadataResponse> response) {
    if (!response && response.error().code == Errc::invalid_argument) {
        finish(fail(response.error()));  // a refused login or certificate
        return;
    }
    if (!response) {
        fmt::print(stderr, "The brokers do not answer: {}\n", response.error().message);
        discover_again(kTopicRetry);
        return;
    }
    if (x_plan.topic && !response->topics.empty()) {
        const auto code = kafka::error_from_wire(response->topics.front().error_code);
        if (kafka::is_retriable(code)) {
            // Java's consumer warns too. The name may be misspelled even if the topic is created.
            if (!std::exchange(x_warned_of_topic, true)) {
                fmt::print(stderr,
                           "Topic {} does not exist or is being created ({}); waiting for it.\n",
                           *x_plan.topic, kafka::name_of(code));
            }
            discover_again(kTopicRetry);
            return;
        }
        if (code != kafka::ErrorCode::none) {
            finish(fail(Errc::invalid_argument,
                        fmt::format("topic {}: {}", *x_plan.topic, kafka::message_of(code))));
            return;
        }
    }
    if (Status used = use_topics(*response); !used) {
        finish(std::move(used));
    }
    discover_again(x_plan.metadata_interval);
}

Status ConsumerRun::use_topics(const kafka::MetadataResponse& response) {
    std::vector<std::string> names;
    kafka::PartitionFetcher::Starts starts;
    for (const auto& topic : response.topics) {
        const std::string name = topic.name.value_or("");
        const bool is_excluded = topic.is_internal && x_plan.exclude_internal;
        if (!x_plan.topic && (is_excluded || !TRY(x_plan.include->matches(name)))) {
            continue;
        }
        names.push_back(name);
        for (const auto& partition : topic.partitions) {
            starts[{name, kafka::PartitionId(partition.partition_index)}] = std::nullopt;
        }
    }
    x_topics = std::move(names);
    if (x_share != nullptr) {
        x_share->subscribe(x_topics);
        return {};
    }
    if (x_member != nullptr) {
        x_member->subscribe(x_topics);
        return {};
    }
    for (const auto& [partition, start] : x_plan.starts) {
        if (!starts.contains(partition)) {
            return fail(Errc::not_found, "there is no partition " + partition.to_string());
        }
    }
    x_fetcher.add(x_plan.starts);
    if (x_plan.reads_other_partitions) {
        x_fetcher.add(starts);
    }
    return {};
}

bool ConsumerRun::take(const kafka::TopicPartition& partition, kafka::TimestampType timestamp_type,
                       const kafka::Record& record) {
    if (!over() && is_holding_back()) {
        if (!std::exchange(x_has_refused_record, true)) {
            resume_when_ready();
        }
        return false;
    }
    return !over() && count(x_listener.on_record(partition, timestamp_type, record));
}

// Counts a record that the listener has taken, or ends the run with the listener's error.
bool ConsumerRun::count(Status taken) {
    if (!std::exchange(x_turn_has_records, true)) {
        x_runner.loop().at_turn_end([this] { end_turn(); });
    }
    if (!taken) {
        finish(std::move(taken));
        return false;
    }
    ++x_messages;
    x_check.reset();
    x_last_message = x_runner.loop().now();
    if (x_plan.max_messages && x_messages >= static_cast<std::uint64_t>(*x_plan.max_messages)) {
        // The record is taken: it counts as read when the group commits.
        finish({});
    }
    return true;
}

void ConsumerRun::end_turn() {
    end_records();
    // The time that the listener took does not count for the timeout. The next turn reads the clock.
    x_runner.loop().post([this] { x_last_message = x_runner.loop().now(); });
    if (x_listener.has_backlog()) {
        x_runner.loop().run_after(kBacklogRetry, [this] { end_turn(); });
    }
}

// A slow listener always has a backlog unless records are held back until the member asks again.
// The coordinator may withdraw a revocation, so that wait is limited.
bool ConsumerRun::is_holding_back() const {
    return x_listener.has_backlog() || x_runner.loop().now() < x_awaits_revocation_until;
}

void ConsumerRun::resume_when_ready() {
    x_runner.loop().run_after(kBacklogRetry, [this] {
        x_last_message = x_runner.loop().now();
        if (is_holding_back()) {
            resume_when_ready();
        } else if (!over()) {
            x_has_refused_record = false;
            x_fetcher.resume();
        }
    });
}

// Returns whether the listener has dealt with all records so far.
bool ConsumerRun::end_records() {
    if (!std::exchange(x_turn_has_records, false) && !x_listener.has_backlog()) {
        return true;
    }
    if (Status ended = x_listener.on_records_end(); !ended) {
        x_has_undelivered = true;
        if (x_end && *x_end) {
            x_end.reset();  // The last message was counted, but has not been delivered.
        }
        finish(std::move(ended));
        return false;
    }
    if (x_listener.has_backlog()) {
        return false;
    }
    if (x_member != nullptr) {
        x_delivered = x_fetcher.positions();
    }
    if (x_member != nullptr && !x_plan.group->commit_interval) {
        x_member->commit_soon();
    }
    return true;
}

kafka::PartitionFetcher::Positions ConsumerRun::positions_to_commit() {
    end_records();
    return x_has_undelivered || x_listener.has_backlog() ? x_delivered : x_fetcher.positions();
}

void ConsumerRun::watch_timeout() {
    if (!x_plan.timeout || over()) {
        return;
    }
    const Instant end = x_listener.has_backlog() ? x_runner.loop().now() + kBacklogRetry
                                                 : x_last_message + *x_plan.timeout;
    if (x_runner.loop().now() < end) {
        x_runner.loop().run_at(end, [this] { watch_timeout(); });
        return;
    }
    x_timed_out = true;
    finish({});
}

void ConsumerRun::finish(Status why) {
    if (!x_end) {
        x_end = std::move(why);
    }
    if (x_share != nullptr) {
        x_share->stop();
    }
}

}  // namespace millrace::cli
