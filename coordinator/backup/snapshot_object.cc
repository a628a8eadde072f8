#include "coordinator/backup/snapshot_object.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "lib/base/text.h"
#include "lib/sasl/sealing.h"
#include "lib/wire/reader.h"
#include "lib/wire/writer.h"

namespace millrace::coordinator::backup {

namespace {

constexpr std::string_view kMagic = "MILLSNAP";
constexpr std::uint16_t kFormatVersion = 1;
constexpr std::size_t kKeyCheckBytes = 8;
constexpr std::size_t kSealedBytesMax = kChunkBytes + 1024;
constexpr std::size_t kNameLengthMax = 200;
constexpr std::int64_t kTimeMax = 9'999'999'999'999;  // a key has 13 digits for it

// Tells a wrong secret from damage, before a chunk is read.
Bytes key_check(std::string_view key) {
    const Bytes sealed = sasl::seal(key, as_bytes(kMagic));
    return {sealed.end() - kKeyCheckBytes, sealed.end()};
}

// The bytes that the plain text of a chunk begins with. The last one is the mark of the end.
wire::Writer place_bytes(const ChunkPlace& place) {
    wire::Writer out;
    out.int64(place.snapshot.zxid);
    out.int64(place.snapshot.time.millis);
    out.uint64(place.snapshot.ensemble);
    out.uint32(place.number);
    out.boolean(place.is_last);
    return out;
}

}  // namespace

bool is_ensemble_name(std::string_view name) {
    return !name.empty() && name.size() <= kNameLengthMax && !name.starts_with('.') &&
           std::ranges::all_of(name, [](char c) {
               return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
                      c == '.' || c == '_' || c == '-';
           });
}

std::string prefix_of(std::string_view name) {
    return fmt::format("ensembles/{}/", name);
}

std::string key_of(std::string_view name, const SnapshotId& id, std::string_view suffix) {
    return fmt::format("{}{:016x}-{:013}-{:016x}{}", prefix_of(name), id.zxid, id.time.millis,
                       id.ensemble, suffix);
}

std::optional<SnapshotId> parse_key(std::string_view name, std::string_view key,
                                    std::string_view suffix) {
    const std::string_view file = key.substr(key.rfind('/') + 1);
    const std::vector<std::string_view> parts = split_text(file.substr(0, file.find('.')), '-');
    if (parts.size() != 3) {
        return std::nullopt;
    }
    const auto zxid = parse_integer<std::int64_t>(parts[0], 16);
    const auto time = parse_integer<std::int64_t>(parts[1]);
    const auto ensemble = parse_integer<std::uint64_t>(parts[2], 16);
    if (!zxid || !time || !ensemble || *time > kTimeMax) {
        return std::nullopt;
    }
    const SnapshotId id{.zxid = *zxid, .time = {*time}, .ensemble = *ensemble};
    return key_of(name, id, suffix) == key ? std::optional(id) : std::nullopt;
}

std::string exact_time(WallTime time) {
    std::string text = to_iso8601(time);
    text.pop_back();
    return fmt::format("{}.{:03}Z", text, (time.millis % 1000 + 1000) % 1000);
}

std::string derive_sealing_key(std::string_view secret, std::uint64_t ensemble) {
    return sasl::derive_key(secret, fmt::format("ensembles/{:016x}", ensemble));
}

Bytes seal_chunk(std::string_view key, const ChunkPlace& place, BytesView data) {
    const Bytes sealed = [&] {
        wire::Writer plain = place_bytes(place);
        plain.bytes(data);
        return sasl::seal(key, plain.view());
    }();
    wire::Writer out;
    out.text(kMagic);
    out.uint16(kFormatVersion);
    out.bytes(key_check(key));
    out.uint32(static_cast<std::uint32_t>(sealed.size()));
    out.bytes(sealed);
    return out.take();
}

Result<std::size_t> read_chunk_header(std::string_view key, BytesView header) {
    wire::Reader in(header);
    const std::string_view magic = in.text(kMagic.size());
    const std::uint16_t version = in.uint16();
    if (magic == kMagic && version > kFormatVersion) {
        return fail(Errc::unsupported,
                    fmt::format("it has the newer format {}, and this release reads format {}; "
                                "use the release that wrote it",
                                version, kFormatVersion));
    }
    const BytesView check = in.bytes(kKeyCheckBytes);
    const std::size_t size = in.uint32();
    if (!in.ok() || magic != kMagic || version == 0 || size == 0 || size > kSealedBytesMax) {
        return fail(Errc::malformed, "it was altered: the header of a chunk is damaged");
    }
    if (!std::ranges::equal(check, key_check(key))) {
        return fail(Errc::conflict,
                    "it was encrypted with another key; set millrace.backup.secret to the secret "
                    "of the ensemble that uploaded it");
    }
    return size;
}

Result<Bytes> open_chunk(std::string_view key, const ChunkPlace& place, BytesView sealed) {
    Result<Bytes> plain = sasl::unseal(key, sealed);
    const Bytes expected = place_bytes(place).take();
    if (!plain || plain->size() < expected.size()) {
        return fail(Errc::malformed,
                    fmt::format("it was altered: chunk {} fails authentication", place.number));
    }
    const auto differs = std::ranges::mismatch(expected, *plain).in1;
    if (differs == expected.end()) {
        plain->erase(plain->begin(), plain->begin() + std::ssize(expected));
        return plain;
    }
    if (differs + 1 != expected.end()) {
        return fail(Errc::malformed,
                    fmt::format("it was altered: chunk {} belongs to another place or snapshot",
                                place.number));
    }
    return fail(Errc::malformed,
                place.is_last ? fmt::format("it is short: it ends after chunk {}", place.number)
                              : "it was altered: bytes follow its last chunk");
}

}  // namespace millrace::coordinator::backup
