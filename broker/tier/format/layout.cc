#include "broker/tier/format/layout.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <utility>

namespace millrace::broker::bucket {
namespace {

constexpr auto kKindDirectories =
    std::to_array<std::string_view>({"manifests/", "pages/", "segments/", "uploads/"});

// Reads a number and the dash behind it. The caller compares the whole name afterwards.
template <class Number>
Number take_number(std::string_view& text, int base = 10) {
    Number number = 0;
    (void)std::from_chars(text.data(), text.data() + text.size(), number, base);
    const std::size_t dash = text.find('-');
    text = dash == std::string_view::npos ? std::string_view() : text.substr(dash + 1);
    return number;
}

bool has_base_offset(ObjectKind kind) {
    return kind == ObjectKind::segment || kind == ObjectKind::upload;
}

}  // namespace

std::string Stamp::to_string() const {
    return fmt::format("{:010}-{:012}-{:016x}", epoch, number, nonce);
}

std::optional<Stamp> Stamp::parse(std::string_view text) {
    std::string_view rest = text;
    const Stamp stamp{take_number<std::int32_t>(rest), take_number<std::int64_t>(rest),
                      take_number<std::uint64_t>(rest, 16)};
    constexpr std::int64_t kNumberMax = INT64_MAX / 2;  // a writer counts on from it
    const bool is_sound = stamp.number <= kNumberMax && stamp.to_string() == text;
    return is_sound ? std::optional(stamp) : std::nullopt;
}

const Origin* origin_of(const Origins& origins, const Stamp& stamp) {
    const auto found = std::ranges::upper_bound(origins, stamp.epoch, {}, &Origin::below_epoch);
    return found == origins.end() ? nullptr : &*found;
}

// Kafka accepts any text as a cluster id.
std::string cluster_directory(std::string_view cluster_id) {
    std::string prefix;
    for (const char letter : cluster_id) {
        const auto byte = static_cast<unsigned char>(letter);
        const bool is_plain =
            byte < 0x80 && (std::isalnum(byte) != 0 || byte == '-' || byte == '_');
        prefix += is_plain ? std::string(1, letter) : fmt::format("!{:02x}", byte);
    }
    return prefix;
}

std::string cluster_prefix(std::string_view cluster_id) {
    return cluster_directory(cluster_id) + "/0/";
}

std::string topics_prefix(std::string_view cluster_id) {
    return cluster_prefix(cluster_id) + "topics/";
}

std::string topic_prefix(std::string_view cluster_id, const kafka::Uuid& topic_id) {
    return topics_prefix(cluster_id) + topic_id.to_string() + "/";
}

std::string partition_prefix(std::string_view cluster_id, const kafka::Uuid& topic_id,
                             std::int32_t partition) {
    return fmt::format("{}{}/", topic_prefix(cluster_id, topic_id), partition);
}

std::string kind_prefix(const std::string& partition_prefix, ObjectKind kind) {
    return partition_prefix + std::string(kKindDirectories.at(std::to_underlying(kind)));
}

std::string key_of(const std::string& partition_prefix, const ObjectName& name) {
    return fmt::format("{}{}{}", kind_prefix(partition_prefix, name.kind),
                       has_base_offset(name.kind) ? fmt::format("{:020}-", name.base_offset) : "",
                       name.stamp.to_string());
}

std::optional<ObjectName> parse_key(const std::string& partition_prefix, std::string_view key) {
    for (const ObjectKind kind :
         {ObjectKind::segment, ObjectKind::manifest, ObjectKind::page, ObjectKind::upload}) {
        const std::string prefix = kind_prefix(partition_prefix, kind);
        if (!key.starts_with(prefix)) {
            continue;
        }
        std::string_view rest = key.substr(prefix.size());
        const std::int64_t base = has_base_offset(kind) ? take_number<std::int64_t>(rest) : 0;
        const auto stamp = Stamp::parse(rest);
        if (stamp && key_of(partition_prefix, {kind, *stamp, base}) == key) {
            return ObjectName{kind, *stamp, base};
        }
    }
    return std::nullopt;
}

}  // namespace millrace::broker::bucket
