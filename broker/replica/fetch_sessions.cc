#include "broker/replica/fetch_sessions.h"

#include <algorithm>
#include <limits>
#include <list>
#include <set>
#include <tuple>
#include <utility>

#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::replica {

using kafka::ErrorCode;
using kafka::FetchRequest;
using kafka::FetchResponse;

namespace {

constexpr std::int32_t kFirstEpoch = 0;  // a session is asked for
constexpr std::int32_t kNoEpoch = -1;    // none is
constexpr std::int16_t kTopicIdsFrom = 13;
constexpr Duration kStaleAfter = 120s;
constexpr Duration kRefusalPause = 60s;  // between two words about it in the log
constexpr std::size_t kSessionPartitionsMax =
    200'000;  // of all sessions, some 500 bytes and a name each

std::int32_t epoch_after(std::int32_t epoch) {
    return epoch == std::numeric_limits<std::int32_t>::max() ? 1 : epoch + 1;
}

// A partition as the client asks for it, and what it was told of it.
struct Known {
    std::string topic;  // empty where topics go by their ids
    kafka::Uuid topic_id;
    FetchRequest::Topic::Partition asked;
    std::int64_t high_watermark = -1;
    std::int64_t log_start = -1;
    bool rests = false;
    std::int32_t woken_in = 0;  // the epoch of the session when a change woke it last
    std::shared_ptr<void> watch = nullptr;

    // Takes note of an answer. Whether the client has to get it.
    bool is_news(const FetchResponse::Topic::Partition& answer) {
        const bool is_told = answer.error_code == 0 && answer.diverging_epoch.epoch < 0;
        const bool is_same =
            answer.high_watermark == high_watermark && answer.log_start_offset == log_start;
        // After an error, or a cut, the partition comes again in any case.
        high_watermark = is_told ? answer.high_watermark : -1;
        log_start = answer.log_start_offset;
        return !is_told || !is_same || answer.records.external_size > 0 ||
               answer.preferred_read_replica >= 0;
    }
};

// Whether a session may hold them: nobody has a topic with a longer name.
bool are_possible(const std::vector<FetchRequest::Topic>& topics) {
    return std::ranges::all_of(topics, [](const FetchRequest::Topic& topic) {
        return topic.topic.size() <= kafka::kTopicNameSizeMax;
    });
}

using Key = std::tuple<const kafka::Uuid&, std::string_view, std::int32_t>;
using KnownList = std::list<Known>;

struct ByName {
    using is_transparent = void;
    static Key name_of(const Key& name) { return name; }
    static Key name_of(KnownList::iterator at) {
        return {at->topic_id, at->topic, at->asked.partition};
    }
    bool operator()(const auto& left, const auto& right) const {
        return name_of(left) < name_of(right);
    }
};

}  // namespace

struct FetchSessions::Session {
    std::int32_t id = 0;
    std::int32_t epoch = 1;  // of the next request
    bool is_follower = false;
    bool names_ids = false;
    Instant begun;
    Instant used;
    KnownList awake;                                // in the order in which they are read
    KnownList resting;                              // in the order of their turns
    std::set<KnownList::iterator, ByName> by_name;  // both
    double turns_due = 0;
    std::function<void(FetchRequest::Topic)> on_woken;

    std::size_t size() const { return by_name.size(); }
    void wake(KnownList::iterator at) {
        if (std::exchange(at->rests, false)) {
            awake.splice(awake.end(), resting, at);
        }
    }
    // A few with each request, so that no request pays for all.
    void wake_in_turn(Duration passed, Duration rest_max) {
        const double share =
            passed >= rest_max ? 1 : std::chrono::duration<double>(passed) / rest_max;
        turns_due += share * static_cast<double>(resting.size());
        for (; turns_due >= 1 && !resting.empty(); turns_due -= 1) {
            wake(resting.begin());
        }
    }
    void changed(KnownList::iterator at) {
        if (!at->rests) {
            return;
        }
        wake(at);
        at->woken_in = epoch;
        if (on_woken) {
            on_woken({.topic = at->topic, .topic_id = at->topic_id, .partitions = {at->asked}});
        }
    }
    // One that woke while the request waited stays awake: a leader notes how far a follower is when a request begins.
    void try_resting(KnownList::iterator at, std::size_t place, const Watch& watch) {
        if (at->woken_in == epoch) {
            return;
        }
        at->watch = watch(place, [this, at] { changed(at); });
        if (at->watch != nullptr) {
            at->rests = true;
            resting.splice(resting.end(), awake, at);
        }
    }

