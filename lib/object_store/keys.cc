#include "lib/object_store/keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::object_store {

Status check_key(std::string_view key) {
    const auto refuse = [key](std::string_view why) {
        return fail(Errc::invalid_argument,
                    fmt::format("'{}' is not a valid key: {}", unicode::excerpt(key), why));
    };
    if (key.size() > kKeyBytesMax) {
        return refuse(fmt::format("it has more than {} bytes", kKeyBytesMax));
    }
    const auto is_control = [](unsigned char byte) { return byte < ' ' || byte == 0x7f; };
    if (!unicode::is_utf8(key) || std::ranges::any_of(key, is_control)) {
        return refuse("it is not UTF-8, or has a control character");
    }
    const std::vector<std::string_view> parts = split_text(key, '/');
    for (const std::string_view part : parts) {
        if (part.empty() || part == "." || part == "..") {
            return refuse("a part between its slashes is empty, '.' or '..'");
        }
    }
    if (parts.front() == kUnfinishedDirectory) {
        return refuse("its first part is reserved");
    }
    return {};
}

Status check_prefix(std::string_view prefix) {
    if (prefix.empty()) {
        return {};
    }
    if (!prefix.ends_with('/')) {
        return fail(Errc::invalid_argument, "a prefix must end with a slash");
    }
    return check_key(prefix.substr(0, prefix.size() - 1));
}

Status check_keys(const std::vector<std::string>& keys) {
    if (keys.size() > kRemovedAtOnceMax) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} keys were given, but one call takes at most {}", keys.size(),
                                kRemovedAtOnceMax));
    }
    for (const std::string& key : keys) {
        TRY(check_key(key));
    }
    return {};
}

Status check_range(std::string_view key, Range range) {
    constexpr std::uint64_t kEndMax = std::numeric_limits<std::int64_t>::max();
    if (range.size == 0 || range.size > kEndMax || range.position > kEndMax - range.size) {
        return fail(Errc::invalid_argument, fmt::format("{} bytes at position {} are not a range",
                                                        range.size, range.position));
    }
    return check_key(key);
}

Status check_part(const Upload& upload, std::uint32_t number) {
    if (upload.id.empty()) {
        return fail(Errc::invalid_argument, "the upload has no id");
    }
    if (number < 1 || number > kPartNumberMax) {
        return fail(Errc::invalid_argument,
                    fmt::format("the part number {} is not from 1 to {}", number, kPartNumberMax));
    }
    return check_key(upload.key);
}

Status check_parts(const Upload& upload, const std::vector<Part>& parts) {
    if (parts.empty()) {
        return fail(Errc::invalid_argument, "an upload needs at least one part");
    }
    std::uint32_t previous = 0;
    for (const Part& part : parts) {
        TRY(check_part(upload, part.number));
        if (std::exchange(previous, part.number) >= part.number) {
            return fail(Errc::invalid_argument, "the parts are not in the order of their numbers");
        }
        if (part.size < kPartBytesMin && &part != &parts.back()) {
            return fail(
                Errc::invalid_argument,
                fmt::format("part {} has {} bytes, but only the last may have fewer than {}",
                            part.number, part.size, kPartBytesMin));
        }
    }
    return {};
}

std::uint64_t total_size(const std::vector<Part>& parts) {
    std::uint64_t size = 0;
    for (const Part& part : parts) {
        size += part.size;
    }
    return size;
}

Error missing_upload() {
    return {Errc::io_error, "the upload was aborted or has expired; upload the object again"};
}

Error short_object(Range range, std::uint64_t size) {
    return {Errc::malformed,
            fmt::format("the object is too short: it has only {} of the {} bytes from position {}; "
                        "it was cut or replaced, so restore it from a copy",
                        size, range.size, range.position)};
}

std::string failed_action(std::string_view action, std::string_view url, std::string_view key) {
    return fmt::format("cannot {} {}/{}", action, url, unicode::excerpt(key, kKeyBytesMax));
}

}  // namespace millrace::object_store
