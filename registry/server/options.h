// How a replica of the registry is set up.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/principal.h"

namespace millrace::registry {

inline constexpr std::string_view kLogComponent = "registry";

// The pages that a browser may let call the registry (CORS).
struct WebAccess {
    std::vector<std::string> origins;  // "*" stands for all
    std::vector<std::string> methods{"GET", "POST", "HEAD"};
    std::string headers = "X-Requested-With,Content-Type,Accept,Origin";
    // Admits what a browser sends to another origin only with permission. Without one, such a
    // request comes from a page whose own server passes it on.
    bool admits_proxies = false;
};

// Whom the certificate of a connection shows. The user is empty without one.
struct Certified {
    std::string user;
    bool is_replica = false;  // it is the certificate that this replica has too
};

struct Options {
    std::vector<runtime::Endpoint> bootstrap;
    kafka::ClusterClientOptions kafka;
    std::string topic = "_schemas";
    // Applies when the topic is created. A smaller cluster gets a replica on each of its brokers.
    std::int16_t replication_factor = 3;
    // The level where no configuration is stored.
    std::string default_compatibility = "BACKWARD";
    bool validates_new_schemas = true;
    bool serves_old_clients = false;
    // Whether it writes without transactions to a cluster that is too small for a transaction log.
    bool may_write_unfenced = false;
    bool may_be_elected = true;
    // Otherwise it joins the election with its first change, and replicas that may not be elected
    // would not find it.
    bool joins_at_start = false;
    bool may_change_modes = true;
    // Nothing is written while this group has members.
    std::string confluent_group = "schema-registry";
    // The SASL mechanism with which the brokers check a caller's password. Empty: none.
    std::string login_mechanism;
    bool takes_tokens = false;  // which the brokers check with OAUTHBEARER
    // It is set if callers may log in by a certificate.
    std::function<Certified(const runtime::Stream&)> read_certificate;
    std::vector<kafka::Principal> super_users;  // among those callers
    // The listener at which passwords are checked. Empty: `bootstrap`, with the options `kafka`.
    std::vector<runtime::Endpoint> login_bootstrap;
    kafka::ClusterClientOptions login_kafka;
    // The "user:password" of a caller who has all rights, and is no Kafka user. Empty: none.
    std::string admin_login;
    bool has_tls = false;
    // Where the other replicas reach this one. Port 0 stands for the port that it listens on.
    runtime::Endpoint advertised;
    WebAccess web;
    // The simulator has no threads, and parses on the loop.
    bool parses_on_threads = true;
    // It does not connect to Kafka before its first request.
    bool starts_on_demand = false;

    bool has_logins() const { return !login_mechanism.empty() || takes_tokens || read_certificate; }
    // The name of the group that elects the writer, and the writer's transactional id.
    std::string writer_name() const { return "millrace-registry-" + topic; }
};

}  // namespace millrace::registry