    // How many of these partitions it does not have yet.
    std::size_t count_new(const std::vector<FetchRequest::Topic>& topics) const {
        std::size_t count = 0;
        for (const FetchRequest::Topic& topic : topics) {
            count += static_cast<std::size_t>(
                std::ranges::count_if(topic.partitions, [&](const auto& asked) {
                    return !by_name.contains(Key{topic.topic_id, topic.topic, asked.partition});
                }));
        }
        return count;
    }
    void put(const FetchRequest::Topic& topic, const FetchRequest::Topic::Partition& asked) {
        const auto found = by_name.find(Key{topic.topic_id, topic.topic, asked.partition});
        if (found != by_name.end()) {
            (*found)->asked = asked;
            wake(*found);
            return;
        }
        awake.push_back({.topic = topic.topic, .topic_id = topic.topic_id, .asked = asked});
        by_name.insert(std::prev(awake.end()));
    }
    void forget(const Key& key) {
        if (const auto found = by_name.find(key); found != by_name.end()) {
            const KnownList::iterator at = *found;
            by_name.erase(found);
            (at->rests ? resting : awake).erase(at);
        }
    }
    std::vector<FetchRequest::Topic> topics() const {
        std::vector<FetchRequest::Topic> all;
        for (const Known& known : awake) {
            if (all.empty() || all.back().topic_id != known.topic_id ||
                all.back().topic != known.topic) {
                all.push_back({.topic = known.topic, .topic_id = known.topic_id, .partitions = {}});
            }
            all.back().partitions.push_back(known.asked);
        }
        return all;
    }
    // A session that has proved itself is worth as much as any other.
    bool is_new() const { return used - begun <= kStaleAfter; }
};

FetchSessions::Use FetchSessions::open(FetchRequest& request, std::int16_t version, Instant now,
                                       Duration rest_max) {
    Use use;
    use.is_follower =
        (version >= kReplicaStateFrom ? request.replica_state.replica_id : request.replica_id) >= 0;
    use.names_ids = version >= kTopicIdsFrom;
    const auto found = x_sessions.find(request.session_id);
    if (request.session_epoch == kFirstEpoch || request.session_epoch == kNoEpoch) {
        if (found != x_sessions.end()) {
            erase(found);
        }
        use.begins = request.session_epoch == kFirstEpoch;
        return use;
    }
    if (found == x_sessions.end()) {
        return {.error = ErrorCode::fetch_session_id_not_found};
    }
    const std::shared_ptr<Session> session = found->second;
    if (session->epoch != request.session_epoch) {
        return {.error = ErrorCode::invalid_fetch_session_epoch};
    }
    if (session->names_ids != use.names_ids) {
        return {.error = ErrorCode::fetch_session_topic_id_error};
    }
    session->wake_in_turn(now - std::exchange(session->used, now), rest_max);
    // A request that still waits for its answer was overtaken.
    session->on_woken = nullptr;
    session->epoch = epoch_after(session->epoch);
    if (!are_possible(request.topics) ||
        !take_room(session->is_follower, session->count_new(request.topics), now)) {
        erase(found);
        return {.error = ErrorCode::fetch_session_id_not_found};
    }
    x_partitions -= session->size();
    for (const FetchRequest::Topic& topic : request.topics) {
        for (const FetchRequest::Topic::Partition& asked : topic.partitions) {
            session->put(topic, asked);
        }
    }
    for (const FetchRequest::ForgottenTopic& topic : request.forgotten_topics_data) {
        for (const std::int32_t partition : topic.partitions) {
            session->forget({topic.topic_id, topic.topic, partition});
        }
    }
    x_partitions += session->size();
    if (session->size() == 0) {
        erase(found);
        return use;
    }
    request.topics = session->topics();
    use.session = session;
    use.next_epoch = session->epoch;
    return use;
}

bool FetchSessions::when_woken(const Use& use, std::function<void(FetchRequest::Topic)> then) {
    if (use.session == nullptr) {
        return false;
    }
    if (use.session->epoch == use.next_epoch) {  // otherwise a later request has overtaken it
        use.session->on_woken = std::move(then);
    }
    return !use.session->resting.empty();
}

void FetchSessions::name_woken(const Use& use, FetchRequest& request) {
    if (use.session != nullptr && use.session->epoch == use.next_epoch) {
        request.topics = use.session->topics();
    }
}

