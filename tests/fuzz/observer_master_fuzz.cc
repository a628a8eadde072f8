// Observers of a follower: any packets of any number of them, faithful ones and others, while transactions are logged and committed.
#include "coordinator/zab/observer_master.h"

#include "lib/base/check.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/support/zab_leader_driver.h"

namespace millrace::coordinator::zab {
namespace {

constexpr std::size_t kObserversMax = 8;
constexpr std::size_t kDataBytesMax = std::size_t{1} << 20;
constexpr std::int64_t kEpoch = 2;

struct Observer {
    LearnerId id{};
    std::int64_t last = 0;  // in its log
    PacketType heard = PacketType::ping;
};

class Follower {
 public:
    explicit Follower(fuzz::Input input) : x_input(input) { x_history.reset(first_of(1) + 5); }

    void run() {
        while (!x_input.empty()) {
            act();
            x_master.invariants();
            x_history.invariants();
        }
    }

 private:
    void act() {
        const std::size_t action = x_input.choice(8);
        if (action == 0 && x_observers.size() < kObserversMax) {
            x_observers.push_back({.id = LearnerId{++x_last}, .last = any_zxid()});
            perform(x_master.connected(x_observers.back().id, x_now));
        } else if (action == 1) {
            const std::int64_t next = std::max(x_history.last(), first_of(kEpoch)) + 1;
            x_history.append(testing::txn_of(next));
        } else if (action == 2 && x_history.next() != nullptr) {
            const tree::Txn txn = *x_history.next();
            x_history.commit_next();
            x_master.applied(txn, 1);
        } else if (action == 3) {
            x_master.synced(x_history.last());
        } else if (action == 4) {
            x_now = x_now + 500ms * x_input.choice(8);
            perform(x_master.tick(x_now));
        } else if (!x_observers.empty()) {
            act(x_observers[x_input.choice(x_observers.size())], action);
        }
    }

    void act(Observer& observer, std::size_t action) {
        if (action == 5) {
            const LearnerId id = observer.id;
            x_master.lost(id);
            std::erase_if(x_observers, [id](const Observer& one) { return one.id == id; });
        } else if (action == 6) {
            const auto type = static_cast<PacketType>(x_input.choice(21));
            const std::int64_t zxid = any_zxid();
            if (type == PacketType::ack_epoch) {
                observer.last = zxid;  // The server sends what follows the zxid that it is told.
            }
            say(observer, type, zxid, x_input.piece());
        } else {
            hear(observer);
            go_on(observer);
        }
    }

    // Transactions come without a gap.
    void hear(Observer& observer) {
        const LearnerOutput output = x_master.take_output(observer.id, *x_view);
        for (BytesView rest = output.bytes; !rest.empty();) {
            const Packet packet = take_packet(rest, kDataBytesMax).value().value();
            observer.heard = packet.type;
            if (packet.type == PacketType::trunc || packet.type == PacketType::snap) {
                observer.last = packet.zxid;
            } else if (packet.type == PacketType::proposal || packet.type == PacketType::inform) {
                CHECK(follows(observer.last, packet.zxid), "a gap in the transactions");
                observer.last = packet.zxid;
            }
        }
        if (output.wanted) {
            x_master.observers().found_in_log(observer.id, output.wanted->up_to, std::nullopt);
        }
    }

    // The next thing that a faithful observer says.
    void go_on(const Observer& observer) {
        wire::Writer data;
        if (observer.heard == PacketType::leader_info) {
            data.int32(1);
            say(observer, PacketType::ack_epoch, observer.last, data.view());
        } else if (observer.heard == PacketType::new_leader) {
            say(observer, PacketType::ack, first_of(kEpoch), {});
        } else if (observer.heard == PacketType::ping) {
            zk::LearnerInfo{.serverid = 4, .protocol_version = kQuorumProtocol}.encode(data);
            say(observer, PacketType::observer_info, first_of(1), data.view());
        }
    }

    void say(const Observer& observer, PacketType type, std::int64_t zxid, BytesView data) {
        perform(x_master.receive(observer.id, {.type = type, .zxid = zxid, .data = data}, *x_view,
                                 x_now));
    }

    void perform(const ObserverMasterStep& step) {
        for (const auto& [id, why] : step.drop) {
            CHECK(!why.empty());
            std::erase_if(x_observers,
                          [dropped = id](const Observer& one) { return one.id == dropped; });
        }
    }

    std::int64_t any_zxid() {
        const std::size_t choice = x_input.choice(6);
        return choice == 0   ? x_history.last()
               : choice == 1 ? x_history.last_committed()
               : choice == 2 ? first_of(1) + 5
               : choice == 3 ? first_of(1) + 2
               : choice == 4 ? -1
                             : 0;
    }

    fuzz::Input x_input;
    std::shared_ptr<const QuorumView> x_view = testing::view_of(testing::kThree);
    History x_history{{.txns = 4}};
    Instant x_now;
    ObserverMaster x_master{{.epoch = kEpoch, .output_bytes_max = 4096}, x_history, x_now};
    std::vector<Observer> x_observers;
    std::uint64_t x_last = 0;
};

}  // namespace
}  // namespace millrace::coordinator::zab

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    millrace::coordinator::zab::Follower({data, size}).run();
    return 0;
}
