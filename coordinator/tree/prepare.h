// Turns requests into transactions: every check happens here, against the tree with all pending changes, so that applying
// never fails. One request makes exactly one transaction, an ErrorTxn when it is refused.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "coordinator/tree/access.h"
#include "coordinator/tree/node_tree.h"
#include "coordinator/tree/pending.h"
#include "coordinator/tree/write_op.h"
#include "lib/zk/create_mode.h"
#include "lib/zk/error_code.h"

namespace millrace::coordinator::tree {

struct PrepareRules {
    AccessRules access;
    bool extended_types = false;  // TTL nodes
    bool enforce_quota = false;   // hard limits of quotas refuse
    // A request whose record would be larger is refused: with invalid_acl if an ACL is the cause,
    // otherwise with bad_arguments. The scheme "auth" stands for all ids of the client, so a
    // record can be much larger than its request.
    std::size_t record_bytes_max = SIZE_MAX;
    bool reserves_keeper_path = false;  // /keeper is read-only, unless it exists in the tree
    // A recursive removal that would make the record larger is refused with not_empty.
    std::size_t removal_bytes_max = SIZE_MAX;
};

// The most nodes that the recursive removals of one request remove. More are refused with not_empty.
inline constexpr std::size_t kRemovedNodesMax = 10'000;

// A limit of a quota that a request goes over. Soft limits do not refuse.
struct QuotaBreach {
    std::string subject;  // the path that has the quota
    std::string_view of;  // "count" or "bytes"
    std::int64_t wanted = 0;
    std::int64_t limit = 0;
    bool hard = false;
};

// Who asks, and the place in the order that the request got.
struct Asking {
    std::int64_t session = 0;
    std::int32_t cxid = 0;
    const Identities* who = nullptr;
    std::int64_t zxid = 0;
    std::int64_t time = 0;          // wall clock, milliseconds
    bool session_closing = false;   // its writes are refused; of a multi each operation
    bool session_is_local = false;  // only a learner knows it, and it may own no ephemeral node
};

struct Prepared {
    TxnHeader header;
    Bytes record;
    // Why the request was refused as a whole; ok when it will be carried out. A multi that fails by one of its operations
    // carries that operation's code.
    zk::ErrorCode error = zk::ErrorCode::ok;
    // With enforce_quota: the last limit gone over.
    std::optional<QuotaBreach> breach = {};
};

// Keeper's check-not-exists: fails with node_exists if the node exists and has this version, or with any version for -1.
zk::ErrorCode check_not_exists(const Pending& nodes, const AccessRules& rules,
                               const Identities& who, std::string_view path, std::int32_t version);

class Prepare {
 public:
    Prepare(const NodeTree& tree, PrepareRules rules);

    // The caller has read the request; one it cannot read is answered without a transaction, as in Java. zxids must rise.
    Prepared write(const Asking& asking, const WriteOp& op);
    // body: the request without its header. An unreadable one becomes marshalling_error, and takes a zxid.
    // Keeper's operations become ZooKeeper's: one check where nothing changes, and otherwise one creation, or a removal for each node.
    Prepared multi(const Asking& asking, BytesView body, Dialect dialect = Dialect::zookeeper);
    // config: what /zookeeper/config is to show. Refused to those who may not write that node.
    Prepared reconfigure(const Asking& asking, std::string_view config);
    Prepared refuse(const Asking& asking, zk::ErrorCode error);
    Prepared create_session(const Asking& asking, std::int32_t timeout_ms);
    // Lists the ephemeral nodes that go with the session.
    Prepared close_session(const Asking& asking);
    // An empty container, or an expired TTL node, that its owner found ready to go; refused when it is not any more.
    Prepared remove_container(const Asking& asking, std::string_view path);

    // The tree has applied everything up to this zxid.
    void applied(std::int64_t zxid) { x_pending.applied(zxid); }
    std::size_t pending_changes() const { return x_pending.size(); }
    void invariants() const { x_pending.invariants(); }

 private:
    // The record of a multi while it is written, and what its recursive removals may still use.
    struct MultiRecord {
        wire::Writer out;
        std::int32_t parts = 0;
        std::size_t removals_left = kRemovedNodesMax;
        std::size_t steps_left = 100 * kRemovedNodesMax;

        // Appends a part that consists of a path: a removal, or a check that changes nothing.
        void add(TxnType type, std::string_view path);
    };

    zk::ErrorCode add_part(const Asking& asking, const WriteOp& op, MultiRecord& record);
    zk::ErrorCode add_removals(const Asking& asking, const WriteOp& op, MultiRecord& record);
    // The checks that all operations have in common.
    zk::ErrorCode admit(const Asking& asking, const WriteOp& op, const wire::Writer& out) const;
    zk::ErrorCode decide(const Asking& asking, const WriteOp& op, wire::Writer& out);
    zk::ErrorCode decide_create(const Asking& asking, const WriteOp& op, wire::Writer& out);
    zk::ErrorCode decide_remove(const Asking& asking, const WriteOp& op, wire::Writer& out);
    zk::ErrorCode decide_set_data(const Asking& asking, const WriteOp& op, wire::Writer& out);
    zk::ErrorCode decide_set_acl(const Asking& asking, const WriteOp& op, wire::Writer& out);
    zk::ErrorCode decide_check(const Asking& asking, const WriteOp& op, wire::Writer& out);
    // Java's rule, also for requests that come together: limits hold against what is applied, not against what is pending.
    zk::ErrorCode check_quota(std::string_view path, std::int64_t nodes, std::int64_t bytes);
    // Whether the record has room for an operation with an encoded ACL of this size.
    bool fits(const wire::Writer& record, const WriteOp& op, std::size_t acl_bytes) const;
    zk::ErrorCode check_mode(const WriteOp& op, zk::CreateMode mode) const;
    bool may(const FutureNode& node, std::int32_t perm, const Asking& asking) const;
    void lay_removed(std::string_view path, std::int64_t zxid);

    const NodeTree& x_tree;
    PrepareRules x_rules;
    Pending x_pending;
    std::vector<WriteOp> x_multi;  // kept for its capacity
    std::optional<QuotaBreach> x_breach;
    std::int64_t x_last_zxid = 0;
};

}  // namespace millrace::coordinator::tree
