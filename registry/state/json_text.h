// Reads and writes the JSON objects of records, requests and answers.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lib/base/ordered_json.h"

namespace millrace::registry {

// A schema inside an object is one string, and so counts as one value.
inline constexpr std::size_t kObjectValuesMax = 20'000;

// Errors: malformed, too_large.
Result<OrderedJson> read_object(std::string_view text);

// These return nothing for a member that is missing or has another type.
const std::string* text_in(const OrderedJson& object, std::string_view key);
std::optional<std::int32_t> number_in(const OrderedJson& object, std::string_view key);
bool is_true_in(const OrderedJson& object, std::string_view key);
// The member as JSON. It is empty if the member is missing or null.
std::string json_in(const OrderedJson& object, std::string_view key,
                    KeyOrder order = KeyOrder::given);

std::string json_string(std::string_view text);

// Writes members in the order of the calls, without spaces.
class ObjectText {
 public:
    ObjectText& text(std::string_view key, std::string_view value);
    ObjectText& number(std::string_view key, std::int64_t value);
    // An empty value leaves the member out.
    ObjectText& json(std::string_view key, std::string_view value);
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

}  // namespace millrace::registry
