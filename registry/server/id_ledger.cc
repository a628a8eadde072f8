#include "registry/server/id_ledger.h"

#include <algorithm>

#include "lib/base/text.h"
#include "lib/kafka/admin/topics.h"
#include "lib/kafka/record.h"
#include "registry/server/kafka_calls.h"

namespace millrace::registry {

void IdLedger::take(std::string_view key, std::string_view value) {
    std::int32_t& highest = x_ids[std::string(key)];
    highest = std::max(highest, parse_integer<std::int32_t>(value).value_or(0));
}

Status IdLedger::take_batches(BytesView bytes) {
    kafka::BatchReader batches(bytes);
    while (batches.next()) {
        auto records = TRY(kafka::RecordReader::open(batches.batch(), kFetchBytes));
        while (batches.batch().checksum_holds() && records.next()) {
            const kafka::Record& one = records.record();
            take(as_text(one.key.value_or(BytesView())), as_text(one.value.value_or(BytesView())));
        }
        x_position = std::max(x_position, batches.batch().next_offset().value());
    }
    return batches.status();
}

jobs::Job<> IdLedger::read() {
    using enum kafka::ErrorCode;
    const auto topic = CO_TRY(co_await find_topic(x_cluster, x_place.topic));
    const bool is_missing = !topic || topic->error == topic_authorization_failed;
    if (is_missing || std::exchange(x_topic_id, topic->id) != topic->id) {
        x_position = 0;
        x_ids.clear();
    }
    for (std::int64_t asked = -1; !is_missing && asked != x_position;) {
        asked = x_position;
        kafka::FetchRequest request{.max_wait_ms = 0, .max_bytes = kFetchBytes};
        request.topics.push_back(
            {.topic = x_place.topic,
             .partitions = {{.fetch_offset = asked, .partition_max_bytes = kFetchBytes}}});
        const auto response = CO_TRY(co_await ask(
            x_cluster, kafka::LeaderOf{x_place}, std::move(request),
            {.versions = {9, 12}, .error_of = kafka::partition_error<kafka::FetchResponse>}));
        const kafka::ErrorCode code = kafka::partition_error(response);
        if (code == offset_out_of_range) {
            auto call = admin::list_offset(x_place, {.timestamp = admin::kEarliestTimestamp});
            x_position = CO_TRY(admin::only(co_await ask(x_cluster, std::move(call)))).offset;
            x_ids.clear();
        } else if (code != topic_authorization_failed) {
            CO_TRY(check_code(code, "cannot read " + x_place.topic));
            CO_TRY(take_batches(response.topics[0].partitions[0].records.bytes));
        }
    }
    co_return {};
}

std::vector<Record> IdLedger::lacking(const HighestIds& ids) const {
    std::vector<Record> records;
    for (const auto& [context, id] : ids) {
        if (records.size() < kMarksAloneMax && id > value_or(x_ids, context, 0)) {
            records.push_back({context, std::to_string(id)});
        }
    }
    return records;
}

}  // namespace millrace::registry
