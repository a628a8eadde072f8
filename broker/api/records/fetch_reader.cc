#include "broker/api/records/fetch_reader.h"

#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/replica/replication.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;

constexpr std::int8_t kReadCommitted = 1;
constexpr std::int16_t kLimitsAreHardBelow = 3;
constexpr std::int16_t kStorageErrorFrom = 6;
constexpr std::int16_t kZstdFetchedFrom = 10;
constexpr std::int16_t kFollowersServeFrom = 11;  // versions whose consumers know what that means
constexpr std::int16_t kTopicIdsFrom = 13;
// Limits what a client that does not read can keep in memory beyond the time in the cache.
constexpr std::uint64_t kCachedBytesMax = 1 << 20;
// Limits the time that one attempt spends on checksums.
constexpr std::uint64_t kVerifiedBytesMax = 2 << 20;
// The first attempts start reads to fill the response. Later ones do so only while it is empty.
constexpr int kFillingAttemptsMax = 4;
// Each attempt passes over reads that were put off, and tries further partitions.
constexpr int kPutOffAttemptsMax = 128;
// Reads of the bucket form a line of their own, so that no read of a disk waits for them.
constexpr auto kBucketReads = static_cast<runtime::ThreadGroup>(UINT32_MAX);

// The range of the offset is checked before the read. OFFSET_OUT_OF_RANGE for a missing file would
// make the consumer reset its position.
ErrorCode code_of_failed_read(const Error& error) {
    return error.code == Errc::malformed ? ErrorCode::corrupt_message
                                         : ErrorCode::kafka_storage_error;
}

// Older clients would not look for another leader after an error that they do not know.
std::int16_t code_for_version(ErrorCode error, std::int16_t version) {
    const bool is_unknown = error == ErrorCode::kafka_storage_error && version < kStorageErrorFrom;
    return wire_code(is_unknown ? ErrorCode::not_leader_or_follower : error);
}

std::int64_t follower_stored_end(const kafka::FetchRequest::Topic::Partition& asked) {
    return asked.stored_offset < 0 ? asked.fetch_offset
                                   : std::min(asked.stored_offset, asked.fetch_offset);
}

}  // namespace

std::int32_t follower_of(const kafka::FetchRequest& request, std::int16_t version) {
    return version >= replica::kReplicaStateFrom ? request.replica_state.replica_id
                                                 : request.replica_id;
}

FetchReader::FetchReader(Services& services, const kafka::FetchRequest& request,
                         const Call<kafka::FetchRequest>& call, std::function<void()> on_reads_done)
    : x_services(services),
      x_request(request),
      x_call(call),
      x_on_reads_done(std::move(on_reads_done)),
      x_follower(follower_of(request, call.version())),
      x_limit(std::min<std::uint64_t>(static_cast<std::uint32_t>(std::max(request.max_bytes, 0)),
                                      services.config.values().fetch_bytes_max)) {
    if (call.version() < kMessageSetsBelow) {
        x_limit = std::min(x_limit, kConvertedBytesMax);
    }
    if (!is_follower()) {
        x_limit = services.quotas.fetch_bytes_max(call.client(), x_limit);
    }
}

FetchReader::~FetchReader() {
    for (auto& [id, read] : x_reads) {
        forget(read);
    }
}

bool FetchReader::is_repair() const {
    return x_follower == replica::kAnyReplicaReader;
}

bool FetchReader::may_read_followers() const {
    return !is_follower() && x_call.version() >= kFollowersServeFrom;
}

const std::string* FetchReader::name_of(const AskedTopic& topic) const {
    return x_call.version() >= kTopicIdsFrom ? x_services.metadata.topic_name(topic.topic_id)
                                             : &topic.topic;
}

ErrorCode FetchReader::check_name(const std::string* topic) const {
    if (topic == nullptr) {
        return ErrorCode::unknown_topic_id;
    }
    const Access access(x_services, x_call);
    const bool may_read = is_follower() ||
                          (is_repair() && access.has_on_cluster(AclOperation::cluster_action)) ||
                          access.may_on_topic(AclOperation::read, *topic);
    return may_read ? ErrorCode::none : ErrorCode::topic_authorization_failed;
}

