#include "broker/backup/take/piece_writer.h"

#include "broker/backup/format/pack.h"

namespace millrace::broker::backup {
namespace {

constexpr std::size_t kPutsInFlight = 3;

}  // namespace

archive::ObjectId PieceWriter::new_id() const {
    return {x_birth, static_cast<std::int64_t>(x_context.loop().random().next())};
}

Job<> PieceWriter::wait_for_puts(std::size_t left) {
    while (x_puts.size() > left) {
        auto [answer, size] = std::move(x_puts.front());
        x_puts.pop_front();
        CO_TRY(co_await answer);
        x_context.figures.uploaded_bytes += size;
        ++x_context.figures.uploaded_objects;
    }
    co_return {};
}

Job<> PieceWriter::put(std::string key, SharedBytes bytes) {
    CO_TRY(co_await wait_for_puts(kPutsInFlight - 1));
    x_puts.emplace_back(x_backup.store().put(key, bytes), bytes.size());
    co_return {};
}

Job<> PieceWriter::close(OpenObject& object) {
    const bool is_shared = &object == &x_pack;
    OpenObject closed = std::exchange(object, {});
    if (closed.bytes.empty()) {
        co_return {};
    }
    if (is_shared) {
        archive::end_pack(closed.bytes, closed.id, closed.index);
    }
    co_return co_await put(
        x_backup.keys().records(closed.index.ranges.front().topic_id, closed.id, is_shared),
        SharedBytes(std::move(closed.bytes)));
}

Job<archive::Piece> PieceWriter::add(kafka::Uuid topic_id, std::int64_t base_offset, Chunk chunk,
                                     Place place) {
    const BytesView batches = chunk.batches.view();
    archive::Piece piece{.base_offset = base_offset,
                         .end_offset = chunk.end_offset,
                         .last_epoch = chunk.last_epoch,
                         .last_crc = chunk.last_crc,
                         .birth = x_birth,
                         .is_shared = place == Place::with_any,
                         .size = static_cast<std::uint32_t>(batches.size()),
                         .checksum = chunk.checksum,
                         .written_ms = x_context.now_ms()};
    if (place == Place::alone) {
        const archive::ObjectId id = new_id();
        piece.nonce = id.nonce;
        CO_TRY(co_await put(x_backup.keys().records(topic_id, id, false), chunk.batches));
        co_return piece;
    }
    OpenObject& object = piece.is_shared ? x_pack : x_of_topic;
    if (!object.bytes.empty() &&
        (object.bytes.size() + batches.size() > archive::kPieceBytes ||
         (!piece.is_shared && object.index.ranges.front().topic_id != topic_id))) {
        CO_TRY(co_await close(object));
    }
    if (object.bytes.empty()) {
        object.id = new_id();
    }
    piece.nonce = object.id.nonce;
    piece.position = static_cast<std::uint32_t>(object.bytes.size());
    object.index.ranges.push_back({topic_id, piece.position, piece.size});
    object.bytes.insert(object.bytes.end(), batches.begin(), batches.end());
    co_return piece;
}

Job<> PieceWriter::finish() {
    CO_TRY(co_await close(x_pack));
    CO_TRY(co_await close(x_of_topic));
    co_return co_await wait_for_puts(0);
}

}  // namespace millrace::broker::backup
