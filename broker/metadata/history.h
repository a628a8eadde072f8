// Keeps the numbers that fence from going back with the coordinators (decision 0011). A pure core.
//
// A broker numbers its writes of the HistoryRecord, and remembers the last number on its disks. If
// the record has a lower one, the coordinators were restored. One multi then raises all numbers,
// holds retention and deposes the controller, whose successor applies the floors of leader epochs.
//
// The record in turn has the number that each log directory has stored. A directory with a lower
// one has gone back in time. Each side learns a number only when the other has it durably, so a
// crash raises neither alarm.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "broker/metadata/history_records.h"

namespace millrace::broker::controller {

// Other brokers and clients may have seen higher numbers than this broker, so raises add a step.
inline constexpr std::int32_t kEpochStep = 10'000;
inline constexpr std::int64_t kProducerIdStep = 1'000'000'000;
// Larger numbers come from damage or from a client's own choice, and are not followed.
inline constexpr std::int32_t kPlausibleEpochMax = 1'000'000'000;
inline constexpr std::int64_t kPlausibleProducerIdMax = INT64_MAX / 2;

// The znodes as one round has read them. An absent znode has no value.
struct HistoryView {
    std::optional<zk::NodeData> history;
    std::optional<zk::NodeData> controller_epoch;
    std::optional<zk::NodeData> controller;
    std::optional<zk::NodeData> producer_ids;
    std::optional<zk::NodeData> levels;
    std::optional<zk::NodeData> default_settings;  // of all brokers
};

struct HistoryInput {
    std::string cluster_id;
    std::int32_t broker_id = -1;
    // Absent at the first start of this broker with a release that remembers.
    std::optional<BrokerMemory> memory;
    // What the logs and the metadata held before the view was read. The block of producer ids is
    // raised above it.
    HighestNumbers seen;
    // The leader epochs of all partitions are raised above this one.
    std::optional<std::int32_t> raise_above;
    // The write in the file of each entry of log.dirs, or 0 if it has no such file.
    std::vector<std::int64_t> stored = {};
    // Set if the bucket has shown a restore. So many more producer ids are skipped, because an
    // earlier restore of the same copy has taken the usual step.
    std::optional<std::int64_t> behind_bucket = std::nullopt;
};

struct HistoryPlan {
    enum class Restore {
        none,
        found,    // these operations answer it
        answered  // another broker has done that since this one last looked
    };

    std::vector<zk::MultiOp> ops;  // one multi, which fails if the view is out of date
    BrokerMemory memory;           // to be stored when it has succeeded
    // The present memory, with this broker's last write in the record. It may be stored before the
    // multi, and ends the evidence against the old directories.
    BrokerMemory known;
    Restore restore = Restore::none;
    EpochFloors floors;
    bool deposes_controller = false;
    bool raises_producer_ids = false;
    // It does so for an id in a log, and a link may have copied that id from another cluster.
    bool passes_foreign_ids = false;
    // The log directories that have gone back in time, as indexes of HistoryInput::stored.
    std::vector<std::size_t> old_directories;
};

// Errors: unsupported if a later release has written the record. A damaged one counts as absent.
Result<HistoryPlan> plan_history(const HistoryView& view, const HistoryInput& input);

}  // namespace millrace::broker::controller