// Up to where this client may read.
std::int64_t FetchReader::bound_of(const replica::Partition& partition) const {
    if (is_follower()) {
        return partition.log().log_end_offset();
    }
    return x_request.isolation_level == kReadCommitted ? partition.last_stable_offset()
                                                       : partition.high_watermark();
}

FetchAttempt FetchReader::read_all() {
    ++x_attempts;
    for (auto& [id, read] : x_reads) {
        read.is_used = false;
    }
    FetchAttempt attempt;
    for (const AskedTopic& topic : x_request.topics) {
        auto& answers = attempt.response.topics.emplace_back();
        answers.topic = topic.topic;
        answers.topic_id = topic.topic_id;
        for (const AskedPartition& asked : topic.partitions) {
            attempt.at_end.push_back(nullptr);
            PartitionResponse& answer = answers.partitions.emplace_back();
            replica::Partition* partition = admit(topic, asked, attempt, answer);
            if (partition == nullptr || x_request.is_report) {
                continue;
            }
            const std::uint64_t before = attempt.bytes;
            read_records(*partition, asked, attempt, answer);
            const bool is_at_end = asked.fetch_offset >= bound_of(*partition);
            attempt.served.push_back(
                {partition, &topic, &asked, attempt.bytes - before, is_at_end});
            // A follower outside the ISR is taken in when it is seen to ask.
            if (is_at_end && (!is_follower() || partition->is_in_sync(x_follower))) {
                attempt.at_end.back() = partition;
            }
        }
    }
    x_is_noted = true;
    insist(attempt);
    attempt.has_news |= attempt.has_fresh_records;
    for (const auto& [id, read] : x_reads) {
        attempt.has_news |= read.is_used && !x_unfinished.contains(read.line);
    }
    return attempt;
}

FetchReader::Growth FetchReader::measure(const AskedTopic& topic, const AskedPartition& asked) {
    FetchAttempt attempt;
    PartitionResponse answer;
    replica::Partition* partition = admit(topic, asked, attempt, answer);
    const auto request = partition == nullptr ? std::nullopt : request_for(*partition, asked, 0);
    if (!request) {
        return {partition, 0, attempt.is_final};
    }
    const auto records = log::RecordReader(partition->log()).measure(*request);
    if (!records) {
        return {partition, std::nullopt, false};
    }
    return {partition, records->size,
            records->size > 0 && records->end_offset < request->range.upper_bound};
}

void FetchReader::note_waiting() {
    x_attempts = 0;
    for (auto& [id, read] : x_reads) {
        read.is_old = true;
    }
}

void FetchReader::finish(bool is_attempt_sent) {
    for (auto& [id, read] : std::exchange(x_reads, {})) {
        forget(read);
        if (!is_attempt_sent || !read.is_used) {
            read.read->park();
        }
    }
    x_attempts = 0;
}

// As Partition.fetchRecords.
ErrorCode FetchReader::check_position(const replica::Partition& partition,
                                      const AskedPartition& asked,
                                      PartitionResponse& answer) const {
    if (is_follower() && !partition.is_follower(x_follower)) {
        return asked.current_leader_epoch >= 0 ? ErrorCode::unknown_leader_epoch
                                               : ErrorCode::not_leader_or_follower;
    }
    const log::PartitionLog& log = partition.log();
    if (asked.fetch_offset < log.log_start_offset()) {
        return ErrorCode::offset_out_of_range;
    }
    if (asked.last_fetched_epoch >= 0) {
        const log::EpochEnd end = log.end_of_epoch(asked.last_fetched_epoch);
        if (end.epoch < 0) {
            return ErrorCode::offset_out_of_range;
        }
        if (end.epoch < asked.last_fetched_epoch || end.end_offset < asked.fetch_offset) {
            answer.diverging_epoch = {end.epoch, end.end_offset};
            return ErrorCode::none;
        }
    }
    if (is_follower() && asked.fetch_offset < log.local_start_offset()) {
        const auto remote = log.remote();
        if (!remote || asked.fetch_offset < remote->replicated_from()) {
            return ErrorCode::offset_moved_to_tiered_storage;
        }
    }
    if (asked.fetch_offset <= log.log_end_offset()) {
        return ErrorCode::none;
    }
    // A follower that is catching up does not know the range. A consumer that takes it for the leader would reset its position.
    const bool is_behind = partition.follows() && std::ranges::count(partition.leadership().isr,
                                                                     x_services.broker_id) == 0;
    return is_behind ? ErrorCode::not_leader_or_follower : ErrorCode::offset_out_of_range;
}

