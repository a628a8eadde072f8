// The links in the coordinators, kept current by a watch and changed by compare-and-set.
#pragma once

#include <functional>

#include "broker/cluster/coordinator_reads.h"
#include "broker/link/model/link_record.h"
#include "lib/runtime/life.h"

namespace millrace::broker::link {

using Done = std::function<void(const Status&)>;

enum class MadeKind : std::uint8_t { acls, quotas };

class LinkStore {
 public:
    explicit LinkStore(std::function<void()> on_change) : x_on_change(std::move(on_change)) {}

    // Both references stay valid until detach.
    void attach(zk::Client& client, server::CoordinatorReads& reads);
    void detach();
    // Null without a session.
    zk::Client* client() const { return x_client; }

    const LinkRecords& links() const { return x_links; }
    // Fails while the znode has not been read in this session, or cannot be.
    const Status& status() const { return x_status; }
    // Whether this cluster has ever had a link.
    bool is_used() const { return x_is_used; }

    // Applies the change to what the coordinators hold, again if another write comes between.
    // links() shows the result when `then` runs. Errors: those of the change; busy.
    void change(const std::function<Status(LinkRecords&)>& edit, const Done& then);

    // Errors: busy, malformed.
    void read_made(const std::string& link, MadeKind kind,
                   const std::function<void(const Result<Made>&)>& then);
    // An empty set removes the znode. Errors: busy, too_large.
    void write_made(const std::string& link, MadeKind kind, const Made& made, const Done& then);

 private:
    void watch();
    void take(const zk::Answer<zk::NodeData>& answer);
    void write(const zk::Answer<zk::NodeData>& read,
               const std::function<Status(LinkRecords&)>& edit, const Done& then);

    std::function<void()> x_on_change;
    zk::Client* x_client = nullptr;
    server::CoordinatorReads* x_reads = nullptr;
    LinkRecords x_links;
    Status x_status = fail(Errc::busy, "the links have not been read from the coordinators yet");
    bool x_is_used = false;
    runtime::Life x_life;
};

// The error for an answer of the coordinators that a later attempt may not get.
std::unexpected<Error> coordinator_failure(zk::ErrorCode error);

}  // namespace millrace::broker::link
