#include "lib/kafka/client/partition_fetcher.h"

#include <fmt/format.h>

#include "lib/base/collections.h"
#include "lib/kafka/message_set.h"
#include "lib/kafka/record_batch.h"

namespace millrace::kafka {
namespace {

// Versions 13 and up name topics by id.
constexpr VersionRange kFetchVersions{4, 12};
constexpr Duration kRefreshDelay = 200ms;
constexpr std::int64_t kLatest = -1;
constexpr std::int64_t kEarliest = -2;

}  // namespace

// Which transactions of a fetched stretch were aborted (Kafka 3.9: Fetch, aborted_transactions).
class PartitionFetcher::AbortedTransactions {
 public:
    explicit AbortedTransactions(const FetchResponse::Topic::Partition& partition) {
        if (partition.aborted_transactions) {
            for (const auto& aborted : *partition.aborted_transactions) {
                x_starts.emplace(aborted.first_offset, aborted.producer_id);
            }
        }
    }

    // Called for each batch in order.
    bool covers(const BatchView& batch) {
        while (!x_starts.empty() && x_starts.begin()->first <= batch.last_offset().value()) {
            x_open.insert(x_starts.begin()->second);
            x_starts.erase(x_starts.begin());
        }
        const std::int64_t producer = batch.producer_id().value();
        if (batch.is_control()) {
            x_open.erase(producer);
            return false;
        }
        return batch.is_transactional() && x_open.contains(producer);
    }

