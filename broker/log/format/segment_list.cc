#include "broker/log/format/segment_list.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"
#include "lib/wire/crc32c.h"

namespace millrace::broker::log {

std::string encode_segment_list(const SegmentList& list) {
    std::string lines = fmt::format("{} {:d}\n", list.cleaned_to, list.is_tiered);
    for (const auto& [base_offset, size] : list.sizes) {
        fmt::format_to(std::back_inserter(lines), "{} {}\n", base_offset, size);
    }
    return fmt::format("0 {}\n{}", wire::crc32c(as_bytes(lines)), lines);
}

Result<SegmentList> decode_segment_list(std::string_view text) {
    const std::vector<std::string> words = words_of(text, " \n");
    const auto number = [&](std::size_t at, std::int64_t most) {
        const auto value =
            at < words.size() ? parse_integer<std::int64_t>(words[at]) : std::nullopt;
        return std::clamp<std::int64_t>(value.value_or(0), 0, most);
    };
    SegmentList list{.cleaned_to = number(2, INT64_MAX), .is_tiered = number(3, 1) == 1};
    for (std::size_t at = 4; at < words.size(); at += 2) {
        list.sizes[number(at, INT64_MAX)] = static_cast<std::uint64_t>(number(at + 1, UINT32_MAX));
    }
    if (encode_segment_list(list) != text) {
        return fail(Errc::malformed, "the list of segments is incomplete or damaged");
    }
    return list;
}

}  // namespace millrace::broker::log
