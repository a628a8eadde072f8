// The fixed part of a record batch as it lies in a segment, and a cursor over the batches of a file. Magic 2 is the format of
// this broker; magic 0 and 1 can still lie in old folders and are read as batches of one message set.
#pragma once

#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/runtime/file_system.h"

namespace millrace::broker::log {

inline constexpr std::size_t kBatchHeaderBytes = 61;  // of magic 2, up to and with the record count
inline constexpr std::size_t kBatchPrefixBytes = 12;  // base offset and length
inline constexpr std::size_t kMagicPosition = 16;
inline constexpr std::size_t kCrcCoveredFrom =
    21;  // the CRC of magic 2 covers from here to the end
inline constexpr std::size_t kLegacyHeaderBytes = 18;  // magic 0: up to and with the attributes

inline constexpr std::int16_t kCompressionMask = 0x07;
inline constexpr std::int16_t kLogAppendTimeBit = 0x08;
inline constexpr std::int16_t kTransactionalBit = 0x10;
inline constexpr std::int16_t kControlBit = 0x20;
inline constexpr std::int16_t kDeleteHorizonBit = 0x40;

struct BatchHeader {
    std::int64_t base_offset = 0;
    std::uint32_t size = 0;  // bytes of the whole batch, prefix included
    std::int32_t leader_epoch = -1;
    std::int8_t magic = 2;
    std::uint32_t crc = 0;
    std::int16_t attributes = 0;
    std::int32_t last_offset_delta = 0;
    std::int64_t base_timestamp = -1;
    std::int64_t max_timestamp = -1;
    std::int64_t producer_id = -1;
    std::int16_t producer_epoch = -1;
    std::int32_t base_sequence = -1;
    std::int32_t record_count = 0;

    std::int64_t last_offset() const { return base_offset + last_offset_delta; }
    std::int64_t next_offset() const { return last_offset() + 1; }
    std::int32_t last_sequence() const;
    bool transactional() const { return (attributes & kTransactionalBit) != 0; }
    bool control() const { return (attributes & kControlBit) != 0; }
    bool compressed() const { return (attributes & kCompressionMask) != 0; }
    bool has_producer() const { return producer_id >= 0; }
    // Releases before 0.6 ended a copy with such a batch. Earlier producer ids mean nothing after it.
    bool resets_producers() const { return control() && !has_producer(); }
};

// Sequence numbers run from 0 to 2^31-1 and start again at 0.
std::int32_t advance_sequence(std::int32_t sequence, std::int32_t by);

// Reads the header at the start of bytes. Nothing when the bytes are too few or cannot be a header: a size that cannot hold
// one, an unknown magic, a negative offset, count or delta.
std::optional<BatchHeader> parse_batch_header(BytesView bytes);

// The checksum of a whole batch: CRC-32C for magic 2, CRC-32 before.
bool batch_checksum_ok(BytesView batch);
// The header at the start of bytes, if its batch is complete and has the right checksum.
std::optional<BatchHeader> parse_intact_batch(BytesView bytes);

// What a transaction marker says. Nothing for other control records and for bytes that are none.
struct TransactionMarker {
    bool commit = false;
    std::int32_t coordinator_epoch = 0;
};
std::optional<TransactionMarker> parse_marker(BytesView batch);

// The place in a file where a walk could not go on.
struct BatchFault {
    std::uint64_t position = 0;
    std::int64_t offset = 0;  // the batches that were read before the position end here
    std::string reason;
    bool is_unreadable = false;  // the bytes are unknown, so they are no torn write
};

// The batches directly before and after one in its file, as far as they are known.
struct BatchNeighbors {
    std::optional<BatchHeader> before;
    std::optional<BatchHeader> after;
};

inline constexpr std::string_view kMissingFile = "the file is missing";
inline constexpr std::string_view kWrongChecksum = "the checksum of the batch is wrong";
inline constexpr std::string_view kWrongEpoch = "the leader epoch of the batch is wrong";
inline constexpr std::string_view kWrongOffset = "the offset of the batch is out of order";

class LeaderEpochs;

// Walks over the batches of [position, limit) in a file. It reads a window at a time and skips
// the bodies outside of it.
class BatchCursor {
 public:
    // Records a fault and returns the error that describes it.
    using Reporter = std::function<Error(const BatchFault&)>;

    BatchCursor(std::shared_ptr<runtime::File> file, std::uint64_t position, std::uint64_t limit,
                std::size_t window_bytes = 64 << 10);

    // Makes it a fault when offsets leave [first, end) or do not rise. No checksum covers them.
    void expect_offsets(std::int64_t first, std::int64_t end);
    // Makes a damaged leader epoch a fault (epoch_check.h). The epochs outlive the cursor.
    void expect_epochs(const LeaderEpochs& epochs, bool is_strict = false);
    // Makes a wrong checksum a fault. Every body is read then.
    void verify_checksums() { x_verifies_checksums = true; }
    void report_to(Reporter reporter) { x_reporter = std::move(reporter); }

    // The next header; nothing only at the limit. Errors: malformed (a fault), io_error.
    Result<std::optional<BatchHeader>> next();
    // The same for a caller that expects faults, such as the torn end after a crash: it returns
    // nothing at a fault too, and reports none. The caller must look at fault(). Errors: io_error.
    Result<std::optional<BatchHeader>> next_intact();
    // Why the walk has stopped before the limit.
    const std::optional<BatchFault>& fault() const { return x_fault; }
    // Where the batch yielded last starts, and where the walk stands.
    std::uint64_t batch_position() const { return x_batch; }
    std::uint64_t position() const { return x_position; }
    bool at_end() const { return x_position >= x_limit; }
    // All bytes of the batch yielded last; valid until the next call. Errors: io_error, malformed (the file is shorter).
    Result<BytesView> batch();
    // Whether that batch has the right checksum. A wrong one is reported, and the walk can go on.
    Result<bool> confirm_checksum();
    // The header at a position, which leaves the walk and its window as they are.
    Result<std::optional<BatchHeader>> peek(std::uint64_t position);

 private:
    Result<BytesView> window(std::uint64_t position, std::size_t size);
    Result<bool> is_overtaken(const BatchHeader& header);
    Result<bool> is_epoch_damaged(const BatchHeader& header);
    Result<std::string_view> find_fault(const std::optional<BatchHeader>& header);
    std::unexpected<Error> report(const BatchFault& fault) const;

    std::shared_ptr<runtime::File> x_file;
    std::uint64_t x_position;
    std::uint64_t x_limit;
    std::size_t x_window_bytes;
    std::uint64_t x_batch = 0;
    std::uint32_t x_batch_size = 0;
    Bytes x_buffer;
    std::uint64_t x_buffer_at = 0;
    bool x_checks_offsets = false;
    bool x_verifies_checksums = false;
    bool x_is_strict = false;
    const LeaderEpochs* x_epochs = nullptr;
    std::int64_t x_next_offset = 0;
    std::int64_t x_end_offset = std::numeric_limits<std::int64_t>::max();
    std::optional<BatchFault> x_fault;
    std::optional<Error> x_read_error;  // it has cut the bytes of this batch short
    Reporter x_reporter;
};

}  // namespace millrace::broker::log
