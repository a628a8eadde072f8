#include <algorithm>
#include <set>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/controller/staying_replicas.h"
#include "broker/log/directory/scrub.h"
#include "broker/log/partition/remote_part.h"
#include "broker/log/partition/time_search.h"
#include "broker/replica/damage_notices.h"
#include "lib/base/collections.h"

namespace millrace::broker::api {
namespace {

using kafka::ListOffsetsRequest;

// Timestamps that stand for a place.
constexpr std::int64_t kLatest = -1;
constexpr std::int64_t kEarliest = -2;
constexpr std::int64_t kMaxTimestamp = -3;           // KIP-734
constexpr std::int64_t kEarliestLocal = -4;          // KIP-405
constexpr std::int64_t kLatestTiered = -5;           // KIP-1005
constexpr std::int64_t kEarliestPendingUpload = -6;  // KIP-1023

// The searches of one request that run or wait at a time. Other readers of the disk get their turns.
constexpr std::size_t kSearchesMax = 8;
constexpr std::int16_t kTimeoutFrom = 10;  // KIP-1075

std::int16_t first_version_of(std::int64_t timestamp) {
    switch (timestamp) {
        case kMaxTimestamp:
            return 7;
        case kEarliestLocal:
            return 8;
        case kLatestTiered:
            return 9;
        case kEarliestPendingUpload:
            return 11;
        default:
            return 0;
    }
}

struct Found {
    ErrorCode error = ErrorCode::none;
    log::TimestampAndOffset at;
};

constexpr std::int32_t kConsumer = -1;
constexpr std::int32_t kDebuggingConsumer = -2;  // asks each replica for what it has

// Up to where the one who asks may read: only consumers do not see all.
std::int64_t bound_for(const ListOffsetsRequest& request, const replica::Partition& partition) {
    if (request.replica_id != kConsumer) {
        return partition.log().log_end_offset();
    }
    return request.isolation_level == 1 ? partition.last_stable_offset()
                                        : partition.high_watermark();
}

// The answer when no record below the bound fits.
Found beyond_bound(const replica::Partition& partition, std::int64_t bound) {
    const bool is_known = partition.knows_end() || bound == partition.log().log_end_offset();
    return {.error = is_known ? ErrorCode::none : ErrorCode::offset_not_available};
}

ErrorCode code_of_failed_search(const Error& error) {
    return error.code == Errc::malformed   ? ErrorCode::corrupt_message
           : error.code == Errc::timed_out ? ErrorCode::request_timed_out
                                           : ErrorCode::kafka_storage_error;
}

bool needs_search(std::int64_t timestamp) {
    return timestamp >= 0 || timestamp == kMaxTimestamp;
}

// As Partition.fetchOffsetForTimestamp, for the timestamps that need no search.
Found find_named_offset(const replica::Partition& partition, std::int64_t timestamp,
                        std::int64_t bound) {
    const log::PartitionLog& log = partition.log();
    if (timestamp == kLatest) {
        const Found beyond = beyond_bound(partition, bound);
        return beyond.error == ErrorCode::none ? Found{.at = {-1, bound, log.epochs().latest()}}
                                               : beyond;
    }
    const auto at = [&](std::int64_t offset) {
        return Found{.at = {-1, offset, log.epochs().epoch_at(offset)}};
    };
    if (timestamp == kEarliest || timestamp == kEarliestLocal) {
        return at(timestamp == kEarliest ? log.log_start_offset() : log.local_start_offset());
    }
    const auto remote = log.config().is_tiered() ? log.remote() : nullptr;
    const auto uploaded = remote ? remote->figures() : std::nullopt;
    if (!uploaded) {
        return {};
    }
    const bool is_empty = uploaded->segments == 0;
    if (timestamp == kLatestTiered) {
        return is_empty ? Found{} : Found{.at = {-1, uploaded->end - 1, uploaded->last_epoch}};
    }
    return at(std::max(is_empty ? 0 : uploaded->end, log.log_start_offset()));
}

// The answer of version 0, which searches segments and not records: the log end and the first
// offsets of the segments last modified at or before the timestamp, newest first.
std::vector<std::int64_t> segment_offsets_before(const Services& services,
                                                 const log::PartitionLog& log,
                                                 const ListOffsetsRequest::Topic::Partition& asked,
                                                 std::int64_t bound) {
    std::vector<log::TimestampAndOffset> places = log.segment_starts();
    if (log.ends().active_segment < log.log_end_offset()) {
        places.push_back({services.loop.wall_now().millis, log.log_end_offset()});
    }
    if (asked.timestamp == kEarliest) {
        places.resize(1);
    }
    while (asked.timestamp >= 0 && !places.empty() && places.back().timestamp > asked.timestamp) {
        places.pop_back();
    }
    const auto count =
        std::min(places.size(), static_cast<std::size_t>(std::max(asked.max_num_offsets, 0)));
    auto offsets =
        to_vector<std::int64_t>(std::span(places).last(count), &log::TimestampAndOffset::offset);
    if (std::erase_if(offsets, [bound](std::int64_t offset) { return offset > bound; }) > 0) {
        offsets.push_back(bound);
    }
    std::ranges::reverse(offsets);
    return offsets;
}

using NamedPartition = std::pair<std::string_view, std::int32_t>;

// Partitions that a request names more than once; each search may cost a look into many files.
std::set<NamedPartition> repeated_in(const ListOffsetsRequest& request) {
    std::set<NamedPartition> seen;
    std::set<NamedPartition> repeated;
    for (const auto& topic : request.topics) {
        for (const auto& asked : topic.partitions) {
            const NamedPartition named{topic.name, asked.partition_index};
            if (!seen.insert(named).second) {
                repeated.insert(named);
            }
        }
    }
    return repeated;
}

// One request. Searches by time run on the read threads of the log directories, several at a time,
// and keep the request alive.
class OffsetListing : public std::enable_shared_from_this<OffsetListing> {
 public:
    OffsetListing(Services& services, ListOffsetsRequest request, Call<ListOffsetsRequest> call)
        : x_services(services), x_request(std::move(request)), x_call(std::move(call)) {}

