// A replica with four segments, for the tests of the list of segments.
#pragma once

#include "broker/log/format/segment_list.h"
#include "broker/log/partition/doubts.h"
#include "tests/unit/broker/log/restarted_directory.h"

namespace millrace::broker::log::testing::listed {

using namespace restarted;

using Bases = std::vector<std::int64_t>;
inline const std::string kList = kFolder + std::string(kSegmentListFile);

// It has the segments 0, 10, 20 and 30.
struct Replica : Disk {
    Replica() {
        fill(35);
        loop.advance(1ms);
        settle();
    }
    // A kill, after which all that was written is still there.
    void end(bool is_clean) {
        settle();
        REQUIRE((!is_clean || directory->close()));
        directory.reset();
    }
    void remove_segment(std::int64_t base_offset) {
        for (const auto suffix :
             {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix, kSnapshotSuffix}) {
            (void)files.remove(file_of(base_offset, suffix));
        }
    }
    // What the broker does when the controller has assigned the partition.
    void assign(bool is_compacted, bool is_only_replica) {
        LogConfig config = log().config();
        config.cleanup_compact = is_compacted;
        config.retention_ms = -1;
        log().set_config(config);
        log().set_only_replica(is_only_replica);
        judge_gaps(log());
    }
    Bases damaged() {
        settle();
        Bases bases;
        std::ranges::transform(log().damage(), std::back_inserter(bases),
                               &SegmentDamage::segment_base_offset);
        return bases;
    }
    void repair_from(Replica& other, std::int64_t start = 0) {
        for (const std::int64_t base_offset : damaged()) {
            sync();
            log().repair(
                {.segment_base_offset = base_offset,
                 .fetch = [&](std::int64_t offset,
                              const auto& then) { then(read_all(other, other.log(), offset)); },
                 .then = [](const Status& repaired) { REQUIRE(repaired); }});
            settle();
        }
        REQUIRE(damaged().empty());
        REQUIRE(read_all(*this, log(), start) == read_all(other, other.log(), start));
    }
};

}  // namespace millrace::broker::log::testing::listed