void FetchSessions::answer(const Use& use, const FetchRequest& request, FetchResponse& response,
                           Instant now, const Watch& watch) {
    if (use.begins) {
        response.session_id = begin(use, request, response, now);
        return;
    }
    if (use.session == nullptr) {
        return;
    }
    Session& session = *use.session;
    response.session_id = session.id;
    if (session.epoch != use.next_epoch) {
        // The request came twice, and the other one counts.
        response.error_code = kafka::to_wire(ErrorCode::invalid_fetch_session_epoch);
        response.topics.clear();
        return;
    }
    // Both are in the same order. What brings records goes to the end of it, so that each has its turn.
    auto next = session.awake.begin();
    std::size_t place = 0;
    for (FetchResponse::Topic& topic : response.topics) {
        std::erase_if(topic.partitions, [&](const FetchResponse::Topic::Partition& answer) {
            const auto at = next++;
            if (answer.records.external_size > 0) {
                session.awake.splice(session.awake.end(), session.awake, at);
            }
            const bool is_news = at->is_news(answer);
            if (!is_news) {
                session.try_resting(at, place, watch);
            }
            ++place;
            return !is_news;
        });
    }
    std::erase_if(response.topics, [](const auto& topic) { return topic.partitions.empty(); });
}

// 0: there is no room for a session.
std::int32_t FetchSessions::begin(const Use& use, const FetchRequest& request,
                                  const FetchResponse& response, Instant now) {
    auto session = std::make_shared<Session>();
    const std::size_t partitions = session->count_new(request.topics);
    if (!are_possible(request.topics) || !take_room(use.is_follower, partitions, now) ||
        !take_slot(use.is_follower, partitions, now)) {
        return 0;
    }
    session->is_follower = use.is_follower;
    session->names_ids = use.names_ids;
    session->begun = session->used = now;
    for (std::size_t i = 0; i < request.topics.size(); ++i) {
        for (std::size_t j = 0; j < request.topics[i].partitions.size(); ++j) {
            session->put(request.topics[i], request.topics[i].partitions[j]);
            (void)session->awake.back().is_news(response.topics[i].partitions[j]);
        }
    }
    do {
        session->id = static_cast<std::int32_t>(
            x_random->between(1, std::numeric_limits<std::int32_t>::max()));
    } while (x_sessions.contains(session->id));
    x_partitions += session->size();
    return x_sessions.emplace(session->id, std::move(session)).first->first;
}

void FetchSessions::erase(Sessions::iterator at) {
    x_partitions -= at->second->size();
    x_sessions.erase(at);
}

// Sessions make room for partitions when nobody has used them for long, and those of consumers for a follower's.
bool FetchSessions::take_room(bool is_follower, std::size_t partitions, Instant now) {
    if (x_partitions + partitions <= kSessionPartitionsMax) {
        return true;
    }
    const auto is_unused = [now](const Session& session) {
        return now - session.used > kStaleAfter;
    };
    const auto may_go = [&](const Session& session) {
        return is_unused(session) || (is_follower && !session.is_follower);
    };
    std::size_t rest = partitions;
    for (const auto& [id, session] : x_sessions) {
        rest += may_go(*session) ? 0 : session->size();
    }
    if (rest > kSessionPartitionsMax) {
        if (!x_refused_at || now - *x_refused_at > kRefusalPause) {
            x_refused_at = now;
            log_warning(
                "fetch",
                "fetch sessions hold {} partitions and have no room for {} more; clients without a session name all "
                "their partitions in each fetch",
                x_partitions, partitions);
        }
        return false;
    }
    const auto drop = [&](const auto& which) {
        for (auto at = x_sessions.begin();
             x_partitions + partitions > kSessionPartitionsMax && at != x_sessions.end();) {
            const auto next = std::next(at);
            if (which(*at->second)) {
                erase(at);
            }
            at = next;
        }
    };
    drop(is_unused);
    drop(may_go);
    return true;
}

// A session gives way when nobody has used it for long. Otherwise to one that is worth more: those of followers before those of
// consumers, then those with more partitions; but consumers' new ones only to followers, and followers' new ones to nobody.
bool FetchSessions::take_slot(bool is_follower, std::size_t partitions, Instant now) {
    if (x_sessions.size() < x_slots_max) {
        return true;
    }
    const auto oldest =
        std::ranges::min_element(x_sessions, {}, [](const auto& one) { return one.second->used; });
    if (oldest == x_sessions.end()) {
        return false;
    }
    if (now - oldest->second->used > kStaleAfter) {
        erase(oldest);
        return true;
    }
    const auto worth = [](const auto& one) {
        return std::pair(one.second->is_follower, one.second->size());
    };
    auto least = x_sessions.end();
    for (auto at = x_sessions.begin(); at != x_sessions.end(); ++at) {
        const bool may_go = !at->second->is_new() || (is_follower && !at->second->is_follower);
        if (may_go && (least == x_sessions.end() || worth(*at) < worth(*least))) {
            least = at;
        }
    }
    if (least == x_sessions.end() || std::pair(is_follower, partitions) <= worth(*least)) {
        return false;
    }
    erase(least);
    return true;
}

}  // namespace millrace::broker::replica
