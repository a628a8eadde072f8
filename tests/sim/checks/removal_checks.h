// Checks that no acknowledged record is unlinked or cut without an order. It watches the disks, so
// it also notices a deletion that replication repairs before any client can see it.
//
// A committed batch may leave a file when retention or DeleteRecords has ordered that, or when
// another file of the same broker holds it (compaction, a move between disks). If only another
// broker holds it, this broker must not have stored it as committed, unless the partition was
// reassigned or the broker's files were damaged.
#pragma once

#include <map>
#include <set>
#include <string>

#include "broker/log/format/log_config.h"
#include "broker/log/partition/partition_log.h"
#include "tests/sim/checks/stored_segments.h"
#include "tests/sim/kafka_workload.h"

namespace millrace::sim {

struct Retention {
    std::int64_t bytes = -1;  // -1: no limit
    std::int64_t millis = -1;
};

class RemovalChecks {
 public:
    // The world and the workload outlive the checks.
    RemovalChecks(World& world, KafkaWorkload& workload) : x_world(world), x_workload(workload) {}

    void watch(const std::string& broker);
    void set_retention(Retention retention) { x_retention = retention; }
    bool has_retention() const { return x_retention.bytes >= 0 || x_retention.millis >= 0; }
    // The broker may drop what another broker holds, in order to copy it again.
    void expect_damage(const std::string& broker) { x_damaged.insert(broker); }

    // The batch was seen below a high watermark, which is when acks=all is answered.
    void committed(const kafka::TopicPartition& partition, const kafka::BatchView& batch);
    // The broker has made durable the offsets below the end and knows that they are committed.
    void stored(const std::string& broker, const kafka::TopicPartition& partition,
                std::int64_t end);
    // The broker serves no offsets below the log's start. Its disk renames their segments only later.
    void starts_at(const std::string& broker, std::int32_t partition,
                   const broker::log::PartitionLog& log);
    std::int64_t stored_end(const std::string& broker, std::int32_t partition) {
        return x_stored_ends[broker][partition];
    }

    // Whether the retention settings allowed the broker to delete the segment this long ago.
    // Retention by size also counts the appends that wait to be written.
    bool is_expired(const std::string& broker, const StoredSegment& segment, Duration ago,
                    std::uint64_t unwritten_bytes = 0) const;
    // Reports every committed batch that is on no disk although nothing ordered its deletion.
    void check_all_stored();
    // The offset of the first such batch that is not on this broker's disk.
    std::optional<std::int64_t> first_missing(const std::string& broker, std::int32_t partition);
    // How many removals of committed batches were judged.
    std::size_t checked() const { return x_checked; }

 private:
    struct Batch {
        std::int64_t end_offset = 0;
        std::uint32_t checksum = 0;
    };
    using Batches = std::map<std::int64_t, Batch>;  // by base offset

    // The committed batches whose deletion nothing has ordered.
    Batches needed(std::int32_t partition);
    void before_removal(const std::string& broker, const Removal& removal);
    void judge(const std::string& broker, const Removal& removal, const StoredSegment& segment);
    // Erases the batches that the broker holds outside the given path.
    void erase_held(Batches& batches, const std::string& broker, std::int32_t partition,
                    const std::string& outside);

    World& x_world;
    KafkaWorkload& x_workload;
    Retention x_retention;
    std::set<std::string> x_brokers;
    std::set<std::string> x_damaged;
    std::map<std::int32_t, Batches> x_committed;
    std::map<std::string, std::map<std::int32_t, std::int64_t>> x_stored_ends;
    std::map<std::string, std::map<std::int32_t, std::int64_t>> x_starts;
    std::size_t x_checked = 0;
};

}  // namespace millrace::sim
