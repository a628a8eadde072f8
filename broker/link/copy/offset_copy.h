// Copies the positions and settings of the source's consumer groups and share groups.
#pragma once

#include "broker/link/copy/link_context.h"
#include "broker/link/copy/stored_positions.h"
#include "lib/kafka/admin/groups.h"

namespace millrace::broker::link {

class OffsetCopy {
 public:
    // What a round has found at the source.
    struct Found {
        // It stays the same while no offset changes.
        std::uint64_t fingerprint = 0;
        std::vector<std::string> active_groups = {};  // they have members at the source
        std::vector<std::string> copied = {};
        std::vector<std::string> streams_groups = {};  // this cluster lacks their protocol
        // Parts of the pattern for which the source shows no group, perhaps for lack of Describe.
        std::vector<std::string> unseen = {};
        std::vector<std::string> gone = {};  // they keep positions that the source has dropped
        // These are sentences. A promotion waits until no conflict is left.
        std::vector<std::string> differences = {};
        std::vector<std::string> conflicts = {};
        Duration idle_time = {};  // for so long the round has asked the source nothing
    };

    explicit OffsetCopy(const LinkContext& link) : x_link(link) {}

    // The last round of a promotion takes only the topics that are being promoted, and fails while
    // a transaction may still change an offset or a group cannot take one. A group that fails does
    // not hold the others up. One round runs at a time.
    Job<Found> run(bool is_final);
    const Found& last() const { return x_last; }  // of the rounds that are not final
    bool misses_unstarted_groups() const { return x_denied_until.has_value(); }
    const StoredPositions& stored() const { return x_stored; }

 private:
    struct Round;
    using Group = kafka::CommitLinkOffsetsRequest::Group;

    static constexpr std::size_t kRoundsMax = 4;

    Job<> list_groups(Round& round, kafka::BrokerId broker);
    void note_topics(Round& round) const;
    Job<> fetch_groups(Round& round);
    Job<admin::GroupOffsets> fetch_group(Round& round, kafka::BrokerId broker,
                                         const std::string& id);
    Job<> pass_finished(Round& round, const std::string& id, const kafka::TopicPartition& at,
                        admin::GroupOffset& start);
    Job<> confirm(Round& round);
    bool is_decided(Round& round, const std::string& topic, bool may_wait) const;
    Job<> copy_settings(Round& round);
    static Status take_offsets(Round& round, const std::string& group_id,
                               const admin::GroupOffsets& offsets);
    Job<> commit(Round& round);
    Job<> send(Round& round, std::int32_t broker, const std::vector<Group>& groups);
    void remember(Round& round);

    const LinkContext& x_link;
    runtime::Loop& x_loop = x_link.controls.runtime.loop;
    jobs::Turns x_places{x_loop, kRoundsMax};  // of rounds that run or wait
    jobs::Turns x_running{x_loop, 1};
    Found x_last;
    StoredPositions x_stored{x_link};
    // The fingerprint of all positions in a partition, and when it was first read.
    std::map<kafka::TopicPartition, std::pair<std::uint64_t, Instant>> x_readings;
    std::optional<Instant> x_settings_due = Instant();  // absent if the source has none
    std::optional<Instant> x_denied_until;              // the list of groups with settings
    std::vector<std::string> x_setting_differences;
};

// Lowers the offsets of all groups of this cluster to the limits.
// Errors: not_found if only groups without a coordinator are left; busy.
Job<> lower_group_offsets(const Controls& controls,
                          const std::vector<kafka::CommitLinkOffsetsRequest::Limit>& limits);

}  // namespace millrace::broker::link
