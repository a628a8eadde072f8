#include <algorithm>
#include <list>
#include <map>
#include <set>

#include "broker/api/access.h"
#include "broker/api/empty_stretches.h"
#include "broker/api/handlers.h"
#include "broker/api/message_sets.h"
#include "broker/api/piece_checks.h"
#include "broker/replica/replication.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;
using kafka::FetchRequest;
using kafka::FetchResponse;
using replica::TopicCounter;

constexpr std::int8_t kReadCommitted = 1;
constexpr std::int16_t kMessageSetsBelow = 4;  // versions that carry messages of magic 0 and 1
constexpr std::int16_t kLimitsAreHardBelow = 3;
constexpr std::int16_t kFollowersServeFrom = 11;  // versions whose consumers know what that means
constexpr std::int16_t kTopicIdsFrom = 13;
constexpr std::uint64_t kConvertedBytesMax = 8 << 20;  // of records that one old answer converts
// A partition that rests in a session is read at least this often, and ten times within replica.lag.time.max.ms. That keeps its
// follower caught up, and passes on what no watcher is told of: a new log start, a nearer replica.
constexpr Duration kRestMax = 1s;
constexpr int kTurnsWithinLag = 10;

using AskedTopic = FetchRequest::Topic;
using AskedPartition = FetchRequest::Topic::Partition;

// One attempt to answer: what there is now, without waiting.
struct Attempt {
    FetchResponse response;
    std::vector<FilePiece> pieces;
    PieceChecks checks;
    std::vector<Bytes> converted;  // what records of the response show in old versions
    std::map<const AskedPartition*, Stretch> stretches;  // what they were made of
    std::uint64_t bytes = 0;
    std::vector<std::pair<log::TopicPartition, std::uint64_t>> copied;  // by a follower
    // For each partition of the request: itself when the client has read all of it, or null.
    std::vector<replica::Partition*> at_end;
    bool has_gaps = false;  // partitions of an old client have to be read further on
    bool is_final = false;  // an error, or more records behind those: to wait would bring nothing
};

// Wakes a partition that rests in a session.
struct Rest {
    Rest(replica::Partition& partition, const std::function<void()>& wake)
        : log_end(partition, replica::News::log_end, wake),
          high_watermark(partition, replica::News::high_watermark, wake) {}

    replica::Partition::Watcher log_end;
    replica::Partition::Watcher high_watermark;
};

// The broker that sends the request; below 0 for a consumer.
std::int32_t follower_of(const FetchRequest& request, std::int16_t version) {
    return version >= 15 ? request.replica_state.replica_id : request.replica_id;
}

// A client that names a partition again gets one answer, as from Kafka.
void drop_repeated_partitions(FetchRequest& request) {
    const auto key_of = [](const AskedTopic& topic) {
        return topic.topic.empty() ? as_text(topic.topic_id.bytes) : std::string_view(topic.topic);
    };
    std::vector<std::pair<std::string_view, std::int32_t>> all;
    for (const AskedTopic& topic : request.topics) {
        for (const AskedPartition& partition : topic.partitions) {
            all.emplace_back(key_of(topic), partition.partition);
        }
    }
    std::ranges::sort(all);
    if (std::ranges::adjacent_find(all) == all.end()) {
        return;
    }
    std::set<std::pair<std::string_view, std::int32_t>> seen;
    for (AskedTopic& topic : request.topics) {
        std::erase_if(topic.partitions, [&](const AskedPartition& partition) {
            return !seen.emplace(key_of(topic), partition.partition).second;
        });
    }
}

// A fetch, possibly waiting for more bytes. While it waits it keeps itself alive.
class Fetch : public std::enable_shared_from_this<Fetch> {
 public:
    Fetch(Services& services, FetchRequest request, replica::FetchSessions::Use session,
          Call<FetchRequest> call)
        : x_services(services),
          x_request(std::move(request)),
          x_session(std::move(session)),
          x_call(std::move(call)),
          x_follower(follower_of(x_request, x_call.version())) {
        if (x_session.session == nullptr) {  // a session has each partition once
            drop_repeated_partitions(x_request);
        }
        x_limit =
            std::min<std::uint64_t>(static_cast<std::uint32_t>(std::max(x_request.max_bytes, 0)),
                                    services.config.values().fetch_bytes_max);
        if (x_call.version() < kMessageSetsBelow) {
            x_limit = std::min(x_limit, kConvertedBytesMax);
        }
        if (!is_follower()) {
            x_limit = services.quotas.fetch_bytes_max(x_call.client(), x_limit);
        }
    }

