// Fetch: when a request is answered, and the way of its response. fetch_reader.h does the reading.
#include <algorithm>
#include <list>
#include <map>
#include <set>

#include "broker/api/records/disk_wait.h"
#include "broker/api/records/fetch_reader.h"
#include "broker/api/records/full_fetch.h"
#include "broker/api/records/message_sets.h"
#include "broker/replica/replication.h"

namespace millrace::broker::api {
namespace {

using kafka::ErrorCode;
using kafka::FetchRequest;
using kafka::FetchResponse;
using replica::TopicCounter;

// A partition that rests is read at least this often, and ten times within replica.lag.time.max.ms. That keeps its
// follower caught up, and passes on what no watcher is told of: a new log start, a nearer replica.
constexpr Duration kRestMax = 1s;
constexpr int kTurnsWithinLag = 10;

// A client that names a partition again gets one answer, as from Kafka.
void drop_repeated_partitions(FetchRequest& request) {
    std::map<std::string_view, std::uint64_t> numbers;
    std::vector<std::uint64_t> all;
    for (const AskedTopic& topic : request.topics) {
        const std::uint64_t number = numbers.emplace(key_of(topic), numbers.size()).first->second;
        for (const AskedPartition& partition : topic.partitions) {
            all.push_back(number << 32 | static_cast<std::uint32_t>(partition.partition));
        }
    }
    if (!std::ranges::is_sorted(all)) {
        std::ranges::sort(all);
    }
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

// A fetch, possibly waiting for more bytes or for a disk. While it waits it keeps itself alive.
class Fetch : public std::enable_shared_from_this<Fetch> {
 public:
    Fetch(Services& services, FetchRequest request, replica::FetchSessions::Use session,
          Call<FetchRequest> call)
        : x_services(services),
          x_request(std::move(request)),
          x_session(std::move(session)),
          x_call(std::move(call)) {
        if (x_session.session == nullptr) {  // a session has each partition once
            drop_repeated_partitions(x_request);
        }
        if (x_session.session == nullptr && !x_session.begins) {
            x_full = FullFetch::begin(x_call.idle_partitions(), x_request, x_call.version(),
                                      [this](AskedTopic woken) { join_wait(std::move(woken)); });
        }
    }

    void start() {
        const Instant now = x_services.loop.now();
        x_deadline = now + std::chrono::milliseconds(std::max(x_request.max_wait_ms, 0));
        x_first_deadline = x_deadline;
        x_started_at = now;
        answer_or_wait();
    }

 private:
    // A partition that may grow, and what it had when it was last looked at.
    struct Waited {
        const AskedTopic* topic = nullptr;
        const AskedPartition* asked = nullptr;
        std::uint64_t bytes = 0;
        std::unique_ptr<replica::Partition::Watcher> watcher = nullptr;
    };

    bool is_follower() const { return x_reader.is_follower(); }
    std::uint64_t bytes_wanted() const {
        return std::min(static_cast<std::uint64_t>(std::max(x_request.min_bytes, 0)),
                        std::max<std::uint64_t>(x_reader.limit(), 1));
    }

    // When the attempt is to be sent, unless something better comes first.
    Instant due_time_of(const FetchAttempt& attempt) const {
        const bool is_enough = attempt.is_final || attempt.bytes >= bytes_wanted();
        const Instant due = is_enough ? x_services.loop.now() : x_deadline;
        if (!attempt.reading_since) {
            return due;
        }
        DiskWait wait{x_first_deadline, *attempt.reading_since};
        if (!attempt.has_news && !attempt.reads_disk) {
            return std::max(x_first_deadline,
                            x_started_at + x_services.config.values().tier.fetch_wait_max);
        }
        if (!attempt.has_news) {
            return wait.end();
        }
        wait.news = is_follower() && attempt.has_fresh_records ? ReadyNews::for_replication
                                                               : ReadyNews::for_consumer;
        return std::max(due, wait.end());
    }

    void answer_or_wait() {
        if (x_full) {
            x_request.topics = x_full->name_awake(x_reader, x_services.loop.now() - kRestMax);
        }
        FetchAttempt attempt = x_reader.read_all();
        const Instant due = due_time_of(attempt);
        if (due <= x_services.loop.now() || (!watch_resting() && attempt.served.empty())) {
            respond(std::move(attempt));
            hold_requests(false);
            return;
        }
        x_waiting = shared_from_this();
        x_bytes_seen = attempt.bytes;
        x_call.when_gone([self = weak_from_this()] {
            if (const auto fetch = self.lock()) {
                fetch->stop_waiting();
                fetch->x_reader.finish(false);
            }
        });
        const bool is_reading = attempt.reading_since.has_value();
        for (const FetchAttempt::Served& served : attempt.served) {
            if (!is_reading || served.is_at_end) {
                x_waited.push_back({served.topic, served.asked, served.bytes});
                watch(x_waited.size() - 1, *served.partition);
            }
        }
        x_timer = x_services.loop.run_at(due, [this] {
            x_timer = runtime::TimerId::none;
            try_again();
        });
        if (!is_reading) {
            x_reader.note_waiting();
        }
        // A consumer has the reads of one fetch under way at a time. A follower's reports go on.
        hold_requests(is_reading && !is_follower());
    }

    void try_again() {
        const std::shared_ptr<Fetch> keep = shared_from_this();
        stop_waiting();
        replica::FetchSessions::name_woken(x_session, x_request);
        answer_or_wait();
    }

    void stop_waiting() {
        const std::shared_ptr<Fetch> keep = std::exchange(x_waiting, nullptr);
        x_services.loop.cancel(std::exchange(x_timer, runtime::TimerId::none));
        x_waited.clear();
        x_changed.clear();
        x_woken.clear();
    }

    void hold_requests(bool hold) {
        if (std::exchange(x_holds_requests, hold) != hold) {
            x_call.hold_requests(hold);
        }
    }

    void watch(std::size_t waited, replica::Partition& partition) {
        x_waited[waited].watcher = std::make_unique<replica::Partition::Watcher>(
            partition, is_follower() ? replica::News::log_end : replica::News::high_watermark,
            [this, waited] { note_change(waited); });
    }

    // The partitions that rest join the wait when they wake. Returns false if there are none.
    bool watch_resting() {
        if (x_full) {
            return x_full->has_resting();
        }
        return replica::FetchSessions::when_woken(x_session,
                                                  [self = weak_from_this()](AskedTopic woken) {
                                                      if (const auto fetch = self.lock()) {
                                                          fetch->join_wait(std::move(woken));
                                                      }
                                                  });
    }

    void join_wait(AskedTopic woken) {
        if (x_waiting != nullptr) {
            const AskedTopic& topic = x_woken.emplace_back(std::move(woken));
            x_waited.push_back({.topic = &topic, .asked = topic.partitions.data()});
            note_change(x_waited.size() - 1);
        }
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
            if (self->x_waiting != nullptr && self->may_be_enough(changed)) {
                self->try_again();
            }
        });
    }

