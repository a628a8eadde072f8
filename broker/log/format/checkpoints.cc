#include "broker/log/format/checkpoints.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/journal/journal_directory.h"
#include "broker/log/format/careful_read.h"
#include "broker/log/format/file_names.h"
#include "lib/base/log.h"
#include "lib/base/properties.h"
#include "lib/base/text.h"
#include "lib/runtime/file_rights.h"

namespace millrace::broker::log {

Result<std::vector<std::vector<std::string>>> checkpoint_lines(std::string_view text,
                                                               std::size_t words) {
    std::vector<std::vector<std::string>> lines;
    for (const std::string_view row : split_text(text, '\n')) {
        std::vector<std::string> line = words_of(row, " \t\r");
        if (!line.empty()) {
            lines.push_back(std::move(line));
        }
    }
    if (lines.empty()) {
        return lines;
    }
    if (lines.size() < 2 || lines[0] != std::vector<std::string>{"0"} || lines[1].size() != 1 ||
        parse_integer<std::int64_t>(lines[1][0]) != static_cast<std::int64_t>(lines.size() - 2)) {
        return fail(Errc::malformed, "a checkpoint without a right version and count");
    }
    lines.erase(lines.begin(), lines.begin() + 2);
    if (std::ranges::any_of(lines, [words](const auto& line) { return line.size() != words; })) {
        return fail(Errc::malformed, "a checkpoint line with a wrong number of words");
    }
    return lines;
}

void OffsetCheckpointText::add(const TopicPartition& partition, std::int64_t offset) {
    x_count += 1;
    x_lines.append(partition.topic).append(1, ' ');
    x_lines.append(std::to_string(partition.partition.value())).append(1, ' ');
    x_lines.append(std::to_string(offset)).append(1, '\n');
}

std::string OffsetCheckpointText::finish() const {
    return fmt::format("0\n{}\n", x_count) + x_lines;
}

std::string encode_offset_checkpoint(const OffsetCheckpoint& offsets) {
    OffsetCheckpointText text;
    for (const auto& [partition, offset] : offsets) {
        text.add(partition, offset);
    }
    return text.finish();
}

Result<OffsetCheckpoint> decode_offset_checkpoint(std::string_view text) {
    OffsetCheckpoint offsets;
    for (const std::vector<std::string>& line : TRY(checkpoint_lines(text, 3))) {
        const auto partition = parse_integer<std::int32_t>(line[1]);
        const auto offset = parse_integer<std::int64_t>(line[2]);
        if (!partition || !offset || *partition < 0) {
            return fail(Errc::malformed, "a checkpoint line that is not: topic partition offset");
        }
        offsets[{line[0], kafka::PartitionId(*partition)}] = *offset;
    }
    return offsets;
}

Result<std::optional<OffsetCheckpoint>> read_offset_checkpoint(runtime::FileSystem& files,
                                                               const std::string& path) {
    auto bytes = files.read_file(path, kCheckpointBytesMax);
    // A bad block is damage too.
    if (!bytes && is_failed_read(bytes.error()) &&
        files.open(path, runtime::OpenMode::read_write)) {
        bytes = read_replaceable_file(files, path, kCheckpointBytesMax);
        if (bytes && bytes->empty() && path.ends_with(kLogStartFile)) {
            log_warning("log",
                        "{} is ignored, so each log starts at its first segment; repeat any recent "
                        "DeleteRecords",
                        path);
        }
    }
    if (bytes ? bytes->empty() : bytes.error().code == Errc::not_found) {
        return std::nullopt;
    }
    if (!bytes && bytes.error().code != Errc::too_large) {
        return fail(bytes.error());  // the file may be intact, and must not be replaced
    }
    auto offsets = bytes ? decode_offset_checkpoint(as_text(*bytes))
                         : Result<OffsetCheckpoint>(fail(bytes.error()));
    if (!offsets) {
        log_warning("log", "{}: {}; it is ignored", path, offsets.error().to_string());
        return std::nullopt;
    }
    return std::move(*offsets);
}

Result<std::unique_ptr<runtime::File>> open_for_broker(runtime::FileSystem& files,
                                                       const std::string& directory,
                                                       const std::string& path,
                                                       runtime::OpenMode mode) {
    auto file = TRY(files.open(path, mode));
    const std::string meta = runtime::join_path(directory, kMetaPropertiesFile);
    TRY(runtime::copy_rights(TRY(files.is_present(meta)) ? meta : directory, *file));
    return file;
}

Status replace_for_broker(runtime::FileSystem& files, const std::string& directory,
                          const std::string& path, std::string_view text) {
    const std::string beside = path + ".tmp";
    const auto file = TRY(open_for_broker(files, directory, beside, runtime::OpenMode::truncate));
    TRY(file->write_at(0, as_bytes(text)));
    TRY(file->sync_data());
    TRY(files.rename(beside, path));
    return files.sync_directory(runtime::parent_of(path));
}

Result<StoredSuspects> read_suspects(runtime::FileSystem& files, const std::string& directory) {
    const std::string path = runtime::join_path(directory, kSuspectFile);
    const auto bytes = files.read_file(path, kCheckpointBytesMax);
    if (!bytes && bytes.error().code == Errc::not_found) {
        return StoredSuspects{};
    }
    auto listed = [&]() -> Result<OffsetCheckpoint> {
        if (TRY(bytes).empty()) {  // it is never written without its version and count
            return fail(Errc::malformed, "the file is empty");
        }
        return decode_offset_checkpoint(as_text(*bytes));
    }();
    if (listed) {
        return StoredSuspects{.partitions = std::move(*listed)};
    }
    log_warning(
        "log",
        "{}: {}; all logs of the directory are suspect, and are compared with their replicas", path,
        listed.error().to_string());
    StoredSuspects all{.partitions = {}, .is_intact = false};
    for (const runtime::DirectoryEntry& entry : TRY(files.list(directory))) {
        const auto future = parse_future_folder(entry.name);
        const auto partition = future ? future : parse_partition_folder(entry.name);
        if (partition && (entry.is_directory || entry.is_broken_link)) {
            all.partitions.emplace(*partition, 0);
        }
    }
    return all;
}

Status add_suspects(runtime::FileSystem& files, const std::string& directory,
                    const std::vector<TopicPartition>& partitions) {
    if (partitions.empty()) {
        return {};
    }
    const std::string path = runtime::join_path(directory, kSuspectFile);
    auto suspects = TRY(read_suspects(files, directory)).partitions;
    for (const TopicPartition& partition : partitions) {
        suspects.insert_or_assign(partition, 0);
    }
    return replace_for_broker(files, directory, path, encode_offset_checkpoint(suspects));
}

std::string encode_partition_metadata(const kafka::Uuid& topic_id) {
    return fmt::format("version: 0\ntopic_id: {}", topic_id.to_string());
}

Result<kafka::Uuid> decode_partition_metadata(std::string_view text) {
    const std::vector<std::string> words = words_of(text, " \t\r\n");
    if (words.size() != 4 || words[0] != "version:" || words[1] != "0" || words[2] != "topic_id:") {
        return fail(Errc::malformed, "partition.metadata does not follow its format");
    }
    return kafka::Uuid::parse(words[3]);
}

std::string encode_meta_properties(const MetaProperties& meta) {
    std::string text = "#\n";
    if (meta.broker_id) {
        text += fmt::format("broker.id={}\n", *meta.broker_id);
    }
    if (meta.directory_id) {
        text += fmt::format("directory.id={}\n", *meta.directory_id);
    }
    text += "version=0\n";
    if (meta.cluster_id) {
        text += fmt::format("cluster.id={}\n", *meta.cluster_id);
    }
    return text;
}

Result<MetaProperties> decode_meta_properties(std::string_view text) {
    MetaProperties meta;
    for (const Property& property : TRY(parse_properties(journal::without_mark(text)))) {
        if (property.key == "broker.id") {
            meta.broker_id = parse_integer<std::int32_t>(property.value);
            if (!meta.broker_id || *meta.broker_id < 0) {
                return fail(Errc::malformed, "meta.properties: broker.id is no id");
            }
        } else if (property.key == "cluster.id") {
            meta.cluster_id = property.value;
        } else if (property.key == "directory.id") {
            meta.directory_id = property.value;
        } else if (property.key == "version" && property.value != "0") {
            return fail(Errc::unsupported,
                        fmt::format("meta.properties of version {}; a broker that uses ZooKeeper "
                                    "needs version 0",
                                    property.value));
        }
    }
    return meta;
}

std::string clean_shutdown_text() {
    return R"({"version":0,"brokerEpoch":-1})";
}

}  // namespace millrace::broker::log
