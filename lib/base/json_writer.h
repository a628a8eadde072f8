// Writes JSON text piece by piece, with the escapes of append_json_string.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace millrace {

std::string json_string(std::string_view text);

// Writes members in the order of the calls, without spaces.
class ObjectText {
 public:
    ObjectText& text(std::string_view key, std::string_view value);
    // For a stranger's bytes: text that is not UTF-8 gets visible escapes, and no text gives null.
    ObjectText& shown(std::string_view key, std::optional<std::string_view> value);
    ObjectText& shown_list(std::string_view key, std::span<const std::string> values);
    ObjectText& numbers(std::string_view key, std::span<const std::int32_t> values);
    ObjectText& number(std::string_view key, std::int64_t value);
    // An empty value leaves the member out.
    ObjectText& json(std::string_view key, std::string_view value);
    ObjectText& json_list(std::string_view key, std::span<const std::string> values);
    // Adds the members of an object that this class has written.
    ObjectText& members_of(std::string_view object);
    bool empty() const { return x_text.empty(); }
    std::string close();

 private:
    void begin(std::string_view key);

    std::string x_text;
};

class ArrayText {
 public:
    void add(std::string_view json);
    bool empty() const { return x_text.empty(); }
    std::size_t bytes() const { return x_text.size(); }
    std::string close();

 private:
    std::string x_text;
};

}  // namespace millrace
