#include "lib/kafka/client/fetch_checksums.h"

#include <catch2/catch.hpp>

#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record.h"
#include "lib/kafka/request_frame.h"

namespace millrace::kafka::fetch_checksums_test {
namespace {

TEST_CASE("only the batches before a damaged or incomplete one count as checked") {
    constexpr std::int16_t kVersion = 11;
    RecordBatchBuilder builder({});
    builder.add({.timestamp = 1, .key = {}, .value = as_bytes("value"), .headers = {}});
    const Bytes batch = builder.build();
    Bytes records;
    for (int i = 0; i < 3; ++i) {
        records.insert(records.end(), batch.begin(), batch.end());
    }
    const std::size_t intact = GENERATE(0U, 1U, 2U, 3U);
    if (intact == 2) {
        records.pop_back();
    } else if (intact < 2) {
        records[(intact + 1) * batch.size() - 2] ^= std::byte{1};
    }
    FetchResponse response;
    response.topics.emplace_back().partitions.emplace_back().records.bytes = records;
    const Bytes frame = response_frame({ApiKey::fetch, kVersion, 1, "c"}, response).take();

    const auto checksums =
        verify_fetch_checksums(BytesView(frame).subspan(kFrameLengthSize), kVersion);
    const BytesView received = BytesView(frame).last(records.size());
    REQUIRE(checksums->checked_bytes(received) == intact * batch.size());
    REQUIRE(checksums->checked_bytes(received.first(10)) == (intact > 0 ? 10U : 0U));
    REQUIRE(checksums->checked_bytes(records) == 0);
}

}  // namespace
}  // namespace millrace::kafka::fetch_checksums_test
