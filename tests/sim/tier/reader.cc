#include "tests/sim/tier/reader.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/record.h"
#include "tests/sim/accidents/accidents.h"
#include "tests/sim/checks/abort_filter.h"

namespace millrace::sim::tier {

namespace {

using Fetched = kafka::FetchResponseTopicPartition;
using Listed = kafka::ListOffsetsResponse::Topic::Partition;

std::unexpected<Error> wrong_at(std::int64_t offset, std::string_view what) {
    return fail(Errc::conflict, fmt::format("at offset {}: {}", offset, what));
}

// Whether the transaction of the first batch is committed; nothing while it is open.
std::optional<bool> fate_of(std::span<const Batch* const> batches) {
    const kafka::ProducerId producer = link::view_of(batches.front()->bytes).producer_id();
    for (const Batch* batch : batches) {
        const kafka::BatchView view = link::view_of(batch->bytes);
        if (view.is_control() && view.producer_id() == producer) {
            return kafka::read_end_transaction(view).value().commit;
        }
    }
    return std::nullopt;
}

// A snapshot of the producers does not say which markers are above the high watermark. As in Kafka,
// every marker that a start has found therefore ends its transaction.
std::optional<bool> fate_at_start(const Replica& replica, const Batch& batch) {
    const Line line = line_of(replica.loaded_tip);
    const auto batches = batches_from(line, batch.base);
    return !batches.empty() && batches.front() == &batch ? fate_of(batches) : std::nullopt;
}

Status check_fetched(const Line& line, const Replica& replica, const Fetched& fetched,
                     std::int64_t offset, bool is_committed) {
    auto expected = batches_from(line, offset);
    AbortFilter filter(fetched);
    for (kafka::BatchReader reader(fetched.records.bytes); reader.next();
         expected = expected.subspan(1)) {
        const kafka::BatchView& batch = reader.batch();
        const std::int64_t base = batch.base_offset().value();
        if (expected.empty() || !std::ranges::equal(expected.front()->bytes, batch.bytes())) {
            return wrong_at(base,
                            fmt::format("a fetch from {} has a gap or a wrong batch", offset));
        }
        const bool is_hidden = filter.hides(batch);
        if (!is_committed || batch.is_control()) {
            continue;
        }
        std::optional<bool> fate = batch.is_transactional() ? fate_of(expected) : true;
        if (!fate) {
            fate = fate_at_start(replica, *expected.front());
        }
        if (fate != !is_hidden) {
            return wrong_at(base, !fate       ? "an open transaction is served"
                                  : is_hidden ? "a committed record is hidden"
                                              : "an aborted record is read");
        }
    }
    return {};
}

struct Search {
    std::int64_t timestamp = 0;
    std::int64_t committed_end = 0;  // when it was asked
};

// The records below deletable_end may have been gone.
Status check_found(const Line& line, const Listed& found, const Search& search,
                   std::int64_t deletable_end) {
    if (found.offset >= 0) {
        const auto batches = batches_from(line, found.offset);
        if (batches.empty() || batches.front()->timestamp != found.timestamp ||
            found.timestamp < search.timestamp ||
            found.offset > std::max(batches.front()->base, deletable_end)) {
            return wrong_at(found.offset, fmt::format("a search for {} names the time {}",
                                                      search.timestamp, found.timestamp));
        }
    } else if (search.timestamp == kMaxTimestamp) {
        return {};  // that record is not committed yet
    }
    for (const Batch* batch : batches_from(line, deletable_end)) {
        const bool is_better = search.timestamp == kMaxTimestamp
                                   ? batch->timestamp > found.timestamp
                                   : batch->timestamp >= search.timestamp &&
                                         (found.offset < 0 || batch->end <= found.offset);
        if (is_better && batch->end <= search.committed_end) {
            return wrong_at(batch->base, fmt::format("a search for {} passes it and finds {}",
                                                     search.timestamp, found.offset));
        }
    }
    return {};
}

std::unexpected<Error> refusal(const Source& source, kafka::ErrorCode error) {
    return fail(Errc::busy,
                fmt::format("{} answers {}", source.to_string(), kafka::name_of(error)));
}

// Such a broker refuses the lost records until it has repaired them.
bool has_lost_files(World& world, const Source& source) {
    const std::string machine = fmt::format("site-{}", source.broker);
    const Accidents* accidents = world.options_of(machine).accidents;
    return accidents != nullptr && accidents->has_harmed(machine);
}

}  // namespace

std::string Source::to_string() const {
    return fmt::format("{} on broker {}", history->place.to_string(), broker);
}

void Reader::judge(const Source& source, Instant asked_at,
                   const std::function<Status(const Line&)>& check) {
    std::optional<Error> first;
    for (const Line& line : source.replica().lines_since(asked_at)) {
        const Status fits = check(line);
        if (fits || source.history->is_deleted) {
            return;
        }
        first = first.value_or(fits.error());
    }
    x_world.violation(fmt::format("{} {}", source.to_string(), first ? first->message : ""));
}

void Reader::fetch(const Source& source, std::int64_t offset, bool is_committed,
                   link::LogImage* image, const Then& then) {
    const std::int32_t bytes = x_world.random().chance(0.2) ? 150 : 1 << 20;
    kafka::FetchRequest request{.max_wait_ms = 500,
                                .min_bytes = 1,
                                .isolation_level = static_cast<std::int8_t>(is_committed)};
    request.topics.push_back({.topic = source.history->place.topic,
                              .partitions = {{.partition = source.history->place.partition,
                                              .fetch_offset = offset,
                                              .partition_max_bytes = bytes}}});
    const auto take = [=, this, asked_at = x_world.now()](
                          const Result<kafka::FetchResponse>& response) -> Result<std::int64_t> {
        const kafka::ErrorCode error =
            response ? kafka::partition_error(*response) : kafka::ErrorCode::network_exception;
        x_world.note(
            "reader", "fetch",
            fmt::format("{} at {}: {}", source.to_string(), offset, kafka::name_of(error)));
        if (error == kafka::ErrorCode::corrupt_message && !has_lost_files(x_world, source)) {
            x_world.violation(fmt::format("{} is corrupt at {}", source.to_string(), offset));
        }
        if (error != kafka::ErrorCode::none) {
            return refusal(source, error);
        }
        const Fetched& fetched = response->topics[0].partitions[0];
        judge(source, asked_at, [&](const Line& line) {
            return check_fetched(line, source.replica(), fetched, offset, is_committed);
        });
        std::int64_t next = offset;
        for (kafka::BatchReader reader(fetched.records.bytes); reader.next();) {
            next = reader.batch().next_offset().value();
        }
        x_remote_reads += next > offset && offset < source.replica().local_start ? 1 : 0;
        return image != nullptr ? image->add(fetched, offset) : next;
    };
    x_caller.call(kafka::BrokerId(source.broker), request, 12,
                  [take, then](const auto& response) { then(take(response)); });
}

void Reader::search(const Source& source, std::int64_t timestamp, const Then& then) {
    kafka::ListOffsetsRequest request{.replica_id = -1, .timeout_ms = 3'000};
    request.topics.push_back({.name = source.history->place.topic,
                              .partitions = {{.partition_index = source.history->place.partition,
                                              .timestamp = timestamp}}});
    const Search asked{timestamp, source.replica().high_watermark};
    const auto take =
        [=, this, asked_at = x_world.now()](
            const Result<kafka::ListOffsetsResponse>& response) -> Result<std::int64_t> {
        const kafka::ErrorCode error =
            response ? kafka::partition_error(*response) : kafka::ErrorCode::network_exception;
        if (error != kafka::ErrorCode::none) {
            return refusal(source, error);
        }
        const Listed& found = response->topics[0].partitions[0];
        x_world.note("reader", "search",
                     fmt::format("{} for {}: {}", source.to_string(), timestamp, found.offset));
        if (timestamp >= 0 || timestamp == kMaxTimestamp) {
            judge(source, asked_at, [&](const Line& line) {
                return check_found(line, found, asked, source.history->deletable_end);
            });
        } else if (timestamp == kEarliest && found.offset > source.history->deletable_end) {
            x_world.violation(
                fmt::format("{} is said to begin at {}", source.to_string(), found.offset));
        }
        return found.offset;
    };
    x_caller.call(kafka::BrokerId(source.broker), request, 11,
                  [take, then](const auto& response) { then(take(response)); });
}

std::int64_t Reader::draw_time(const Source& source) {
    Random& random = x_world.random();
    const Line line = line_of(source.replica().tip);
    return line.empty() ? 0 : line[random.below(line.size())]->timestamp + random.between(-1, 1);
}

Result<std::int64_t> Reader::list_offset(const Source& source, std::int64_t timestamp) {
    return x_caller.await<std::int64_t>([&](const Then& then) { search(source, timestamp, then); });
}

Result<link::LogImage> Reader::read_all(const Source& source, bool is_committed) {
    const Replica& replica = source.replica();
    link::LogImage image{source.history->place, replica.start, replica.high_watermark,
                         replica.high_watermark};
    for (std::int64_t next = image.start; next < image.end;) {
        const std::int64_t reached = TRY(x_caller.await<std::int64_t>(
            [&](const Then& then) { fetch(source, next, is_committed, &image, then); }));
        if (reached <= std::exchange(next, reached)) {
            return fail(Errc::busy,
                        fmt::format("{} serves nothing at {}", source.to_string(), next));
        }
    }
    return image;
}

void Reader::roam() {
    x_roams = true;
    step_later();
}

void Reader::step_later() {
    x_caller.runtime().loop.run_after(std::chrono::milliseconds(x_world.random().between(20, 400)),
                                      [this] { step(); });
}

void Reader::step() {
    if (!x_roams) {
        return;
    }
    Random& random = x_world.random();
    const auto& partitions = x_history.partitions();
    const Source source{partitions[random.below(partitions.size())],
                        static_cast<std::int32_t>(random.between(1, 3))};
    const Replica& replica = source.replica();
    if (replica.leads && random.chance(0.5)) {
        const std::int64_t place = random.chance(0.5) ? kEarliest : kMaxTimestamp;
        search(source, random.chance(0.7) ? draw_time(source) : place,
               [this](const auto&) { step_later(); });
        return;
    }
    const std::int64_t offset =
        random.chance(0.3)
            ? replica.local_start - random.between(1, 6)
            : random.between(replica.start, std::max(replica.start, replica.high_watermark - 1));
    read_on(source, std::max(offset, replica.start), random.chance(0.7));
}

void Reader::read_on(const Source& source, std::int64_t offset, bool is_committed) {
    fetch(source, offset, is_committed, nullptr, [=, this](const Result<std::int64_t>& next) {
        if (next && *next > offset && x_world.random().chance(0.6)) {
            read_on(source, *next, is_committed);
        } else {
            step_later();
        }
    });
}

}  // namespace millrace::sim::tier
