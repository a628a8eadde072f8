#include "lib/java/re2_pattern.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <charconv>
#include <string>

namespace millrace::kafka {
namespace {

// RE2 limits the memory of the compiled program, but it expands counted repetitions and Unicode
// ranges before it applies that limit. These are therefore counted first.
constexpr std::size_t kExpressionBytesMax = 32'767;
constexpr std::size_t kRepetitionsMax = 4'000;
constexpr std::size_t kUnicodeItemsMax = 64;
constexpr int kInstructionsMax = 20'000;
constexpr std::int64_t kPatternMemoryMax = 1 << 20;

std::unexpected<Error> too_complex(std::size_t limit, std::string_view of) {
    return fail(Errc::invalid_argument,
                fmt::format("it has more than {} {}; use a simpler expression", limit, of));
}

// The length of the first item of a text: an escape, a quotation, a POSIX class, or one byte.
std::size_t item_length(std::string_view rest, bool is_in_class) {
    if (rest.starts_with("\\Q")) {
        return std::min(rest.find("\\E", 2), rest.size() - 2) + 2;
    }
    if (rest.starts_with("\\x{")) {
        return 3;
    }
    if (is_in_class && rest.starts_with("[:")) {
        const std::size_t end = rest.substr(0, 12).find(":]", 2);
        return end == std::string_view::npos ? 1 : end + 2;
    }
    if (!is_in_class && rest.starts_with('[')) {
        const std::size_t opening = rest.starts_with("[^") ? 2 : 1;
        return opening + (rest.substr(opening).starts_with(']') ? 1 : 0);
    }
    return rest.starts_with('\\') ? std::min<std::size_t>(2, rest.size()) : 1;
}

// The larger number of a text that begins with {n}, {n,} or {n,m}.
std::size_t repetition_count(std::string_view rest) {
    std::uint16_t count = 0;
    const char* const end = std::from_chars(rest.begin() + 1, rest.end(), count).ptr;
    if (end != rest.end() && *end == ',') {
        (void)std::from_chars(end + 1, rest.end(), count);
    }
    return std::min<std::size_t>(count, 1000);  // RE2 refuses more
}

// Checks the limits, and covers the differences between RE2/J and RE2.
Result<std::string> translate_re2j(std::string_view rest) {
    std::string translated;
    std::size_t repetitions = 0;
    std::size_t unicode_items = 0;
    bool is_in_class = false;
    while (!rest.empty()) {
        const std::string_view item = rest.substr(0, item_length(rest, is_in_class));
        if (item == "\\C") {
            return fail(Errc::invalid_argument, "invalid escape sequence");
        }
        const bool begins_letter = static_cast<unsigned char>(item.front()) >= 0xc0;
        unicode_items += begins_letter || item == "\\p" || item == "\\P" || item == "\\x{" ? 1 : 0;
        repetitions += !is_in_class && item == "{" ? repetition_count(rest) : 0;
        const bool is_named_group = !is_in_class && rest.starts_with("(?<");
        is_in_class = is_in_class ? item != "]" : item.starts_with('[');
        translated += is_named_group ? "(?P" : item;
        rest.remove_prefix(is_named_group ? 2 : item.size());
    }
    if (repetitions > kRepetitionsMax) {
        return too_complex(kRepetitionsMax, "counted repetitions in all");
    }
    if (unicode_items > kUnicodeItemsMax) {
        return too_complex(kUnicodeItemsMax, "characters and classes beyond ASCII");
    }
    return translated;
}

}  // namespace

Result<Re2Pattern> Re2Pattern::compile(std::string_view expression) {
    if (expression.size() > kExpressionBytesMax) {
        return too_complex(kExpressionBytesMax, "bytes");
    }
    RE2::Options options(RE2::Quiet);
    options.set_max_mem(kPatternMemoryMax);
    options.set_never_capture(true);
    auto code = std::make_shared<const RE2>(TRY(translate_re2j(expression)), options);
    if (code->error_code() == RE2::ErrorPatternTooLarge || code->ProgramSize() > kInstructionsMax) {
        return too_complex(kInstructionsMax, "instructions");
    }
    if (code->ok()) {
        return Re2Pattern(std::move(code));
    }
    // RE2's message is "what: where", and the second part can be the whole expression.
    const std::string what = code->error().substr(0, code->error().find(": "));
    const bool is_unclosed = what == "missing ]" || what == "missing )";
    return fail(Errc::invalid_argument,
                is_unclosed ? fmt::format("missing closing {}", what.back()) : what);
}

bool Re2Pattern::is_simple(std::string_view expression) {
    constexpr std::size_t kSimpleBytesMax = 256;
    const auto may_expand = [](unsigned char byte) { return byte == '{' || byte >= 0x80; };
    return expression.size() <= kSimpleBytesMax && std::ranges::none_of(expression, may_expand) &&
           !expression.contains("\\p") && !expression.contains("\\P");
}

bool Re2Pattern::matches(std::string_view text) const {
    return RE2::FullMatch(re2::StringPiece(text.data(), text.size()),
                          *static_cast<const RE2*>(x_code.get()));
}

bool Re2Pattern::is_too_slow_for(std::size_t bytes) const {
    constexpr std::size_t kOrdinaryInstructions = 200;
    constexpr std::size_t kMatchStepsMax = 20'000'000;  // each byte may visit each instruction
    const auto size =
        static_cast<std::size_t>(static_cast<const RE2*>(x_code.get())->ProgramSize());
    return size > kOrdinaryInstructions && bytes > kMatchStepsMax / size;
}

}  // namespace millrace::kafka