// Returns the partition if its records are to be read. Otherwise the answer is complete.
replica::Partition* FetchReader::admit(const AskedTopic& topic, const AskedPartition& asked,
                                       FetchAttempt& attempt, PartitionResponse& answer) {
    answer.partition_index = asked.partition;
    answer.high_watermark = -1;
    const auto refuse = [&](ErrorCode error) {
        answer.error_code = code_for_version(error, x_call.version());
        attempt.is_final = true;
        attempt.has_news = true;
        return nullptr;
    };
    const std::string* name = name_of(topic);
    if (name != nullptr) {
        answer.aborted_transactions.reset();
    }
    if (const ErrorCode error = check_name(name); error != ErrorCode::none) {
        return refuse(error);
    }
    const auto find = may_read_followers() ? find_replica : find_led;
    ServedPartition served = find(x_services, *name, asked.partition, asked.current_leader_epoch);
    // A mirror whose log is being changed serves its followers alone, so that they change theirs.
    if (is_follower() && served.error == ErrorCode::not_leader_or_follower) {
        replica::Partition* held = x_services.replicas.find(*name, asked.partition);
        if (held != nullptr && held->leads() && held->log().config().serves_only_followers()) {
            served = {held, ErrorCode::none};
        }
    }
    if (served.partition == nullptr) {
        refuse(served.error);
        fill_leader_hint(*name, attempt, answer);
        return nullptr;
    }
    const log::PartitionLog& log = served.partition->log();
    // A broker that missed the deletion of a topic still has its log under the name of the new one.
    if (x_call.version() >= kTopicIdsFrom &&
        log.topic_id().value_or(topic.topic_id) != topic.topic_id) {
        return refuse(ErrorCode::inconsistent_topic_id);
    }
    if (x_call.version() < kZstdFetchedFrom && log.config().compression == kafka::Codec::zstd) {
        return refuse(ErrorCode::unsupported_compression_type);
    }
    if (x_call.version() < kMessageSetsBelow && !log.config().down_conversion) {
        return refuse(ErrorCode::unsupported_version);
    }
    if (const ErrorCode error = check_position(*served.partition, asked, answer);
        error != ErrorCode::none) {
        return refuse(error);
    }
    if (!is_follower() && x_request.isolation_level == kReadCommitted &&
        !served.partition->knows_transactions()) {
        return refuse(ErrorCode::not_leader_or_follower);  // the client retries until the repair
    }
    const bool diverges = answer.diverging_epoch.epoch >= 0;
    if (is_follower() && !x_is_noted && !diverges) {
        // A report may have crossed a response, so it does not tell what the follower has received.
        served.partition->fetched(x_follower, follower_stored_end(asked), asked.log_start_offset,
                                  x_request.is_report ? log::kNoLimit : asked.fetch_offset);
    }
    if (may_read_followers()) {
        answer.preferred_read_replica =
            preferred_replica(x_services, *served.partition, asked.fetch_offset, x_request.rack_id,
                              x_call.listener());
    }
    answer.high_watermark = served.partition->high_watermark();
    answer.last_stable_offset = served.partition->last_stable_offset();
    answer.log_start_offset = log.log_start_offset();
    if (diverges || answer.preferred_read_replica >= 0) {
        return refuse(ErrorCode::none);
    }
    return served.partition;
}

