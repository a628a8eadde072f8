#include "lib/base/text.h"

#include <algorithm>

namespace millrace {
namespace {

// Replaces each letter of the alphabet that starts at `from` with that of the alphabet at `to`.
std::string change_alphabet(std::string_view text, char from, char to) {
    std::string changed(text);
    for (char& c : changed) {
        if (c >= from && c <= from + ('z' - 'a')) {
            c = static_cast<char>(c - from + to);
        }
    }
    return changed;
}

}  // namespace

std::string_view trim_text(std::string_view text, std::string_view characters) {
    const std::size_t first = text.find_first_not_of(characters);
    if (first == std::string_view::npos) {
        return {};
    }
    return text.substr(first, text.find_last_not_of(characters) - first + 1);
}

std::vector<std::string_view> split_text(std::string_view text, char separator,
                                         std::size_t parts_max) {
    std::vector<std::string_view> parts;
    while (parts.size() + 1 < parts_max) {
        const std::size_t end = text.find(separator);
        if (end == std::string_view::npos) {
            break;
        }
        parts.push_back(text.substr(0, end));
        text.remove_prefix(end + 1);
    }
    parts.push_back(text);
    return parts;
}

std::vector<std::string> words_of(std::string_view text, std::string_view separators) {
    std::vector<std::string> words;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find_first_of(separators), text.size());
        if (end > 0) {
            words.emplace_back(text.substr(0, end));
        }
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return words;
}

std::string lower_case(std::string_view text) {
    return change_alphabet(text, 'A', 'a');
}

std::string upper_case(std::string_view text) {
    return change_alphabet(text, 'a', 'A');
}

}  // namespace millrace
