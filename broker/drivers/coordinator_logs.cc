#include "broker/drivers/coordinator_logs.h"

#include <algorithm>

#include "broker/log/format/batch_records.h"
#include "lib/base/log.h"

namespace millrace::broker::api {

using kafka::ErrorCode;

namespace {

// The bytes that one turn of the loop replays, and that each loading partition holds in memory.
constexpr std::uint32_t kLoadSlice = 256 << 10;
constexpr Duration kRepairPoll = 1s;

// Verified whole batches; empty at the end. Blocks. Errors: malformed at damage, io_error.
Result<Bytes> read_load_slice(log::LogView& view, std::int64_t offset, std::int64_t end) {
    const log::ReadResult read = TRY(view.read_verified(
        {.offset = offset, .upper_bound = end, .max_bytes = kLoadSlice, .whole_batch_min = true}));
    Bytes slice(read.size);
    if (read.size > 0 && TRY(read.file->read_at(read.position, slice)) != slice.size()) {
        return fail(Errc::malformed, "a segment is shorter than its log");
    }
    return slice;
}

bool is_part_of_transaction(BytesView batch) {
    const auto header = log::parse_batch_header(batch);
    return header && header->transactional() && !header->control();
}

}  // namespace

void CoordinatorLogs::append(const kafka::TopicPartition& to, BytesView batch, Duration timeout,
                             Appended then, CoordinatorAppend how) {
    replica::Partition* partition = x_replicas.find(to);
    if (partition != nullptr && partition->leads() &&
        (partition->log().gate().is_blocked() || x_paused.contains(to))) {
        // The marker of its transaction could overtake a batch that waits. A retry is verified again.
        if (is_part_of_transaction(batch)) {
            x_loop.post(x_life.guard(
                [then = std::move(then)] { then(ErrorCode::coordinator_load_in_progress, -1); }));
            return;
        }
        postpone(*partition, {Bytes(batch.begin(), batch.end()), timeout,
                              partition->leadership().leader_epoch, std::move(then), how});
        return;
    }
    struct Outcome {
        Appended then;
        std::int64_t offset = -1;
        runtime::TimerId timer = runtime::TimerId::none;
    };
    auto outcome = std::make_shared<Outcome>(Outcome{std::move(then)});
    const std::function<void(ErrorCode)> report_once =
        x_life.guard([this, outcome](ErrorCode error) {
            if (outcome->then) {
                x_loop.cancel(outcome->timer);
                std::exchange(outcome->then, nullptr)(error, outcome->offset);
            }
        });
    if (partition == nullptr || !partition->leads()) {
        x_loop.post([report_once] { report_once(ErrorCode::not_leader_or_follower); });
        return;
    }
    const log::AppendResult result =
        partition->append({.records = batch,
                           .leader_epoch = partition->leadership().leader_epoch,
                           .origin = log::AppendOrigin::coordinator,
                           .bumps_epoch = how.bumps_epoch},
                          how.acks, report_once);
    outcome->offset = result.first_offset;
    if (!result.ok()) {
        x_loop.post([report_once, error = result.error] { report_once(error); });
    } else if (partition->leadership().replicas.size() > 1) {
        outcome->timer =
            x_loop.run_after(timeout, [report_once] { report_once(ErrorCode::request_timed_out); });
    }
}

void CoordinatorLogs::postpone(replica::Partition& partition, Postponed append) {
    const auto [at, is_first] = x_paused.try_emplace(partition.id());
    if (is_first) {
        at->second.timer = x_loop.run_after(
            append.timeout, x_life.guard([this, id = partition.id()] { resume(id, true); }));
        partition.log().gate().when_open(
            x_life.guard([this, id = partition.id()] { resume(id, false); }));
    }
    at->second.appends.push_back(std::move(append));
}

void CoordinatorLogs::resume(const kafka::TopicPartition& id, bool is_too_late) {
    auto paused = x_paused.extract(id);
    if (paused.empty()) {
        return;
    }
    x_loop.cancel(paused.mapped().timer);
    const replica::Partition* partition = x_replicas.find(id);
    const std::int32_t epoch = partition == nullptr ? -1 : partition->leadership().leader_epoch;
    for (Postponed& waiting : paused.mapped().appends) {
        if (!is_too_late && waiting.leader_epoch == epoch) {
            append(id, waiting.batch, waiting.timeout, std::move(waiting.then), waiting.how);
            continue;
        }
        const ErrorCode error =
            is_too_late ? ErrorCode::request_timed_out : ErrorCode::not_leader_or_follower;
        x_loop.post(x_life.guard([then = std::move(waiting.then), error] { then(error, -1); }));
    }
}

struct CoordinatorLogs::Load {
    kafka::TopicPartition id;
    Replay replay;
    std::int64_t offset = 0;
    std::int64_t end = 0;
    std::uint64_t records = 0;
    bool has_waited = false;
    Bytes slice = {};  // read, and not yet replayed