void FetchReader::fill_leader_hint(const std::string& topic, FetchAttempt& attempt,
                                   PartitionResponse& answer) const {
    const controller::CachedPartition* known =
        x_services.metadata.partition(topic, answer.partition_index);
    if (x_call.version() < 16 || known == nullptr ||
        answer.error_code == wire_code(ErrorCode::unknown_topic_or_partition)) {
        return;
    }
    answer.current_leader = {known->leader, known->leader_epoch};
    const auto broker = x_services.metadata.broker(known->leader, x_call.listener());
    const auto same = [&](const auto& endpoint) { return endpoint.node_id == known->leader; };
    if (broker && std::ranges::none_of(attempt.response.node_endpoints, same)) {
        attempt.response.node_endpoints.push_back(
            {broker->id, broker->host, broker->port, broker->rack});
    }
}

// Returns nothing if the partition gets no records in this response.
std::optional<log::RecordRequest> FetchReader::request_for(replica::Partition& partition,
                                                           const AskedPartition& asked,
                                                           std::uint64_t bytes_so_far) const {
    const bool is_in_sync = is_follower() && partition.is_in_sync(x_follower);
    if (is_follower() && !is_in_sync &&
        x_services.replication.throttles().leader.holds(partition.id(), x_services.loop.now())) {
        return std::nullopt;
    }
    const std::uint64_t left = x_limit > bytes_so_far ? x_limit - bytes_so_far : 0;
    const auto partition_limit = static_cast<std::uint64_t>(std::max(asked.partition_max_bytes, 0));
    // Before version 3 the limit of a partition holds for every batch: one above it is cut, and the
    // client sees that it asked for too little.
    const bool whole_batch =
        bytes_so_far == 0 || (x_call.version() < kLimitsAreHardBelow && left > 0);
    if (left == 0 && !whole_batch) {
        return std::nullopt;
    }
    return log::RecordRequest{
        .range = {.offset = asked.fetch_offset,
                  .upper_bound = bound_of(partition),
                  .max_bytes = static_cast<std::uint32_t>(std::min(left, partition_limit)),
                  .whole_batch_min = whole_batch,
                  .shares_checks = !is_follower() && !is_repair()},
        .with_aborted = x_request.isolation_level == kReadCommitted && !is_follower(),
        .skips_empty_batches = !is_follower() && !is_repair(),
        .is_for_follower = is_follower(),
        .is_urgent = is_in_sync,
        // A tool that compares replicas must see what their files hold.
        .prefers_memory = bytes_so_far < kCachedBytesMax && !is_repair(),
        .may_verify_on_loop = bytes_so_far < kVerifiedBytesMax,
        .may_be_put_off = !is_follower() && !is_repair() && x_attempts <= kPutOffAttemptsMax};
}

