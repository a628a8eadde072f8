// A snapshot as an object of a bucket: its key, and its sealed chunks. docs/formats.md has the bytes.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/bytes.h"
#include "lib/base/result.h"
#include "lib/base/time.h"

namespace millrace::coordinator::backup {

// Every chunk but the last has this much of the snapshot, which is the least that S3 takes as a part.
inline constexpr std::size_t kChunkBytes = 5 << 20;
inline constexpr std::size_t kChunkHeaderBytes = 22;
inline constexpr std::string_view kSnapshotSuffix = ".snapshot";
inline constexpr std::string_view kReceiptSuffix = ".receipt";

// A later state compares greater, whatever the clocks were.
struct SnapshotId {
    std::int64_t zxid = 0;
    WallTime time;
    std::uint64_t ensemble = 0;

    auto operator<=>(const SnapshotId&) const = default;
};

// Whether the text can be an ensemble's name in a bucket.
bool is_ensemble_name(std::string_view name);
std::string prefix_of(std::string_view name);
std::string key_of(std::string_view name, const SnapshotId& id, std::string_view suffix);
// Returns nothing unless key_of() gives exactly this key.
std::optional<SnapshotId> parse_key(std::string_view name, std::string_view key,
                                    std::string_view suffix);

// With milliseconds, as millrace.restore.time takes it.
std::string exact_time(WallTime time);

// Takes long.
std::string derive_sealing_key(std::string_view secret, std::uint64_t ensemble);

// Where a chunk belongs. Its seal covers all of this.
struct ChunkPlace {
    SnapshotId snapshot;
    std::uint32_t number = 0;  // from 0
    bool is_last = false;
};

// Returns the header and the sealed bytes.
Bytes seal_chunk(std::string_view key, const ChunkPlace& place, BytesView data);
// Returns how many sealed bytes follow the header.
// Errors: unsupported (a newer format), conflict (another key), malformed.
Result<std::size_t> read_chunk_header(std::string_view key, BytesView header);
// Returns the chunk's part of the snapshot. Errors: malformed.
Result<Bytes> open_chunk(std::string_view key, const ChunkPlace& place, BytesView sealed);

}  // namespace millrace::coordinator::backup
