#include "broker/backup/format/names.h"

#include <fmt/format.h>

#include <charconv>

#include "lib/base/time.h"

namespace millrace::broker::archive {
namespace {

constexpr std::int64_t kCutsPerPrefix = 100;
constexpr std::int64_t kCutNumberMax = 999'999'999'999;

std::string_view take_word(std::string_view& text, char separator = '-') {
    const std::size_t end = std::min(text.find(separator), text.size());
    const std::string_view word = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    return word;
}

// The caller compares the whole name afterwards.
template <class Number>
Number take_digits(std::string_view& text, int base = 10) {
    const std::string_view word = take_word(text);
    Number number = 0;
    (void)std::from_chars(word.data(), word.data() + word.size(), number, base);
    return number;
}

}  // namespace

std::string CutName::to_string() const {
    return fmt::format("{:012}-{:013}-{}-{}-{:016x}", number, time_ms,
                       is_whole ? "whole" : "partial", is_full ? "full" : "delta", nonce);
}

std::optional<CutName> CutName::parse(std::string_view text) {
    std::string_view rest = text;
    const CutName name{take_digits<std::int64_t>(rest), take_digits<std::int64_t>(rest),
                       take_word(rest) == "whole", take_word(rest) == "full",
                       take_digits<std::uint64_t>(rest, 16)};
    const bool is_sound = name.number <= kCutNumberMax && name.to_string() == text;
    return is_sound ? std::optional(name) : std::nullopt;
}

std::string CutName::describe() const {
    return fmt::format("cut {} of {}", number, exact_time(time_ms));
}

std::string ObjectId::to_string() const {
    return fmt::format("{:012}-{:016x}", birth, static_cast<std::uint64_t>(nonce));
}

std::optional<ObjectId> ObjectId::parse(std::string_view text) {
    std::string_view rest = text;
    const ObjectId id{take_digits<std::int64_t>(rest),
                      static_cast<std::int64_t>(take_digits<std::uint64_t>(rest, 16))};
    return id.to_string() == text ? std::optional(id) : std::nullopt;
}

std::string Pin::to_string() const {
    return fmt::format("{}.{}.{}", cut.to_string(), is_for_tiered ? "tiered" : "all", owner);
}

std::optional<Pin> Pin::parse(std::string_view text) {
    std::string_view rest = text;
    const auto cut = CutName::parse(take_word(rest, '.'));
    const Pin pin{cut.value_or(CutName()), take_word(rest, '.') == "tiered", std::string(rest)};
    return cut && pin.to_string() == text ? std::optional(pin) : std::nullopt;
}

std::string RestoreNote::key() const {
    return fmt::format("{}{:010}-{:019}", kNotesPrefix, epoch_floor, first_producer_id);
}

std::optional<RestoreNote> RestoreNote::parse(std::string_view text) {
    std::string_view rest = last_part(text);
    const RestoreNote note{take_digits<std::int32_t>(rest), take_digits<std::int64_t>(rest)};
    return note.key() == text ? std::optional(note) : std::nullopt;
}

std::string exact_time(std::int64_t time_ms) {
    std::string text = to_iso8601({time_ms});
    return text.insert(text.size() - 1,
                       fmt::format(".{:03}", std::max<std::int64_t>(time_ms, 0) % 1000));
}

std::string counted(std::size_t count, std::string_view noun) {
    return fmt::format("{} {}{}", count, noun, count == 1 ? "" : "s");
}

std::string_view last_part(std::string_view key) {
    return key.substr(key.rfind('/') + 1);
}

Keys::Keys(std::string_view cluster_id)
    : x_marker(std::string(kMarkersPrefix) + bucket::cluster_directory(cluster_id)),
      x_prefix(bucket::cluster_prefix(cluster_id) + "backup/") {}

std::string Keys::cuts_near(std::int64_t number) const {
    return fmt::format("{}{:010}/", cuts(), number / kCutsPerPrefix);
}

}  // namespace millrace::broker::archive
