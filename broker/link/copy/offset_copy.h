// Copies the committed offsets of the source's groups into this cluster's groups.
#pragma once

#include <deque>
#include <set>

#include "broker/link/copy/chore.h"
#include "broker/link/copy/link_context.h"

namespace millrace::broker::link {

class OffsetCopy {
 public:
    // What a round has found at the source.
    struct Found {
        // It stays the same while no offset changes.
        std::uint64_t fingerprint = 0;
        std::vector<std::string> active_groups = {};  // they have members at the source
        std::vector<std::string> share_groups = {};   // their state is not copied
    };

    explicit OffsetCopy(LinkContext& link) : x_link(link) {}

    // The last round of a promotion takes only the topics that are being promoted, and fails while
    // a transaction may still change an offset or a group cannot take one. A group that fails does
    // not hold the others up. One round runs at a time.
    void run(bool is_final, std::function<void(const Result<Found>&)> then);
    // They take no offsets from the link.
    const std::set<std::string>& groups_with_members_here() const { return x_occupied; }

 private:
    struct Round;
    using RoundPtr = std::shared_ptr<Round>;
    using Group = kafka::CommitLinkOffsetsRequest::Group;
    struct Written {
        std::uint64_t fingerprint = 0;
        Instant at{};
    };

    void list_groups(const RoundPtr& round);
    void note_topics(Round& round) const;
    void fetch_next(const RoundPtr& round, const Done& then);
    Status take_offsets(Round& round, const std::string& group_id,
                        const Result<kafka::OffsetFetchResponse>& response);
    void commit(const RoundPtr& round, const Done& then);
    void send(std::int32_t broker, std::vector<Group> groups, const RoundPtr& round,
              const Done& then);
    void finish(const RoundPtr& round, const Status& status);

    LinkContext& x_link;
    std::deque<RoundPtr> x_rounds;     // the first one runs
    bool x_has_stable_offsets = true;  // the source knows RequireStable
    std::map<std::string, Written> x_written;
    std::set<std::string> x_occupied;
    runtime::Life x_life;
};

// Lowers the offsets of all groups of this cluster to the limits. Groups with members are left alone.
void lower_group_offsets(const Controls& controls,
                         const std::vector<kafka::CommitLinkOffsetsRequest::Limit>& limits,
                         const Done& then);

}  // namespace millrace::broker::link