// A partition that has to wait for a thread has no records in this attempt. Each read may take all
// of the room that is left. If several then exceed it, the next attempt reads one of them again.
Result<log::Records> FetchReader::find_records(replica::Partition& partition,
                                               const log::RecordRequest& request,
                                               FetchAttempt& attempt) {
    log::RecordReader reader(partition.log());
    const auto known = x_reads.find(partition.id());
    Read* read = known == x_reads.end() ? nullptr : &known->second;
    if (read != nullptr &&
        (!reader.suits(*read->read, request) ||
         (read->is_old && !log::RecordReader::is_current(*read->read, request)))) {
        forget(*read);
        x_reads.erase(known);
        read = nullptr;
    }
    std::uint64_t& expected = request.range.offset < partition.log().local_start_offset()
                                  ? attempt.expected_remote_bytes
                              : request.is_urgent ? attempt.expected_urgent_bytes
                                                  : attempt.expected_bytes;
    if (read == nullptr) {
        auto fresh = reader.read_fresh(request);
        if (fresh || fresh.error().code != Errc::would_block) {
            attempt.has_fresh_records |= fresh && fresh->size > 0;
            return fresh;
        }
        const bool is_full = expected > 0 && attempt.bytes + expected >= x_limit;
        if (is_full || (attempt.bytes > 0 && x_attempts > kFillingAttemptsMax)) {
            attempt.is_final = true;
            return log::Records{};
        }
        read = &start_read(partition, request);
    }
    if (!read->read->is_done()) {
        const Instant since = read->read->started_at();
        attempt.reading_since = std::min(since, attempt.reading_since.value_or(since));
        attempt.reads_disk |= !read->read->is_remote();
        expected += reader.estimate(request.range);
        return log::Records{};
    }
    auto records = reader.take(*read->read, request);
    read->is_used = records && records->size > 0;
    attempt.has_fresh_records |= read->is_used && request.is_urgent;
    if (read->read->is_remote()) {
        attempt.has_remote_records |= read->is_used;
        if (records && !read->is_used && request.may_be_put_off && !attempt.put_off) {
            attempt.put_off.emplace(&partition, request);
        }
    }
    return records;
}

// A fetch that gets nothing from the bucket reads one partition anyway, so that no consumer starves.
void FetchReader::insist(FetchAttempt& attempt) {
    if (!attempt.put_off || attempt.has_remote_records || attempt.expected_remote_bytes > 0 ||
        std::exchange(x_has_insisted, true)) {
        return;
    }
    auto [partition, request] = *attempt.put_off;
    request.may_be_put_off = false;
    if (const Read& read = start_read(*partition, request); !read.read->is_done()) {
        attempt.reading_since = attempt.reading_since.value_or(read.read->started_at());
    }
}

FetchReader::Read& FetchReader::start_read(replica::Partition& partition,
                                           const log::RecordRequest& request) {
    Read& read = x_reads[partition.id()];
    read.read = log::RecordReader(partition.log()).start(request);
    read.line = {read.read->is_remote() ? kBucketReads : partition.log().threads().reads,
                 request.is_urgent};
    if (!read.read->is_done()) {
        ++x_unfinished[read.line];
        read.read->when_done([this, line = read.line] {
            if (--x_unfinished[line] == 0) {
                x_unfinished.erase(line);
                const std::function<void()> tell = x_on_reads_done;
                tell();
            }
        });
    }
    return read;
}

void FetchReader::forget(Read& read) {
    read.read->when_done(nullptr);
    if (!read.read->is_done() && --x_unfinished[read.line] == 0) {
        x_unfinished.erase(read.line);
    }
}

void FetchReader::read_records(replica::Partition& partition, const AskedPartition& asked,
                               FetchAttempt& attempt, PartitionResponse& answer) {
    const auto request = request_for(partition, asked, attempt.bytes);
    if (!request) {
        return;
    }
    auto records = find_records(partition, *request, attempt);
    if (!records) {
        answer.error_code =
            code_for_version(code_of_failed_read(records.error()), x_call.version());
        attempt.failed.push_back(&partition);
        attempt.is_final = true;
        return;
    }
    if (records->size == 0) {
        return;
    }
    attempt.is_final |= records->end_offset < request->range.upper_bound;
    attempt.response.takes_reports = is_follower();
    if (request->with_aborted) {
        answer.aborted_transactions.emplace();
        for (const log::AbortedTransaction& transaction : records->aborted) {
            answer.aborted_transactions->push_back(
                {transaction.producer_id, transaction.first_offset});
        }
    }
    answer.records.external_id = static_cast<std::uint32_t>(attempt.pieces.size());
    answer.records.external_size = records->size;
    attempt.pieces.push_back({std::move(records->file), records->position, records->file_bytes,
                              std::move(records->memory)});
    if (x_call.version() < kMessageSetsBelow) {
        attempt.stretches[&asked] = {attempt.pieces.back(), records->end_offset};
    }
    attempt.bytes += records->size;
}

}  // namespace millrace::broker::api
