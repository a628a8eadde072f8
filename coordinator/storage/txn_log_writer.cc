#include "coordinator/storage/txn_log_writer.h"

#include <algorithm>
#include <deque>
#include <map>
#include <vector>

#include "coordinator/storage/epochs.h"
#include "coordinator/storage/file_names.h"
#include "coordinator/storage/log_appender.h"
#include "coordinator/storage/log_padding.h"
#include "coordinator/storage/txn_log_format.h"
#include "lib/base/check.h"
#include "lib/base/log.h"

namespace millrace::coordinator::storage {
namespace {

// The first fill of a file leaves this much to the batch that comes next, so that it need not wait.
constexpr std::uint64_t kFillDistance = 64 << 10;
// The buffer of a batch up to this size is used again.
constexpr std::size_t kSpareBytesMax = 1 << 20;
// With less free space, padding is released before a batch creates a file.
constexpr std::uint64_t kNewFileFreeBytesMin = 256 << 10;

// What goes to one file with one write.
struct Segment {
    std::string
        new_path;  // the file to start with these records; empty to go on with the present one
    std::int64_t epoch = 0;  // of all its records
    wire::Writer records;
};

struct Batch {
    std::optional<zab::QuorumViews> views;  // to be stored before the segments
    std::vector<Segment> segments;
    std::optional<zab::Epochs> epochs;  // to be stored behind them
    bool closes_file = false;           // behind them
    std::vector<TxnLogWriter::Flushed>
        waiting;  // stay on the loop when the segments go to the pool
    std::size_t bytes = 0;
    std::uint64_t txns = 0;
};

// The file being written. A batch at work owns it; the loop looks at it only between batches.
struct LogEnd {
    LogAppender file;
    bool started_file = false;  // by the last batch
    bool is_empty = false;      // the file was created, and its first write is still to succeed
    bool lacks_space = false;   // the batch has stopped at a step that may be repeated
    Status status = {};
    // Where the records end in each file that the last batch has left, by path.
    std::map<std::string, std::uint64_t> left_files = {};

    // Notes a step that the disk refused for lack of space. Syncs never come here: a second sync
    // would hide the failure of the first.
    template <class T>
    Result<T> repeatable(Result<T> step) {
        lacks_space = !step && step.error().code == Errc::disk_full;
        return step;
    }
};

// What belongs to the lane that writes and trims padding.
struct ZeroFill {
    LogPadder padder;
    Result<bool> padded = true;  // the result of the last fill
};

Status start_file(runtime::FileSystem& files, const TxnLogOptions& options, const Segment& segment,
                  LogEnd& end) {
    if (!end.is_empty) {
        end.left_files[end.file.path()] = end.file.position();
        TRY(end.repeatable(end.file.create(segment.new_path)));
        end.is_empty = true;
    }
    const auto header = log_header();
    const std::array<BytesView, 2> pieces{header, segment.records.view()};
    TRY(end.repeatable(end.file.append(pieces)));
    end.is_empty = false;
    end.started_file = true;
    if (!options.force_sync) {
        return {};
    }
    TRY(end.file.sync());
    return files.sync_directory(options.directory);
}

Status write_segment(runtime::FileSystem& files, const TxnLogOptions& options,
                     const Segment& segment, LogEnd& end) {
    if (!segment.new_path.empty()) {
        const auto start = [&] { return start_file(files, options, segment, end); };
        return options.epoch_directory.empty()
                   ? start()
                   : reach_epoch(files, options.epoch_directory, segment.epoch, start);
    }
    TRY(end.repeatable(end.file.append(std::array{segment.records.view()})));
    return options.force_sync ? end.file.sync() : Status{};
}

// What the pool does for a batch. If it stops for lack of space, it is run once more after the
// padding has been released, and continues with the step at which it stopped.
struct BatchWork {
    std::optional<zab::QuorumViews> views;
    std::vector<Segment> segments;
    std::optional<zab::Epochs> epochs;
    bool closes_file = false;
    std::shared_ptr<const TxnLogOptions> options;
    std::size_t segments_written = 0;
    bool is_second_run = false;

    bool creates_files() const {
        return views || epochs || std::ranges::any_of(segments, [](const Segment& segment) {
                   return !segment.new_path.empty();
               });
    }

