// Who belongs to the ensemble, and which sets of servers are a quorum.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "coordinator/tree/txn.h"
#include "coordinator/zab/server_line.h"
#include "lib/base/properties.h"
#include "lib/base/result.h"

namespace millrace::coordinator::zab {

// One configuration of the ensemble. Without groups a quorum is more than half of the participants. With groups and weights
// (ZooKeeper's hierarchical quorums) it is more than half of the weight in more than half of the groups; groups whose whole weight
// is 0 do not count. Observers never vote.
class QuorumView {
 public:
    // Reads zoo.cfg.dynamic, the node /zookeeper/config or the configuration in a notification: lines server.N, group.N=1:2:3,
    // weight.N=2 and version=<hexadecimal>, nothing else. Errors: malformed, invalid_argument.
    static Result<QuorumView> parse(std::string_view text);
    // The same from the entries of zoo.cfg; other keys are passed over. Errors: invalid_argument.
    static Result<QuorumView> from_settings(std::span<const Property> settings);

    // The same from another server: somebody votes in it. Errors: those of parse().
    static Result<QuorumView> parse_foreign(std::string_view text);
    // What a transaction of type reconfig makes the view, from its record. Errors: malformed, invalid_argument.
    static Result<QuorumView> of_transaction(const tree::TxnHeader& header, BytesView record);

    // The zxid of the reconfiguration that made this view; 0 for one that came from zoo.cfg.
    std::int64_t version() const { return x_version; }
    void set_version(std::int64_t version) { x_version = version; }

    // A server may name itself by 0.0.0.0, which is of no use to others: they go on with the addresses that they know.
    void keep_addresses(const QuorumView& known);

    // The same view with one more participant, whose vote has no weight.
    QuorumView with_server(QuorumServer server) const;

    const std::map<ServerId, QuorumServer>& servers() const { return x_servers; }
    // Participants, in rising order.
    const std::set<ServerId>& voters() const { return x_voters; }
    bool is_voter(ServerId id) const { return x_voters.contains(id); }
    // What a server does beside a leader of this view. One without a line follows, and its votes and acknowledgements count for nothing.
    LearnerType type_of(ServerId id) const;
    // Whether groups and weights make its quorums.
    bool has_groups() const { return !x_groups.empty(); }
    // 0 for servers that are no voters.
    std::int64_t weight(ServerId id) const;

    // Whether these servers are a quorum. Ids that are no voters do not count.
    bool is_quorum(const std::set<ServerId>& ids) const;
    // The same of the servers for which this is true.
    bool is_quorum_if(const std::function<bool(ServerId)>& is_in) const;

    // The form of zoo.cfg.dynamic, with the version in the last line and no line feed behind it, as Java writes it.
    std::string to_string() const;

    bool operator==(const QuorumView&) const = default;
    void invariants() const;

 private:
    Status add(const Property& setting);
    Status add_group(std::int64_t id, std::string_view members);
    Status finish();

    std::int64_t x_version = 0;
    std::map<ServerId, QuorumServer> x_servers;
    std::set<ServerId> x_voters;
    std::map<std::int64_t, std::set<ServerId>> x_groups;  // empty: plain majority
    std::map<ServerId, std::int64_t> x_weights;           // empty without groups
};

// What decides while the ensemble changes: the view in force, and the one that a reconfiguration has proposed. A decision needs a
// quorum of both.
struct QuorumViews {
    std::shared_ptr<const QuorumView> committed;
    std::shared_ptr<const QuorumView> proposed;  // null when nothing is under way

    // A view comes in place of what was proposed. One that is not newer than the view in force says that nothing is under way.
    void propose(QuorumView view);
    // A view has come into force. False when it is not newer than the present one, which stays.
    bool activate(QuorumView view);

    // The line of a server; null when neither view has one.
    const QuorumServer* line_of(ServerId id) const;
    // The version of the latest view.
    std::int64_t last_version() const;
    bool is_voter(ServerId id) const;
    std::set<ServerId> voters() const;
    // Whether the server has a weight in the view in force, so that every server accepts it as a candidate.
    bool may_lead(ServerId id) const;
    bool is_quorum(const std::set<ServerId>& ids) const;
    bool is_quorum_if(const std::function<bool(ServerId)>& is_in) const;
};

}  // namespace millrace::coordinator::zab
