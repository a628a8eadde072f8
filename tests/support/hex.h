// Bytes that a test writes as hexadecimal text.
#pragma once

#include <string>
#include <string_view>

#include "lib/base/bytes.h"
#include "lib/base/text.h"

namespace millrace {

// Blanks and line ends between the digits are skipped. Other characters and odd counts give an empty result.
inline Bytes from_hex(std::string_view text) {
    std::string digits(text);
    std::erase_if(digits, [](char c) { return c == ' ' || c == '\n'; });
    Bytes bytes;
    for (std::size_t i = 0; i < digits.size(); i += 2) {
        const auto value = parse_integer<unsigned char>(std::string_view(digits).substr(i, 2), 16);
        if (!value || i + 1 == digits.size()) {
            return {};
        }
        bytes.push_back(std::byte{*value});
    }
    return bytes;
}

}  // namespace millrace
