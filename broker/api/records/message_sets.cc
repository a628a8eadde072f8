#include "broker/api/records/message_sets.h"

#include <algorithm>
#include <limits>

#include "broker/api/call/handlers.h"
#include "broker/api/records/empty_stretches.h"
#include "lib/base/log.h"
#include "lib/kafka/message_set.h"

namespace millrace::broker::api {
namespace {

using kafka::FetchRequest;
using kafka::FetchResponse;

constexpr std::int16_t kTimesFrom = 2;  // versions with magic 1
// Earlier versions cut a message that is above the limit of its partition, and their clients ask for more.
constexpr std::int16_t kWholeMessagesFrom = 3;
// Behind the batch that reaches them nothing is converted.
constexpr std::size_t kAnswerBytesMax = 8 << 20;

Result<Bytes> convert(const FilePiece& piece, const kafka::OldFormat& format) {
    const Bytes batches = TRY(read_piece(piece, std::numeric_limits<std::size_t>::max()));
    return kafka::message_set_of_batches(batches, format);
}

void refuse_partition(FetchResponse::Topic::Partition& answer, ErrorCode error) {
    answer.error_code = wire_code(error);
    answer.high_watermark = -1;
    answer.records = {};
}

// These clients do not know KAFKA_STORAGE_ERROR.
ErrorCode error_of(const Error& error) {
    return error.code == Errc::unsupported ? ErrorCode::unsupported_compression_type
                                           : ErrorCode::not_leader_or_follower;
}

}  // namespace

std::vector<Bytes> to_message_sets(const FetchRequest& request, std::int16_t version,
                                   FetchResponse& response, std::vector<FilePiece>& pieces) {
    std::vector<Bytes> converted;
    std::size_t left = kAnswerBytesMax;
    for (std::size_t i = 0; i < response.topics.size(); ++i) {
        FetchResponse::Topic& topic = response.topics[i];
        for (std::size_t j = 0; j < topic.partitions.size(); ++j) {
            FetchResponse::Topic::Partition& answer = topic.partitions[j];
            if (answer.records.external_size == 0) {
                continue;
            }
            if (left == 0) {
                answer.records = {};  // the client asks again
                continue;
            }
            const auto& asked = request.topics[i].partitions[j];
            const auto limit = static_cast<std::size_t>(std::max(asked.partition_max_bytes, 0));
            auto set = convert(pieces[answer.records.external_id],
                               {.magic = static_cast<std::int8_t>(version < kTimesFrom ? 0 : 1),
                                .first_offset = asked.fetch_offset,
                                .inflated_bytes_max = log::kInflatedBytesMax,
                                .bytes_max = std::clamp<std::size_t>(limit, 1, left)});
            if (!set) {
                log_warning("fetch", "{}-{} cannot be converted for a client of Fetch {}: {}",
                            topic.topic, answer.partition_index, version, set.error().message);
                refuse_partition(answer, error_of(set.error()));
                continue;
            }
            if (version < kWholeMessagesFrom && set->size() > limit) {
                set->resize(limit);
                set->shrink_to_fit();
            }
            left -= std::min(left, set->size());
            converted.push_back(std::move(*set));
            answer.records = {};
            answer.records.bytes = converted.back();
        }
    }
    pieces.clear();
    return converted;
}

}  // namespace millrace::broker::api
