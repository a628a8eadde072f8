// Bytes of other servers of an ensemble. The first byte chooses: a connection of the election port, one of the quorum port, the data of a
// packet, a configuration.
#include "coordinator/zab/election.h"
#include "coordinator/zab/packets.h"
#include "coordinator/zab/peer_links.h"
#include "lib/base/check.h"
#include "lib/wire/reader.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/fuzz/memory_meter.h"

namespace millrace::coordinator::zab {
namespace {

constexpr std::size_t kMemoryFactor =
    64;  // an identity of 8 bytes on the wire takes 64, and vectors double
constexpr std::size_t kDataBytesMax = 4096;

template <class T>
Bytes encoded(const T& value) {
    wire::Writer out;
    value.encode(out);
    return out.take();
}

// Server 2 of three hears what the connection says, as if servers 1 and 3 took turns.
class Listener {
 public:
    Listener()
        : x_election(
              {.me = 2, .reconfig = true},
              {std::make_shared<QuorumView>(
                   QuorumView::parse("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2").value()),
               nullptr}) {
        (void)x_election.look(kHistory, x_now);
    }

    void hear(const Notification& notification) {
        x_now = x_now + 50ms;
        x_from = 4 - x_from;
        ElectionStep step = x_election.receive(x_from, notification, x_now);
        if (step.newer_view) {
            step.newer_view->invariants();
            x_election.set_views({std::make_shared<QuorumView>(*step.newer_view), nullptr});
            step = x_election.look(kHistory, x_now);
        }
        x_election.invariants();
        if (x_election.deadline() && *x_election.deadline() <= x_now) {
            (void)x_election.tick(x_now);
            x_election.invariants();
        }
    }

 private:
    static constexpr LoggedHistory kHistory{.epoch = 1, .zxid = 0x100000005};

    Election x_election;
    Instant x_now;
    ServerId x_from = 1;
};

void hear_election_port(BytesView bytes) {
    const Result<std::optional<Introduction>> who = take_introduction(bytes);
    if (!who || !*who) {
        return;
    }
    if (!(*who)->addresses.empty()) {
        const Bytes again = encoded(**who);
        BytesView view = again;
        const auto copy = take_introduction(view);
        CHECK(copy.has_value() && *copy == *who && view.empty());
    }
    PeerLinks links(2, {});
    (void)links.introduced(ConnectionId{1}, **who, {});
    links.invariants();
    Listener listener;
    while (true) {
        const Result<std::optional<BytesView>> body = take_notification(bytes);
        if (!body || !*body) {
            return;
        }
        Result<Notification> notification = Notification::decode(**body);
        if (notification) {
            listener.hear(*notification);
            notification->version = 2;
            const Bytes again = encoded(*notification);
            const Result<Notification> copy = Notification::decode(BytesView(again).subspan(4));
            CHECK(copy.has_value() && *copy == *notification);
        }
    }
}

// What is taken off a stream does not depend on how much of it has come.
void hear_quorum_port(BytesView bytes) {
    while (true) {
        const BytesView before = bytes;
        const Result<std::optional<Packet>> packet = take_packet(bytes, kDataBytesMax);
        if (!packet || !*packet) {
            CHECK(bytes.size() == before.size());
            return;
        }
        const std::size_t size = before.size() - bytes.size();
        BytesView cut = before.first(size - 1);
        const Result<std::optional<Packet>> early = take_packet(cut, kDataBytesMax);
        CHECK(early.has_value() && !*early);
        const Bytes again = encoded(**packet);
        BytesView view = again;
        const Result<std::optional<Packet>> copy = take_packet(view, kDataBytesMax);
        CHECK(copy.has_value() && *copy && view.empty());
        CHECK((*copy)->zxid == (*packet)->zxid && (*copy)->identities == (*packet)->identities &&
              as_text((*copy)->data) == as_text((*packet)->data));
    }
}

template <class T>
void check_data(const Result<T>& value, BytesView data) {
    CHECK(!value || as_text(encoded(*value)) == as_text(data));
}

void read_data(std::size_t kind, BytesView data) {
    if (kind == 0) {
        (void)decode_learner_info(data);
    } else if (kind == 1) {
        const auto sessions = decode_heard_sessions(data);
        CHECK(!sessions || sessions->size() * 12 == data.size());
    } else if (kind == 2) {
        check_data(ForwardedRequest::decode(data), data);
    } else {
        // The leader writes these two fields itself, so there is no encoder to go back through.
        if (const Result<Activation> activation = Activation::decode(data)) {
            CHECK(std::ranges::equal(activation->transaction, data.subspan(sizeof(std::int64_t))));
        }
    }
}

void read_view(std::string_view text) {
    const Result<QuorumView> view = QuorumView::parse(text);
    if (view) {
        view->invariants();
        CHECK(fuzz::holds(QuorumView::parse(view->to_string()), *view));
    }
}

void check_input(fuzz::Input input, std::size_t size) {
    const fuzz::MemoryMeter memory;
    const std::size_t choice = input.choice(4);
    if (choice == 0) {
        hear_election_port(input.rest());
    } else if (choice == 1) {
        hear_quorum_port(input.rest());
    } else if (choice == 2) {
        const std::size_t kind = input.choice(4);
        read_data(kind, input.rest());
    } else {
        read_view(input.text());
    }
    memory.check(size, kMemoryFactor);
}

}  // namespace
}  // namespace millrace::coordinator::zab

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::coordinator::zab::check_input({data, size}, size);
    return 0;
}
