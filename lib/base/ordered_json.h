// JSON with its keys in the given order, which is printed as Java's Jackson prints it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lib/base/result.h"

namespace millrace {

// A value takes about 130 bytes, so callers bound the size of a stranger's text.
struct OrderedJson {
    enum class Kind : std::uint8_t { null, boolean, integer, real, string, array, object };

    Kind kind = Kind::null;
    // The object that holds this value had its key more than once. As in Jackson, the last value
    // stands in the place of the first.
    bool is_duplicate = false;
    // The key of this value in the object that holds it.
    std::string key;
    // The content of a string. For other scalars, what Jackson prints: null, true, 1.5 for 1.50,
    // 1.0E10 for 1e10 (but see Fractions), and all digits of an integer of any size.
    std::string text;
    // The elements of an array, or the members of an object in the given order.
    std::vector<OrderedJson> children;
    // For an object, the positions in `children`, sorted by the bytes of the keys.
    std::vector<std::uint32_t> by_key;

    bool is_string() const { return kind == Kind::string; }
    bool is_array() const { return kind == Kind::array; }
    bool is_object() const { return kind == Kind::object; }
    bool is_number() const { return kind == Kind::integer || kind == Kind::real; }

    // The nearest double of a number.
    double number() const;
    // The member with this key, by binary search. Null if there is none, or this is no object.
    const OrderedJson* find(std::string_view name) const;
    // Fills `by_key` from `children`, and merges members that have the same key.
    void index_keys();
};

// How a number with a fraction or an exponent is kept: rounded as Java's Double, or with all its
// digits as Java's BigDecimal, which prints 1.50 as it is and 1e10 as 1E+10.
enum class Fractions : std::uint8_t { rounded, exact, as_given };

// It has the limits and the errors of read_json, and is defined beside it.
Result<OrderedJson> read_ordered_json(std::string_view text,
                                      Fractions fractions = Fractions::rounded);

enum class KeyOrder : std::uint8_t { given, sorted };

// Appends the value without spaces.
void append_json(std::string& out, const OrderedJson& value, KeyOrder order = KeyOrder::given);
// Appends the text in quotes. Only quotes, backslashes and characters below U+0020 are escaped.
void append_json_string(std::string& out, std::string_view text);

}  // namespace millrace
