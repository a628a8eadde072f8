#include "broker/log/index_file.h"

#include <fmt/format.h>

#include "lib/base/check.h"

namespace millrace::broker::log {

namespace {
constexpr std::size_t kTailBytesMax = 4096;
}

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
    TRY(x_file->create());
    x_stored = 0;
    x_tail.clear();
    x_last.clear();
    x_is_damaged = false;
    return {};
}

Status IndexFile::append(BytesView entry) {
    CHECK(entry.size() == x_entry_bytes);
    x_tail.insert(x_tail.end(), entry.begin(), entry.end());
    x_last.assign(entry.begin(), entry.end());
    return x_tail.size() + x_entry_bytes <= kTailBytesMax ? Status{} : write_tail();
}

Result<Bytes> IndexFile::entry(std::size_t at) const {
    CHECK(at < count());
    const bool is_last = at + 1 == count();
    if (is_last && !x_last.empty()) {
        return x_last;
    }
    Bytes bytes(x_entry_bytes);
    if (at >= x_stored) {
        const auto from =
            x_tail.begin() + static_cast<std::ptrdiff_t>((at - x_stored) * x_entry_bytes);
        std::copy(from, from + static_cast<std::ptrdiff_t>(x_entry_bytes), bytes.begin());
        return bytes;
    }
    const auto read = x_file->read_at(at * x_entry_bytes, bytes);
    if (!read && read.error().code == Errc::not_found) {
        x_is_damaged = true;
        return fail(Errc::malformed, fmt::format("{} is missing", path()));
    }
    if (TRY(read) != x_entry_bytes) {
        x_is_damaged = true;
        return fail(Errc::malformed, fmt::format("{} is shorter than it was", path()));
    }
    if (is_last) {
        x_last = bytes;
    }
    return bytes;
}

Result<bool> IndexFile::is_in_order(
    std::size_t at, const std::function<bool(BytesView, BytesView)>& precedes) const {
    const Bytes middle = TRY(entry(at));
    const bool fits = (at == 0 || precedes(TRY(entry(at - 1)), middle)) &&
                      (at + 1 == count() || precedes(middle, TRY(entry(at + 1))));
    x_is_damaged |= !fits;
    return fits;
}

Result<std::size_t> IndexFile::count_while(const std::function<bool(BytesView)>& holds) const {
    std::size_t low = 0;
    std::size_t high = count();
    if (x_stored > 0 && x_stored < high && holds(TRY(entry(x_stored)))) {
        low = x_stored + 1;  // most searches are for the end, which is in memory
    }
    while (low < high) {
        const std::size_t middle = low + (high - low) / 2;
        if (holds(TRY(entry(middle)))) {
            low = middle + 1;
        } else {
            high = middle;
        }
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
    return x_file->truncate(x_stored * x_entry_bytes);
}

Status IndexFile::write_tail() {
    if (!x_tail.empty()) {
        TRY(x_file->write_at(x_stored * x_entry_bytes, x_tail));
        x_stored += x_tail.size() / x_entry_bytes;
        x_tail.clear();
    }
    return {};
}

}  // namespace millrace::broker::log
