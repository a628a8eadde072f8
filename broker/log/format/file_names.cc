#include "broker/log/format/file_names.h"

#include <fmt/format.h>

#include "lib/base/bytes.h"
#include "lib/base/text.h"

namespace millrace::broker::log {

namespace {

constexpr std::string_view kReplacedSuffix = ".log.replaced-";
constexpr std::size_t kOffsetDigits = 20;
constexpr std::size_t kNameBytesMax = 255;
constexpr std::string_view kDeleteFolderSuffix = "-delete";
constexpr std::string_view kStrayFolderSuffix = "-stray";
constexpr std::string_view kFutureFolderSuffix = "-future";

template <class Integer>
std::optional<Integer> parse_number(std::string_view text) {
    const auto value = parse_integer<Integer>(text);
    return value && *value >= 0 ? value : std::nullopt;
}

std::string unique_folder_name(const TopicPartition& partition, const kafka::Uuid& unique,
                               std::string_view suffix) {
    const std::string tail =
        fmt::format("-{}.{}{}", partition.partition.value(), to_hex(unique.bytes), suffix);
    return partition.topic.substr(0, kNameBytesMax - tail.size()) + tail;
}

}  // namespace

std::string segment_file_name(std::int64_t base_offset, std::string_view suffix) {
    return fmt::format("{:020}{}", base_offset, suffix);
}

std::optional<SegmentFileName> parse_segment_file_name(std::string_view name) {
    if (name.size() <= kOffsetDigits || name[kOffsetDigits] != '.') {
        return std::nullopt;
    }
    const auto base = parse_number<std::int64_t>(name.substr(0, kOffsetDigits));
    if (!base) {
        return std::nullopt;
    }
    SegmentFileName found;
    found.base_offset = *base;
    std::string_view rest = name.substr(kOffsetDigits);
    for (const std::string_view state : {kDeletedSuffix, kCleanedSuffix, kSwapSuffix}) {
        if (rest.ends_with(state)) {
            found.state = state;
            rest.remove_suffix(state.size());
            break;
        }
    }
    for (const std::string_view suffix :
         {kLogSuffix, kOffsetIndexSuffix, kTimeIndexSuffix, kTxnIndexSuffix, kSnapshotSuffix}) {
        if (rest == suffix) {
            found.suffix = suffix;
            return found;
        }
    }
    return std::nullopt;
}

std::string replaced_file_name(std::int64_t base_offset, std::int64_t now_millis) {
    return fmt::format("{}{}", segment_file_name(base_offset, kReplacedSuffix), now_millis);
}

bool is_replaced_file(std::string_view name) {
    return name.size() > kOffsetDigits && name.substr(kOffsetDigits).starts_with(kReplacedSuffix);
}

std::optional<TopicPartition> parse_partition_folder(std::string_view name) {
    const std::size_t dash = name.rfind('-');
    if (dash == std::string_view::npos || dash == 0) {
        return std::nullopt;
    }
    const auto partition = parse_number<std::int32_t>(name.substr(dash + 1));
    if (!partition) {
        return std::nullopt;
    }
    TopicPartition named{std::string(name.substr(0, dash)), kafka::PartitionId(*partition)};
    // "t-06" is no folder of ours: that of t-6 is found by its own name.
    return named.to_string() == name ? std::optional(std::move(named)) : std::nullopt;
}

std::string deleted_folder_name(const TopicPartition& partition, const kafka::Uuid& unique) {
    return unique_folder_name(partition, unique, kDeleteFolderSuffix);
}

std::string stray_folder_name(const TopicPartition& partition, const kafka::Uuid& unique) {
    return unique_folder_name(partition, unique, kStrayFolderSuffix);
}

bool is_stray_folder(std::string_view name) {
    return name.ends_with(kStrayFolderSuffix) && name.contains('.');
}

bool is_deleted_folder(std::string_view name) {
    return name.ends_with(kDeleteFolderSuffix) && name.find('.') != std::string_view::npos;
}

std::string future_folder_name(const TopicPartition& partition, const kafka::Uuid& unique) {
    return fmt::format("{}.{}{}", partition.to_string(), to_hex(unique.bytes), kFutureFolderSuffix);
}

bool has_future_folder_name(const TopicPartition& partition) {
    return future_folder_name(partition, {}).size() <= kNameBytesMax;
}

std::optional<TopicPartition> parse_future_folder(std::string_view name) {
    return name.ends_with(kFutureFolderSuffix)
               ? parse_partition_folder(name.substr(0, name.rfind('.')))
               : std::nullopt;
}

}  // namespace millrace::broker::log
