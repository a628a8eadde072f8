#include "lib/kafka/uuid.h"

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/bytes.h"

namespace millrace::kafka {

namespace {

constexpr std::size_t kTextSize = 22;

}  // namespace

std::string Uuid::to_string() const {
    return to_base64_url(as_text(BytesView(bytes)));
}

Result<Uuid> Uuid::parse(std::string_view text) {
    // Java's decoder also takes the padding that its encoder leaves out.
    if (text.size() == kTextSize + 2 && text.ends_with("==")) {
        text.remove_suffix(2);
    }
    if (text.size() != kTextSize) {
        return fail(Errc::malformed, "an id has 22 base64 digits: " + std::string(text));
    }
    const std::optional<std::string> decoded = from_base64_url(text);
    Uuid id;
    if (!decoded || decoded->size() != id.bytes.size()) {
        return fail(Errc::malformed, "not a base64 digit in the id " + std::string(text));
    }
    std::ranges::copy(as_bytes(*decoded), id.bytes.begin());
    return id;
}

Uuid Uuid::make(Random& random) {
    Uuid id;
    do {
        for (std::size_t half = 0; half < 2; ++half) {
            std::uint64_t value = random.next();
            for (std::size_t i = 0; i < 8; ++i, value >>= 8) {
                id.bytes[half * 8 + i] = static_cast<std::byte>(value & 0xff);
            }
        }
        id.bytes[6] = (id.bytes[6] & std::byte{0x0f}) | std::byte{0x40};  // version 4
        id.bytes[8] = (id.bytes[8] & std::byte{0x3f}) | std::byte{0x80};  // variant of RFC 4122
    } while (id.to_string().starts_with('-'));
    return id;
}

}  // namespace millrace::kafka
