// Copies the committed offsets of the source's groups into this cluster's groups.
#pragma once

#include <set>

#include "broker/link/copy/link_context.h"
#include "lib/kafka/admin/groups.h"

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
    Job<Found> run(bool is_final);
    // They take no offsets from the link.
    const std::set<std::string>& groups_with_members_here() const { return x_occupied; }

 private:
    struct Round;
    using Group = kafka::CommitLinkOffsetsRequest::Group;
    struct Written {
        std::uint64_t fingerprint = 0;
        Instant at{};
    };

    static constexpr std::size_t kRoundsMax = 4;

    Job<> list_groups(Round& round, kafka::BrokerId broker);
    void note_topics(Round& round) const;
    Job<> fetch_groups(Round& round);
    Status take_offsets(Round& round, const std::string& group_id,
                        const admin::GroupOffsets& offsets);
    Job<> commit(Round& round);
    Job<> send(const Round& round, std::int32_t broker, const std::vector<Group>& groups);

    LinkContext& x_link;
    jobs::Turns x_places{x_link.controls.runtime.loop, kRoundsMax};  // of rounds that run or wait
    jobs::Turns x_running{x_link.controls.runtime.loop, 1};
    std::map<std::string, Written> x_written;
    std::set<std::string> x_occupied;
};

// Lowers the offsets of all groups of this cluster to the limits. Groups with members are left alone.
Job<> lower_group_offsets(const Controls& controls,
                          const std::vector<kafka::CommitLinkOffsetsRequest::Limit>& limits);

}  // namespace millrace::broker::link
