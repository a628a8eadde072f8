#include "cli/frame/shell_words.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <filesystem>

#include "cli/frame/profiles.h"

namespace millrace::cli {

std::string quoted_for_shell(std::string_view word) {
    std::string text = "'";
    for (const char c : word) {
        text += c == '\'' ? std::string("'\\''") : std::string(1, c);
    }
    return text + "'";
}

std::string shown_path(const std::string& path) {
    const std::string here = std::filesystem::current_path().string() + "/";
    // A relative path must not be empty or look like an option.
    const bool is_below = path.starts_with(here) && path != here && path[here.size()] != '-';
    const std::string shown = is_below ? path.substr(here.size()) : path;
    const auto is_plain = [](unsigned char c) {
        return std::isalnum(c) != 0 || std::string_view("/._-+,:@").contains(static_cast<char>(c));
    };
    return std::ranges::all_of(shown, is_plain) ? shown : quoted_for_shell(shown);
}

std::string typed_selector(const Options& options) {
    std::string selector;
    for (const std::string name : {"profile", "bootstrap-server", "command-config"}) {
        const std::string value = options.text_or(name, "");
        const bool is_typed =
            name == "bootstrap-server" ? options.cluster_origin().empty() : !is_profile_file(value);
        selector +=
            is_typed && !value.empty() ? fmt::format(" --{} {}", name, shown_path(value)) : "";
    }
    return selector;
}

}  // namespace millrace::cli