    void replay_slice() {
        const Bytes batches = std::move(slice);
        BytesView rest = batches;
        while (const auto header = log::parse_batch_header(rest)) {
            const BytesView batch = rest.first(std::min<std::size_t>(header->size, rest.size()));
            // The checksum is right, so this is what was written, and no replica has it better.
            if (const Status taken = read_batch(*header, batch); !taken) {
                log_error("broker", "{}: unreadable batch at offset {}: {}", id.to_string(),
                          header->base_offset, taken.error().message);
            }
            offset = std::max(offset, header->next_offset());
            rest = rest.subspan(batch.size());
        }
    }

    Status read_batch(const log::BatchHeader& header, BytesView bytes) {
        // A message of the old formats is replayed as a record of a plain batch at its offset.
        Bytes plain;
        if (header.magic < 2) {
            kafka::RecordBatchBuilder builder({.base_offset = kafka::Offset(header.base_offset)});
            builder.add({});
            plain = builder.build();
        }
        const auto batch = TRY(kafka::BatchView::parse(plain.empty() ? bytes : BytesView(plain)));
        TRY(log::visit_records(header, bytes, [&](const kafka::Record& record) {
            if (!record.key) {
                return true;
            }
            if (const Status taken = replay.on_record(batch, record); !taken) {
                log_warning("broker", "{}: offset {}: {}", id.to_string(), record.offset,
                            taken.error().message);
            }
            ++records;
            return true;
        }));
        return {};
    }
};

void CoordinatorLogs::replay(const replica::Partition& partition, Replay replay) {
    continue_load(std::make_shared<Load>(Load{.id = partition.id(),
                                              .replay = std::move(replay),
                                              .offset = partition.log().log_start_offset(),
                                              .end = partition.log().log_end_offset()}));
}

replica::Partition* CoordinatorLogs::partition_of(const Load& load) {
    replica::Partition* partition = x_replicas.find(load.id);
    const bool goes_on = partition != nullptr && partition->leads() && !partition->log().failed() &&
                         load.replay.is_wanted();
    return goes_on ? partition : nullptr;
}

void CoordinatorLogs::continue_load(const std::shared_ptr<Load>& load) {
    replica::Partition* partition = partition_of(*load);
    if (partition == nullptr) {
        return;
    }
    if (load->offset >= load->end) {
        log_debug("broker", "loaded {} records of {}", load->records, load->id.to_string());
        load->replay.on_end();
        return;
    }
    const auto slice = std::make_shared<Bytes>();
    partition->log().look_up(
        {.first_offset = load->offset},
        [slice, offset = load->offset, end = load->end](log::LogView& view) -> Status {
            *slice = TRY(read_load_slice(view, offset, end));
            return {};
        },
        x_life.guard([this, load, slice](const Status& status) {
            if (!status) {
                fail_load(load, status.error());
                return;
            }
            load->slice = std::move(*slice);
            x_to_replay.push_back(load);
            if (x_to_replay.size() == 1) {
                x_loop.post(x_life.guard([this] { replay_next(); }));
            }
        }));
}

void CoordinatorLogs::replay_next() {
    const std::shared_ptr<Load> load = std::move(x_to_replay.front());
    x_to_replay.pop_front();
    if (!x_to_replay.empty()) {
        x_loop.post(x_life.guard([this] { replay_next(); }));
    }
    if (partition_of(*load) == nullptr) {
        return;
    }
    if (load->slice.empty()) {
        load->offset = load->end;  // compaction has left a gap before the end
    }
    load->replay_slice();
    continue_load(load);
}

void CoordinatorLogs::fail_load(const std::shared_ptr<Load>& load, const Error& error) {
    if (error.code == Errc::conflict) {
        continue_load(load);
    } else if (error.code == Errc::malformed || error.code == Errc::busy) {
        if (!std::exchange(load->has_waited, true)) {
            log_error("broker", "the loading of {} waits: {}", load->id.to_string(), error.message);
        }
        x_loop.run_after(kRepairPoll, x_life.guard([this, load] { continue_load(load); }));
    } else if (error.code != Errc::shutting_down) {
        log_error("broker", "cannot load {}: {}", load->id.to_string(), error.message);
        if (replica::Partition* partition = partition_of(*load)) {
            partition->log().take_offline(error);
        }
    }
}

}  // namespace millrace::broker::api