    Status run(runtime::FileSystem& files, LogEnd& end) {
        // Storing epochs or views includes syncs and cannot be repeated, so the check comes first.
        end.lacks_space = !is_second_run && creates_files() &&
                          has_less_space(files, options->directory, kNewFileFreeBytesMin);
        if (end.lacks_space) {
            return {};
        }
        if (views) {
            TRY(store_views(files, options->view_files, *std::exchange(views, std::nullopt)));
        }
        for (; segments_written < segments.size(); ++segments_written) {
            TRY(write_segment(files, *options, segments[segments_written], end));
        }
        if (closes_file) {
            end.file.close();
        }
        return epochs ? store_epochs(files, options->epoch_directory, *epochs) : Status{};
    }
};

}  // namespace

struct TxnLogWriter::State : std::enable_shared_from_this<State> {
    State(const runtime::Runtime& runtime_in, TxnLogOptions options_in)
        : runtime(runtime_in),
          options(std::make_shared<const TxnLogOptions>(std::move(options_in))),
          append_lane(runtime.disk.new_lane()),
          fill_lane(runtime.disk.new_lane()) {}

    Batch& collecting();
    void append(const tree::TxnEntry& entry);
    void flush(Flushed then);
    void schedule();
    void start_batch();
    void submit_batch(const std::shared_ptr<BatchWork>& work, Instant started);
    void repeat_with_more_space(const std::shared_ptr<BatchWork>& work, Instant started);
    void keep_buffer(BatchWork& done);
    void finish_batch(Instant started);
    void report_kind_of_writes();
    void start_fill();
    void finish_fill(std::uint64_t to);
    void trim_former_file();
    void finish_release();
    void release(Flushed then);
    void fail_with(const Status& why);
    void note_figures(const Batch& batch, Duration took);

    runtime::Runtime runtime;
    std::shared_ptr<const TxnLogOptions> options;
    runtime::DiskLane append_lane;
    runtime::DiskLane fill_lane;

    std::deque<Batch> batches;  // the last one collects
    Batch working;              // its segments are with the pool
    std::size_t waiting_bytes = 0;
    wire::Writer spare_buffer;      // empty, with the memory of an earlier batch
    std::size_t average_bytes = 0;  // of about the last eight batches
    std::size_t flushes_waiting = 0;
    bool scheduled = false;  // start_batch runs at the end of this turn
    bool at_work = false;
    bool roll_next = true;
    std::int64_t epoch = 0;              // of the transaction appended last
    std::uint64_t file_bytes = 0;        // of the newest file, as far as it was appended to
    std::uint64_t bytes_since_roll = 0;  // over all files since the owner asked for a new one
    std::optional<bool> was_direct;      // of the last file that was started
    Status status;
    Figures figures;
    std::shared_ptr<LogEnd> end =
        std::make_shared<LogEnd>(LogAppender(runtime.files, options->force_sync));
    std::shared_ptr<ZeroFill> fill = std::make_shared<ZeroFill>();

