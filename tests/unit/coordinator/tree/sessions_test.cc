#include "coordinator/tree/sessions.h"

namespace sessions_test {

using namespace millrace;
using namespace millrace::coordinator::tree;

namespace {

constexpr std::int64_t kSession = 0x1000;

Sessions make_sessions() {
    return Sessions(2s);
}

Instant at(Duration time) {
    return {time};
}

}  // namespace

TEST_CASE("ids rise and are never 0 or the mark of containers") {
    SessionIds ids(-1);
    REQUIRE(ids.next() == -1);
    REQUIRE(ids.next() == 1);
    SessionIds last(INT64_MIN);
    REQUIRE(last.next() == INT64_MIN + 1);
}

TEST_CASE("the first id has the server in its top byte and rises with time") {
    const std::int64_t first = first_session_id(5, {1'700'000'000'000});
    REQUIRE(static_cast<std::uint64_t>(first) >> 56 == 5);
    REQUIRE(first_session_id(5, {1'700'000'000'001}) > first);
}

TEST_CASE("a session expires at the tick after its timeout, not before (5.4)") {
    Sessions sessions = make_sessions();
    sessions.add(kSession, 5'000, at(1s));
    REQUIRE(sessions.expire(at(7'999ms)).empty());
    REQUIRE(sessions.expire(at(8s)) == std::vector<std::int64_t>{kSession});
    REQUIRE(sessions.expire(at(20s)).empty());
    REQUIRE(sessions.is_known(kSession));
    REQUIRE_FALSE(sessions.is_open(kSession));
    sessions.invariants();
}

TEST_CASE("hearing of a session starts its timeout again") {
    Sessions sessions = make_sessions();
    sessions.add(kSession, 4'000, at(0s));
    REQUIRE(sessions.touch(kSession, at(5s)));
    REQUIRE(sessions.expire(at(8s)).empty());
    REQUIRE(sessions.expire(at(10s)).size() == 1);
}

TEST_CASE("a closing session takes no requests and does not expire") {
    Sessions sessions = make_sessions();
    sessions.add(kSession, 4'000, at(0s));
    sessions.set_closing(kSession);
    REQUIRE_FALSE(sessions.touch(kSession, at(1s)));
    REQUIRE_FALSE(sessions.resume(kSession, 4'000, at(1s)));
    REQUIRE(sessions.expire(at(60s)).empty());
    sessions.remove(kSession);
    REQUIRE(sessions.size() == 0);
    sessions.invariants();
}

TEST_CASE("requests through the server that a client has left are refused") {
    constexpr SessionOwner kFirst{7};
    constexpr SessionOwner kSecond{8};
    Sessions sessions = make_sessions();
    sessions.add(kSession, 4'000, at(0s));
    REQUIRE(sessions.standing(kSession, kFirst) == SessionStanding::open);  // has no owner yet
    REQUIRE(sessions.standing(kSession, SessionOwner::self) == SessionStanding::moved);
    sessions.set_owner(kSession, kSecond);
    REQUIRE(sessions.standing(kSession, kFirst) == SessionStanding::moved);
    REQUIRE(sessions.standing(kSession, kSecond) == SessionStanding::open);
    sessions.set_closing(kSession);
    REQUIRE(sessions.standing(kSession, kSecond) == SessionStanding::ended);
}

TEST_CASE("a session taken up again gets the timeout of its new connection") {
    Sessions sessions = make_sessions();
    sessions.add(kSession, 4'000, at(0s));
    REQUIRE(sessions.resume(kSession, 20'000, at(1s)));
    REQUIRE(sessions.timeout_ms(kSession) == 20'000);
    REQUIRE(sessions.expire(at(20s)).empty());
    REQUIRE_FALSE(sessions.resume(77, 4'000, at(1s)));
}

}  // namespace sessions_test
