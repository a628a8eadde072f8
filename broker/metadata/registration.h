// What a broker does in ZooKeeper before it serves: make sure of the persistent nodes, agree on the cluster id, find its own id, see
// that no other broker has its addresses, and put up its ephemeral node. One call at a time, asked for and answered as values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/metadata/zk_records.h"
#include "lib/base/random.h"
#include "lib/base/result.h"
#include "lib/base/time.h"
#include "lib/zk/client.h"

namespace millrace::broker::controller {

struct RegistrationOptions {
    std::int32_t broker_id = -1;                 // broker.id; -1: generate one
    bool generate_broker_id = true;              // broker.id.generation.enable
    std::int32_t reserved_broker_id_max = 1000;  // reserved.broker.max.id
    bool raises_new_cluster = false;             // millrace.new.cluster.features
    BrokerRegistration record;
    std::optional<std::int32_t> stored_broker_id;  // meta.properties
    std::optional<std::string> stored_cluster_id;  // meta.properties
    std::string joined_cluster_id;                 // of an earlier registration of this process
    std::int64_t session_id = 0;
    std::int64_t previous_session_id = 0;  // of this process; 0: none
    // Kafka gives up at once when another session owns the node of our id, or another broker has our address. This waits for an old
    // session to end instead, as a node after a crash must, and one that was given another id.
    Duration conflict_wait_max = std::chrono::seconds(60);
};

// One call to ZooKeeper. A multi with one operation is how the single calls are made too, except for the reads.
struct ZkGet {
    std::string path;
};
struct ZkChildren {
    std::string path;
};
struct ZkMulti {
    std::vector<zk::MultiOp> ops;
};
// Nothing to do before this time; then call resume().
struct ZkWait {
    Instant until;
    bool is_first = true;  // of the waits
    std::string why;
};
struct Registered {
    std::int32_t broker_id = -1;
    std::int64_t broker_epoch = -1;  // czxid
    std::string cluster_id;
};
using RegistrationStep = std::variant<ZkGet, ZkChildren, ZkMulti, ZkWait, Registered>;

struct ZkReply {
    zk::ErrorCode error = zk::ErrorCode::ok;
    Bytes data;                      // of a get
    zk::Stat stat;                   // of a get
    std::vector<std::string> names;  // of children
    zk::MultiResults results;
};

class Registration {
 public:
    Registration(RegistrationOptions options, Random& random);

    RegistrationStep start();
    // The answer to the last call. Fails with conflict when the start must be given up: another cluster id, another
    // broker with our id, ids that disagree; with connection_lost or timed_out when ZooKeeper failed, and start() may be
    // called again. The same holds for not_found: the coordinators lack joined_cluster_id, and nothing was written.
    Result<RegistrationStep> answered(const ZkReply& reply, Instant now);
    // The wait is over.
    RegistrationStep resume();
    // The coordinators have not shown joined_cluster_id yet, so nothing may be written to them.
    bool doubts_cluster() const { return x_phase == Phase::check_cluster_id; }

 private:
    enum class Phase {
        check_cluster_id,
        persistent_nodes,
        read_cluster_id,
        create_cluster_parent,
        create_cluster_id,
        broker_id,
        list_others,
        read_other,
        create,
        read_owner,
        done
    };
    RegistrationStep next_persistent();
    RegistrationStep create_cluster_id();
    Result<RegistrationStep> after_cluster_id(const std::string& cluster_id);
    RegistrationStep list_others();
    RegistrationStep next_other();
    Result<RegistrationStep> compare_with(const ZkReply& reply, Instant now);
    // Another session is in the way, which may be one that ends soon.
    Result<RegistrationStep> wait_for_end(Instant now, std::string why);
    RegistrationStep create_node();
    Result<RegistrationStep> numbered(const ZkReply& reply);
    Result<RegistrationStep> created(const ZkReply& reply, Instant now);
    Result<RegistrationStep> owned(const ZkReply& reply, Instant now);

    RegistrationOptions x_options;
    Random& x_random;
    Phase x_phase = Phase::persistent_nodes;
    std::size_t x_next_node = 0;
    kafka::Uuid x_fresh_cluster_id;
    std::vector<std::int32_t> x_others;  // brokers whose addresses are still to be read
    std::optional<Instant> x_conflict_since;
    bool x_has_waited = false;
    Registered x_result;
};

}  // namespace millrace::broker::controller
