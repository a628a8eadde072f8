// Reads and changes znodes for jobs. Copies of a Znodes share the broker's present session.
#pragma once

#include <optional>

#include "broker/cluster/coordinator_errors.h"
#include "broker/cluster/coordinator_reads.h"
#include "broker/events/event.h"
#include "lib/jobs/job.h"

namespace millrace::broker::server {

struct ChangeOptions {
    // The edit may be applied twice, so it is repeated if the answer to its write is lost.
    bool is_repeatable = false;
    std::function<void()> on_lost_write = nullptr;
    Duration retry_time = kDefaultRetryTime;
    std::vector<zk::CreateOp> parents = {};  // they are created in this order if one is missing
};

// A job that the coordinators refuse or do not answer fails with busy, and zk_code_of tells why.
// A write may have happened then.
class Znodes {
 public:
    using Node = std::optional<zk::NodeData>;
    using Ops = std::vector<zk::MultiOp>;
    // Returns the operations that change a node as it was read; none leave it as it is.
    using Edit = std::function<Result<Ops>(const Node&)>;

    // own_epoch returns the epoch in which this broker was elected, or -1 if it is not the controller.
    Znodes(runtime::Loop& loop, std::function<std::int32_t()> own_epoch);

    // Both references stay valid until detach, after which the open jobs fail in a later turn.
    void attach(zk::Client& client, CoordinatorReads& reads);
    void detach();
    // Null without a session.
    CoordinatorReads* reads() const;
    bool is_attached() const { return reads() != nullptr; }

    // The writes of the result fail with shutting_down once there has been another election, even
    // if this broker has not heard of it.
    Znodes as_controller() const;
    // Whether this broker has heard of such an election.
    bool is_deposed() const;
    // These two carry that fence to a part of the broker that also writes for clients.
    events::Asker with_fence(events::Asker by) const;
    Znodes on_behalf_of(const events::Asker& by) const;

    // Passes the node on now and after its changes, until the session ends. A path has one follower.
    void follow(const std::string& path, const std::function<void(const Node&)>& take) const;

    // Later reads see all that was written before.
    jobs::Job<> sync() const;
    jobs::Job<Node> get(std::string path) const;
    // None if the node does not exist.
    jobs::Job<std::vector<std::string>> children(std::string path) const;

    // Makes one attempt.
    jobs::Job<> write(Ops ops) const;
    // Reads the node and writes the change, again if another write comes between. Errors: also
    // those of the edit.
    jobs::Job<> change(std::string path, Edit edit, ChangeOptions options = {}) const;
    // Does nothing if the node exists.
    jobs::Job<> create(std::string path, Bytes data = {}) const;
    // Does nothing if the node is gone or has children.
    jobs::Job<> remove(std::string path) const;

 private:
    struct Session;

    template <class T, class Call>
    jobs::Job<zk::Answer<T>> ask(Call call) const;
    template <class T, class Call>
    jobs::Job<std::optional<T>> read(const std::string& path, Call call) const;

    std::shared_ptr<Session> x_session;
    std::optional<std::int32_t> x_controller_epoch;
};

BytesView data_of(const Znodes::Node& node);
std::optional<std::int32_t> version_of(const Znodes::Node& node);
// Creates the node, or replaces the version that was read.
Znodes::Ops put(std::string_view path, const Znodes::Node& node, Bytes data);

}  // namespace millrace::broker::server
