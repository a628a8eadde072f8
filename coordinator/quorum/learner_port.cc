#include "coordinator/quorum/learner_port.h"

#include <algorithm>

#include "coordinator/storage/snapshot_encoder.h"
#include "coordinator/zab/zxid.h"
#include "lib/base/limited_log.h"
#include "lib/base/log.h"

namespace millrace::coordinator::server {

namespace {

// Of a snapshot on its way to a learner, encoded in one turn.
constexpr std::size_t kSliceBytes = 256 << 10;
constexpr std::size_t kToLearnerBytesHigh = 4 << 20;
constexpr std::size_t kToLearnerBytesMax = std::size_t{512} << 20;
constexpr std::size_t kConnectionsMax = 1'000;
// The first packet of a learner is its introduction, which has a few dozen bytes.
constexpr std::size_t kFirstPacketBytesMax = 1 << 10;

}  // namespace

class LearnerPort::Connection final : public runtime::StreamHandler {
 public:
    Connection(LearnerPort& port, zab::LearnerId id, std::unique_ptr<runtime::Stream> stream)
        : x_port(port), x_owner(port.x_owner), x_id(id), x_stream(std::move(stream)) {
        x_stream->set_handler(this);
        x_stream->set_limits({.input_bytes_max = packet_bytes_max() + (1 << 20),
                              .output_bytes_high = kToLearnerBytesHigh,
                              .output_bytes_max = kToLearnerBytesMax});
    }

    // Sends what there is for this learner, as far as it may go now.
    void flush() {
        while (!x_snapshot && !x_stream->write_queue_full()) {
            zab::LearnerOutput output = x_owner.take_output(x_id);
            if (!output.bytes.empty()) {
                x_stream->write(std::move(output.bytes));
            }
            if (output.wanted) {
                x_port.look_into_log(x_id, *output.wanted);
                return;
            }
            statistics().diffs_sent += output.is_diff ? 1 : 0;
            if (!output.then_snapshot) {
                return;
            }
            statistics().snapshots_sent += 1;
            log_info("quorum", "sending a snapshot of zxid {:#x} to {}",
                     database().nodes().last_zxid(), x_stream->peer().to_string());
            x_snapshot = std::make_unique<storage::SnapshotStream>(database().nodes());
            send_snapshot();
        }
    }
    void close() { x_stream->close(); }
    bool is_introduced() const { return x_is_introduced; }
    runtime::Endpoint peer() const { return x_stream->peer(); }

 private:
    std::size_t on_bytes(BytesView bytes) override {
        BytesView rest = bytes;
        for (;;) {
            Result<std::optional<zab::Packet>> packet =
                zab::take_packet(rest, x_is_introduced ? packet_bytes_max() : kFirstPacketBytesMax);
            if (!packet) {
                log_limited(LogLevel::warning, "quorum", x_port.x_context.runtime.loop.now(),
                            "{}: {}; the connection is closed", peer().to_string(),
                            packet.error().message);
                x_stream->close();
                return bytes.size();
            }
            if (!*packet) {
                return bytes.size() - rest.size();
            }
            x_is_introduced = true;
            // The ACK of a transaction covers those before it, so the last one of a run is enough.
            // Counter 0 acknowledges NEWLEADER, which has to be seen.
            std::int64_t& zxid = (*packet)->zxid;
            if ((*packet)->type == zab::PacketType::ack && zab::counter_of(zxid) != 0) {
                zxid = zab::take_run(rest, zab::PacketType::ack, zxid,
                                     zab::last_of(zab::epoch_of(zxid)));
            }
            x_owner.received(x_id, **packet);
        }
    }
    void on_closed(const Status& why) override {
        if (!why && why.error().code == Errc::invalid_argument) {
            log_limited(LogLevel::warning, "quorum", x_port.x_context.runtime.loop.now(), "{}: {}",
                        peer().to_string(), why.error().message);
        }
        x_port.closed(x_id);
    }
    void on_writable() override {
        if (x_snapshot) {
            send_snapshot();
        }
        flush();
    }

    // A slice for each turn, as long as the learner reads.
    void send_snapshot() {
        if (x_stream->write_queue_full()) {
            return;  // on_writable comes back here
        }
        if (std::optional<Bytes> slice = x_snapshot->next(kSliceBytes)) {
            x_stream->write(std::move(*slice));
            x_owner.snapshot_moved(x_id);
            x_port.x_context.runtime.loop.post(x_life.guard([this] {
                if (x_snapshot) {
                    send_snapshot();
                }
            }));
            return;
        }
        x_snapshot.reset();
        flush();
    }

