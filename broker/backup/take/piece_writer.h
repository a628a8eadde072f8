// Puts the pieces of one request into objects, and has a few of those on their way at a time.
#pragma once

#include <deque>

#include "broker/backup/context/log_chunk.h"

namespace millrace::broker::backup {

class PieceWriter {
 public:
    enum class Place : std::uint8_t { with_any, with_its_topic, alone };

    PieceWriter(BackupContext& context, archive::Backup backup, std::int64_t birth)
        : x_context(context), x_backup(std::move(backup)), x_birth(birth) {}

    // The piece must not be used unless finish succeeds.
    Job<archive::Piece> add(kafka::Uuid topic_id, std::int64_t base_offset, Chunk chunk,
                            Place place);
    Job<> finish();

 private:
    struct OpenObject {
        archive::ObjectId id = {};
        Bytes bytes = {};
        kafka::PackIndex index = {};
    };

    archive::ObjectId new_id() const;
    Job<> close(OpenObject& object);
    Job<> put(std::string key, SharedBytes bytes);
    Job<> wait_for_puts(std::size_t left);

    BackupContext& x_context;
    archive::Backup x_backup;
    std::int64_t x_birth;
    OpenObject x_pack;
    OpenObject x_of_topic;
    std::deque<std::pair<Future<>, std::size_t>> x_puts;  // with their sizes
};

}  // namespace millrace::broker::backup
