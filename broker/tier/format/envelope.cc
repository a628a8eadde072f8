#include "broker/tier/format/envelope.h"

#include <fmt/format.h>

#include "lib/wire/crc32c.h"

namespace millrace::broker::bucket {
namespace {

constexpr std::size_t kMagicBytes = 8;
constexpr std::size_t kChecksumBytes = 4;

}  // namespace

void write_stamp(wire::Writer& out, const Stamp& stamp) {
    out.int32(stamp.epoch);
    out.int64(stamp.number);
    out.uint64(stamp.nonce);
}

Stamp read_stamp(wire::Reader& in) {
    return {in.int32(), in.int64(), in.uint64()};
}

wire::Writer begin_envelope(std::string_view magic, const Stamp& stamp, std::uint16_t version) {
    wire::Writer out;
    out.text(magic);
    out.uint16(version);
    write_stamp(out, stamp);
    return out;
}

Bytes end_envelope(wire::Writer out) {
    out.uint32(wire::crc32c(out.view()));
    return out.take();
}

std::uint16_t version_of_envelope(BytesView bytes) {
    return wire::Reader(bytes.subspan(kMagicBytes)).uint16();
}

Result<BytesView> open_envelope(BytesView bytes, std::string_view magic, const Stamp& stamp,
                                std::uint16_t version_max) {
    const BytesView covered = bytes.first(bytes.size() - std::min(bytes.size(), kChecksumBytes));
    wire::Reader in(covered);
    if (in.text(magic.size()) != magic ||
        wire::Reader(bytes.subspan(covered.size())).uint32() != wire::crc32c(covered)) {
        return fail(Errc::malformed, "its checksum is wrong, so it was altered or cut");
    }
    if (const std::uint16_t version = in.uint16(); version < 1 || version > version_max) {
        return fail(Errc::unsupported,
                    fmt::format("it has version {} of the bucket's format, and this release reads "
                                "version {}; run the release that wrote it",
                                version, version_max));
    }
    if (read_stamp(in) != stamp || !in.ok()) {
        return fail(Errc::malformed, "it has the content of another object");
    }
    return covered.subspan(in.position());
}

}  // namespace millrace::broker::bucket
