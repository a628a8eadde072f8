// How the Kafka tools reach a cluster.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/frame/event_runner.h"
#include "cli/kafka/connection/client_properties.h"
#include "lib/base/result.h"
#include "lib/kafka/admin/topics.h"
#include "lib/kafka/client/cluster_client.h"

namespace millrace::cli {

namespace admin = kafka::admin;
using admin::kEarliestTimestamp;
using admin::kLatestTimestamp;

template <class T>
Result<T> await_call(EventRunner& runner, kafka::ClusterClient& cluster, admin::Call<T> call) {
    return runner.await<Result<T>>(
        [&](auto then) { std::move(call).send(cluster, std::move(then)); });
}

// "host:port,host:port". Errors: invalid_argument.
Result<std::vector<runtime::Endpoint>> parse_bootstrap(std::string_view text);

// Fails at once if no address of --bootstrap-server accepts a connection, and says where the
// addresses come from. It may start a thread, so signals have to be taken before.
Status require_listener(EventRunner& runner, const Options& options);

// Times, client id and security of the properties; the stores of TLS are read. Errors: those of tls::Context::load.
Result<kafka::ClusterClientOptions> cluster_options(const Config& properties);

// The metadata of the topics, of all when names is empty. Errors of single topics stand in the answer.
Result<kafka::MetadataResponse> fetch_metadata(EventRunner& runner, kafka::ClusterClient& cluster,
                                               const std::vector<std::string>& names);

}  // namespace millrace::cli