    void start();

 private:
    using Asked = ListOffsetsRequest::Topic::Partition;
    using Answer = kafka::ListOffsetsResponse::Topic::Partition;

    struct Item {
        const std::string* topic = nullptr;
        const Asked* asked = nullptr;
        Answer* answer = nullptr;
    };

    void answer_or_search(const Item& item);
    void search(const Item& item, replica::Partition& partition, std::int64_t bound);
    void fill(Answer& answer, const Found& found) const;
    void go_on();

    Services& x_services;
    ListOffsetsRequest x_request;
    Call<ListOffsetsRequest> x_call;
    kafka::ListOffsetsResponse x_response;
    std::vector<Item> x_to_search;  // the next one is last
    std::size_t x_searching = 0;
    bool x_holds_requests = false;
    Instant x_started_at = x_services.loop.now();
};

void OffsetListing::start() {
    const std::set<NamedPartition> repeated = repeated_in(x_request);
    const Access access(x_services, x_call);
    x_response.topics.reserve(x_request.topics.size());
    for (const auto& topic : x_request.topics) {
        const bool is_allowed = access.may_on_topic(AclOperation::describe, topic.name);
        auto& answers = x_response.topics.emplace_back();
        answers.name = topic.name;
        answers.partitions.reserve(topic.partitions.size());
        for (const Asked& asked : topic.partitions) {
            Answer& answer = answers.partitions.emplace_back();
            answer.partition_index = asked.partition_index;
            if (!is_allowed) {
                answer.error_code = wire_code(ErrorCode::topic_authorization_failed);
            } else if (repeated.contains({topic.name, asked.partition_index})) {
                answer.error_code = wire_code(ErrorCode::invalid_request);
            } else if (asked.timestamp < kEarliestPendingUpload ||
                       x_call.version() < first_version_of(asked.timestamp)) {
                answer.error_code = wire_code(ErrorCode::unsupported_version);
            } else if (x_call.version() > 0 && needs_search(asked.timestamp)) {
                x_to_search.push_back({&topic.name, &asked, &answer});
            } else {
                answer_or_search({&topic.name, &asked, &answer});
            }
        }
    }
    std::ranges::reverse(x_to_search);
    x_call.when_gone([weak = weak_from_this()] {
        if (const auto listing = weak.lock()) {
            listing->x_to_search.clear();
        }
    });
    go_on();
}

void OffsetListing::go_on() {
    while (x_searching < kSearchesMax && !x_to_search.empty()) {
        const Item item = x_to_search.back();
        x_to_search.pop_back();
        answer_or_search(item);
    }
    if (x_searching == 0) {
        x_call.respond(x_response);
    }
    // A client has one search under way at a time.
    if (const bool holds = x_searching > 0; std::exchange(x_holds_requests, holds) != holds) {
        x_call.hold_requests(holds);
    }
}

void OffsetListing::answer_or_search(const Item& item) {
    const Asked& asked = *item.asked;
    const auto find = x_request.replica_id == kDebuggingConsumer ? find_replica : find_led;
    ServedPartition served =
        find(x_services, *item.topic, asked.partition_index, asked.current_leader_epoch);
    // The followers of a log that is being restored or cut have to find its start.
    if (x_request.replica_id >= 0 && served.error == ErrorCode::not_leader_or_follower) {
        replica::Partition* held = x_services.replicas.find(*item.topic, asked.partition_index);
        if (held != nullptr && held->leads() && held->log().config().serves_only_followers()) {
            served = {held, ErrorCode::none};
        }
    }
    if (served.partition == nullptr) {
        item.answer->error_code = wire_code(served.error);
        return;
    }
    if (x_request.replica_id == kConsumer && x_request.isolation_level == 1 &&
        !served.partition->knows_transactions()) {
        item.answer->error_code = wire_code(ErrorCode::not_leader_or_follower);
        return;
    }
    const std::int64_t bound = bound_for(x_request, *served.partition);
    if (x_call.version() == 0) {
        item.answer->old_style_offsets =
            segment_offsets_before(x_services, served.partition->log(), asked, bound);
    } else if (needs_search(asked.timestamp)) {
        search(item, *served.partition, bound);
    } else {
        fill(*item.answer, find_named_offset(*served.partition, asked.timestamp, bound));
    }
}

// The answer leaves within the request's time-out, even if the store does not answer.
void OffsetListing::search(const Item& item, replica::Partition& partition, std::int64_t bound) {
    ++x_searching;
    const auto timer = std::make_shared<std::optional<runtime::TimerId>>(runtime::TimerId::none);
    const auto take = [self = shared_from_this(), item, timer,
                       beyond = beyond_bound(partition, bound)](const log::TimeFound& found) {
        if (!*timer) {
            return;
        }
        self->x_services.loop.cancel(*std::exchange(*timer, std::nullopt));
        --self->x_searching;
        if (found) {
            self->fill(*item.answer, *found ? Found{.at = **found} : beyond);
        } else if (found.error().code == Errc::conflict) {
            self->x_to_search.push_back(item);
        } else {
            item.answer->error_code = wire_code(code_of_failed_search(found.error()));
        }
        self->go_on();
    };
    if (partition.log().has_remote_part()) {
        const Duration timeout = x_call.version() >= kTimeoutFrom && x_request.timeout_ms > 0
                                     ? std::chrono::milliseconds(x_request.timeout_ms)
                                     : x_services.config.values().tier.search_timeout;
        *timer = x_services.loop.run_at(x_started_at + timeout, [take] {
            take(fail(Errc::timed_out, "the bucket has not answered"));
        });
        if (x_started_at + timeout <= x_services.loop.now()) {
            return;
        }
    }
    const std::int64_t timestamp = item.asked->timestamp;
    log::search_by_time(partition.log(),
                        timestamp == kMaxTimestamp ? std::nullopt : std::optional(timestamp), bound,
                        take);
}

void OffsetListing::fill(Answer& answer, const Found& found) const {
    const bool is_too_new = found.error == ErrorCode::offset_not_available && x_call.version() < 5;
    answer.error_code = wire_code(is_too_new ? ErrorCode::leader_not_available : found.error);
    answer.timestamp = found.at.timestamp;
    answer.offset = found.at.offset;
    if (x_call.version() >= 4) {
        answer.leader_epoch = found.at.leader_epoch;
    }
}

// Whether this broker is in the ISR of a partition without a leader, and has no log of it.
bool has_lost_log(const Services& services, const kafka::TopicPartition& id) {
    const controller::CachedPartition* known =
        services.metadata.partition(id.topic, id.partition.value());
    return known != nullptr && known->leader < 0 &&
           std::ranges::count(known->isr, services.broker_id) > 0 && services.replicas.lacks(id);
}

// Other replicas can repair only what lies below the high watermark. Only the first fault of a
// segment is known, so all that follows it in that segment is in doubt.
std::int64_t usable_end_of(const log::PartitionLog& log) {
    const std::int64_t committed = log.high_watermark();
    const std::vector<log::SegmentDamage> damage = log.damage();
    const bool is_tail_intact =
        damage.empty() || std::ranges::any_of(log.segment_starts(), [&](const auto& start) {
            return start.offset > damage.back().offset && start.offset <= committed;
        });
    return is_tail_intact ? log.log_end_offset() : committed;
}

// Answers what the controller asks a replica before an election (controller/log_comparison.h): the last leader epoch with records at
// or below the one asked for, and its end. REPLICA_NOT_AVAILABLE comes with them when the log is suspect, and without them when it is
// lost. False unless the partition is in the named leader epoch and has no leader.
bool tell_end_without_leader(Services& services, const std::string& topic, const auto& asked,
                             auto& answer) {
    if (has_lost_log(services, {topic, kafka::PartitionId(asked.partition)})) {
        answer.error_code = wire_code(ErrorCode::replica_not_available);
        return true;
    }
    replica::Partition* held = services.replicas.find(topic, asked.partition);
    if (held == nullptr || held->log().failed() || held->leadership().leader >= 0 ||
        held->leadership().leader_epoch != asked.current_leader_epoch) {
        return false;
    }
    const log::PartitionLog& log = held->log();
    const log::EpochEnd last{log.epochs().epoch_at(log.log_end_offset() - 1), log.log_end_offset()};
    const log::EpochEnd end =
        asked.leader_epoch >= last.epoch ? last : log.end_of_epoch(asked.leader_epoch);
    answer.error_code =
        wire_code(log.is_suspect() ? ErrorCode::replica_not_available : ErrorCode::none);
    // An emptied log tells the epoch that it has kept only when it is asked for an earlier epoch.
    const bool tells_reach = last.epoch < 0 && last.end_offset == log.log_start_offset() &&
                             asked.leader_epoch < asked.current_leader_epoch;
    answer.leader_epoch =
        tells_reach ? std::min(asked.leader_epoch, log.epochs().latest()) : end.epoch;
    answer.end_offset =
        asked.leader_epoch == controller::kUsableEndEpoch ? usable_end_of(log) : end.end_offset;
    return true;
}

// Answers the controller's question of staying_replicas.h. It waits for a replica that is offline.
bool has_read_whole_log(Services& services, const kafka::TopicPartition& id) {
    const replica::Partition* held = services.replicas.find(id);
    return held != nullptr && !held->log().failed() &&
           services.replicas.mover().directory_of(id)->scrub().has_read_whole(id, held->log());
}

}  // namespace

void handle_list_offsets(Services& services, ListOffsetsRequest request,
                         Call<ListOffsetsRequest> call) {
    std::make_shared<OffsetListing>(services, std::move(request), std::move(call))->start();
}

void handle_offset_for_leader_epoch(Services& services, kafka::OffsetForLeaderEpochRequest request,
                                    Call<kafka::OffsetForLeaderEpochRequest> call) {
    kafka::OffsetForLeaderEpochResponse response;
    const Access access(services, call);
    const bool is_broker = access.has_on_cluster(AclOperation::cluster_action);
    for (const auto& topic : request.topics) {
        const bool is_allowed =
            is_broker || access.may_on_topic(AclOperation::describe, topic.topic);
        auto& answers = response.topics.emplace_back();
        answers.topic = topic.topic;
        for (const auto& asked : topic.partitions) {
            auto& answer = answers.partitions.emplace_back();
            answer.partition = asked.partition;
            if (!is_allowed) {
                answer.error_code = wire_code(ErrorCode::topic_authorization_failed);
                continue;
            }
            if (is_broker && asked.leader_epoch == replica::kDamageNoticeEpoch) {
                if (auto* held = services.replicas.find(topic.topic, asked.partition)) {
                    held->set_needed_until(services.loop.now() + replica::kDamageNoticeValidity);
                }
            }
            if (is_broker && asked.leader_epoch == controller::kWholeReadEpoch &&
                !has_read_whole_log(services, {topic.topic, kafka::PartitionId(asked.partition)})) {
                answer.error_code = wire_code(ErrorCode::reassignment_in_progress);
                call.exempt_from_request_quota();
                continue;
            }
            // Before version 3 every request has the id of the debugging consumer.
            if (call.version() >= 3 && request.replica_id == kDebuggingConsumer &&
                tell_end_without_leader(services, topic.topic, asked, answer)) {
                call.exempt_from_request_quota();
                continue;
            }
            const ServedPartition led =
                find_led(services, topic.topic, asked.partition, asked.current_leader_epoch);
            answer.error_code = wire_code(led.error);
            if (led.partition != nullptr) {
                const log::EpochEnd end = led.partition->log().end_of_epoch(asked.leader_epoch);
                answer.leader_epoch = end.epoch;
                answer.end_offset = end.end_offset;
            }
        }
    }
    call.respond(response);
}

}  // namespace millrace::broker::api