    void start() {
        Attempt attempt = read_all();
        x_is_noted = true;
        if (attempt.is_final || attempt.bytes >= bytes_wanted() || x_request.max_wait_ms <= 0 ||
            (!watch_resting() && x_waited.empty())) {
            respond(std::move(attempt));
            return;
        }
        x_waiting = shared_from_this();
        x_bytes_seen = attempt.bytes;
        x_call.when_gone([self = weak_from_this()] {
            if (const auto fetch = self.lock()) {
                fetch->stop_waiting();
            }
        });
        for (std::size_t i = 0; i < x_waited.size(); ++i) {
            watch(i, *x_waited[i].partition);
        }
        x_timer =
            x_services.loop.run_after(std::chrono::milliseconds(x_request.max_wait_ms), [this] {
                x_timer = runtime::TimerId::none;
                answer();
            });
    }

 private:
    // A partition that may grow, and what it had when it was last looked at.
    struct Waited {
        replica::Partition* partition = nullptr;  // valid until the watcher is set
        const AskedTopic* topic = nullptr;
        const AskedPartition* asked = nullptr;
        std::uint64_t bytes = 0;
        std::unique_ptr<replica::Partition::Watcher> watcher = nullptr;
    };

    bool is_follower() const { return x_follower >= 0; }
    bool is_repair() const { return x_follower == replica::kAnyReplicaReader; }
    bool may_read_followers() const {
        return !is_follower() && x_call.version() >= kFollowersServeFrom;
    }
    std::uint64_t bytes_wanted() const {
        return static_cast<std::uint64_t>(std::max(x_request.min_bytes, 0));
    }

    // Up to where this client may read.
    std::int64_t bound_of(const replica::Partition& partition) const {
        return is_follower()                                 ? partition.log().log_end_offset()
               : x_request.isolation_level == kReadCommitted ? partition.last_stable_offset()
                                                             : partition.high_watermark();
    }

    void watch(std::size_t waited, replica::Partition& partition) {
        x_waited[waited].watcher = std::make_unique<replica::Partition::Watcher>(
            partition, is_follower() ? replica::News::log_end : replica::News::high_watermark,
            [this, waited] { note_change(waited); });
    }

    // The partitions that rest in the session join the wait when they wake. False: there are none.
    bool watch_resting() {
        return replica::FetchSessions::when_woken(
            x_session, [self = weak_from_this()](AskedTopic woken) {
                if (const auto fetch = self.lock(); fetch && fetch->x_waiting != nullptr) {
                    const AskedTopic& topic = fetch->x_woken.emplace_back(std::move(woken));
                    fetch->x_waited.push_back({.topic = &topic, .asked = topic.partitions.data()});
                    fetch->note_change(fetch->x_waited.size() - 1);
                }
            });
    }

    // Several partitions may grow in one turn: look once, at its end, and at those alone.
    void note_change(std::size_t waited) {
        const bool is_scheduled = !x_changed.empty();
        x_changed.insert(waited);
        if (is_scheduled) {
            return;
        }
        x_services.loop.at_turn_end([self = shared_from_this()] {
            const std::set<std::size_t> changed = std::exchange(self->x_changed, {});
            if (self->x_waiting != nullptr && self->is_enough(changed)) {
                self->answer();
            }
        });
    }

    bool is_enough(const std::set<std::size_t>& changed) {
        for (const std::size_t i : changed) {
            Waited& waited = x_waited[i];
            Attempt now;
            FetchResponse::Topic answers;
            const std::string* name = name_of(*waited.topic);
            if (name == nullptr) {
                return true;
            }
            replica::Partition* partition = read_partition(*name, *waited.asked, now, answers);
            if (partition != nullptr && waited.watcher == nullptr) {
                watch(i, *partition);
            }
            x_bytes_seen += now.bytes - waited.bytes;
            waited.bytes = now.bytes;
            if (now.is_final || x_bytes_seen >= bytes_wanted()) {
                return true;
            }
        }
        return false;
    }

    void stop_waiting() {
        const std::shared_ptr<Fetch> keep = std::exchange(x_waiting, nullptr);
        x_services.loop.cancel(x_timer);
        x_waited.clear();
    }

    void answer() {
        const std::shared_ptr<Fetch> keep = shared_from_this();
        stop_waiting();
        replica::FetchSessions::name_woken(x_session, x_request);
        respond(read_all());
    }