    bool may_be_enough(const std::set<std::size_t>& changed) {
        for (const std::size_t i : changed) {
            Waited& waited = x_waited[i];
            const FetchReader::Growth now = x_reader.measure(*waited.topic, *waited.asked);
            if (!now.bytes) {
                return true;
            }
            if (now.partition != nullptr && waited.watcher == nullptr) {
                watch(i, *now.partition);
            }
            x_bytes_seen += *now.bytes - waited.bytes;
            waited.bytes = *now.bytes;
            if (now.is_final || (x_bytes_seen >= bytes_wanted() && *now.bytes > 0)) {
                x_deadline = std::min(x_deadline, x_services.loop.now());
                return true;
            }
        }
        return false;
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

    void respond(FetchAttempt attempt) {
        if (const std::unique_ptr<FullFetch> full = std::move(x_full)) {
            full->answer(attempt, x_services.loop.now());
        }
        const bool is_throttled =
            !is_follower() && !x_is_charged && respond_if_throttled(attempt.bytes);
        x_meter.finish(x_call.throttle_time());
        x_reader.finish(!is_throttled);
        for (replica::Partition* partition : attempt.failed) {
            partition->meter().add(TopicCounter::failed_fetch_requests);
        }
        if (is_throttled) {
            return;
        }
        for (const FetchAttempt::Served& read : attempt.served) {
            read.partition->meter().add(TopicCounter::fetch_requests);
            read.partition->meter().add(
                is_follower() ? TopicCounter::replication_bytes_out : TopicCounter::bytes_out,
                read.bytes);
            if (!is_follower() && x_request.replica_id != replica::kAnyReplicaReader) {
                read.partition->count_consumed(read.bytes);
            } else if (is_follower() && read.bytes > 0) {
                x_services.replication.throttles().leader.record(read.partition->id(), read.bytes,
                                                                 x_services.loop.now());
            }
        }
        x_services.fetch_sessions.answer(
            x_session, x_request, attempt.response, x_services.loop.now(),
            [&](std::size_t place, const std::function<void()>& wake) -> std::shared_ptr<void> {
                replica::Partition* partition = attempt.at_end[place];
                return partition ? std::make_shared<RestingWatch>(*partition, wake) : nullptr;
            });
        send(std::move(attempt));
    }

    void send(FetchAttempt attempt) {
        if (x_call.version() >= kMessageSetsBelow || attempt.pieces.empty()) {
            x_call.respond(attempt.response, std::move(attempt.pieces));
            return;
        }
        const auto done = std::make_shared<FetchAttempt>(std::move(attempt));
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
    bool pass_gaps(const FetchAttempt& attempt) {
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

    Services& x_services;
    FetchRequest x_request;
    replica::FetchSessions::Use x_session;
    Call<FetchRequest> x_call;
    std::unique_ptr<FullFetch> x_full;  // has the topics of the request, unless it is null
    FetchReader x_reader{x_services, x_request, x_call, [this] { try_again(); }};
    RequestMeter x_meter{
        is_follower() ? x_services.requests.follower_fetches : x_services.requests.consumer_fetches,
        x_call.version(), x_services.loop};
    Instant x_started_at{};
    Instant x_deadline{};        // of the wait for more records
    Instant x_first_deadline{};  // as the request has set it
    bool x_is_charged = false;   // to the quota, by an attempt that found only gaps
    bool x_holds_requests = false;
    std::vector<Waited> x_waited;
    std::list<AskedTopic> x_woken;    // what x_waited has beyond the request
    std::set<std::size_t> x_changed;  // places in x_waited
    std::uint64_t x_bytes_seen = 0;   // of all partitions
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::shared_ptr<Fetch> x_waiting;
};

}  // namespace

void handle_fetch(Services& services, FetchRequest request, Call<FetchRequest> call) {
    if (follower_of(request, call.version()) >= 0) {
        call.exempt_from_request_quota();
        if (request.is_report) {
            FetchReader(services, request, call, nullptr).read_all();
            call.respond_nothing();
            return;
        }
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
