#include "broker/log/segment/index_file.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "broker/log/format/careful_read.h"
#include "lib/base/check.h"

namespace millrace::broker::log {

namespace {
constexpr std::size_t kTailBytesMax = 4096;
constexpr std::size_t kIndexPageBytes = 4096;
}  // namespace

IndexFile::IndexFile(std::shared_ptr<LogFile> file, std::size_t entry_bytes)
    : x_file(std::move(file)), x_entry_bytes(entry_bytes) {}

Status IndexFile::adopt(std::uint64_t file_bytes) {
    if (file_bytes % x_entry_bytes != 0) {
        return fail(Errc::malformed, fmt::format("{} has {} bytes, no multiple of {}", path(),
                                                 file_bytes, x_entry_bytes));
    }
    x_stored = file_bytes / x_entry_bytes;
    x_tail.clear();
    x_last.clear();
    return {};
}

Status IndexFile::reset() {
    if (!x_is_detached) {
        TRY(x_file->create());
    }
    x_is_damaged = false;
    return adopt(0);
}

Status IndexFile::append(BytesView entry) {
    CHECK(entry.size() == x_entry_bytes);
    x_tail.insert(x_tail.end(), entry.begin(), entry.end());
    x_last.assign(entry.begin(), entry.end());
    // A tail that has found no room is longer, and is tried again only now and then.
    const std::size_t step = kTailBytesMax - kTailBytesMax % x_entry_bytes;
    return x_tail.size() < step || x_tail.size() % step != 0 ? Status{} : write_tail();
}

Status IndexFile::take_entries(const IndexFile& rebuilt) {
    CHECK(rebuilt.x_is_detached && rebuilt.x_stored == 0);
    TRY(reset());
    if (!rebuilt.x_tail.empty()) {
        TRY(x_file->write_at(0, rebuilt.x_tail));
    }
    x_stored = rebuilt.count();
    x_last = rebuilt.x_last;
    return {};
}

Result<Bytes> IndexFile::entries(std::size_t first, std::size_t end) const {
    CHECK(first < end && end <= count());
    const std::size_t stored_end = std::clamp(x_stored, first, end);
    Bytes bytes((stored_end - first) * x_entry_bytes);
    if (!bytes.empty()) {
        const auto read = x_file->read_at(first * x_entry_bytes, bytes);
        if (!read && is_damage(read.error())) {
            x_is_damaged = true;
            return fail(Errc::malformed, fmt::format("{} is missing or unreadable", path()));
        }
        if (TRY(read) != bytes.size()) {
            x_is_damaged = true;
            return fail(Errc::malformed, fmt::format("{} is shorter than it was", path()));
        }
    }
    if (stored_end < end) {
        const BytesView rest = BytesView(x_tail).subspan((stored_end - x_stored) * x_entry_bytes,
                                                         (end - stored_end) * x_entry_bytes);
        bytes.insert(bytes.end(), rest.begin(), rest.end());
    }
    return bytes;
}

Result<Bytes> IndexFile::entry(std::size_t at) const {
    if (at + 1 != count()) {
        return entries(at, at + 1);
    }
    if (x_last.empty()) {
        x_last = TRY(entries(at, at + 1));
    }
    return x_last;
}

Result<bool> IndexFile::is_in_order(
    std::size_t at, const std::function<bool(BytesView, BytesView)>& precedes) const {
    const Bytes around = TRY(entries(at == 0 ? 0 : at - 1, std::min(at + 2, count())));
    for (BytesView rest = around; rest.size() > x_entry_bytes; rest = rest.subspan(x_entry_bytes)) {
        if (!precedes(rest.first(x_entry_bytes), rest.subspan(x_entry_bytes, x_entry_bytes))) {
            x_is_damaged = true;
            return false;
        }
    }
    return true;
}

// Each step takes the entries that begin in one page of the file, or those in memory. Most searches
// are for the end, so the first step looks there.
Result<std::size_t> IndexFile::count_while(const std::function<bool(BytesView)>& holds) const {
    const auto first_in_page = [this](std::size_t page) {
        return (page * kIndexPageBytes + x_entry_bytes - 1) / x_entry_bytes;
    };
    std::size_t low = 0;
    std::size_t high = count();
    for (std::size_t probe = high - 1; low < high; probe = low + (high - low) / 2) {
        const std::size_t page = probe * x_entry_bytes / kIndexPageBytes;
        const bool is_stored = probe < x_stored;
        const std::size_t first = std::max(low, is_stored ? first_in_page(page) : x_stored);
        const std::size_t end = is_stored ? std::min(high, first_in_page(page + 1)) : high;
        const Bytes loaded = is_stored ? TRY(entries(first, end)) : Bytes();
        const BytesView block = is_stored
                                    ? BytesView(loaded)
                                    : BytesView(x_tail).subspan((first - x_stored) * x_entry_bytes);
        const std::size_t held = *std::ranges::partition_point(
            std::views::iota(std::size_t{0}, end - first + 1), [&](std::size_t i) {
                return first + i < end && holds(block.subspan(i * x_entry_bytes, x_entry_bytes));
            });
        low = held > 0 ? first + held : low;
        high = first + held < end ? first + held : high;
    }
    return low;
}

Status IndexFile::truncate(std::size_t count) {
    x_last.clear();
    if (count >= x_stored) {
        x_tail.resize(std::min(x_tail.size(), (count - x_stored) * x_entry_bytes));
        return {};
    }
    x_tail.clear();
    x_stored = count;
    return x_is_detached ? Status{} : x_file->truncate(x_stored * x_entry_bytes);
}

Status IndexFile::take_cut(const IndexFile& cut) {
    TRY(truncate(cut.count()));
    x_last = cut.x_last;
    return {};
}

Status IndexFile::write_tail() {
    if (!x_tail.empty() && !x_is_detached) {
        Status written = x_file->write_at(x_stored * x_entry_bytes, x_tail);
        // A time index that ends early could pass for a whole one, so the file is emptied.
        if (!written && x_file->queue().postpones(written)) {
            x_tail = TRY(entries(0, count()));
            x_stored = 0;
            return x_file->create();
        }
        TRY(std::move(written));
        x_stored += x_tail.size() / x_entry_bytes;
        x_tail.clear();
    }
    return {};
}

}  // namespace millrace::broker::log