    // Applies consumer_byte_rate. True: the fetch is answered, without partitions, and its session stays as it is (KIP-219).
    bool respond_if_throttled(std::uint64_t bytes) {
        const quota::Verdict verdict =
            x_services.quotas.admit_fetch(x_call.client(), bytes, x_services.loop.now());
        x_call.throttle(verdict.throttle);
        if (verdict.admitted) {
            return false;
        }
        FetchResponse empty;
        empty.session_id = x_session.session == nullptr ? 0 : x_request.session_id;
        x_call.respond(empty);
        return true;
    }

    void respond(Attempt attempt) {
        const bool is_throttled =
            !is_follower() && !x_is_charged && respond_if_throttled(attempt.bytes);
        x_meter.finish(x_call.throttle_time());
        if (is_throttled) {
            x_waited.clear();
            return;
        }
        for (const Waited& read : x_waited) {
            read.partition->meter().add(TopicCounter::fetch_requests);
            read.partition->meter().add(
                is_follower() ? TopicCounter::replication_bytes_out : TopicCounter::bytes_out,
                read.bytes);
        }
        x_waited.clear();
        for (const auto& [partition, bytes] : attempt.copied) {
            x_throttle.record(partition, bytes, x_services.loop.now());
        }
        x_services.fetch_sessions.answer(
            x_session, x_request, attempt.response, x_services.loop.now(),
            [&](std::size_t place, const std::function<void()>& wake) -> std::shared_ptr<void> {
                replica::Partition* partition = attempt.at_end[place];
                return partition == nullptr ? nullptr : std::make_shared<Rest>(*partition, wake);
            });
        if (attempt.checks.empty()) {
            send(std::move(attempt));
            return;
        }
        const auto checked = std::make_shared<Attempt>(std::move(attempt));
        x_call.hold_requests(true);
        x_services.offload.run([checked] { checked->checks.run(); },
                               [self = shared_from_this(), checked] {
                                   checked->checks.apply(checked->response, checked->pieces);
                                   self->send(std::move(*checked));
                                   self->x_call.hold_requests(false);
                               });
    }

    void send(Attempt attempt) {
        if (x_call.version() >= kMessageSetsBelow || attempt.pieces.empty()) {
            x_call.respond(attempt.response, std::move(attempt.pieces));
            return;
        }
        const auto done = std::make_shared<Attempt>(std::move(attempt));
        // One conversion at a time for each client: what comes out lies in memory until it has been sent.
        x_call.hold_requests(true);
        x_services.offload.run(
            [self = shared_from_this(), done] {
                done->converted = to_message_sets(self->x_request, self->x_call.version(),
                                                  done->response, done->pieces);
                done->has_gaps = self->pass_gaps(*done);
            },
            [self = shared_from_this(), done] {
                if (done->has_gaps) {
                    self->x_is_charged = true;
                    self->start();
                } else {
                    self->x_call.respond(done->response);
                }
                self->x_call.hold_requests(false);
            });
    }

    // Compacted batches and markers may hold nothing that an old client can go on from: it would ask for them again for ever.
    // Moves the offsets of such partitions behind them; true when there are any.
    bool pass_gaps(const Attempt& attempt) {
        std::size_t bytes = 0;
        for (const Bytes& set : attempt.converted) {
            bytes += set.size();
        }
        if (bytes >= kConvertedBytesMax) {
            return false;  // some partitions were not converted at all
        }
        bool has_gaps = false;
        for (std::size_t i = 0; i < x_request.topics.size(); ++i) {
            for (std::size_t j = 0; j < x_request.topics[i].partitions.size(); ++j) {
                AskedPartition& asked = x_request.topics[i].partitions[j];
                const auto& answer = attempt.response.topics[i].partitions[j];
                const auto stretch = attempt.stretches.find(&asked);
                if (stretch == attempt.stretches.end() || answer.error_code != 0 ||
                    asked.partition_max_bytes <= 0 ||
                    reaches(answer.records.bytes, asked.fetch_offset)) {
                    continue;
                }
                const std::int64_t end = end_of_gap(stretch->second, answer.records.bytes);
                has_gaps |= end > asked.fetch_offset;
                asked.fetch_offset = std::max(asked.fetch_offset, end);
            }
        }
        return has_gaps;
    }

