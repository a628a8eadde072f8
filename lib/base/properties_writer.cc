#include "lib/base/properties_writer.h"

namespace millrace {
namespace {

// As java.util.Properties reads it back: blanks end a key and are dropped before a value, '#' and '!' begin a comment.
std::string escaped_property(std::string_view text, bool is_key) {
    std::string out;
    for (const char c : text) {
        const bool blank_counts = c == ' ' && (is_key || out.empty());
        const bool ends_key = is_key && (c == '=' || c == ':' || c == '#' || c == '!');
        if (c == '\\' || blank_counts || ends_key) {
            out.push_back('\\');
        }
        const std::size_t control = std::string_view("\n\r\t\f").find(c);
        out +=
            control == std::string_view::npos ? std::string{c} : std::string{'\\', "nrtf"[control]};
    }
    return out;
}

}  // namespace

std::string properties_text(const std::map<std::string, std::string>& entries) {
    std::string text;
    for (const auto& [key, value] : entries) {
        text += escaped_property(key, true) + "=" + escaped_property(value, false) + "\n";
    }
    return text;
}

std::string jaas_quoted(std::string_view value) {
    std::string quoted = "\"";
    for (const char c : value) {
        const std::size_t special = std::string_view("\n\r\"\\").find(c);
        quoted += special == std::string_view::npos ? std::string{c}
                                                    : std::string{'\\', "nr\"\\"[special]};
    }
    return quoted + '"';
}

}  // namespace millrace
