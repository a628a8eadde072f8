// Who may change a head, and what a replica may conclude from one. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "broker/tier/format/head.h"

namespace millrace::broker::bucket {

// Makes a leader the owner. Errors: conflict (one of a later epoch has taken over).
Status take_over(Head& head, const Stamp& owner);

struct Commit {
    Stamp owner;
    Stamp stamp;
    const Manifest* manifest = nullptr;  // null if the partition leaves the bucket
    std::string url = {};
    std::span<const std::int32_t> replicas = {};
};
// Errors: conflict (the head has another owner, or a replica still relies on the bucket).
Status apply_commit(Head& head, const Commit& commit);

// Notes that a replica needs nothing of the bucket. Errors: conflict (the head is gone).
Status note_returned(Head& head, std::int32_t broker_id);
bool have_all_returned(const Head& head, std::span<const std::int32_t> replicas);
// From this offset on, equal leader epochs do not show that the bucket has the records of this log.
std::int64_t unchecked_start(const Head& head, const log::LeaderEpochs& epochs);
// Whether the head ends with committed records of this log.
bool fits_log(const Head& head, const log::LeaderEpochs& epochs, std::int64_t high_watermark);
// The manifest from which a new leader goes on, given the highest stamp among those in the bucket.
std::optional<Stamp> manifest_to_continue(const Head& head, const std::optional<Stamp>& latest);

}  // namespace millrace::broker::bucket