    const std::string* name_of(const AskedTopic& topic) const {
        return x_call.version() >= kTopicIdsFrom ? x_services.metadata.topic_name(topic.topic_id)
                                                 : &topic.topic;
    }
    Attempt read_all();
    // Why this replica, or a client that fetched an epoch up to this offset, cannot read on; none when it can.
    ErrorCode check_position(const replica::Partition& partition, const AskedPartition& asked,
                             FetchResponse::Topic::Partition& answer) const;
    // The partition when it can be read.
    replica::Partition* read_partition(const std::string& topic, const AskedPartition& asked,
                                       Attempt& attempt, FetchResponse::Topic& answers);
    void read_records(replica::Partition& partition, const AskedPartition& asked, Attempt& attempt,
                      FetchResponse::Topic::Partition& answer);
    void fill_leader_hint(const std::string& topic, Attempt& attempt,
                          FetchResponse::Topic::Partition& answer) const;

    Services& x_services;
    FetchRequest x_request;
    replica::FetchSessions::Use x_session;
    Call<FetchRequest> x_call;
    std::int32_t x_follower;  // the broker that replicates; -1: a consumer asks
    replica::Throttle& x_throttle = x_services.replication.throttles().leader;
    RequestMeter x_meter{
        is_follower() ? x_services.requests.follower_fetches : x_services.requests.consumer_fetches,
        x_call.version(), x_services.loop};
    bool x_is_noted = false;    // the leader knows what the follower has
    bool x_is_charged = false;  // to the quota, by an attempt that found only gaps
    std::uint64_t x_limit = 0;
    std::vector<Waited> x_waited;
    std::list<AskedTopic> x_woken;    // what x_waited has beyond the request
    std::set<std::size_t> x_changed;  // places in x_waited
    std::uint64_t x_bytes_seen = 0;   // of all partitions
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::shared_ptr<Fetch> x_waiting;
};

Attempt Fetch::read_all() {
    Attempt attempt;
    for (const AskedTopic& topic : x_request.topics) {
        FetchResponse::Topic& answers = attempt.response.topics.emplace_back();
        answers.topic = topic.topic;
        answers.topic_id = topic.topic_id;
        const std::string* name = name_of(topic);
        for (const AskedPartition& asked : topic.partitions) {
            attempt.at_end.push_back(nullptr);
            if (name == nullptr) {
                auto& answer = answers.partitions.emplace_back();
                answer.partition_index = asked.partition;
                answer.error_code = wire_code(ErrorCode::unknown_topic_id);
                answer.high_watermark = -1;
                attempt.is_final = true;
                continue;
            }
            const std::uint64_t before = attempt.bytes;
            if (replica::Partition* partition = read_partition(*name, asked, attempt, answers)) {
                x_waited.push_back({partition, &topic, &asked, attempt.bytes - before, nullptr});
                // A follower outside the ISR is taken in when it is seen to ask.
                if (asked.fetch_offset >= bound_of(*partition) &&
                    (!is_follower() || partition->is_in_sync(x_follower))) {
                    attempt.at_end.back() = partition;
                }
            }
        }
    }
    return attempt;
}

// As Partition.fetchRecords.
ErrorCode Fetch::check_position(const replica::Partition& partition, const AskedPartition& asked,
                                FetchResponse::Topic::Partition& answer) const {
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
    if (asked.fetch_offset <= log.log_end_offset()) {
        return ErrorCode::none;
    }
    // A follower that is catching up does not know the range. A consumer that takes it for the leader would reset its position.
    const bool is_behind = partition.follows() && std::ranges::count(partition.leadership().isr,
                                                                     x_services.broker_id) == 0;
    return is_behind ? ErrorCode::not_leader_or_follower : ErrorCode::offset_out_of_range;
}

replica::Partition* Fetch::read_partition(const std::string& topic, const AskedPartition& asked,
                                          Attempt& attempt, FetchResponse::Topic& answers) {
    auto& answer = answers.partitions.emplace_back();
    answer.partition_index = asked.partition;
    answer.high_watermark = -1;
    answer.aborted_transactions.reset();
    const auto refuse = [&](ErrorCode error) {
        answer.error_code = wire_code(error);
        attempt.is_final = true;
        return nullptr;
    };
    const Access access(x_services, x_call);
    if (!is_follower() && !(is_repair() && access.has_on_cluster(AclOperation::cluster_action)) &&
        !access.may_on_topic(AclOperation::read, topic)) {
        return refuse(ErrorCode::topic_authorization_failed);
    }
    const auto find = may_read_followers() ? find_replica : find_led;
    const ServedPartition served =
        find(x_services, topic, asked.partition, asked.current_leader_epoch);
    if (served.partition == nullptr) {
        refuse(served.error);
        fill_leader_hint(topic, attempt, answer);
        return nullptr;
    }
    const log::PartitionLog& log = served.partition->log();
    if (x_call.version() < kMessageSetsBelow && !log.config().down_conversion) {
        return refuse(ErrorCode::unsupported_version);
    }
    if (const ErrorCode error = check_position(*served.partition, asked, answer);
        error != ErrorCode::none) {
        return refuse(error);
    }
    const bool diverges = answer.diverging_epoch.epoch >= 0;
    if (is_follower() && !x_is_noted && !diverges) {
        const std::int64_t stored = asked.stored_offset < 0
                                        ? asked.fetch_offset
                                        : std::min(asked.stored_offset, asked.fetch_offset);
        served.partition->fetched(x_follower, stored, asked.log_start_offset);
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
        attempt.is_final = true;
        return nullptr;
    }
    read_records(*served.partition, asked, attempt, answer);
    return served.partition;
}

