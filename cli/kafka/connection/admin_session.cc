#include "cli/kafka/connection/admin_session.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/kafka/connection/zookeeper_brokers.h"
#include "lib/base/unicode.h"
#include "lib/kafka/admin/groups.h"

namespace millrace::cli {
namespace {

constexpr Duration kBrokersKnown = 10s;
constexpr Duration kBrokersPause = 50ms;

}  // namespace

AdminSession::AdminSession(std::vector<runtime::Endpoint> bootstrap,
                           kafka::ClusterClientOptions options)
    : x_request_timeout(options.connection.request_timeout),
      x_check(x_runner, bootstrap, options.connection),
      x_cluster(std::make_unique<kafka::ClusterClient>(x_runner.loop(), x_runner.network(),
                                                       std::move(bootstrap), std::move(options))) {}

Result<std::unique_ptr<AdminSession>> AdminSession::open(const Options& options,
                                                         std::optional<Duration> call_time) {
    std::string bootstrap = options.text_or("bootstrap-server", options.text_or("broker-list", ""));
    if (options.has("zookeeper") && !options.has("bootstrap-server")) {
        bootstrap = TRY(brokers_of_zookeeper(*options.text("zookeeper")));
    }
    if (options.is_everyday()) {
        EventRunner probe;  // the session's runner must start no thread yet
        TRY(require_listener(probe, options));
    }
    return open_with(bootstrap, TRY(cluster_properties(options)), call_time);
}

Result<std::unique_ptr<AdminSession>> AdminSession::open(const std::string& bootstrap,
                                                         const std::string& properties_file,
                                                         std::optional<Duration> call_time) {
    return open_with(bootstrap, {.file = properties_file}, call_time);
}

Result<std::unique_ptr<AdminSession>> AdminSession::open_with(const std::string& bootstrap,
                                                              const PropertySources& sources,
                                                              std::optional<Duration> call_time) {
    auto endpoints = TRY(parse_bootstrap(bootstrap));
    const Config properties = TRY(client_properties(ClientKind::admin, sources));
    kafka::ClusterClientOptions client = TRY(cluster_options(properties));
    client.call_timeout = call_time.value_or(client.call_timeout);
    std::unique_ptr<AdminSession> session(
        new AdminSession(std::move(endpoints), std::move(client)));
    session->x_runner.when_slow(
        fmt::format("No answer from {} yet; broker may not be available.", bootstrap));
    return session;
}

Result<std::map<kafka::BrokerId, runtime::Endpoint>> AdminSession::brokers() {
    // A broker that has just started knows of none, not even of itself, until the controller tells it.
    const Instant until = x_runner.loop().now() + kBrokersKnown;
    while (true) {
        TRY(x_runner.await<Status>([this](auto then) {
            x_cluster->refresh(std::vector<std::string>{}, std::move(then));
        }));
        if (!x_cluster->view().brokers().empty() || x_runner.loop().now() >= until) {
            return x_cluster->view().brokers();
        }
        x_runner.run_until([] { return false; }, kBrokersPause);
    }
}

Result<std::vector<std::string>> AdminSession::topic_names() {
    return to_vector<std::string>(TRY(metadata()).topics,
                                  [](const auto& topic) { return topic.name.value_or(""); });
}

Error AdminSession::no_such_topic(const std::string& name) {
    const auto names = topic_names();
    return {Errc::not_found, fmt::format("the topic '{}' does not exist{}", unicode::excerpt(name),
                                         names ? suggestion(name, *names) : "")};
}

Result<std::string> AdminSession::coordinator(const std::string& group) {
    const auto found = TRY(ask(admin::find_coordinator({kafka::CoordinatorType::group, group})));
    return fmt::format("{}:{}  ({})", found.host, found.port, found.node_id);
}

Result<std::vector<kafka::TopicPartition>> AdminSession::partitions_of(
    const std::vector<std::string>& topics) {
    std::vector<kafka::TopicPartition> partitions;
    if (topics.empty()) {
        return partitions;
    }
    for (const auto& topic : TRY(metadata(topics)).topics) {
        if (topic.error_code != 0) {
            return fail(Errc::not_found, std::string(message_of(kafka::top_error(topic))));
        }
        for (const auto& partition : topic.partitions) {
            partitions.push_back(
                {topic.name.value_or(""), kafka::PartitionId(partition.partition_index)});
        }
    }
    std::ranges::sort(partitions);
    return partitions;
}

Offsets AdminSession::offsets(const std::vector<kafka::TopicPartition>& partitions,
                              std::int64_t timestamp) {
    Offsets found;
    std::size_t answered = 0;
    for (const kafka::TopicPartition& partition : partitions) {
        admin::list_offset(partition, {.timestamp = timestamp})
            .send(*x_cluster, [&, partition](auto got) {
                found.emplace(partition, admin::only(std::move(got)));
                ++answered;
            });
    }
    x_runner.run_until([&] { return answered == partitions.size(); });
    return found;
}

}  // namespace millrace::cli
