// The ids of sessions, and when each session was last heard of and ends. Pure: time is an argument.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <boost/unordered/unordered_flat_set.hpp>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "lib/base/time.h"

namespace millrace::coordinator::tree {

// The first id of a server that started at this wall time: the server's id in the top byte, time in the middle.
std::int64_t first_session_id(std::uint8_t server_id, WallTime started);

// Ids for the sessions that a server opens.
class SessionIds {
 public:
    explicit SessionIds(std::int64_t first) : x_next(first) {}
    std::int64_t next();

 private:
    std::int64_t x_next;
};

// The server through which the client of a session speaks: the one that keeps these sessions, or one of its learners by a number of its own.
enum class SessionOwner : std::uint64_t { self = 0 };

enum class SessionStanding { open, moved, ended };

class Sessions {
 public:
    // Sessions end at whole ticks.
    explicit Sessions(Duration tick);

    // A session that was created now, or that recovery found; its timeout starts now.
    void add(std::int64_t session, std::int32_t timeout_ms, Instant now);
    void remove(std::int64_t session);
    // Heard of: the timeout starts again. False when there is no such session or it is closing.
    bool touch(std::int64_t session, Instant now);
    // A session taken up again with another timeout.
    bool resume(std::int64_t session, std::int32_t timeout_ms, Instant now);
    // From now on its requests are refused; the transaction that ends it is on the way.
    void set_closing(std::int64_t session);

    // The client has come to another server, or back.
    void set_owner(std::int64_t session, SessionOwner owner);
    // What is to be made of a request that has come through this server: after a move those that were under way before are refused. Without
    // an owner, as after a change of the leader, it is the first one that asks.
    SessionStanding standing(std::int64_t session, SessionOwner from);

    // Takes requests: known and not closing.
    bool is_open(std::int64_t session) const;
    bool is_known(std::int64_t session) const { return x_sessions.contains(session); }
    std::optional<std::int32_t> timeout_ms(std::int64_t session) const;
    std::size_t size() const { return x_sessions.size(); }

    // Sessions whose time is up, so many at most; ordered by id and marked as closing.
    std::vector<std::int64_t> expire(Instant now, std::size_t count_max = SIZE_MAX);

    // Expiry times and the sessions under each, for the dump command.
    std::map<Instant, std::vector<std::int64_t>> by_expiry() const;

    void invariants() const;

 private:
    struct Session {
        std::int32_t timeout_ms = 0;
        bool closing = false;
        std::optional<SessionOwner> owner;
        Instant expiry;  // a multiple of the tick
    };
    Instant rounded(Instant time) const;
    void schedule(std::int64_t id, Session& session, Instant now);
    void unschedule(std::int64_t id, const Session& session);

    Duration x_tick;
    boost::unordered_flat_map<std::int64_t, Session> x_sessions;
    std::map<Instant, boost::unordered_flat_set<std::int64_t>> x_buckets;
};

}  // namespace millrace::coordinator::tree
