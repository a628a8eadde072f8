// How a replica of the registry is set up.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "lib/kafka/client/cluster_client.h"

namespace millrace::registry {

inline constexpr std::string_view kLogComponent = "registry";

struct Options {
    std::vector<runtime::Endpoint> bootstrap;
    kafka::ClusterClientOptions kafka;
    std::string topic = "_schemas";
    // Nothing is written while this group has members.
    std::string confluent_group = "schema-registry";
    // The SASL mechanism with which the brokers check a caller's password. Empty: no login.
    std::string login_mechanism;
    bool has_tls = false;
    // Where the other replicas reach this one. Port 0 stands for the port that it listens on.
    runtime::Endpoint advertised;
    // The authorities that have signed the certificates of the other replicas, as a PEM file.
    std::string replica_ca_file;
    // It does not connect to Kafka before its first request.
    bool starts_on_demand = false;

    // The name of the group that elects the writer, and the writer's transactional id.
    std::string writer_name() const { return "millrace-registry-" + topic; }
};

}  // namespace millrace::registry
