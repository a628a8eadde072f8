#include "broker/journal/format.h"

#include <fmt/format.h>

#include <algorithm>
#include <bit>

#include "lib/base/check.h"
#include "lib/base/collections.h"
#include "lib/base/copy_bytes.h"
#include "lib/kafka/topic_name.h"
#include "lib/wire/crc32c.h"
#include "lib/wire/fixed_writer.h"
#include "lib/wire/reader.h"
#include "lib/wire/writer.h"

namespace millrace::broker::journal {

namespace {

constexpr std::string_view kFileMagic = "MILLJRNL";
constexpr std::uint32_t kFormatVersion = 1;
constexpr std::size_t kChecksumBytes = 4;

std::size_t varint_bytes(std::uint64_t value) {
    return (static_cast<std::size_t>(std::bit_width(value | 1)) + 6) / 7;
}

std::size_t record_bytes(const Entry& entry) {
    return entry.bytes.size() + total_size(entry.pieces);
}

// Writes everything but the records.
void write_entry_header(wire::Writer& out, const Entry& entry) {
    out.uint8(static_cast<std::uint8_t>(entry.kind));
    out.unsigned_varint(static_cast<std::uint32_t>(entry.topic.size()));
    out.text(entry.topic);
    out.varint(entry.partition);
    if (entry.kind == EntryKind::append) {
        out.bytes(entry.topic_id.bytes);
        out.varlong(entry.segment_base);
        out.varlong(static_cast<std::int64_t>(entry.position));
        out.unsigned_varint(static_cast<std::uint32_t>(record_bytes(entry)));
    }
}

std::optional<Entry> read_entry(wire::Reader& in) {
    Entry entry;
    entry.kind = static_cast<EntryKind>(in.uint8());
    entry.topic = in.text(in.unsigned_varint());
    entry.partition = in.varint();
    std::int64_t position = 0;
    if (entry.kind == EntryKind::append) {
        std::ranges::copy(in.bytes(entry.topic_id.bytes.size()), entry.topic_id.bytes.begin());
        entry.segment_base = in.varlong();
        position = in.varlong();
        entry.position = static_cast<std::uint64_t>(position);
        entry.bytes = in.bytes(in.unsigned_varint());
    } else if (entry.kind != EntryKind::forget) {
        return std::nullopt;
    }
    const bool is_valid = in.ok() && entry.partition >= 0 && entry.segment_base >= 0 &&
                          position >= 0 && kafka::check_topic_name(entry.topic);
    return is_valid ? std::optional(entry) : std::nullopt;
}

}  // namespace

std::string file_name(std::uint32_t number) {
    return number == 0 ? "journal" : fmt::format("journal.{}", number);
}

Bytes encode_file_header(const FileHeader& header) {
    wire::Writer out;
    out.text(kFileMagic);
    out.uint32(kFormatVersion);
    out.uint64(header.journal_id);
    out.uint32(header.number);
    out.uint64(header.file_bytes);
    out.uint32(wire::crc32c(out.view()));
    return out.take();
}

Result<FileHeader> decode_file_header(BytesView block) {
    wire::Reader in(block);
    const std::string_view magic = in.text(kFileMagic.size());
    const std::uint32_t version = in.uint32();
    const FileHeader header{
        .journal_id = in.uint64(), .number = in.uint32(), .file_bytes = in.uint64()};
    const std::uint32_t checksum = wire::crc32c(block.first(in.position()));
    if (in.uint32() != checksum || !in.ok() || magic != kFileMagic) {
        return fail(Errc::malformed, "the header of the journal file is damaged");
    }
    if (version != kFormatVersion) {
        return fail(Errc::unsupported,
                    fmt::format("the journal has version {}, and this release reads version {}",
                                version, kFormatVersion));
    }
    return header;
}

// The zigzag encoding doubles a number that is not negative.
std::size_t encoded_bytes(const Entry& entry) {
    const std::size_t name = 1 + varint_bytes(entry.topic.size()) + entry.topic.size() +
                             varint_bytes(2 * static_cast<std::uint64_t>(entry.partition));
    if (entry.kind == EntryKind::forget) {
        return name;
    }
    const std::size_t records = record_bytes(entry);
    return name + entry.topic_id.bytes.size() +
           varint_bytes(2 * static_cast<std::uint64_t>(entry.segment_base)) +
           varint_bytes(2 * entry.position) + varint_bytes(records) + records;
}

void encode_frame(std::uint64_t journal_id, const FrameHeader& header,
                  std::span<const Entry> entries, std::span<std::byte> frame) {
    std::size_t used = kFrameHeaderBytes;
    const auto put = [&](BytesView bytes) {
        CHECK(used + bytes.size() <= frame.size());
        copy_bytes(bytes, frame.subspan(used).data());
        used += bytes.size();
    };
    wire::Writer entry_headers;
    for (const Entry& entry : entries) {
        const std::size_t start = entry_headers.size();
        write_entry_header(entry_headers, entry);
        put(entry_headers.view().subspan(start));
        put(entry.bytes);
        for (const SharedBytes& piece : entry.pieces) {
            put(piece.view());
        }
    }
    std::ranges::fill(frame.subspan(used), std::byte{});
    const BytesView body = frame.subspan(kFrameHeaderBytes, used - kFrameHeaderBytes);
    wire::FixedWriter<kFrameHeaderBytes - kChecksumBytes> fields;
    fields.put(journal_id).put(header.sequence).put(header.tail).put(header.files);
    fields.put(static_cast<std::uint32_t>(body.size())).put(wire::crc32c(body));
    used = 0;
    put(fields.view());
    put(wire::FixedWriter<kChecksumBytes>().put(wire::crc32c(fields.view())).view());
}

std::optional<FrameHeader> decode_frame_header(std::uint64_t journal_id, BytesView block) {
    wire::Reader in(block);
    if (block.size() < kFrameHeaderBytes || in.uint64() != journal_id) {
        return std::nullopt;
    }
    FrameHeader header;
    header.sequence = in.uint64();
    header.tail = in.uint64();
    header.files = in.uint32();
    header.body_bytes = in.uint32();
    header.body_checksum = in.uint32();
    const bool is_valid =
        in.uint32() == wire::crc32c(block.first(kFrameHeaderBytes - kChecksumBytes)) &&
        header.tail >= 1 && header.tail <= header.sequence &&
        header.padded_bytes() <= kFrameBytesMax;
    return is_valid ? std::optional(header) : std::nullopt;
}

Result<std::vector<Entry>> decode_entries(const FrameHeader& header, BytesView frame) {
    wire::Reader whole(frame);
    whole.skip(kFrameHeaderBytes);
    const BytesView body = whole.bytes(header.body_bytes);
    if (!whole.ok() || wire::crc32c(body) != header.body_checksum) {
        return fail(Errc::malformed, fmt::format("frame {} has a wrong checksum", header.sequence));
    }
    std::vector<Entry> entries;
    for (wire::Reader in(body); !in.at_end();) {
        const auto entry = read_entry(in);
        if (!entry) {
            return fail(Errc::malformed,
                        fmt::format("frame {} has an invalid entry", header.sequence));
        }
        entries.push_back(*entry);
    }
    return entries;
}

}  // namespace millrace::broker::journal