void Fetch::read_records(replica::Partition& partition, const AskedPartition& asked,
                         Attempt& attempt, FetchResponse::Topic::Partition& answer) {
    if (is_follower() && !partition.is_in_sync(x_follower) &&
        x_throttle.holds(partition.id(), x_services.loop.now())) {
        return;
    }
    const bool committed_only = x_request.isolation_level == kReadCommitted && !is_follower();
    const std::uint64_t left = x_limit > attempt.bytes ? x_limit - attempt.bytes : 0;
    const auto partition_limit = static_cast<std::uint64_t>(std::max(asked.partition_max_bytes, 0));
    // Before version 3 the limit of a partition holds for every batch: one above it is cut, and the client sees that it asked
    // for too little.
    const bool whole_batch =
        attempt.bytes == 0 || (x_call.version() < kLimitsAreHardBelow && left > 0);
    if (left == 0 && !whole_batch) {
        return;
    }
    const std::int64_t bound = bound_of(partition);
    const log::ReadRequest request{
        .offset = asked.fetch_offset,
        .upper_bound = bound,
        .max_bytes = static_cast<std::uint32_t>(std::min(left, partition_limit)),
        .whole_batch_min = whole_batch};
    const auto read = is_follower() || is_repair()
                          ? partition.log().read(request)
                          : read_past_empty_batches(partition.log(), request);
    if (!read) {
        partition.meter().add(TopicCounter::failed_fetch_requests);
        answer.error_code = wire_code(code_of_failed_read(read.error()));
        attempt.is_final = true;
        return;
    }
    if (read->size == 0) {
        return;
    }
    attempt.is_final |= read->end_offset < bound;
    attempt.response.has_more |= is_follower() && read->end_offset < bound;
    if (committed_only) {
        answer.aborted_transactions.emplace();
        const auto aborted =
            partition.log().aborted_transactions(asked.fetch_offset, read->end_offset);
        if (!aborted) {  // without the list the consumer would take aborted records for committed
            answer.error_code = wire_code(ErrorCode::kafka_storage_error);
            attempt.is_final = true;
            return;
        }
        for (const log::AbortedTransaction& transaction : *aborted) {
            answer.aborted_transactions->push_back(
                {transaction.producer_id, transaction.first_offset});
        }
    }
    answer.records.external_id = static_cast<std::uint32_t>(attempt.pieces.size());
    answer.records.external_size = read->size;
    attempt.pieces.push_back({read->file, read->position, read->size});
    Stretch* stretch = nullptr;
    if (x_call.version() < kMessageSetsBelow) {
        stretch = &(attempt.stretches[&asked] = {attempt.pieces.back(), read->end_offset});
    }
    if (read->check != nullptr) {
        attempt.checks.add(answer.records.external_id, read->check, stretch);
    }
    attempt.bytes += read->size;
    if (is_follower()) {
        attempt.copied.emplace_back(partition.id(), read->size);
    }
}

void Fetch::fill_leader_hint(const std::string& topic, Attempt& attempt,
                             FetchResponse::Topic::Partition& answer) const {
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

}  // namespace

void handle_fetch(Services& services, FetchRequest request, Call<FetchRequest> call) {
    if (follower_of(request, call.version()) >= 0) {
        call.exempt_from_request_quota();
    }
    replica::FetchSessions::Use session = services.fetch_sessions.open(
        request, call.version(), services.loop.now(),
        std::min(kRestMax, services.config.values().replica_lag_max / kTurnsWithinLag));
    if (session.error != ErrorCode::none) {
        FetchResponse response;
        response.error_code = wire_code(session.error);
        call.respond(response);
        return;
    }
    std::make_shared<Fetch>(services, std::move(request), std::move(session), call)->start();
}

}  // namespace millrace::broker::api
