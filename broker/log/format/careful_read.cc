#include "broker/log/format/careful_read.h"

#include <algorithm>

#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

std::span<std::byte> first_page_of(std::uint64_t position, std::span<std::byte> buffer) {
    return buffer.first(
        std::min<std::uint64_t>(buffer.size(), kReadPageBytes - position % kReadPageBytes));
}

}  // namespace

Result<ReadablePart> read_up_to_damage(runtime::File& file, std::uint64_t position,
                                       std::span<std::byte> buffer) {
    auto count = file.read_at(position, buffer);
    if (count || !is_damage(count.error())) {
        return ReadablePart{TRY(std::move(count))};
    }
    ReadablePart part;
    do {
        const std::uint64_t at = position + part.size;
        count = file.read_at(at, first_page_of(at, buffer.subspan(part.size)));
        if (!count && is_damage(count.error())) {
            return ReadablePart{part.size, count.error()};
        }
        part.size += TRY(count);
    } while (*count > 0 && part.size < buffer.size());
    return part;
}

Result<std::size_t> read_past_damage(runtime::File& file, std::uint64_t position,
                                     std::span<std::byte> buffer) {
    for (std::size_t done = 0;;) {
        const auto part = TRY(read_up_to_damage(file, position + done, buffer.subspan(done)));
        done += part.size;
        if (!part.damage) {
            return done;
        }
        const auto rest = buffer.subspan(done);
        const auto lost =
            part.damage->code == Errc::not_found ? rest : first_page_of(position + done, rest);
        std::ranges::fill(lost, std::byte{});
        done += lost.size();
        if (done == buffer.size()) {
            return done;
        }
    }
}

Result<Bytes> read_replaceable_file(runtime::FileSystem& files, const std::string& path,
                                    std::uint64_t bytes_max) {
    for (int tries = 0; tries < 2; ++tries) {
        auto bytes = files.read_file(path, bytes_max);
        if (bytes || !is_failed_read(bytes.error())) {
            return bytes;
        }
        log_warning("log", "{}; check the disk", bytes.error().message);
    }
    return Bytes();
}

}  // namespace millrace::broker::log
