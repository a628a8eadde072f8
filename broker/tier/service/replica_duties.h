// What every replica of a tiered partition does to its own log: it drops segments that the bucket
// has, begins from the bucket when it is far behind, and gets its records back when tiering is off.
//
// A replica relies on the bucket only while the head does not list it as returned, and the leader
// gives the bucket up only when the head lists all of them.
#pragma once

#include "broker/tier/service/object_check.h"
#include "lib/base/condemnation.h"

namespace millrace::broker::log {
class ReturnedSegment;
}

namespace millrace::broker::tier {

class ReplicaDuties {
 public:
    explicit ReplicaDuties(Catalog& catalog) : x_catalog(catalog) {}

    // See log::RemotePart::follow_from_bucket. The next pass does it.
    void want_start(std::int64_t leader_start, std::int64_t leader_local_start);
    // Whether a pass has something to do that should not wait for the next interval.
    bool is_urgent(const log::PartitionLog& log) const;
    // A leader says how many offsets it has uploaded since the last pass.
    Job<> pass(std::int64_t uploaded);
    // Takes the start of the log from the head, if missing files have hidden it. It comes before
    // the duties of a leader, which would delete what lies below the start.
    Job<> settle_start();
    // A later pass compares all objects whose records the disk has.
    void doubt() { x_is_doubted = true; }

 private:
    struct WantedStart {
        std::int32_t leader_epoch = -1;
        std::int64_t start = 0;
        std::int64_t local_start = 0;
    };

    Job<> start_from_bucket(WantedStart wanted);
    Job<> apply_local_retention();
    Job<SecuredRange> secure(CheckedRange range);
    Job<> repair_objects();
    Job<> drop_secured();
    Job<> leave_bucket();
    Job<> bring_back_segment();
    Job<> download(std::shared_ptr<log::ReturnedSegment> into, bucket::RemoteSegment segment,
                   runtime::DiskLane lane);
    Future<> on_lane(runtime::DiskLane lane, std::function<Status()> work);

    Catalog& x_catalog;
    std::optional<WantedStart> x_wanted_start;
    std::optional<log::SpaceClaim> x_room;  // for all records that have yet to come back
    Instant x_next_relief{};                // of a disk that is short of room
    Instant x_next_roll{};  // old timestamps would otherwise close a segment in every pass
    Instant x_next_repair{};
    Condemnation x_given_up;  // the remote part, by remote.log.delete.on.disable
    std::int64_t x_drop_goal = 0;
    bool x_is_doubted = false;
    bool x_has_more_to_drop = false;
    bool x_has_left = false;  // the head has been told so, or there is none
};

}  // namespace millrace::broker::tier
