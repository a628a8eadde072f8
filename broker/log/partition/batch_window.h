// A stretch of a leader's log whose batches are listed and verified, so that many small fetches can
// be cut from one read. The consumers of a queue share it. It never waits for a disk.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>

#include "broker/log/partition/record_reader.h"

namespace millrace::broker::log {

// It must be cleared when the log may be truncated, and it keeps a file open until it is cleared.
class BatchWindow {
 public:
    static constexpr std::uint32_t kBytesMin = 128 << 10;
    static constexpr std::uint32_t kBytesUsual = 1 << 20;  // the most that a window starts with
    static constexpr std::uint32_t kBytesMax = 8 << 20;

    struct Wanted {
        std::int64_t offset = 0;
        std::int64_t upper_bound = 0;
        bool with_aborted = false;
        // If the window has fewer records from the offset on, and the log has grown since, a window
        // from before this time is read again.
        std::int64_t records = 0;
        Instant since{};
    };

    // on_read is called on the loop when a read on a thread has ended.
    explicit BatchWindow(std::function<void()> on_read) : x_on_read(std::move(on_read)) {}

    // Returns true if the window holds what is wanted, and false while a thread reads it.
    // Errors: those of RecordReader.
    Result<bool> cover(PartitionLog& log, const Wanted& wanted, Instant now);
    // When the read began that is on a thread now.
    std::optional<Instant> reading_since() const;

    // The batches from the offset on that fit into so many bytes, and at least batches_min of them.
    std::span<const ListedBatch> batches(std::int64_t offset, std::uint64_t bytes_max,
                                         std::size_t batches_min) const;
    // The batches that hold the two offsets and those between them, ready to be sent.
    Records cut(PartitionLog& log, std::int64_t first_offset, std::int64_t last_offset) const;

    bool is_clear() const { return !x_records && x_read == nullptr; }
    void clear();

 private:
    bool holds(const Wanted& wanted) const;
    std::uint32_t next_size(const Wanted& wanted) const;
    void keep(Records records);
    bool ends_before_bound() const { return x_records->end_offset < x_request.range.upper_bound; }
    std::span<const ListedBatch>::iterator find(std::int64_t offset) const;

    std::function<void()> x_on_read;
    RecordRequest x_request;  // of the records, or of the read that is under way
    Instant x_started_at{};
    Instant x_cached_at{};
    std::int64_t x_record_bytes = kBytesUsual;  // the mean of the latest read
    std::optional<Records> x_records;
    std::shared_ptr<BackgroundRead> x_read;
};

}  // namespace millrace::broker::log
