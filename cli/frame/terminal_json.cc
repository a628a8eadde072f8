#include "cli/frame/terminal_json.h"

#include <fmt/format.h>

#include "lib/base/unicode.h"

namespace millrace::cli {

std::string json_for_terminal(std::string_view json) {
    std::string out;
    while (!json.empty()) {
        const unicode::Character next = unicode::first_character(json);
        if (next.is_valid && !unicode::is_invisible(next.code)) {
            out += json.substr(0, next.length);
        } else {  // a tab or a line end can only stand between tokens
            out += next.code < ' ' ? " " : fmt::format("\\u{:04X}", std::uint32_t{next.code});
        }
        json.remove_prefix(next.length);
    }
    return out;
}

}  // namespace millrace::cli
