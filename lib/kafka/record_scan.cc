#include "lib/kafka/record_scan.h"

#include <algorithm>

namespace millrace::kafka {
namespace {

// Of one new record. An empty header takes next to nothing when it is compressed, but 40 bytes in a
// RecordReader. That reader has no limit, because it must read whatever is already stored.
constexpr std::int32_t kHeadersMax = 1'000'000;

struct Varint {
    std::uint64_t value = 0;
    const std::byte* next = nullptr;  // null: there is none
};

// bytes_max and last_byte_max are those of the type.
Varint read_long_varint(const std::byte* at, const std::byte* end, unsigned bytes_max,
                        std::uint8_t last_byte_max) {
    std::uint64_t value = 0;
    for (unsigned i = 0; i < bytes_max && at != end; ++i) {
        const auto byte = std::to_integer<std::uint8_t>(*at++);
        if (i + 1 == bytes_max && byte > last_byte_max) {
            break;
        }
        value |= static_cast<std::uint64_t>(byte & 0x7f) << (7 * i);
        if (byte < 0x80) {
            return {value, at};
        }
    }
    return {};
}

// Reads varints, most of which are one or two bytes long. After a failure everything is 0. No function that is not inlined sees
// this object, so that it lives in registers.
class Cursor {
 public:
    Cursor(const std::byte* at, const std::byte* end) : x_at(at), x_end(end) {}

    bool failed() const { return x_failed; }
    std::size_t left() const { return static_cast<std::size_t>(x_end - x_at); }

    std::int32_t varint() {
        constexpr unsigned kBytesMax = 5;
        const auto raw = static_cast<std::uint32_t>(unsigned_varint(kBytesMax, 0x0f));
        return static_cast<std::int32_t>((raw >> 1) ^ (0 - (raw & 1)));
    }
    std::int64_t varlong() {
        constexpr unsigned kBytesMax = 10;
        const std::uint64_t raw = unsigned_varint(kBytesMax, 0x01);
        return static_cast<std::int64_t>((raw >> 1) ^ (0 - (raw & 1)));
    }
    // The next size bytes as a cursor of their own.
    Cursor part(std::int32_t size) {
        const std::byte* const start = x_at;
        skip(size);
        return {start, x_at};
    }
    void skip(std::int32_t size) {
        if (size < 0 || static_cast<std::size_t>(size) > left()) [[unlikely]] {
            fail();
            return;
        }
        x_at += size;
    }

 private:
    std::uint64_t unsigned_varint(unsigned bytes_max, std::uint8_t last_byte_max) {
        if (x_at != x_end) [[likely]] {
            const auto first = std::to_integer<std::uint32_t>(x_at[0]);
            if (first < 0x80) [[likely]] {
                ++x_at;
                return first;
            }
            const auto second = left() > 1 ? std::to_integer<std::uint32_t>(x_at[1]) : 0x80;
            if (second < 0x80) {
                x_at += 2;
                return (first & 0x7f) | second << 7;
            }
        }
        const Varint read = read_long_varint(x_at, x_end, bytes_max, last_byte_max);
        if (read.next == nullptr) [[unlikely]] {
            fail();
            return 0;
        }
        x_at = read.next;
        return read.value;
    }
    void fail() {
        x_failed = true;
        x_at = x_end;
    }

    const std::byte* x_at;
    const std::byte* x_end;
    bool x_failed = false;
};

void skip_nullable(Cursor& record, std::int32_t size) {
    if (size > 0) {
        record.skip(size);
    }
}

bool skip_headers(Cursor& record, std::int32_t count) {
    if (count < 0) {
        return false;
    }
    for (std::int32_t i = 0; i < count && !record.failed(); ++i) {
        record.skip(record.varint());  // the name: never null
        skip_nullable(record, record.varint());
    }
    return true;
}

}  // namespace

RecordScan scan_records(BytesView records, std::int32_t count, const RecordRules& rules) {
    RecordScan scan;
    Cursor all(records.data(), records.data() + records.size());
    for (std::int32_t i = 0; i < count; ++i) {
        Cursor record = all.part(all.varint());
        if (all.failed()) {
            scan.damage = "it holds fewer records than it counts, or one is cut short";
            return scan;
        }
        record.skip(1);  // attributes: none are in use
        // A hostile delta may not overflow: unsigned arithmetic wraps.
        const auto timestamp =
            static_cast<std::int64_t>(static_cast<std::uint64_t>(rules.base_timestamp) +
                                      static_cast<std::uint64_t>(record.varlong()));
        scan.is_numbered &= record.varint() == i;
        const std::int32_t key_size = record.varint();
        skip_nullable(record, key_size);
        skip_nullable(record, record.varint());
        const std::int32_t headers = record.varint();
        if (!skip_headers(record, headers) || record.failed() || record.left() > 0) {
            scan.damage = "a record does not follow the format";
            return scan;
        }
        if (headers > kHeadersMax) [[unlikely]] {
            scan.damage = "a record has more than 1000000 headers";
            return scan;
        }
        scan.max_timestamp = std::max(scan.max_timestamp, timestamp);
        if (timestamp != -1) {
            scan.min_timestamp = std::min(scan.min_timestamp, timestamp);
        }
        scan.has_null_key |= key_size < 0;
        const bool key_is_missing = rules.key_required && key_size < 0;
        const bool is_untimely =
            timestamp != -1 && (timestamp < rules.earliest || timestamp > rules.latest);
        if ((key_is_missing || is_untimely) && scan.broken.size() < RecordScan::kBrokenMax)
            [[unlikely]] {
            scan.broken.push_back({i, key_is_missing, timestamp});
        }
    }
    if (all.left() > 0) {
        scan.damage = "bytes are left behind the last record";
    }
    return scan;
}

}  // namespace millrace::kafka
