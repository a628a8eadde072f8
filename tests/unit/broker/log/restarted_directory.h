// A log directory that a test stops, damages and starts again.
#pragma once

#include <catch2/catch.hpp>

#include "broker/log/format/file_names.h"
#include "tests/unit/broker/log/fixture.h"

namespace millrace::broker::log::testing::restarted {

inline const std::string kFolder = "/logs/t-0/";
inline const TopicPartition kPartition{"t", kafka::PartitionId(0)};

inline std::string file_of(std::int64_t base_offset, std::string_view suffix = kLogSuffix) {
    return kFolder + segment_file_name(base_offset, suffix);
}

// A log directory whose segments hold ten batches of one record each.
struct Disk : World {
    const std::size_t batch_bytes = make_batch().size();
    LogDirectoryOptions options;
    std::unique_ptr<LogDirectory> directory;

    Disk() {
        options.path = "/logs";
        options.config_of = [this](const std::string&) {
            LogConfig config;
            config.segment_bytes = static_cast<std::int32_t>(10 * batch_bytes);
            config.index_interval_bytes = 100;
            return config;
        };
        start();
    }
    void start() {
        auto opened = LogDirectory::open(runtime, options);
        REQUIRE(opened);
        directory = std::move(*opened);
        directory->invariants();
    }
    PartitionLog& log() {
        PartitionLog* found = directory->find(kPartition);
        return found != nullptr ? *found : **directory->create(kPartition, std::nullopt);
    }
    // The leader epoch rises every seven records.
    void fill(int batches) {
        for (int i = 0; i < batches; ++i) {
            const std::int64_t end = log().log_end_offset();
            REQUIRE(append(log(), make_batch({.timestamp = 1000 + end}),
                           static_cast<std::int32_t>(end / 7))
                        .ok());
        }
        sync();
    }
    void sync() {
        log().set_high_watermark(log().log_end_offset());
        log().durability().sync_soon();
        settle();
    }
    void stop(bool is_clean) {
        settle();
        REQUIRE((!is_clean || directory->close()));
        directory.reset();
        files.crash();
    }
    void remove(const std::string& folder, std::string_view ending) {
        const auto entries = files.list(folder);
        for (const auto& entry : *entries) {
            if (entry.name.ends_with(ending)) {
                REQUIRE(files.remove(folder + "/" + entry.name));
            }
        }
    }
    void change(const std::string& path, const std::function<void(Bytes&)>& edit) {
        Bytes bytes = files.contents(path);
        edit(bytes);
        files.put(path, bytes);
    }
    void zero_batch(std::int64_t offset) {
        change(file_of(offset / 10 * 10), [&](Bytes& bytes) {
            const auto at = static_cast<std::size_t>(offset % 10) * batch_bytes;
            std::ranges::fill(std::span(bytes).subspan(at, batch_bytes), std::byte{0});
        });
    }
    void refuse_writes_of(std::string_view name) {
        files.set_fault([name](std::string_view operation, const std::string& path) {
            return operation == "write" && path.contains(name)
                       ? std::optional(Error{Errc::disk_full, "full"})
                       : std::nullopt;
        });
    }
    bool can_read(std::int64_t offset) {
        const auto read = Reader(log()).read({offset, log().log_end_offset(), 1, true});
        return read && read->base_offset == offset;
    }
    std::uint64_t stray_bytes() {
        std::uint64_t bytes = 0;
        const auto folders = files.list("/logs");
        for (const auto& folder : *folders) {
            if (!is_stray_folder(folder.name)) {
                continue;
            }
            const auto entries = files.list("/logs/" + folder.name);
            for (const auto& entry : *entries) {
                bytes += entry.name.ends_with(kLogSuffix) ? entry.size : 0;
            }
        }
        return bytes;
    }
};

}  // namespace millrace::broker::log::testing::restarted
