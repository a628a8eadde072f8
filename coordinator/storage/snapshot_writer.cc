#include "coordinator/storage/snapshot_writer.h"

#include "coordinator/storage/log_padding.h"
#include "coordinator/storage/snapshot_compression.h"
#include "coordinator/storage/txn_log_writer.h"
#include "coordinator/storage/unfinished_snapshot.h"
#include "lib/base/check.h"

namespace millrace::coordinator::storage {
namespace {

// A snapshot in the background leaves this much of the disk to the transaction log. A snapshot
// that fails is tried again later; a write to the log that fails ends the server.
constexpr std::uint64_t kSpareBytesForLog = 128 << 10;

// A file that gets its name when it is whole. Used by one thread at a time.
struct SnapshotOutput {
    SnapshotOutput(runtime::FileSystem& files, const SnapshotWriterOptions& options,
                   std::int64_t zxid)
        : file_system(files),
          directory(options.directory),
          file(files, options.directory, "own", zxid, options.compression),
          deflater(make_deflater(options.compression)) {}

    // Writes a slice; without one the file is whole and gets its name. After an error nothing is left of it.
    void take(const std::optional<Bytes>& slice);
    Status append(BytesView slice);
    Status finish();

    runtime::FileSystem& file_system;
    std::string directory;
    std::string copy_path;      // empty for a snapshot under its own name
    bool spares_space = false;  // kSpareBytesForLog stay free
    UnfinishedSnapshot file;
    std::unique_ptr<Deflater> deflater;
    Status status;  // of the last step
};

void SnapshotOutput::take(const std::optional<Bytes>& slice) {
    status = slice ? append(*slice) : finish();
    if (!status) {
        file.remove();
    }
}

Status SnapshotOutput::append(BytesView slice) {
    if (spares_space && has_less_space(file_system, directory, slice.size() + kSpareBytesForLog)) {
        return fail(Errc::disk_full,
                    fmt::format("{} has no space for a snapshot; free some", directory));
    }
    if (!deflater) {
        return file.append(slice);
    }
    Bytes deflated;
    deflater->add(slice, deflated);
    return file.append(deflated);
}

Status SnapshotOutput::finish() {
    if (deflater) {
        Bytes rest;
        deflater->finish(rest);
        TRY(file.append(rest));
    }
    TRY(file.sync());
    return copy_path.empty() ? file.publish() : file.publish_as(copy_path);
}

}  // namespace

struct SnapshotWriter::State : std::enable_shared_from_this<State> {
    State(const runtime::Runtime& runtime_in, TxnLogWriter& log_in,
          SnapshotWriterOptions options_in)
        : runtime(runtime_in),
          log(log_in),
          options(std::move(options_in)),
          lane(runtime.disk.new_lane()) {}

    void step();
    void write(std::optional<Bytes> slice);
    void give_up();
    void finish(const Status& status);

    runtime::Runtime runtime;
    TxnLogWriter& log;
    SnapshotWriterOptions options;
    runtime::DiskLane lane;
    std::unique_ptr<SnapshotEncoder> encoder;
    std::shared_ptr<SnapshotOutput> output;
    Written then;
    std::function<void()> stopped;  // null unless the snapshot is to be given up
};

void SnapshotWriter::State::step() {
    if (std::optional<Bytes> slice = encoder->next(options.slice_bytes)) {
        write(std::move(slice));
        return;
    }
    // A quorum commits without this server's disk. Were the snapshot ahead of the log at a crash, the log would go on behind a gap.
    log.flush([self = weak_from_this()](const Status& durable) {
        if (const auto state = self.lock()) {
            durable ? state->write(std::nullopt) : state->give_up();
        }
    });
}

// A slice, or the end of the file.
void SnapshotWriter::State::write(std::optional<Bytes> slice) {
    const bool last = !slice;
    runtime.disk.submit(
        lane, [out = output, bytes = std::move(slice)] { out->take(bytes); },
        [self = weak_from_this(), last] {
            const auto state = self.lock();
            if (!state) {
                return;
            }
            if (last || !state->output->status) {
                state->finish(state->output->status);
            } else if (state->stopped) {
                state->give_up();
            } else {
                state->step();
            }
        });
}

void SnapshotWriter::State::give_up() {
    runtime.disk.submit(
        lane, [out = output] { out->file.remove(); },
        [self = weak_from_this()] {
            if (const auto state = self.lock()) {
                state->finish(fail(Errc::shutting_down, "the snapshot was given up"));
            }
        });
}

void SnapshotWriter::State::finish(const Status& status) {
    Result<std::int64_t> result = encoder->zxid();
    if (!status) {
        result = fail(status.error());
    }
    encoder.reset();
    output.reset();
    std::exchange(then, nullptr)(result);
    if (stopped) {
        std::exchange(stopped, nullptr)();
    }
}

SnapshotWriter::SnapshotWriter(const runtime::Runtime& runtime, TxnLogWriter& log,
                               SnapshotWriterOptions options)
    : x_state(std::make_shared<State>(runtime, log, std::move(options))) {}
SnapshotWriter::~SnapshotWriter() = default;

bool SnapshotWriter::busy() const {
    return x_state->encoder != nullptr;
}

void SnapshotWriter::start(tree::NodeTree& tree, Written then, std::string copy_path) {
    CHECK(!busy(), "one snapshot at a time");
    State& state = *x_state;
    state.encoder = std::make_unique<SnapshotEncoder>(tree, state.options.sections);
    state.output =
        std::make_shared<SnapshotOutput>(state.runtime.files, state.options, state.encoder->zxid());
    state.output->spares_space = true;
    state.output->copy_path = std::move(copy_path);
    state.then = std::move(then);
    state.step();
}

void SnapshotWriter::stop(std::function<void()> then) {
    if (busy()) {
        x_state->stopped = std::move(then);
    } else {
        then();
    }
}

Status write_snapshot(runtime::FileSystem& files, const SnapshotWriterOptions& options,
                      tree::NodeTree& tree) {
    SnapshotEncoder encoder(tree, options.sections);
    SnapshotOutput output(files, options, encoder.zxid());
    for (bool more = true; more && output.status;) {
        const std::optional<Bytes> slice = encoder.next(options.slice_bytes);
        output.take(slice);
        more = slice.has_value();
    }
    return output.status;
}

}  // namespace millrace::coordinator::storage