 private:
    std::multimap<std::int64_t, std::int64_t> x_starts;  // producer ids by first offset
    std::set<std::int64_t> x_open;
};

PartitionFetcher::PartitionFetcher(runtime::Loop& loop, ClusterClient& cluster,
                                   FetchOptions options, Events events)
    : x_loop(loop), x_cluster(cluster), x_options(options), x_events(std::move(events)) {}

std::int64_t PartitionFetcher::reset_target() const {
    return x_options.reset == OffsetReset::earliest ? kEarliest : kLatest;
}

void PartitionFetcher::stop_at(Positions ends, Duration patience) {
    if (!std::exchange(x_ends, std::move(ends))) {
        watch_progress(patience);
    }
}

const TopicPartition* PartitionFetcher::first_unfinished() const {
    const auto found = std::ranges::find_if(
        x_partitions, [](const auto& entry) { return entry.second.position < entry.second.end; });
    return found == x_partitions.end() ? nullptr : &found->first;
}

// It counts its own ticks, so that the time for which on_record blocks the loop does not count.
void PartitionFetcher::watch_progress(Duration patience) {
    const TopicPartition* const awaited = x_paused ? nullptr : first_unfinished();
    x_stalled = awaited == nullptr ? Duration() : x_stalled + 1s;
    if (awaited == nullptr || x_stalled <= patience) {
        x_loop.run_after(1s, [this, patience] { watch_progress(patience); });
        return;
    }
    x_events.on_failure(
        {Errc::timed_out,
         fmt::format("{} was not read to its end, because no record has arrived for {} ms; check "
                     "that it exists and that its leader can be reached",
                     awaited->to_string(), to_millis(patience))});
}

void PartitionFetcher::assign(Starts starts) {
    ++x_assignment;
    x_partitions.clear();
    x_held.clear();
    x_busy.clear();
    add(starts);
}

void PartitionFetcher::add(const Starts& starts) {
    for (const auto& [partition, start] : starts) {
        const auto [entry, is_new] = x_partitions.try_emplace(partition);
        if (!is_new) {
            continue;
        }
        entry->second.end = x_ends ? value_or(*x_ends, partition, 0) : INT64_MAX;
        if (start && *start >= 0) {
            entry->second.position = start;
        } else if (!start && x_options.reset == OffsetReset::none) {
            x_events.on_failure(
                {Errc::not_found,
                 fmt::format("Undefined offset with no reset policy for partitions: "
                             "[{}]",
                             partition.to_string())});
            return;
        } else {
            entry->second.wanted = start.value_or(reset_target());
        }
    }
    pump_later();
}

// The responses that are under way are dropped, because a partition may return with another position.
void PartitionFetcher::remove(const std::set<TopicPartition>& partitions) {
    Starts kept;
    for (const auto& [partition, state] : x_partitions) {
        if (!partitions.contains(partition)) {
            kept[partition] = state.position.value_or(state.wanted);
        }
    }
    assign(std::move(kept));
}

void PartitionFetcher::resume() {
    x_paused = false;
    pump_later();
}

PartitionFetcher::Positions PartitionFetcher::positions() const {
    Positions positions;
    for (const auto& [partition, state] : x_partitions) {
        if (state.position) {
            positions.emplace(partition, *state.position);
        }
    }
    return positions;
}

void PartitionFetcher::pump_later() {
    if (x_pump_scheduled) {
        return;
    }
    x_pump_scheduled = true;
    x_loop.post([this] {
        x_pump_scheduled = false;
        pump();
    });
}

void PartitionFetcher::pump() {
    if (x_paused || !take_held()) {
        return;
    }
    if (!x_partitions.empty() && first_unfinished() == nullptr) {
        x_events.on_end();
        return;
    }
    // A broker fills its answer in the order of the request. If not all fit, they take turns.
    const bool takes_turns =
        std::ssize(x_partitions) * x_options.partition_bytes > x_options.max_bytes;
    std::map<BrokerId, std::multimap<Instant, TopicPartition>> by_leader;
    for (const auto& [partition, state] : x_partitions) {
        if (!state.position) {
            look_up(partition);
            continue;
        }
        if (state.position >= state.end) {
            continue;
        }
        const BrokerId leader = x_cluster.view().leader(partition);
        if (leader == kNoBroker) {
            refresh_later();
        } else if (!x_busy.contains(leader)) {
            by_leader[leader].emplace(takes_turns ? state.served : Instant(), partition);
        }
    }
    for (const auto& [leader, queue] : by_leader) {
        fetch(leader, to_vector<TopicPartition>(queue, [](const auto& one) { return one.second; }));
    }
}

void PartitionFetcher::look_up(const TopicPartition& partition) {
    Partition& state = x_partitions.at(partition);
    if (state.looking_up) {
        return;
    }
    state.looking_up = true;
    ListOffsetsRequest request;
    request.replica_id = -1;
    request.isolation_level = x_options.committed_only ? 1 : 0;
    auto& topic = request.topics.emplace_back();
    topic.name = partition.topic;
    auto& item = topic.partitions.emplace_back();
    item.partition_index = partition.partition.value();
    item.timestamp = state.wanted;
    ClusterClient::Plan<ListOffsetsRequest> plan;
    plan.versions.least = x_options.committed_only ? 2 : 1;
    plan.error_of = partition_error<ListOffsetsResponse>;
    x_cluster.call<ListOffsetsRequest>(
        LeaderOf{partition}, std::move(request),
        [this, partition, assignment = x_assignment](Result<ListOffsetsResponse> response) {
            if (assignment == x_assignment) {
                looked_up(partition, std::move(response));
            }
        },
        std::move(plan));
}

void PartitionFetcher::looked_up(const TopicPartition& partition,
                                 Result<ListOffsetsResponse> response) {
    Partition& state = x_partitions.at(partition);
    state.looking_up = false;
    if (!response) {
        x_events.on_failure(response.error());
        return;
    }
    const ErrorCode code = partition_error(*response);
    if (code != ErrorCode::none) {
        x_events.on_failure(
            peer_error(Errc::invalid_argument, code,
                       fmt::format("{}: {}", partition.to_string(), message_of(code))));
        return;
    }
    state.position = response->topics.front().partitions.front().offset;
    pump_later();
}

void PartitionFetcher::fetch(BrokerId broker, const std::vector<TopicPartition>& partitions) {
    Client* const client = x_cluster.connection(broker);
    if (client == nullptr) {
        refresh_later();
        return;
    }
    FetchRequest request;
    request.max_wait_ms = x_options.max_wait_ms;
    request.min_bytes = x_options.min_bytes;
    request.max_bytes = x_options.max_bytes;
    request.isolation_level = x_options.committed_only ? 1 : 0;
    for (const TopicPartition& partition : partitions) {
        if (request.topics.empty() || request.topics.back().topic != partition.topic) {
            request.topics.emplace_back().topic = partition.topic;
        }
        auto& item = request.topics.back().partitions.emplace_back();
        item.partition = partition.partition.value();
        item.fetch_offset = *x_partitions.at(partition).position;
        item.partition_max_bytes = x_options.partition_bytes;
    }
    x_busy.insert(broker);
    client->send<FetchRequest>(
        std::move(request), kFetchVersions,
        [this, broker, assignment = x_assignment](const Result<Response>& response) {
            if (assignment != x_assignment) {
                return;
            }
            x_busy.erase(broker);
            take(response);
        });
}

void PartitionFetcher::take(const Result<Response>& response) {
    if (!response || response->error_code != 0) {
        refresh_later();
        return;
    }
    const std::uint64_t assignment = x_assignment;
    for (const auto& topic : response->topics) {
        for (const auto& partition : topic.partitions) {
            take_partition(topic.topic, partition);
            if (assignment != x_assignment) {
                return;
            }
        }
    }
    if (!x_refreshing) {
        pump_later();
    }
}

void PartitionFetcher::take_partition(const std::string& topic,
                                      const Response::Topic::Partition& partition) {
    const TopicPartition of{topic, PartitionId(partition.partition_index)};
    const auto found = x_partitions.find(of);
    if (found == x_partitions.end()) {
        return;
    }
    const ErrorCode code = error_from_wire(partition.error_code);
    if (code == ErrorCode::none) {
        const std::uint64_t assignment = x_assignment;
        if (!take_records(of, found->second, partition) && x_paused && assignment == x_assignment) {
            const BytesView records = partition.records.bytes;
            Held& held =
                x_held.emplace_back(Held{of, partition, Bytes(records.begin(), records.end())});
            held.answer.records.bytes = held.bytes;
        }
    } else if (code == ErrorCode::offset_out_of_range) {
        out_of_range(of, found->second);
    } else if (is_retriable(code)) {
        refresh_later();
    } else {
        x_events.on_failure(peer_error(Errc::invalid_argument, code,
                                       fmt::format("{}: {}", of.to_string(), message_of(code))));
    }
}

void PartitionFetcher::out_of_range(const TopicPartition& of, Partition& state) {
    if (x_options.reset == OffsetReset::none) {
        x_events.on_failure(peer_error(
            Errc::not_found, ErrorCode::offset_out_of_range,
            fmt::format("Fetch position {} is out of range for partition {}, and there is no reset "
                        "policy",
                        *state.position, of.to_string())));
        return;
    }
    x_events.on_reset(of, *state.position);
    state.position.reset();
    state.wanted = reset_target();
}

bool PartitionFetcher::take_held() {
    const std::uint64_t assignment = x_assignment;
    while (!x_held.empty()) {
        Held held = std::move(x_held.front());
        x_held.pop_front();
        Partition& state = x_partitions.at(held.of);
        if (state.position && !take_records(held.of, state, held.answer)) {
            if (x_paused && assignment == x_assignment) {
                x_held.push_front(std::move(held));
            }
            return false;
        }
    }
    return true;
}

bool PartitionFetcher::take_records(const TopicPartition& of, Partition& state,
                                    const Response::Topic::Partition& partition) {
    AbortedTransactions aborted(partition);
    BytesView rest = partition.records.bytes;
    while (!rest.empty()) {
        x_stalled = {};
        state.served = x_loop.now();
        const FormatRun run = first_format_run(rest);
        rest = rest.subspan(run.bytes.size());
        const bool goes_on = run.is_message_set ? take_messages(of, state, run.bytes)
                                                : take_batches(of, state, run.bytes, aborted);
        if (!goes_on) {
            return false;
        }
    }
    return true;
}

bool PartitionFetcher::take_messages(const TopicPartition& of, Partition& state, BytesView set) {
    MessageSetReader messages(set, kInflatedBytesMax);
    while (messages.next()) {
        if (!take_record(of, state, messages.timestamp_type(), messages.record())) {
            return false;
        }
    }
    if (!messages.status()) {
        x_events.on_failure(messages.status().error());
        return false;
    }
    return true;
}

bool PartitionFetcher::take_batches(const TopicPartition& of, Partition& state, BytesView bytes,
                                    AbortedTransactions& aborted) {
    BatchReader batches(bytes);
    while (state.position < state.end && batches.next()) {
        const BatchView& batch = batches.batch();
        const bool skipped =
            (x_options.committed_only && aborted.covers(batch)) || batch.is_control();
        if (!skipped && !take_batch(of, state, batch)) {
            return false;
        }
        // The last offsets of a batch may have been compacted away.
        state.advance(batch.next_offset().value());
    }
    if (!batches.status()) {
        x_events.on_failure(batches.status().error());
        return false;
    }
    return true;
}

bool PartitionFetcher::take_batch(const TopicPartition& of, Partition& state,
                                  const BatchView& batch) {
    auto records = RecordReader::open(batch, kInflatedBytesMax);
    if (!records) {
        x_events.on_failure(records.error());
        return false;
    }
    while (records->next()) {
        if (!take_record(of, state, batch.timestamp_type(), records->record())) {
            return false;
        }
    }
    if (!records->status()) {
        x_events.on_failure(records->status().error());
        return false;
    }
    return true;
}

bool PartitionFetcher::take_record(const TopicPartition& of, Partition& state, TimestampType type,
                                   const Record& record) {
    if (record.offset < *state.position || record.offset >= state.end) {
        state.advance(record.offset);
        return true;  // the batch begins before the position, or goes on after the end
    }
    const std::uint64_t assignment = x_assignment;
    if (!x_events.on_record(of, type, record)) {
        if (assignment == x_assignment) {
            x_paused = true;
        }
        return false;
    }
    if (assignment != x_assignment) {
        return false;  // state is gone
    }
    state.position = record.offset + 1;
    return true;
}

void PartitionFetcher::refresh_later() {
    if (x_refreshing) {
        return;
    }
    x_refreshing = true;
    x_loop.run_after(std::exchange(x_refresh_delay, kRefreshDelay), [this] {
        std::set<std::string> topics;
        for (const auto& [partition, state] : x_partitions) {
            topics.insert(partition.topic);
        }
        x_cluster.refresh(std::vector<std::string>(topics.begin(), topics.end()),
                          [this](const Status&) {
                              x_refreshing = false;
                              pump_later();
                          });
    });
}

}  // namespace millrace::kafka
