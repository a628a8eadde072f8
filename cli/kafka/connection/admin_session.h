// A cluster that a command asks one question after the other.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/frame/connection_check.h"
#include "cli/frame/event_runner.h"
#include "cli/frame/options.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "lib/kafka/client/cluster_client.h"

namespace millrace::cli {

using Offsets = std::map<kafka::TopicPartition, Result<admin::FoundOffset>>;

class AdminSession {
 public:
    AdminSession(std::vector<runtime::Endpoint> bootstrap, kafka::ClusterClientOptions options);
    // By --bootstrap-server, or the brokers that --zookeeper knows, and the file of --command-config or --admin.config. call_time: of one question with its retries, instead of what the
    // file says. Errors: invalid_argument, unsupported.
    static Result<std::unique_ptr<AdminSession>> open(const Options& options,
                                                      std::optional<Duration> call_time = {});
    // The same for tools that name their options differently. An empty file name means no file.
    static Result<std::unique_ptr<AdminSession>> open(const std::string& bootstrap,
                                                      const std::string& properties_file,
                                                      std::optional<Duration> call_time = {});

    EventRunner& runner() { return x_runner; }
    kafka::ClusterClient& cluster() { return *x_cluster; }
    Duration request_timeout() const { return x_request_timeout; }

    template <class T>
    Result<T> ask(admin::Call<T> call) {
        return await_call(x_runner, *x_cluster, std::move(call));
    }
    // For a call about one item, whose retriable refusals are waited out.
    auto ask_about_one(auto call) {
        return admin::only(ask(std::move(call).repeating(admin::Repeat::items)));
    }

    // For a request that only one tool sends.
    template <class Request>
    using Plan = kafka::ClusterClient::Plan<Request>;
    template <class Request>
    Result<kafka::ResponseOf<Request>> ask(kafka::Target whom, Request request,
                                           Plan<Request> plan = {}) {
        return x_runner.await<Result<kafka::ResponseOf<Request>>>([&](auto then) {
            x_cluster->call(std::move(whom), std::move(request), std::move(then), plan);
        });
    }

    Result<kafka::MetadataResponse> metadata(const std::vector<std::string>& topics = {}) {
        return fetch_metadata(x_runner, *x_cluster, topics);
    }

    // The names of all topics that this client may see.
    Result<std::vector<std::string>> topic_names();
    // The not_found error for a topic, with the nearest name that exists.
    Error no_such_topic(const std::string& name);

    // Brokers by id, after a look at the metadata. Errors: as the cluster's.
    Result<std::map<kafka::BrokerId, runtime::Endpoint>> brokers();
    // "host:port  (id)" of the broker that keeps the group.
    Result<std::string> coordinator(const std::string& group);
    // Partitions of the topics, sorted. Errors: not_found with the first topic there is not.
    Result<std::vector<kafka::TopicPartition>> partitions_of(
        const std::vector<std::string>& topics);

    // Where each partition is at the timestamp: -1 the end, -2 the beginning, -3 the greatest timestamp. All are asked at once.
    Offsets offsets(const std::vector<kafka::TopicPartition>& partitions, std::int64_t timestamp);

 private:
    static Result<std::unique_ptr<AdminSession>> open_with(const std::string& bootstrap,
                                                           const PropertySources& sources,
                                                           std::optional<Duration> call_time);

    Duration x_request_timeout;
    EventRunner x_runner;
    ConnectionCheck x_check;
    std::unique_ptr<kafka::ClusterClient> x_cluster;
};

}  // namespace millrace::cli
