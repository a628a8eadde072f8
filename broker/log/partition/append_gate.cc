#include "broker/log/partition/append_gate.h"

#include "broker/log/files/file_writer.h"
#include "broker/log/partition/log_parts.h"
#include "lib/base/limited_log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::log {

namespace {

struct EndLoad {
    Segment copy;
    Status status;
};

// After any other error the next append begins a new segment, and a reader rebuilds the indexes.
void take_loaded_end(LogParts& log, const EndLoad& load) {
    if (!load.status && load.status.error().code == Errc::io_error) {
        (void)log.life().take_offline(load.status.error());
    }
    log.segments().active().take_end(load.status ? &load.copy : nullptr);
}

}  // namespace

bool AppendGate::needs_active_end() const {
    const Segment& active = x_log.segments().active();
    return !active.is_end_loaded() && active.base_offset() < x_log.segments().end_offset();
}

bool AppendGate::is_backlogged() const {
    return x_log.life().is_working() &&
           (is_blocked() ||
            (x_log.context().writer.budget()->is_backlogged() && !space()->is_stalled()) ||
            needs_active_end());
}

bool AppendGate::has_used_its_share() const {
    const std::size_t own = x_log.queue()->progress().unwritten_bytes;
    // On a full disk other topics take no records, but go on fetching to learn the log start.
    const bool may_grow =
        !space()->is_stalled() || kafka::is_internal_topic(x_log.partition().topic);
    return own >= FileQueue::kGatheredBytesMax && may_grow &&
           x_log.context().writer.budget()->is_whole_share(own);
}

bool AppendGate::is_blocked() const {
    return x_log.life().is_working() && (is_paused() || !x_log.durability().is_settled());
}

bool AppendGate::is_paused() const {
    return x_log.life().is_paused();
}

const std::shared_ptr<SpaceLedger>& AppendGate::space() const {
    return x_log.context().writer.space();
}

bool AppendGate::has_room_for(BytesView batches, SpaceUse use) const {
    const Status room = space()->check(use, batches.size());
    if (room) {
        return true;
    }
    for (auto header = parse_batch_header(batches);
         header && header->control() && header->size <= batches.size();
         header = parse_batch_header(batches)) {
        batches = batches.subspan(header->size);
    }
    const bool is_needed = batches.empty() || (use == SpaceUse::follower &&
                                               kafka::is_internal_topic(x_log.partition().topic));
    if (is_needed) {
        return true;
    }
    log_limited(LogLevel::warning, "log", x_log.loop().now(), "{}: replication pauses: {}",
                x_log.directory(), room.error().message);
    return false;
}

bool AppendGate::prepare() {
    if (!x_log.life().is_working() || !needs_active_end()) {
        return true;
    }
    load_active_end(nullptr);
    return false;
}

void AppendGate::when_open(runtime::Task then) {
    if (!is_backlogged()) {
        x_log.loop().post(std::move(then));
    } else if (is_blocked()) {
        x_log.life().block_append(std::move(then));
    } else if (needs_active_end()) {
        load_active_end(std::move(then));
    } else {
        x_log.context().writer.when_room(std::move(then));
    }
}

void AppendGate::load_active_end(runtime::Task then) {
    const bool is_running = x_waiters != nullptr;
    if (!is_running) {
        x_waiters = std::make_shared<std::vector<runtime::Task>>();
    }
    if (then) {
        x_waiters->push_back(std::move(then));
    }
    if (is_running) {
        return;
    }
    const SegmentSet& segments = x_log.segments();
    const auto load = std::make_shared<EndLoad>(segments.active(), Status{});
    auto take = x_log.while_alive([this, load, segment = segments.all().rbegin()->second,
                                   generation = segments.generation()] {
        x_waiters = nullptr;
        if (!x_log.life().is_closed() && &x_log.segments().active() == segment.get() &&
            x_log.segments().generation() == generation) {
            take_loaded_end(x_log, *load);
        }
    });
    x_log.context().disk.submit_to(
        x_log.context().threads.reads, [load] { load->status = load->copy.load_end(); },
        [take = std::move(take), waiters = x_waiters]() mutable {
            take();
            for (runtime::Task& waiter : *waiters) {
                waiter();
            }
        });
}

}  // namespace millrace::broker::log
