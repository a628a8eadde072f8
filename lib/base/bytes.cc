#include "lib/base/bytes.h"

namespace millrace {

std::string to_hex(BytesView bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string text;
    text.reserve(bytes.size() * 2);
    for (const std::byte b : bytes) {
        text.push_back(kDigits[std::to_integer<std::size_t>(b >> 4)]);
        text.push_back(kDigits[std::to_integer<std::size_t>(b & std::byte{15})]);
    }
    return text;
}

}  // namespace millrace
