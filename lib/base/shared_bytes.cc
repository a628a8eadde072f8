#include "lib/base/shared_bytes.h"

#include <cstring>
#include <functional>
#include <utility>

#include "lib/base/check.h"

namespace millrace {
namespace {

// A part is copied if it is smaller than this and fills less than half of its buffer.
constexpr std::size_t kSharedPartMin = std::size_t{8} * 1024;
// A part is copied if its buffer is more than this many times as large.
constexpr std::size_t kPinnedFactorMax = 64;

}  // namespace

SharedBuffer::SharedBuffer(std::size_t capacity) : x_capacity(capacity) {
    auto bytes = std::make_shared_for_overwrite<std::byte[]>(capacity);
    std::byte* const start = bytes.get();
    x_bytes = {std::move(bytes), start};
}

SharedBytes SharedBuffer::share(std::size_t offset, std::size_t size) const {
    CHECK(offset <= capacity() && size <= capacity() - offset);
    return {{x_bytes, data() + offset}, size, x_capacity};
}

SharedBytes::SharedBytes(std::shared_ptr<const std::byte> bytes, std::size_t size,
                         std::size_t pinned)
    : x_bytes(size > 0 ? std::move(bytes) : nullptr), x_size(size), x_pinned(pinned) {}

SharedBytes::SharedBytes(Bytes bytes) : x_size(bytes.size()), x_pinned(bytes.capacity()) {
    if (!bytes.empty()) {
        const auto owner = std::make_shared<const Bytes>(std::move(bytes));
        x_bytes = {owner, owner->data()};
    }
}

SharedBytes SharedBytes::copy_of(BytesView bytes) {
    if (bytes.empty()) {
        return {};
    }
    const SharedBuffer buffer(bytes.size());
    std::memcpy(buffer.data(), bytes.data(), bytes.size());
    return buffer.share(0, bytes.size());
}

bool SharedBytes::contains(BytesView part) const {
    const std::less_equal<const std::byte*> not_after;
    return not_after(data(), part.data()) && not_after(part.data() + part.size(), data() + size());
}

SharedBytes SharedBytes::slice(BytesView part) const {
    CHECK(part.empty() || contains(part));
    return {{x_bytes, part.data()}, part.size(), x_pinned};
}

SharedBytes SharedBytes::slice(std::size_t offset, std::size_t size) const {
    CHECK(offset <= this->size() && size <= this->size() - offset);
    return slice(view().subspan(offset, size));
}

SharedBytes SharedBytes::keep(BytesView part) const {
    const std::size_t factor = part.size() < kSharedPartMin ? 2 : kPinnedFactorMax;
    return contains(part) && part.size() * factor >= x_pinned ? slice(part) : copy_of(part);
}

SharedBytes SharedBytes::compact() const {
    return size() * 2 >= pinned_bytes() ? *this : copy_of(view());
}

}  // namespace millrace
