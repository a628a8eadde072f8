// Answers to Fetch before version 4, which carries messages of magic 0 (versions 0 and 1) and 1 (versions 2 and 3).
#pragma once

#include <cstdint>
#include <vector>

#include "broker/api/call/exchange.h"
#include "broker/api/call/services.h"

namespace millrace::broker::api {

// Puts message sets in the place of the stretches of files that the answer names, and empties pieces. What it returns holds
// the bytes and outlives the sending. A partition whose records cannot be converted gets an error instead:
// unsupported_compression_type for zstd. The partitions of the answer stand in the order of the request. Touches nothing else,
// and takes long where records are compressed: it is work for a thread.
std::vector<Bytes> to_message_sets(const kafka::FetchRequest& request, std::int16_t version,
                                   kafka::FetchResponse& response, std::vector<FilePiece>& pieces);

}  // namespace millrace::broker::api