    Database& database() { return x_port.x_context.database; }
    Statistics& statistics() { return x_port.x_context.statistics; }
    std::size_t packet_bytes_max() const { return x_port.x_context.ensemble.packet_bytes_max; }

    LearnerPort& x_port;
    Owner& x_owner;
    zab::LearnerId x_id;
    bool x_is_introduced = false;
    std::unique_ptr<runtime::Stream> x_stream;
    std::unique_ptr<storage::SnapshotStream> x_snapshot;  // on its way
    runtime::Life x_life;
};

LearnerPort::LearnerPort(const RoleContext& context, Owner& owner)
    : x_context(context), x_owner(owner) {}
LearnerPort::~LearnerPort() = default;

Status LearnerPort::listen(const std::vector<runtime::Endpoint>& endpoints) {
    for (const runtime::Endpoint& at : endpoints) {
        x_listeners.push_back(TRY(x_context.runtime.network.listen(
            at, {},
            [this](std::unique_ptr<runtime::Stream> stream) { accept(std::move(stream)); })));
    }
    return {};
}

// The oldest caller that has said nothing gives way, so that such callers cannot keep a member out.
void LearnerPort::accept(std::unique_ptr<runtime::Stream> stream) {
    if (x_connections.size() >= kConnectionsMax) {
        const auto silent = std::ranges::find_if(
            x_connections, [](const auto& entry) { return !entry.second->is_introduced(); });
        if (silent == x_connections.end()) {
            return;
        }
        closed(silent->first);
    }
    const zab::LearnerId id{++x_last_connection};
    x_connections[id] = std::make_unique<Connection>(*this, id, std::move(stream));
    x_owner.connected(id);
}

void LearnerPort::look_into_log(zab::LearnerId learner, const zab::LogSection& section) {
    x_log_askers.emplace_back(learner, section);
    look_into_log();
    // If the disk hangs, the quorum may depend on this learner. A snapshot is sent from memory.
    const Duration limit =
        std::min(x_context.ensemble.sync_limit, x_context.ensemble.init_limit / 2);
    x_context.runtime.loop.run_after(limit, x_life.guard([this, learner, up_to = section.up_to] {
        std::erase_if(x_log_askers, [&](const auto& asker) { return asker.first == learner; });
        found_in_log(learner, up_to, std::nullopt);
    }));
}

// Only the first outcome for a learner counts.
void LearnerPort::found_in_log(zab::LearnerId learner, std::int64_t up_to,
                               std::optional<Bytes> packets) {
    x_owner.learners().found_in_log(learner, up_to, std::move(packets));
    if (const auto found = x_connections.find(learner); found != x_connections.end()) {
        found->second->flush();
    }
}

void LearnerPort::look_into_log() {
    if (x_log_askers.empty() || std::exchange(x_reads_log, true)) {
        return;
    }
    const auto [learner, section] = x_log_askers.front();
    x_log_askers.pop_front();
    x_context.database.read_section(
        section, x_life.guard([this, learner, up_to = section.up_to](std::optional<Bytes> packets) {
            x_reads_log = false;
            found_in_log(learner, up_to, std::move(packets));
            look_into_log();
        }));
}

void LearnerPort::closed(zab::LearnerId learner) {
    std::erase_if(x_log_askers, [&](const auto& asker) { return asker.first == learner; });
    x_connections.erase(learner);
    x_owner.closed(learner);
}

void LearnerPort::drop(zab::LearnerId learner, std::string_view why) {
    const auto found = x_connections.find(learner);
    if (found != x_connections.end()) {
        log_warning("quorum", "the learner at {} is left: {}", found->second->peer().to_string(),
                    why);
        found->second->close();
        // A learner that worked through a long queue would serve clients whose sessions nobody renews.
        x_context.runtime.loop.run_after(x_context.options.tick, x_life.guard([this, learner] {
            if (x_connections.contains(learner)) {
                closed(learner);
            }
        }));
    }
}

void LearnerPort::plan_flush() {
    if (!std::exchange(x_flush_planned, true)) {
        x_context.runtime.loop.at_turn_end(x_life.guard([this] {
            x_flush_planned = false;
            flush();
        }));
    }
}

void LearnerPort::flush() {
    for (const zab::LearnerId learner : x_owner.take_pending()) {
        const auto found = x_connections.find(learner);
        if (found != x_connections.end()) {
            found->second->flush();
        }
    }
}

std::vector<SyncedObserver> LearnerPort::observers() const {
    std::vector<SyncedObserver> observers;
    for (const auto& [learner, connection] : x_connections) {
        if (const auto id = x_owner.learners().synced_observer(learner)) {
            observers.push_back({*id, connection->peer()});
        }
    }
    return observers;
}

}  // namespace millrace::coordinator::server
