// What queues store, and the patterns of subscriptions. The first byte chooses: records of
// __share_group_state (pieces: key, then value), the records of one share group (a byte for the type,
// then the pieces member id and value), a key of FindCoordinator, a regular expression.
#include "broker/group/share_group.h"
#include "broker/queue/state/coordinator.h"
#include "lib/base/check.h"
#include "lib/base/log.h"
#include "lib/java/re2_pattern.h"
#include "tests/fuzz/fuzz_input.h"
#include "tests/support/fixed_cluster.h"

namespace millrace::broker {
namespace {

// Whatever was loaded is loaded again from the snapshots that the coordinator writes.
void check_state_log(fuzz::Input& input) {
    share_state::Coordinator loaded(0);
    for (std::int64_t offset = 0; !input.empty(); ++offset) {
        const BytesView key = input.piece();
        const BytesView value = input.piece();
        (void)loaded.replay(offset, key, value.empty() ? std::nullopt : std::optional(value));
    }
    CHECK(!loaded.invariants());
    std::map<share_state::Key, share_state::State> states;
    loaded.for_each([&](const auto& key, const auto& state) { states[key] = state; });
    for (const auto& [key, state] : states) {
        loaded.submit(0, {share_state::Operation::write, key, {INT32_MAX, INT32_MAX}}, true);
    }
    share_state::Coordinator copy(0);
    for (const share_state::Record& record : loaded.next_append(WallTime{1})) {
        CHECK(copy.replay(0, record.key, BytesView(*record.value)));
    }
    CHECK(!loaded.invariants());
    copy.for_each([&](const auto& key, const auto& state) {
        const share_state::State& first = states.at(key);
        CHECK(state.batches == first.batches && state.start_offset == first.start_offset &&
              state.state_epoch == first.state_epoch && state.leader_epoch == first.leader_epoch);
    });
}

// A group is restored from any records, and it serves.
void check_share_group(fuzz::Input& input) {
    group::StoredRecords records;
    while (!input.empty()) {
        group::ModernKey key{static_cast<std::int16_t>(10 + input.byte() % 6)};
        key.name = as_text(input.piece());
        const BytesView value = input.piece();
        records[key].assign(value.begin(), value.end());
    }
    Random random(1);
    group::Outbox out;
    group::testing::FixedCluster cluster;
    cluster.set_topic("t", 3);
    group::Step step{{Instant{}, WallTime{1'700'000'000'000}}, random, out, cluster};
    group::ShareGroup share("g");
    share.restore(records, step);
    share.start_sessions(step);
    CHECK(!share.invariants());
    for (const auto& member : share.describe().members) {
        (void)share.heartbeat({"g", member.member_id, 0, {}, member.subscribed_topic_names}, "", "",
                              step);
        if (const auto change = share.begin_initialization(step)) {
            share.finish_change(*change, step);
        }
        CHECK(!share.invariants());
    }
    step.at.now = step.at.now + 60s;
    share.expire(step);
    CHECK(share.size() == 0 && !share.invariants());
}

}  // namespace
}  // namespace millrace::broker

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace millrace;
    configure_log(LogLevel::error, LogFormat::text);
    fuzz::Input input(data, size);
    const std::size_t choice = input.choice(4);
    if (choice == 0) {
        broker::check_state_log(input);
    } else if (choice == 1) {
        broker::check_share_group(input);
    } else if (choice == 2) {
        const auto key = broker::share_state::Key::parse(input.text());
        CHECK(!key || broker::share_state::Key::parse(key->to_string()) == key);
    } else if (const auto pattern = kafka::Re2Pattern::compile(input.text())) {
        (void)pattern->matches("orders.eu-1");
    }
    return 0;
}
