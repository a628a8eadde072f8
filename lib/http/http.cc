#include "lib/http/http.h"

#include <algorithm>
#include <boost/beast/http/status.hpp>
#include <charconv>

#include "lib/base/percent.h"

namespace millrace::runtime {
namespace {

bool is_alphanumeric(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

bool is_token_character(char c) {
    return is_alphanumeric(c) || std::string_view("!#$%&'*+-.^_`|~").contains(c);
}

bool is_control(char c) {
    const auto byte = static_cast<unsigned char>(c);
    return (byte < 0x20 && c != '\t') || byte == 0x7f;
}

}  // namespace

std::string percent_encode(std::string_view text, std::string_view keep) {
    return percent_escape(text, std::string("-._~").append(keep));
}

std::optional<std::string> percent_decode(std::string_view text, bool plus_is_space) {
    std::string decoded;
    for (std::size_t i = 0; i < text.size(); ++i) {
        if (text[i] == '+' && plus_is_space) {
            decoded.push_back(' ');
            continue;
        }
        if (text[i] == '\0') {
            return std::nullopt;
        }
        if (text[i] != '%') {
            decoded.push_back(text[i]);
            continue;
        }
        unsigned value = 0;
        const char* const digits = text.data() + i + 1;
        if (i + 2 >= text.size() ||
            std::from_chars(digits, digits + 2, value, 16).ptr != digits + 2 || value == 0) {
            return std::nullopt;
        }
        decoded.push_back(static_cast<char>(value));
        i += 2;
    }
    return decoded;
}

std::string request_target(const HttpRequest& request) {
    std::string target = percent_encode(request.path, "/:@!$&'()*,;=");
    char separator = '?';
    for (const auto& [name, value] : request.query) {
        target.push_back(separator);
        target += percent_encode(name);
        target.push_back('=');
        target += percent_encode(value);
        separator = '&';
    }
    return target;
}

bool is_header_value(std::string_view text) {
    return std::ranges::none_of(text, is_control);
}

bool is_http_token(std::string_view text) {
    return !text.empty() && std::ranges::all_of(text, is_token_character);
}

std::string_view reason_of(int status) {
    namespace beast = boost::beast::http;
    // Beast has the names that these two had before RFC 9110.
    if (status == 413 || status == 422) {
        return status == 413 ? "Content Too Large" : "Unprocessable Content";
    }
    const beast::status known = beast::int_to_status(static_cast<unsigned>(status));
    return known == beast::status::unknown ? "Status"
                                           : std::string_view(beast::obsolete_reason(known));
}

}  // namespace millrace::runtime
