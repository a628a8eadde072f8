// ShareFetch: the share session, the choice of partitions, and the wait for records.
#include <algorithm>

#include "broker/api/records/disk_wait.h"
#include "broker/api/records/share_acknowledge.h"

namespace millrace::broker::api {
namespace {

using kafka::ShareFetchRequest;
using kafka::ShareFetchResponse;
using queue::ShareSessions;

constexpr std::int8_t kRecordLimitMode = 1;

// One request. Its session owns it while it waits for records, and its queues own it while its
// acknowledgements are written. The response leaves when both have ended.
class ShareFetch final : public queue::Waiter, public std::enable_shared_from_this<ShareFetch> {
 public:
    ShareFetch(Services& services, const ShareFetchRequest& request, Call<ShareFetchRequest> call,
               queue::ShareSession& session);
    ~ShareFetch() override { x_loop.cancel(x_timer); }
    ShareFetch(const ShareFetch&) = delete;
    ShareFetch& operator=(const ShareFetch&) = delete;

    void start(const ShareFetchRequest& request);
    void wake() override;
    void interrupt() override;

 private:
    using PartitionResponse = ShareFetchResponse::Topic::Partition;
    using Entry = std::pair<const queue::PartitionId, queue::SessionPartition>;

    // A partition of the session that has had no error in this request.
    struct Candidate {
        Entry* entry = nullptr;
        replica::Partition* partition = nullptr;  // valid in the turn of the latest survey
        queue::Queue::Offer offer = {};
    };
    struct Survey {
        bool has_records = false;
        bool has_room = false;
        bool is_reading = false;
        std::optional<Instant> grace_end;       // the earliest of the partitions that are busy
        std::optional<Instant> lease_wait_end;  // the latest of the partitions without a lease
    };

    void list_candidates(const Access& access);
    void refuse(Entry& entry, const queue::Refusal& refusal);
    replica::Partition* subscribe(Entry& entry);
    bool has_min_bytes();
    Survey survey(bool may_read);
    bool acquire();
    void wait_until(Instant when);
    void finish();
    void respond_if_complete();