    std::uint64_t filled_to = 0;                // in the present file
    std::optional<std::uint64_t> filling_from;  // while a fill of the present file is under way
    bool fill_at_work = false;
    bool fill_refused = false;  // the disk is too full for zeros
    std::string padded_path;    // the file that has padding; empty if none has
    std::size_t trims_at_work = 0;
    Flushed released;  // waits for the end of fills and trims; null mostly
};

// The batch to which more may be added.
Batch& TxnLogWriter::State::collecting() {
    if (batches.empty() || batches.back().bytes >= kBatchBytes || batches.back().epochs ||
        batches.back().closes_file) {
        batches.emplace_back();
    }
    return batches.back();
}

void TxnLogWriter::State::append(const tree::TxnEntry& entry) {
    Batch& batch = collecting();
    const std::int64_t former_epoch = std::exchange(epoch, zab::epoch_of(entry.header.zxid));
    if (epoch != former_epoch ||
        (options->file_bytes_max > 0 && file_bytes >= options->file_bytes_max)) {
        roll_next = true;
    }
    if (roll_next || batch.segments.empty()) {
        batch.segments.emplace_back().records = std::exchange(spare_buffer, {});
    }
    Segment& segment = batch.segments.back();
    if (roll_next) {
        segment.new_path = runtime::join_path(options->directory, log_file_name(entry.header.zxid));
        segment.epoch = epoch;
        file_bytes = kLogHeaderSize;
        roll_next = false;
    }
    const std::size_t before = segment.records.size();
    const BatchMark mark = !options->force_sync ? BatchMark::unsynced
                           : batch.txns == 0    ? BatchMark::first
                                                : BatchMark::following;
    write_record(segment.records, entry, mark);
    const std::size_t added = segment.records.size() - before;
    batch.bytes += added;
    ++batch.txns;
    waiting_bytes += added;
    file_bytes += added;
    bytes_since_roll += added;
}

void TxnLogWriter::State::flush(Flushed then) {
    if (batches.empty()) {
        batches.emplace_back();
    }
    batches.back().waiting.push_back(std::move(then));
    ++flushes_waiting;
    schedule();
}

void TxnLogWriter::State::schedule() {
    if (at_work || scheduled || flushes_waiting == 0) {
        return;
    }
    scheduled = true;
    runtime.loop.at_turn_end([self = weak_from_this()] {
        if (const auto state = self.lock()) {
            state->scheduled = false;
            state->start_batch();
        }
    });
}

void TxnLogWriter::State::start_batch() {
    if (at_work || flushes_waiting == 0) {
        return;
    }
    if (!status) {
        fail_with(status);
        return;
    }
    const Batch& next = batches.front();
    const bool reaches_fill =
        filling_from && !next.segments.empty() && next.segments.front().new_path.empty() &&
        end->file.position() + next.segments.front().records.size() > *filling_from;
    if (reaches_fill) {
        return;  // finish_fill comes back here
    }
    at_work = true;
    working = std::move(batches.front());
    batches.pop_front();
    if (working.txns > 0) {
        average_bytes = ((average_bytes * 7) + working.bytes) / 8;
    }
    submit_batch(
        std::make_shared<BatchWork>(BatchWork{working.views, std::exchange(working.segments, {}),
                                              working.epochs, working.closes_file, options}),
        runtime.loop.now());
}

void TxnLogWriter::State::submit_batch(const std::shared_ptr<BatchWork>& work, Instant started) {
    // The pool touches only what is captured here; the writer may be gone before the work is done.
    runtime.disk.submit(
        append_lane,
        [&files = runtime.files, at = end, work] { at->status = work->run(files, *at); },
        [self = weak_from_this(), work, started] {
            const auto state = self.lock();
            if (state && state->end->lacks_space && !work->is_second_run) {
                state->repeat_with_more_space(work, started);
            } else if (state) {
                state->keep_buffer(*work);
                state->finish_batch(started);
            }
        });
}

// The trim runs on the lane of the fills, so no fill can take the space back. The batch stays at
// work meanwhile, so nothing else writes to the log.
void TxnLogWriter::State::repeat_with_more_space(const std::shared_ptr<BatchWork>& work,
                                                 Instant started) {
    log_warning("storage", "the disk of {} is nearly full; releasing preallocated space",
                options->directory);
    work->is_second_run = true;
    runtime.disk.submit(
        fill_lane,
        [&files = runtime.files, directory = options->directory] {
            trim_all_padding(files, directory);
        },
        [self = weak_from_this(), work, started] {
            if (const auto state = self.lock()) {
                state->fill_refused = true;
                state->submit_batch(work, started);
            }
        });
}

void TxnLogWriter::State::keep_buffer(BatchWork& done) {
    if (!done.segments.empty() && done.segments.back().records.size() <= kSpareBytesMax) {
        spare_buffer = std::move(done.segments.back().records);
        spare_buffer.clear();
    }
}

void TxnLogWriter::State::finish_batch(Instant started) {
    Batch batch = std::exchange(working, {});
    at_work = false;
    waiting_bytes -= batch.bytes;
    flushes_waiting -= batch.waiting.size();
    note_figures(batch, runtime.loop.now() - started);
    if (!end->status && status) {
        status = end->status;
        log_error("storage", "the transaction log cannot be written: {}",
                  status.error().to_string());
    }
    if (batch.closes_file) {
        padded_path.clear();  // its new owner may remove the file, and its name may be used again
    }
    if (std::exchange(end->started_file, false)) {
        report_kind_of_writes();
        trim_former_file();
        filled_to = 0;
        filling_from.reset();
        fill_refused = false;
    }
    // The next batch starts before anybody hears of this one, so that the disk does not wait for answers.
    const auto keep = shared_from_this();
    if (status) {
        start_fill();
        start_batch();
    }
    for (Flushed& then : batch.waiting) {
        then(status);
    }
    if (!status) {
        start_batch();
    }
}

void TxnLogWriter::State::report_kind_of_writes() {
    const bool is_direct = end->file.is_direct();
    if (status && std::exchange(was_direct, is_direct) != is_direct) {
        log_info("storage", "the transaction log in {} is written {} O_DIRECT", options->directory,
                 is_direct ? "with" : "without");
    }
}

void TxnLogWriter::State::note_figures(const Batch& batch, Duration took) {
    if (batch.txns == 0) {
        return;
    }
    ++figures.syncs;
    figures.txns += batch.txns;
    figures.bytes += batch.bytes;
    figures.sync_total += took;
    figures.sync_shortest = figures.syncs == 1 ? took : std::min(figures.sync_shortest, took);
    figures.sync_longest = std::max(figures.sync_longest, took);
    if (took > options->slow_sync) {
        ++figures.slow_syncs;
        log_warning("storage", "making {} transactions durable took {} ms", batch.txns,
                    to_millis(took));
    }
}

void TxnLogWriter::State::start_fill() {
    if (fill_at_work || fill_refused || roll_next || !end->file.is_open() ||
        options->zeros_ahead == 0 || average_bytes >= kLargeBatchBytes ||
        filled_to >= end->file.position() + options->zeros_ahead) {
        return;
    }
    const std::uint64_t earliest = end->file.position() + kFillDistance;
    const std::uint64_t from = std::max(filled_to, runtime::round_up_to_direct_alignment(earliest));
    const std::uint64_t to = from + kPaddingStepBytes;
    fill_at_work = true;
    filling_from = from;
    padded_path = end->file.path();
    runtime.disk.submit(
        fill_lane,
        [&files = runtime.files, at = fill, path = padded_path, is_direct = end->file.is_direct(),
         from] { at->padded = at->padder.pad(files, path, is_direct, from); },
        [self = weak_from_this(), to] {
            if (const auto state = self.lock()) {
                state->finish_fill(to);
            }
        });
}

void TxnLogWriter::State::finish_fill(std::uint64_t to) {
    fill_at_work = false;
    if (!fill->padded && status) {
        status = fail(fill->padded.error());
        log_error("storage", "cannot preallocate the transaction log: {}",
                  status.error().to_string());
    }
    // A batch may have started another file meanwhile. It is not at work on `end` when this is the present one.
    if (std::exchange(filling_from, std::nullopt)) {
        fill_refused = !fill->padded.value_or(false);
        filled_to = fill_refused ? filled_to : to;
        start_batch();
    }
    if (!at_work && status) {
        start_fill();
    }
    finish_release();
}

// A file that the writer has left needs no padding. The trim follows any fill that is under way.
void TxnLogWriter::State::trim_former_file() {
    const auto left_files = std::exchange(end->left_files, {});
    if (padded_path.empty()) {
        return;
    }
    const auto left = left_files.find(padded_path);
    CHECK(left != left_files.end(), "padding in a log that was not being written");
    ++trims_at_work;
    runtime.disk.submit(
        fill_lane,
        [&files = runtime.files, at = fill, path = std::exchange(padded_path, {}),
         records_end = left->second] {
            at->padder.close();
            trim_padding(files, path, records_end);
        },
        [self = weak_from_this()] {
            if (const auto state = self.lock()) {
                --state->trims_at_work;
                state->finish_release();
            }
        });
}

void TxnLogWriter::State::finish_release() {
    if (released && !fill_at_work && trims_at_work == 0) {
        std::exchange(released, nullptr)(status);
    }
}

void TxnLogWriter::State::release(Flushed then) {
    roll_next = true;
    bytes_since_roll = 0;
    collecting().closes_file = true;
    flush([this, then = std::move(then)](const Status& flushed) mutable {
        if (fill_at_work || trims_at_work > 0) {
            released = std::move(then);
        } else {
            then(flushed);
        }
    });
}

void TxnLogWriter::State::fail_with(const Status& why) {
    const auto keep = shared_from_this();
    std::vector<Flushed> waiting;
    for (Batch& batch : batches) {
        std::ranges::move(batch.waiting, std::back_inserter(waiting));
    }
    batches.clear();
    waiting_bytes = 0;
    flushes_waiting = 0;
    for (Flushed& then : waiting) {
        then(why);
    }
}

TxnLogWriter::TxnLogWriter(const runtime::Runtime& runtime, TxnLogOptions options)
    : x_state(std::make_shared<State>(runtime, std::move(options))) {}
TxnLogWriter::~TxnLogWriter() = default;

void TxnLogWriter::append(const tree::TxnEntry& entry) {
    x_state->append(entry);
}
void TxnLogWriter::flush(Flushed then) {
    x_state->flush(std::move(then));
}
void TxnLogWriter::store(const zab::Epochs& epochs, Flushed then) {
    CHECK(!x_state->options->epoch_directory.empty());
    x_state->collecting().epochs = epochs;
    x_state->flush(std::move(then));
}
void TxnLogWriter::store(const zab::QuorumViews& views, Flushed then) {
    x_state->collecting().views = views;
    x_state->flush(std::move(then));
}
void TxnLogWriter::release(Flushed then) {
    x_state->release(std::move(then));
}
void TxnLogWriter::roll() {
    x_state->roll_next = true;
    x_state->bytes_since_roll = 0;
}
bool TxnLogWriter::full() const {
    return x_state->waiting_bytes >= kWaitingBytesMax;
}
std::uint64_t TxnLogWriter::bytes_since_roll() const {
    return x_state->bytes_since_roll;
}
const Status& TxnLogWriter::status() const {
    return x_state->status;
}
const TxnLogWriter::Figures& TxnLogWriter::figures() const {
    return x_state->figures;
}

}  // namespace millrace::coordinator::storage
