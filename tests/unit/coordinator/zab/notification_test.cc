// Bytes of Java servers on the election port; tests/golden/zab/README.md tells how they were captured.
#include "coordinator/zab/notification.h"

#include "coordinator/zab/quorum_view.h"
#include "tests/support/golden_file.h"
#include "tests/support/hex.h"

namespace notification_test {

using namespace millrace;
using namespace millrace::coordinator::zab;
using millrace::testing::read_golden;

namespace {

// All that one end said on a connection of the election port.
struct Said {
    std::optional<Introduction> introduction;
    std::vector<Notification> notifications;
};

Said read_said(BytesView bytes, bool is_opener) {
    Said said;
    if (is_opener) {
        Result<std::optional<Introduction>> introduction = take_introduction(bytes);
        REQUIRE(introduction.has_value());
        REQUIRE(introduction->has_value());
        said.introduction = **introduction;
    }
    while (!bytes.empty()) {
        const Result<std::optional<BytesView>> body = take_notification(bytes);
        REQUIRE(body.has_value());
        REQUIRE(body->has_value());
        Result<Notification> notification = Notification::decode(**body);
        REQUIRE(notification.has_value());
        said.notifications.push_back(std::move(*notification));
    }
    return said;
}

template <class T>
Bytes encoded(const T& value) {
    wire::Writer out;
    value.encode(out);
    return out.take();
}

Bytes encoded(const Said& said) {
    Bytes bytes = said.introduction ? encoded(*said.introduction) : Bytes();
    for (const Notification& notification : said.notifications) {
        const Bytes more = encoded(notification);
        bytes.insert(bytes.end(), more.begin(), more.end());
    }
    return bytes;
}

Bytes introduction_of(std::string_view text) {
    wire::Writer out;
    out.int64(-65536);
    out.int64(3);
    out.int32(static_cast<std::int32_t>(text.size()));
    out.text(text);
    return out.take();
}

}  // namespace

TEST_CASE("a server of 3.9 that calls says who it is and whom it wants (3.1, 3.2)") {
    const Bytes bytes = read_golden("zab/java_3.9_election_3_to_1.hex");
    const Said said = read_said(bytes, true);
    REQUIRE(said.introduction->id == 3);
    REQUIRE(said.introduction->addresses.size() == 1);
    REQUIRE(said.introduction->addresses[0].host == "127.0.0.1");
    REQUIRE(said.notifications.size() == 1);
    const Notification& first = said.notifications[0];
    REQUIRE(first.state == ServerState::looking);
    REQUIRE(first.vote == Vote{.leader = 3, .zxid = 0, .election_epoch = 1, .peer_epoch = 0});
    REQUIRE(first.version == 2);
    const Result<QuorumView> view = QuorumView::parse(first.config);
    REQUIRE(view.has_value());
    REQUIRE(view->voters() == std::set<ServerId>{1, 2, 3});
    REQUIRE(view->servers().at(4).type == LearnerType::observer);
    REQUIRE(view->to_string() == first.config);
    REQUIRE(encoded(said) == bytes);
}

TEST_CASE("a follower of 3.9 first repeats its last vote, then says whom it follows (3.1)") {
    const Bytes bytes = read_golden("zab/java_3.9_election_1_to_3.hex");
    const Said said = read_said(bytes, false);
    REQUIRE(said.notifications.size() == 2);
    REQUIRE(said.notifications[0].state == ServerState::looking);
    REQUIRE(said.notifications[1].state == ServerState::following);
    // The epoch is the one that began after the vote.
    REQUIRE(said.notifications[1].vote ==
            Vote{.leader = 2, .zxid = 0, .election_epoch = 1, .peer_epoch = 1});
    REQUIRE(encoded(said) == bytes);
}

TEST_CASE("the leader answers an observer (3.2)") {
    const Said said = read_said(read_golden("zab/java_3.9_election_2_to_4.hex"), false);
    REQUIRE(said.notifications.size() == 1);
    REQUIRE(said.notifications[0].state == ServerState::leading);
}

TEST_CASE(
    "a server of 3.4 introduces itself by its id alone, its notifications have 40 bytes (3.7)") {
    const Said caller = read_said(read_golden("zab/java_3.4_election_3_to_1.hex"), true);
    REQUIRE(caller.introduction == Introduction{.id = 3});
    REQUIRE(caller.notifications.at(0) ==
            Notification{.vote = {.leader = 3, .election_epoch = 1}, .version = 0});
    const Said other = read_said(read_golden("zab/java_3.4_election_1_to_3.hex"), false);
    REQUIRE(other.notifications.back().state == ServerState::following);
    REQUIRE(other.notifications.back().vote.peer_epoch == 1);
}

TEST_CASE("with multiAddress.enabled a server names all its addresses (3.1)") {
    const Bytes bytes = read_golden("zab/java_3.9_election_several.hex");
    const Said said = read_said(bytes, true);
    REQUIRE(said.introduction->id == 3);
    REQUIRE(said.introduction->addresses.size() == 2);
    REQUIRE(encoded(said) == bytes);
}

TEST_CASE("the oldest notification has no epoch of the leader: it is that of the zxid (3.2)") {
    wire::Writer out;
    out.int32(2);
    out.int64(1);
    out.int64(0x500000007);
    out.int64(9);
    const Result<Notification> notification = Notification::decode(out.view());
    REQUIRE(notification.has_value());
    REQUIRE(notification->state == ServerState::leading);
    REQUIRE(notification->vote == Vote{1, 0x500000007, 9, 5});
}

TEST_CASE("a message that comes in pieces is taken when it is whole") {
    const Bytes bytes = read_golden("zab/java_3.9_election_3_to_1.hex");
    const std::size_t introduction_size = 20 + 15;
    for (std::size_t size = 0; size < bytes.size(); ++size) {
        BytesView some = BytesView(bytes).first(size);
        const auto introduction = take_introduction(some);
        REQUIRE(introduction.has_value());
        REQUIRE(introduction->has_value() == (size >= introduction_size));
        if (*introduction) {
            const auto notification = take_notification(some);
            REQUIRE(notification.has_value());
            REQUIRE_FALSE(notification->has_value());
            REQUIRE(some.size() == size - introduction_size);
        }
    }
}

TEST_CASE("an address that stands for all of a machine is nowhere to call (ZOOKEEPER-3720)") {
    const Bytes bytes = introduction_of("0.0.0.0:3888|[::]:3888|a:3888");
    const Said said = read_said(bytes, true);
    REQUIRE(said.introduction == Introduction{.id = 3, .addresses = {{"a", 3888}}});
}

TEST_CASE("wrong lengths, versions and states are errors") {
    const auto refuses_introduction = [](const Bytes& bytes) {
        BytesView view = bytes;
        return !take_introduction(view).has_value();
    };
    REQUIRE(refuses_introduction(from_hex("fffffffffffffffe")));
    REQUIRE(refuses_introduction(introduction_of("")));
    REQUIRE(refuses_introduction(introduction_of(std::string(2049, 'a'))));
    REQUIRE(refuses_introduction(introduction_of("a")));

    for (const std::string_view size : {"00000000", "ffffffff", "00080001"}) {
        const Bytes bytes = from_hex(size);
        BytesView view = bytes;
        REQUIRE_FALSE(take_notification(view).has_value());
    }
    REQUIRE_FALSE(Notification::decode(Bytes(27)).has_value());
    REQUIRE_FALSE(Notification::decode(Bytes(36)).has_value());
    Bytes odd_state(40);
    odd_state[3] = std::byte{4};
    REQUIRE_FALSE(Notification::decode(odd_state).has_value());
    Bytes long_config(44);
    long_config[39] = std::byte{2};
    long_config[43] = std::byte{1};
    REQUIRE_FALSE(Notification::decode(long_config).has_value());
}

}  // namespace notification_test
