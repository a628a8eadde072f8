#include "lib/base/percent.h"

#include "lib/base/text.h"

namespace millrace {

std::string percent_escape(std::string_view text, std::string_view keep) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    std::string escaped;
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
            keep.contains(c)) {
            escaped += c;
        } else {
            escaped += {'%', kDigits[byte / 16], kDigits[byte % 16]};
        }
    }
    return escaped;
}

std::string percent_unescape(std::string_view text, char plus) {
    std::string plain;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const bool may_be_escape = text[i] == '%' && i + 2 < text.size();
        const auto byte =
            may_be_escape ? parse_integer<unsigned char>(text.substr(i + 1, 2), 16) : std::nullopt;
        if (byte) {
            plain += static_cast<char>(*byte);
            i += 2;
        } else {
            plain += text[i] == '+' ? plus : text[i];
        }
    }
    return plain;
}

}  // namespace millrace
