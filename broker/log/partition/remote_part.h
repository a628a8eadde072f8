// The part of a log that lies in a bucket, as the other modules see it. broker/tier implements it.
// Callbacks run on the loop in a later turn, or with an error when the part is destroyed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "broker/log/format/read.h"
#include "lib/base/result.h"
#include "lib/base/shared_bytes.h"

namespace millrace::broker::log {

// What the bucket held when this broker last looked. Only a leader keeps it current.
struct RemoteFigures {
    std::int64_t start = 0;
    std::int64_t end = 0;  // equal to start if it holds nothing
    std::int32_t last_epoch = -1;
    std::uint64_t bytes = 0;
    std::uint64_t segments = 0;
};

struct RemoteRead {
    ReadRequest range;
    bool with_aborted = false;
    bool skips_empty_batches = false;
    // The read yields nothing if its records would push those of other reads out of the cache.
    bool may_be_put_off = false;
};

// Whole batches. If there are none, end_offset may lie behind a gap, where the reader must go on.
struct RemoteRecords {
    std::vector<SharedBytes> pieces = {};
    std::int64_t end_offset = 0;
    std::vector<AbortedTransaction> aborted = {};
};

struct RemoteSearch {
    std::optional<TimestampAndOffset> found = std::nullopt;
    std::int64_t end = 0;  // the offsets below it were searched
};

class RemotePart {
 public:
    template <class T>
    using Done = std::function<void(Result<T>)>;

    virtual ~RemotePart() = default;

    // Errors: malformed (an object is damaged), and others that time or an administrator can fix.
    virtual void read(const RemoteRead& request, Done<RemoteRecords> done) = 0;
    // Finds the first record at or after a time, or without a time the one with the largest time.
    virtual void search(std::optional<std::int64_t> timestamp, Done<RemoteSearch> done) = 0;
    // Nothing while they are unknown.
    virtual std::optional<RemoteFigures> figures() const = 0;
    // Why the last work on the bucket has failed; empty if it has not.
    virtual std::string problem() const = 0;

    // For a leader: followers below this offset must begin anew from the bucket.
    virtual std::int64_t replicated_from() const = 0;
    // For such a follower: soon drops all records, and begins at the end of a remote segment.
    virtual void follow_from_bucket(std::int64_t leader_start, std::int64_t leader_local_start) = 0;
    // For a leader whose log was cut: whether the bucket has been cut too.
    virtual bool has_followed_cut() const = 0;
};

}  // namespace millrace::broker::log
