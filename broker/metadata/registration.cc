#include "broker/metadata/registration.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/metadata/feature_records.h"
#include "broker/metadata/zk_paths.h"
#include "lib/base/check.h"

namespace millrace::broker::controller {
namespace {

constexpr Duration kConflictPause = std::chrono::milliseconds(500);

zk::CreateOp node(std::string path, Bytes data, zk::CreateMode mode) {
    return {std::move(path), std::move(data), zk::open_acl(), mode};
}

// What a persistent node holds at first. Java's brokers end when they find no text where the last producer ids should be.
Bytes first_data(std::string_view path) {
    return path == paths::kProducerIdBlock ? encode(ProducerIdBlock{.first = 0, .last = -1})
                                           : Bytes{};
}

// The node's own error, wherever in the multi it stands.
std::unexpected<Error> zk_failure(const ZkReply& reply, std::string_view what) {
    const bool lost = reply.error == zk::ErrorCode::connection_loss;
    return fail(
        lost ? Errc::connection_lost : Errc::io_error,
        fmt::format("{} failed in ZooKeeper with error {}", what, static_cast<int>(reply.error)));
}

}  // namespace

Registration::Registration(RegistrationOptions options, Random& random)
    : x_options(std::move(options)), x_random(random) {}

RegistrationStep Registration::start() {
    x_next_node = 0;
    if (x_options.joined_cluster_id.empty()) {
        return next_persistent();
    }
    x_phase = Phase::check_cluster_id;
    return ZkGet{std::string(paths::kClusterId)};
}

RegistrationStep Registration::next_persistent() {
    if (x_next_node < paths::persistent().size()) {
        x_phase = Phase::persistent_nodes;
        const std::string& path = paths::persistent()[x_next_node];
        return ZkMulti{{node(path, first_data(path), zk::CreateMode::persistent)}};
    }
    x_phase = Phase::read_cluster_id;
    return ZkGet{std::string(paths::kClusterId)};
}

Result<RegistrationStep> Registration::answered(const ZkReply& reply, Instant now) {
    const bool ok = reply.error == zk::ErrorCode::ok;
    const bool exists = reply.error == zk::ErrorCode::node_exists;
    switch (x_phase) {
        case Phase::check_cluster_id:
            if (!ok && reply.error != zk::ErrorCode::no_node) {
                return zk_failure(reply, "reading the cluster id");
            }
            if (decode_cluster_id(reply.data).value_or("") != x_options.joined_cluster_id) {
                return fail(Errc::not_found, "the cluster id is missing or has changed");
            }
            return next_persistent();
        case Phase::persistent_nodes:
            if (!ok && !exists) {
                return zk_failure(reply, "creating " + paths::persistent()[x_next_node]);
            }
            ++x_next_node;
            return next_persistent();
        case Phase::read_cluster_id:
            if (ok) {
                return after_cluster_id(TRY(decode_cluster_id(reply.data)));
            }
            if (reply.error != zk::ErrorCode::no_node) {
                return zk_failure(reply, "reading the cluster id");
            }
            x_phase = Phase::create_cluster_parent;
            return RegistrationStep(ZkMulti{{node("/cluster", {}, zk::CreateMode::persistent)}});
        case Phase::create_cluster_parent:
            if (!ok && !exists) {
                return zk_failure(reply, "creating /cluster");
            }
            return create_cluster_id();
        case Phase::create_cluster_id:
            if (!ok && !exists) {
                return zk_failure(reply, "creating the cluster id");
            }
            x_options.raises_new_cluster = false;
            // Two brokers may have been first; what stands there counts for both.
            x_phase = Phase::read_cluster_id;
            return RegistrationStep(ZkGet{std::string(paths::kClusterId)});
        case Phase::broker_id:
            return numbered(reply);
        case Phase::list_others:
            if (!ok && reply.error != zk::ErrorCode::no_node) {
                return zk_failure(reply, "reading the registered brokers");
            }
            x_others.clear();
            for (const std::string& name : reply.names) {
                if (const std::int32_t id = std::atoi(name.c_str()); id != x_result.broker_id) {
                    x_others.push_back(id);
                }
            }
            return next_other();
        case Phase::read_other:
            return compare_with(reply, now);
        case Phase::create:
            return created(reply, now);
        case Phase::read_owner:
            return owned(reply, now);
        case Phase::done:
            break;
    }
    UNREACHABLE();
}

// A cluster that has had a controller is not new, even if its id is gone. The multi then fails, and
// the id alone is created.
RegistrationStep Registration::create_cluster_id() {
    x_fresh_cluster_id = kafka::Uuid::make(x_random);
    x_phase = Phase::create_cluster_id;
    std::vector<zk::MultiOp> ops;
    if (x_options.raises_new_cluster && !x_options.stored_cluster_id) {
        ops = create_levels_ops({.epoch = 1, .levels = kafka::FeatureLevels::of_kafka_4()});
        ops.emplace_back(node(std::string(paths::kControllerEpoch),
                              encode_controller_epoch(0, true), zk::CreateMode::persistent));
    }
    ops.emplace_back(node(std::string(paths::kClusterId), encode_cluster_id(x_fresh_cluster_id),
                          zk::CreateMode::persistent));
    return ZkMulti{std::move(ops)};
}

Result<RegistrationStep> Registration::after_cluster_id(const std::string& cluster_id) {
    x_result.cluster_id = cluster_id;
    if (x_options.stored_cluster_id && *x_options.stored_cluster_id != cluster_id) {
        return fail(
            Errc::conflict,
            fmt::format("the Cluster ID {} doesn't match stored clusterId {} in "
                        "meta.properties: the broker is trying to join the wrong cluster. "
                        "Correct zookeeper.connect; or, if the coordinators have lost their "
                        "data, restore it, or begin with empty log.dirs",
                        cluster_id, *x_options.stored_cluster_id));
    }
    const std::optional<std::int32_t> stored = x_options.stored_broker_id;
    if (x_options.broker_id >= 0) {
        if (stored && *stored != x_options.broker_id) {
            return fail(
                Errc::conflict,
                fmt::format("configured broker.id {0} doesn't match stored broker.id {1} in "
                            "meta.properties; set broker.id={1}, or log.dirs of its own",
                            x_options.broker_id, *stored));
        }
        x_result.broker_id = x_options.broker_id;
        return list_others();
    }
    if (stored) {
        x_result.broker_id = *stored;
        return list_others();
    }
    if (x_result.broker_id >= 0) {
        return list_others();  // numbered before the connection was lost
    }
    if (!x_options.generate_broker_id) {
        return fail(Errc::conflict, "broker.id is not set and may not be generated");
    }
    // Every write raises the version of the node: a sequence nobody gets twice from.
    x_phase = Phase::broker_id;
    return RegistrationStep(
        ZkMulti{{zk::SetDataOp{std::string(paths::kBrokerSequence), {}, zk::kAnyVersion}}});
}

Result<RegistrationStep> Registration::numbered(const ZkReply& reply) {
    if (reply.error != zk::ErrorCode::ok || reply.results.empty()) {
        return zk_failure(reply, "generating a broker id");
    }
    x_result.broker_id = x_options.reserved_broker_id_max + reply.results.front().stat.version;
    return list_others();
}

RegistrationStep Registration::list_others() {
    x_phase = Phase::list_others;
    return ZkChildren{std::string(paths::kBrokerIds)};
}

RegistrationStep Registration::next_other() {
    if (x_others.empty()) {
        return create_node();
    }
    x_phase = Phase::read_other;
    return ZkGet{paths::broker(x_others.back())};
}

// Two brokers of one address, as in files that were copied: clients and followers of one would reach the other.
Result<RegistrationStep> Registration::compare_with(const ZkReply& reply, Instant now) {
    const std::int32_t other = x_others.back();
    if (reply.error != zk::ErrorCode::ok && reply.error != zk::ErrorCode::no_node) {
        return zk_failure(reply, "reading the registration of another broker");
    }
    const auto record = decode_broker(reply.data);
    if (reply.error == zk::ErrorCode::ok && record &&
        reply.stat.ephemeral_owner != x_options.previous_session_id) {
        for (const Endpoint& own : x_options.record.endpoints) {
            const bool is_taken =
                std::ranges::any_of(record->endpoints, [&](const Endpoint& theirs) {
                    return theirs.host == own.host && theirs.port == own.port;
                });
            if (is_taken) {
                return wait_for_end(
                    now,
                    fmt::format("Configured end points {}:{} in advertised listeners are already "
                                "registered by broker {}",
                                own.host, own.port, other));
            }
        }
    }
    x_others.pop_back();
    return next_other();
}

// The data is written after the node, in the same transaction, so that its version is 1 as with a Java broker.
RegistrationStep Registration::create_node() {
    x_phase = Phase::create;
    const std::string path = paths::broker(x_result.broker_id);
    return ZkMulti{{node(path, {}, zk::CreateMode::ephemeral),
                    zk::SetDataOp{path, encode(x_options.record), 0}}};
}

Result<RegistrationStep> Registration::created(const ZkReply& reply, Instant now) {
    const bool lost = reply.error == zk::ErrorCode::connection_loss;
    if (reply.error == zk::ErrorCode::ok && !reply.results.empty()) {
        x_phase = Phase::done;
        x_result.broker_epoch = reply.results.back().stat.czxid;
        return RegistrationStep(x_result);
    }
    if (reply.error != zk::ErrorCode::node_exists && !lost) {
        return zk_failure(reply, "registering the broker");
    }
    if (!x_conflict_since) {
        x_conflict_since = now;
    }
    x_phase = Phase::read_owner;
    return RegistrationStep(ZkGet{paths::broker(x_result.broker_id)});
}

Result<RegistrationStep> Registration::owned(const ZkReply& reply, Instant now) {
    if (reply.error == zk::ErrorCode::no_node) {
        return create_node();
    }
    if (reply.error != zk::ErrorCode::ok) {
        return zk_failure(reply, "reading the registration of the broker");
    }
    const std::int64_t owner = reply.stat.ephemeral_owner;
    if (owner == x_options.session_id) {
        x_phase = Phase::done;
        x_result.broker_epoch = reply.stat.czxid;
        return RegistrationStep(x_result);
    }
    if (owner == x_options.previous_session_id && owner != 0) {
        // Our own last session, which the server has not let go of (KAFKA-7165).
        x_phase = Phase::create;
        const std::string path = paths::broker(x_result.broker_id);
        return RegistrationStep(ZkMulti{{zk::DeleteOp{path, reply.stat.version},
                                         node(path, {}, zk::CreateMode::ephemeral),
                                         zk::SetDataOp{path, encode(x_options.record), 0}}});
    }
    return wait_for_end(now, fmt::format("broker {} is registered by another session ({:#x})",
                                         x_result.broker_id, owner));
}

Result<RegistrationStep> Registration::wait_for_end(Instant now, std::string why) {
    if (!x_conflict_since) {
        x_conflict_since = now;
    }
    if (now - *x_conflict_since >= x_options.conflict_wait_max) {
        return fail(Errc::conflict, std::move(why));
    }
    return RegistrationStep(
        ZkWait{now + kConflictPause, !std::exchange(x_has_waited, true), std::move(why)});
}

RegistrationStep Registration::resume() {
    return list_others();
}

}  // namespace millrace::broker::controller
