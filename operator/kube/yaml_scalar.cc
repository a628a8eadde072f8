#include "operator/kube/yaml_scalar.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <optional>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::kube_operator::kube {
namespace {

using Json = nlohmann::json;

// Whether the text is one of the lowercase words, as it is, capitalized or in capitals.
bool is_spelling_of(std::string_view text, std::initializer_list<std::string_view> words) {
    return std::ranges::any_of(words, [text](std::string_view word) {
        return text.size() == word.size() &&
               (text == word || text == upper_case(word) ||
                text == upper_case(word.substr(0, 1)).append(word.substr(1)));
    });
}

std::string_view without_sign(std::string_view text) {
    return text.substr(text.starts_with('-') || text.starts_with('+') ? 1 : 0);
}

// Reads 0x1F, 0o17, 017, 0b11 and 31, each with an optional sign.
std::optional<Json> read_integer(std::string_view text) {
    std::string_view digits = without_sign(text);
    int base = digits.starts_with('0') ? 8 : 10;
    for (const auto& [prefix, its_base] : {std::pair("0x", 16), {"0o", 8}, {"0b", 2}}) {
        if (lower_case(digits.substr(0, 2)) == prefix) {
            digits.remove_prefix(2);
            base = its_base;
            break;
        }
    }
    const auto size = parse_integer<std::uint64_t>(digits, base);
    const bool is_negative = text.starts_with('-');
    if (!size || *size > std::uint64_t{INT64_MAX} + (is_negative ? 1 : 0)) {
        return std::nullopt;
    }
    return static_cast<std::int64_t>(is_negative ? 0 - *size : *size);
}

std::optional<Json> read_real(const std::string& text) {
    if (text.find_first_not_of("0123456789.eE+-") != std::string::npos) {
        return std::nullopt;
    }
    char* end = nullptr;
    const double real = std::strtod(text.c_str(), &end);
    return *end == '\0' && std::isfinite(real) ? std::optional<Json>(real) : std::nullopt;
}

Result<Json> resolve_plain(const std::string& text) {
    if (text.empty() || is_spelling_of(text, {"~", "null"})) {
        return Json();
    }
    if (is_spelling_of(text, {"true", "yes", "y", "on"})) {
        return Json(true);
    }
    if (is_spelling_of(text, {"false", "no", "n", "off"})) {
        return Json(false);
    }
    if (text.find_first_of("0123456789+-.") != 0 || text.starts_with("._")) {
        return Json(text);
    }
    if (const std::string_view size = without_sign(text);
        (size.starts_with('.') && is_spelling_of(size.substr(1), {"inf"})) || text == ".nan" ||
        text == ".NaN" || text == ".NAN") {
        return fail(Errc::malformed,
                    fmt::format("Kubernetes has no number {}; put it in quotes", text));
    }
    std::string number = text;
    std::erase(number, '_');
    if (std::optional<Json> whole = read_integer(number)) {
        return std::move(*whole);
    }
    return read_real(number).value_or(Json(text));
}

}  // namespace

Result<Json> resolve_scalar(std::string_view tag, const std::string& text) {
    constexpr std::string_view kStandard = "tag:yaml.org,2002:";
    if (tag == "?") {
        return resolve_plain(text);
    }
    const std::string_view type = tag.starts_with(kStandard) ? tag.substr(kStandard.size()) : "";
    if (type == "binary") {
        std::string letters = text;
        std::erase(letters, '\n');
        if (std::optional<std::string> bytes = from_base64(letters)) {
            return Json(std::move(*bytes));
        }
    } else if (type == "int" || type == "float" || type == "bool" || type == "null") {
        Json value = TRY(resolve_plain(text));
        if (type == "int"     ? value.is_number_integer()
            : type == "float" ? value.is_number()
            : type == "bool"  ? value.is_boolean()
                              : value.is_null()) {
            return value;
        }
    } else {
        return Json(text);
    }
    return fail(Errc::malformed,
                fmt::format("'{}' is not a valid !!{}", unicode::excerpt(text), type));
}

Result<std::string> key_of_scalar(const Json& scalar) {
    if (scalar.is_null()) {
        return fail(Errc::malformed, "a key is empty or null; put it in quotes");
    }
    if (scalar.is_number_float()) {
        return fmt::format("{:g}", scalar.get<double>());
    }
    return scalar.is_string() ? scalar.get<std::string>() : scalar.dump();
}

void make_whole_numbers_integers(Json& value) {
    if (value.is_structured()) {
        for (Json& part : value) {
            make_whole_numbers_integers(part);
        }
    } else if (value.is_number_float()) {
        const double real = value.get<double>();
        if (std::trunc(real) == real && std::abs(real) < 0x1p63) {
            value = static_cast<std::int64_t>(real);
        }
    }
}

}  // namespace millrace::kube_operator::kube
