#include "lib/runtime/direct_files.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "lib/runtime/buffer_pool.h"
#include "lib/runtime/page_advice.h"

namespace millrace::runtime {
namespace {

// A device takes only so many pieces of memory in one request, so a larger write needs a huge page.
constexpr std::size_t kScatteredBytesMax = 256 << 10;
// A larger append is not copied.
constexpr std::size_t kDirectAppendBytesMax = 4 << 20;

}  // namespace

std::span<std::byte> AlignedBuffer::first(std::size_t size) {
    if (x_aligned.size() < size) {
        const bool is_huge = size > kScatteredBytesMax;
        const std::size_t alignment = is_huge ? kHugePageBytes : kDirectAlignment;
        const std::size_t capacity = std::max(std::bit_ceil(size), alignment);
        std::size_t space = capacity + alignment;
        x_memory = SharedBuffer(space);
        void* start = x_memory.data();
        x_aligned = {static_cast<std::byte*>(std::align(alignment, capacity, start, space)),
                     capacity};
        if (is_huge) {
            prefer_huge_pages(x_aligned);
        }
        std::ranges::fill(x_aligned, std::byte{});
    }
    return x_aligned.first(size);
}

Status append_past_cache(File& file, std::uint64_t end, std::span<const BytesView> pieces,
                         Bytes& tail) {
    const std::size_t kept = end % kDirectAlignment;  // of the first block, which the file has
    std::size_t size = kept;
    for (const BytesView piece : pieces) {
        size += piece.size();
    }
    Bytes head = std::exchange(tail, {});
    auto* const writer = dynamic_cast<DirectWriter*>(&file);
    if (size > kDirectAppendBytesMax || writer == nullptr || !writer->may_write_directly()) {
        return file.write_pieces_at(end, pieces);
    }
    if (head.size() != kept) {
        head.resize(kept);
        if (file.read_at(end - kept, head).value_or(0) != kept) {
            return file.write_pieces_at(end, pieces);
        }
    }
    const std::size_t padded = round_up_to_direct_alignment(size);
    std::size_t space = padded + kDirectAlignment;
    const SharedBuffer buffer = pooled_buffer(space);
    void* start = buffer.data();
    const std::span bytes(
        static_cast<std::byte*>(std::align(kDirectAlignment, padded, start, space)), padded);
    auto next = std::ranges::copy(head, bytes.begin()).out;
    for (const BytesView piece : pieces) {
        next = std::ranges::copy(piece, next).out;
    }
    std::fill(next, bytes.end(), std::byte{});
    if (!TRY(writer->write_directly(end - kept, bytes))) {
        return file.write_pieces_at(end, pieces);
    }
    tail.assign(next - static_cast<std::ptrdiff_t>(size % kDirectAlignment), next);
    return {};
}

Result<std::unique_ptr<File>> open_direct(FileSystem& files, const std::string& path,
                                          DirectWrites writes) {
    auto* const direct_files = dynamic_cast<DirectFiles*>(&files);
    if (direct_files == nullptr) {
        return fail(Errc::unsupported, "cannot write " + path + " directly");
    }
    return direct_files->open_direct(path, writes);
}

Result<std::unique_ptr<File>> open_for_writes(FileSystem& files, const std::string& path,
                                              bool is_direct, DirectWrites writes) {
    return is_direct ? open_direct(files, path, writes) : files.open(path, OpenMode::read_write);
}

bool has_coherent_direct_writes(FileSystem& files, const std::string& path) {
    auto* const direct_files = dynamic_cast<DirectFiles*>(&files);
    return direct_files != nullptr && direct_files->is_coherent(path);
}

}  // namespace millrace::runtime
