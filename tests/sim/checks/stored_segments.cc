#include "tests/sim/checks/stored_segments.h"

#include <charconv>

#include "tests/sim/kafka_workload.h"
#include "tests/sim/sim_inode.h"

namespace millrace::sim {

namespace {

template <class Number>
std::optional<Number> leading_number(std::string_view text) {
    Number number = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
    return parsed.ec == std::errc{} ? std::optional(number) : std::nullopt;
}

std::optional<std::int32_t> partition_of_directory(std::string_view directory) {
    const std::string marker = "/" + std::string(kTopic) + "-";
    const std::size_t at = directory.find(marker);
    return at == std::string_view::npos
               ? std::nullopt
               : leading_number<std::int32_t>(directory.substr(at + marker.size()));
}

struct Collector {
    std::optional<std::int32_t> wanted;
    std::vector<StoredSegment> segments = {};

    void visit(const std::string& directory, const std::string& name,
               const SimDisk::InodePtr& inode) {
        if (!inode->is_directory && !name.contains(".log")) {
            return;
        }
        const std::string path = directory + "/" + name;
        const auto partition = partition_of_directory(path);
        if (is_marked_for_deletion(path) || (wanted && partition && partition != wanted)) {
            return;
        }
        for (const auto& [child_name, child] : inode->entries) {
            visit(path, child_name, child);
        }
        const auto base_offset = leading_number<std::int64_t>(name);
        if (!inode->is_directory && partition && base_offset) {
            segments.push_back({directory, name, *partition, *base_offset, inode});
        }
    }
};

}  // namespace

std::vector<kafka::BatchView> StoredSegment::batches() const {
    std::vector<kafka::BatchView> found;
    BytesView rest = file->bytes;
    while (rest.size() >= kafka::kBatchHeaderSize) {
        kafka::BatchReader reader(rest);
        if (reader.next() && reader.batch().checksum_holds()) {
            found.push_back(reader.batch());
            rest = rest.subspan(reader.batch().size());
        } else {
            rest = rest.subspan(1);
        }
    }
    return found;
}

bool is_marked_for_deletion(std::string_view path) {
    return path.ends_with(".deleted") || path.ends_with(".cleaned") || path.ends_with("-delete") ||
           path.contains("-delete/");
}

std::vector<StoredSegment> stored_segments(const SimDisk& disk, const std::string& path,
                                           std::optional<std::int32_t> partition) {
    Collector collector{partition};
    if (const SimDisk::InodePtr inode = disk.find(path)) {
        const std::size_t slash = path.rfind('/');
        collector.visit(path.substr(0, slash), path.substr(slash + 1), inode);
    }
    return std::move(collector.segments);
}

}  // namespace millrace::sim
