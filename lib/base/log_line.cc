#include "lib/base/log_line.h"

#include <fmt/format.h>

#include "lib/base/unicode.h"

namespace millrace {
namespace {

void append_log_string(std::string& out, std::string_view text) {
    out.push_back('"');
    while (!text.empty()) {
        const unicode::Character next = unicode::first_character(text);
        if (next.code == '"' || next.code == '\\') {
            out.push_back('\\');
        }
        if (unicode::is_invisible(next.code)) {
            out += fmt::format("\\u{:04x}", static_cast<std::uint32_t>(next.code));
        } else {
            unicode::append_utf8(out, next.code);
        }
        text.remove_prefix(next.length);
    }
    out.push_back('"');
}

}  // namespace

std::string json_log_fields(std::string_view component, std::string_view message) {
    std::string line = "\"component\":";
    append_log_string(line, component);
    line += ",\"message\":";
    append_log_string(line, message);
    return line;
}

std::string text_log_fields(std::string_view component, std::string_view message) {
    std::string line = unicode::visible(component) + ": ";
    for (std::size_t tab = message.find('\t'); tab != std::string_view::npos;
         tab = message.find('\t')) {
        line += unicode::visible(message.substr(0, tab)) + '\t';
        message.remove_prefix(tab + 1);
    }
    return line + unicode::visible(message);
}

}  // namespace millrace