    Services& x_services;
    runtime::Loop& x_loop;
    Call<ShareFetchRequest> x_call;
    queue::ShareSession* x_session;  // null once the wait for records has ended
    bool x_opens_session;
    queue::Demand x_demand;
    std::uint32_t x_bytes_max;
    std::int32_t x_bytes_min;
    std::int32_t x_lock_timeout_ms;
    Instant x_deadline;
    // Since when MinBytes are known to be there. The response has what the log had at that time.
    std::optional<Instant> x_enough_since;
    std::optional<Instant> x_news_since;  // since when there is something to respond with
    bool x_has_begun = false;             // the loop's time is known to be later than the request
    bool x_has_new_error = false;
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::vector<Candidate> x_candidates;
    ShareAcknowledgements x_acknowledgements;
    std::map<queue::PartitionId, PartitionResponse> x_answers;
    std::vector<FilePiece> x_pieces;
    bool x_has_responded = false;
};

ShareFetch::ShareFetch(Services& services, const ShareFetchRequest& request,
                       Call<ShareFetchRequest> call, queue::ShareSession& session)
    : x_services(services),
      x_loop(services.loop),
      x_call(std::move(call)),
      x_session(&session),
      x_opens_session(request.share_session_epoch == ShareSessions::kOpeningEpoch),
      x_demand{session.member, request.max_records, request.batch_size,
               request.share_acquire_mode == kRecordLimitMode},
      x_bytes_max(static_cast<std::uint32_t>(services.quotas.fetch_bytes_max(
          x_call.client(),
          std::min<std::uint64_t>(static_cast<std::uint32_t>(std::max(request.max_bytes, 0)),
                                  services.config.values().fetch_bytes_max)))),
      x_bytes_min(std::min(request.min_bytes, static_cast<std::int32_t>(x_bytes_max))),
      x_lock_timeout_ms(static_cast<std::int32_t>(
          to_millis(services.config.groups().of(*session.group).share_record_lock_duration))),
      x_deadline(x_loop.now() + std::chrono::milliseconds(std::max(request.max_wait_ms, 0))) {}

bool has_acknowledgements(const ShareFetchRequest& request) {
    return std::ranges::any_of(request.topics, [](const kafka::ShareRequestTopic& topic) {
        return std::ranges::any_of(topic.partitions, [](const auto& partition) {
            return !partition.acknowledgement_batches.empty();
        });
    });
}

void ShareFetch::start(const ShareFetchRequest& request) {
    const Access access(x_services, x_call);
    if (has_acknowledgements(request)) {
        x_acknowledgements.apply(x_services, access,
                                 {*x_session, request.topics, request.is_renew_ack},
                                 [self = shared_from_this()] { self->respond_if_complete(); });
    }
    if (request.share_session_epoch == ShareSessions::kClosingEpoch) {
        x_services.queues.close(*std::exchange(x_session, nullptr));
        respond_if_complete();
        return;
    }
    if (!request.is_renew_ack) {
        list_candidates(access);
    }
    if (request.max_records <= 0 || request.max_bytes <= 0) {
        x_candidates.clear();
    }
    x_session->waiter = shared_from_this();
    // The request may have come on another connection than that of its session.
    x_call.when_gone([weak = weak_from_this()] {
        if (const auto self = weak.lock(); self && self->x_session != nullptr) {
            self->x_session->waiter = nullptr;
            self->x_session = nullptr;
        }
    });
    queue::run_with_fresh_time(x_loop, [weak = weak_from_this()] {
        if (const auto self = weak.lock()) {
            self->x_has_begun = true;
            self->wake();
        }
    });
}

// The partitions take turns: the list begins behind the last one that had records.
void ShareFetch::list_candidates(const Access& access) {
    auto& partitions = x_session->partitions;
    const auto& last = x_session->last_served;
    auto at = last ? partitions.upper_bound(*last) : partitions.begin();
    std::optional<kafka::Uuid> topic_id;
    ErrorCode topic_error = ErrorCode::none;
    x_candidates.reserve(partitions.size());
    for (std::size_t i = 0; i < partitions.size(); ++i, ++at) {
        at = at == partitions.end() ? partitions.begin() : at;
        if (std::exchange(topic_id, at->first.topic_id) != at->first.topic_id) {
            const std::string* name = x_services.metadata.topic_name(*topic_id);
            topic_error = name == nullptr ? ErrorCode::unknown_topic_id
                          : access.may_on_topic(AclOperation::read, *name)
                              ? ErrorCode::none
                              : ErrorCode::topic_authorization_failed;
        }
        if (topic_error == ErrorCode::none) {
            x_candidates.push_back({&*at});
        } else {
            at->second.subscription.reset();
            refuse(*at, {topic_error});
        }
    }
}

// An error that the client knows already does not end the wait for the other partitions.
void ShareFetch::refuse(Entry& entry, const queue::Refusal& refusal) {
    PartitionResponse& answer = x_answers[entry.first];
    put_refusal(refusal, answer.error_code, answer.error_message);
    entry.second.must_answer = true;
    x_has_new_error |= std::exchange(entry.second.last_error, refusal.error) != refusal.error;
}

// Gives the entry an open queue and returns its partition, or refuses it and returns null.
replica::Partition* ShareFetch::subscribe(Entry& entry) {
    std::optional<queue::Subscription>& subscription = entry.second.subscription;
    queue::Refusal refusal;
    if (subscription) {
        if (replica::Partition* partition = subscription->queue().partition()) {
            return partition;
        }
        refusal = subscription->queue().load_failure();
        subscription.reset();
    }
    const ServedPartition served = find_led(x_services, entry.first);
    if (served.partition == nullptr || refusal) {
        refuse(entry, served.partition == nullptr ? queue::Refusal{served.error} : refusal);
        return nullptr;
    }
    subscription.emplace(x_services.queues.obtain(*x_session, entry.first, *served.partition),
                         x_session->waiter);
    return served.partition;
}

// Prepares partitions until they promise to fill the response. A partition that has been busy for
// longer than the grace period promises nothing, so a slow disk does not hold up the others.
ShareFetch::Survey ShareFetch::survey(bool may_read) {
    const Instant now = x_loop.now();
    const group::GroupConfig& config = x_services.config.groups().of(*x_session->group);
    std::int64_t records = may_read ? x_demand.records_max : 0;
    std::uint64_t bytes = 0;
    Survey found;
    for (Candidate& candidate : x_candidates) {
        candidate.partition = subscribe(*candidate.entry);
        if (candidate.partition == nullptr) {
            continue;
        }
        const auto& offer = candidate.offer = candidate.entry->second.subscription->queue().prepare(
            *candidate.partition, config, bytes == 0 || bytes < x_bytes_max ? records : 0,
            x_enough_since.value_or(now));
        if (offer.refusal) {
            refuse(*candidate.entry, offer.refusal);
            candidate.partition = nullptr;
            continue;
        }
        found.has_room |= offer.has_room;
        found.lease_wait_end = std::max(found.lease_wait_end, offer.lease_wait_end);
        if (offer.busy_since) {
            found.is_reading |= offer.records > 0;
            const Instant end = DiskWait{x_deadline, *offer.busy_since, ReadyNews::for_queue}.end();
            if (end <= now) {
                continue;
            }
            found.grace_end = std::min(end, found.grace_end.value_or(end));
        } else {
            found.has_records |= offer.records > 0;
        }
        records -= offer.records;
        bytes += offer.bytes;
    }
    std::erase_if(x_candidates, [](const Candidate& one) { return one.partition == nullptr; });
    return found;
}

bool ShareFetch::has_min_bytes() {
    if (x_bytes_min <= 1 || x_loop.now() >= x_deadline) {
        return true;
    }
    survey(false);
    std::uint64_t bytes = 0;
    return std::ranges::any_of(x_candidates, [&](const Candidate& one) {
        bytes += one.entry->second.subscription->queue().measure(*one.partition, x_bytes_max);
        return std::cmp_greater_equal(bytes, x_bytes_min);
    });
}

// Returns false if the records on offer turn out to be aborted or compacted away.
bool ShareFetch::acquire() {
    queue::Demand demand = x_demand;
    std::uint64_t bytes = 0;
    for (const auto& [entry, partition, offer] : x_candidates) {
        if (offer.records <= 0 || offer.busy_since || demand.records_max <= 0) {
            continue;
        }
        queue::Subscription& subscription = *entry->second.subscription;
        auto [acquired, records] = subscription.queue().acquire(
            *partition, demand, x_bytes_max - std::min<std::uint64_t>(bytes, x_bytes_max),
            bytes == 0 ? 1 : 0);
        if (acquired.empty()) {
            continue;
        }
        PartitionResponse& answer = x_answers[entry->first];
        for (const auto& [first, last, count] : acquired) {
            answer.acquired_records.push_back({first, last, count});
            demand.records_max -= last - first + 1;
        }
        answer.records.external_id = static_cast<std::uint32_t>(x_pieces.size());
        answer.records.external_size = records.size;
        x_pieces.push_back({std::move(records.file), records.position, records.file_bytes,
                            std::move(records.memory)});
        bytes += records.size;
        partition->meter().add(replica::TopicCounter::bytes_out, records.size);
        partition->count_consumed(records.size);
        subscription.note_served();
        x_session->last_served = entry->first;
    }
    // A fetch over the quota is not turned down, because its records would stay locked.
    x_call.throttle(x_services.quotas.record_fetch(x_call.client(), bytes, x_loop.now()));
    return bytes > 0;
}

void ShareFetch::wake() {
    if (x_session == nullptr || !x_has_begun) {
        return;
    }
    const Instant now = x_loop.now();
    if (!x_enough_since && has_min_bytes()) {
        x_enough_since = now;
    }
    const Survey found = survey(x_enough_since.has_value());
    if (x_bytes_min <= 0 && found.has_room) {
        x_deadline = std::min(x_deadline, now);
    }
    const Instant end = found.is_reading ? DiskWait{x_deadline, now}.end() : x_deadline;
    const Instant next_look = std::min(end, found.grace_end.value_or(end));
    if (x_candidates.empty()) {
        finish();
    } else if (found.lease_wait_end && now < end) {
        // Records of other partitions wait too. Otherwise the lease of a partition with a slow
        // share coordinator could end before every fetch.
        wait_until(std::min(*found.lease_wait_end, end));
    } else if (found.has_records || x_has_new_error) {
        x_news_since = x_news_since.value_or(now);
        const DiskWait wait{x_deadline, *x_news_since, ReadyNews::for_queue};
        if (const Instant latest = std::min(next_look, wait.end());
            found.grace_end && now < latest) {
            wait_until(latest);
        } else if (acquire() || x_has_new_error || now >= x_deadline) {
            finish();
        } else {
            wait_until(now);
        }
    } else if (now >= end) {
        finish();
    } else {
        if (!found.is_reading) {
            x_enough_since.reset();
            x_news_since.reset();
        }
        wait_until(next_look);
    }
}

void ShareFetch::wait_until(Instant when) {
    x_loop.cancel(x_timer);
    x_timer = x_loop.run_at(when, [this] {
        x_timer = runtime::TimerId::none;
        shared_from_this()->wake();
    });
}

// The caller holds a reference to this request.
void ShareFetch::finish() {
    for (const auto& [entry, partition, offer] : x_candidates) {
        queue::SessionPartition& known = entry->second;
        if (offer.has_room) {
            known.last_error = ErrorCode::none;
            if (std::exchange(known.must_answer, false)) {
                x_answers.try_emplace(entry->first);
            }
        }
        known.must_answer &= !x_opens_session;
    }
    std::exchange(x_session, nullptr)->waiter = nullptr;
    respond_if_complete();
}

void ShareFetch::interrupt() {
    x_session = nullptr;
    x_services.queues.run_later([self = shared_from_this()] { self->respond_if_complete(); });
}

void ShareFetch::respond_if_complete() {
    if (x_session != nullptr || !x_acknowledgements.is_complete() ||
        std::exchange(x_has_responded, true)) {
        return;
    }
    for (const auto& [id, outcome] : x_acknowledgements.outcomes()) {
        PartitionResponse& answer = x_answers[id];
        put_refusal(outcome, answer.acknowledge_error_code, answer.acknowledge_error_message);
    }
    ShareFetchResponse response;
    response.acquisition_lock_timeout_ms = x_lock_timeout_ms;
    for (auto& [id, answer] : x_answers) {
        if (response.responses.empty() || response.responses.back().topic_id != id.topic_id) {
            response.responses.emplace_back().topic_id = id.topic_id;
        }
        answer.partition_index = id.index;
        answer.current_leader = leader_hint(x_services, x_call.listener(), id, answer.error_code,
                                            response.node_endpoints);
        response.responses.back().partitions.push_back(std::move(answer));
    }
    x_call.respond(response, std::move(x_pieces));
}

queue::Refusal check_share_fetch(const ShareFetchRequest& request) {
    if (request.is_renew_ack && (request.max_wait_ms != 0 || request.min_bytes != 0 ||
                                 request.max_bytes != 0 || request.max_records != 0)) {
        return {ErrorCode::invalid_request,
                "With IsRenewAck, MaxWaitMs, MinBytes, MaxBytes and MaxRecords must be 0."};
    }
    if (request.share_acquire_mode < 0 || request.share_acquire_mode > kRecordLimitMode) {
        return {ErrorCode::invalid_request, "The share acquire mode is unknown."};
    }
    if (request.share_session_epoch == ShareSessions::kOpeningEpoch &&
        has_acknowledgements(request)) {
        return {ErrorCode::invalid_request,
                "A request that opens a share session cannot have acknowledgements."};
    }
    return {};
}

// Opens or resumes the session, and changes its partitions.
ShareSessions::Found enter_share_session(Services& services, const ShareFetchRequest& request,
                                         ConnectionEnd* connection) {
    ShareSessions& sessions = services.queues.sessions();
    const bool opens = request.share_session_epoch == ShareSessions::kOpeningEpoch;
    const ShareSessions::Found found =
        opens ? sessions.open(*request.group_id, *request.member_id, connection,
                              services.config.groups().share_sessions_max)
              : sessions.resume(*request.group_id, *request.member_id, request.share_session_epoch);
    if (found.refusal || request.share_session_epoch == ShareSessions::kClosingEpoch) {
        return found;
    }
    if (opens && connection != nullptr) {
        connection->then = services.queues.closer_of(connection);
    }
    std::vector<queue::PartitionId> added;
    std::vector<queue::PartitionId> forgotten;
    for (const kafka::ShareRequestTopic& topic : request.topics) {
        for (const auto& partition : topic.partitions) {
            added.push_back({topic.topic_id, partition.partition_index});
        }
    }
    for (const auto& topic : request.forgotten_topics_data) {
        for (const std::int32_t index : topic.partitions) {
            forgotten.push_back({topic.topic_id, index});
        }
    }
    if (!sessions.update(*found.session, added,
                         opens ? std::vector<queue::PartitionId>() : forgotten)) {
        services.queues.close(*found.session);
        return {.refusal = {ErrorCode::share_session_limit_reached,
                            "A share session can have 20,000 partitions, and all share sessions "
                            "of a broker 500,000."}};
    }
    return found;
}

// A client for which there is no room would ask again at once, so it is answered after MaxWaitMs.
void refuse_share_fetch(runtime::Loop& loop, const Call<ShareFetchRequest>& call,
                        const queue::Refusal& refusal, std::int32_t max_wait_ms) {
    const auto respond = [call, refusal] {
        ShareFetchResponse response;
        put_refusal(refusal, response.error_code, response.error_message);
        call.respond(response);
    };
    if (refusal.error != ErrorCode::share_session_limit_reached || max_wait_ms <= 0) {
        respond();
        return;
    }
    const runtime::TimerId timer = loop.run_after(std::chrono::milliseconds(max_wait_ms), respond);
    call.when_gone([&loop, timer] { loop.cancel(timer); });
}

}  // namespace

void handle_share_fetch(Services& services, ShareFetchRequest request,
                        Call<ShareFetchRequest> call) {
    ShareSessions::Found found{.refusal = check_share_request(services, Access(services, call),
                                                              request.group_id, request.member_id)};
    if (!found.refusal) {
        found.refusal = check_share_fetch(request);
    }
    if (!found.refusal) {
        found = enter_share_session(services, request, call.connection_end());
    }
    if (found.refusal) {
        refuse_share_fetch(services.loop, call, found.refusal, request.max_wait_ms);
        return;
    }
    std::make_shared<ShareFetch>(services, request, std::move(call), *found.session)
        ->start(request);
}

}  // namespace millrace::broker::api
