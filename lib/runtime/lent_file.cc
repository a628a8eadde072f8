#include "lib/runtime/lent_file.h"

#include <algorithm>
#include <atomic>

#include "lib/base/copy_bytes.h"
#include "lib/runtime/loop_monitor.h"

namespace millrace::runtime {

namespace {

// How long bytes that were read or written are assumed to stay in the page cache.
constexpr Duration kStaysCached = 1s;
constexpr std::uint64_t kReloadBytes = 4 << 20;
constexpr std::uint64_t kReloadWindowBytes = 256 << 10;
constexpr std::uint64_t kCopiedBytes = 1 << 20;
// Up to this size it is cheaper to try the page cache than to wake a thread.
constexpr std::uint64_t kProbedBytesMax = 32 << 10;

class LentFile final : public File, public std::enable_shared_from_this<LentFile> {
 public:
    LentFile(DiskPool& disk, Loan loan)
        : x_disk(disk), x_loan(std::move(loan)), x_cached_end(x_loan.end) {}

    const std::shared_ptr<File>& original() const { return x_loan.file; }

    bool begin_read() override {
        x_is_copied = x_is_copied || !x_loan.file->begin_read();
        return !x_is_copied;
    }
    void end_read() override { x_loan.file->end_read(); }

    bool prepare_to_send(std::uint64_t offset, std::uint64_t size, Instant now) override {
        if (x_is_loading) {
            return false;
        }
        if (x_is_copied) {
            return prepare_copy(offset, size);
        }
        if (std::exchange(x_has_reloaded, false)) {
            x_loan.cached_at = now;
        }
        const std::uint64_t end = std::min(offset + size, x_loan.end);
        if (now - x_loan.cached_at < kStaysCached && end <= x_cached_end) {
            return true;
        }
        if (size <= kProbedBytesMax) {
            if (Bytes probe(size); x_loan.file->read_cached_at(offset, probe)) {
                return true;
            }
        }
        x_cached_end = std::max(end, std::min(offset + kReloadBytes, x_loan.end));
        x_has_reloaded = true;
        x_is_loading = true;
        x_disk.submit_to(
            x_loan.threads,
            [self = shared_from_this(), offset, to = x_cached_end] { self->reload(offset, to); },
            nullptr);
        return false;
    }

    // A stream reads only what prepare_to_send has accepted, so this is not a blocking call.
    Result<std::size_t> read_at(std::uint64_t offset, std::span<std::byte> buffer) override {
        if (x_is_copied) {
            TRY(Status(x_copy_status));
            copy_bytes(BytesView(x_copy).subspan(offset - x_copy_offset, buffer.size()),
                       buffer.data());
            return buffer.size();
        }
        const LoopMonitor::Scope exempt(nullptr);
        return x_loan.file->read_at(offset, buffer);
    }
    int descriptor() const override { return x_is_copied ? -1 : x_loan.file->descriptor(); }
    Result<std::uint64_t> size() override { return x_loan.end; }

    Status write_at(std::uint64_t /*offset*/, BytesView /*bytes*/) override { return refuse(); }
    Status write_pieces_at(std::uint64_t /*offset*/,
                           std::span<const BytesView> /*pieces*/) override {
        return refuse();
    }
    Status sync_data() override { return refuse(); }
    Status truncate(std::uint64_t /*size*/) override { return refuse(); }

 private:
    static Status refuse() { return fail(Errc::unsupported, "a lent file is read-only"); }

    bool prepare_copy(std::uint64_t offset, std::uint64_t size) {
        if (offset >= x_copy_offset && offset + size <= x_copy_offset + x_copy.size()) {
            return true;
        }
        x_copy_offset = offset;
        x_is_loading = true;
        const std::uint64_t bytes = std::max(size, std::min(kCopiedBytes, x_loan.end - offset));
        x_disk.submit_to(
            x_loan.threads, [self = shared_from_this(), bytes] { self->copy(bytes); }, nullptr);
        return false;
    }

    void copy(std::uint64_t bytes) {
        x_copy.resize(bytes);
        if (const auto count = x_loan.file->read_at(x_copy_offset, x_copy); !count) {
            x_copy_status = fail(count.error());
        } else if (*count < bytes) {
            x_copy_status = fail(Errc::io_error, "a file ends before the part that is to be sent");
        }
        x_is_loading = false;
    }

    // After an error the stream fails in the same way, and closes its connection.
    void reload(std::uint64_t from, std::uint64_t to) {
        Bytes window;
        for (; from < to; from += kReloadWindowBytes) {
            window.resize(std::min(kReloadWindowBytes, to - from));
            if (!x_loan.file->read_at(from, window)) {
                break;
            }
        }
        x_is_loading = false;
    }

    DiskPool& x_disk;
    Loan x_loan;
    std::uint64_t x_cached_end;  // a stream sends in order, so the start does not matter
    bool x_has_reloaded = false;
    bool x_is_copied = false;  // the file has refused a ReadPermit
    std::uint64_t x_copy_offset = 0;
    Bytes x_copy;
    Status x_copy_status;
    std::atomic<bool> x_is_loading = false;
};

}  // namespace

std::shared_ptr<File> lend_file(DiskPool& disk, Loan loan) {
    if (const auto lent = std::dynamic_pointer_cast<LentFile>(loan.file)) {
        loan.file = lent->original();  // the state of a loan belongs to one stream
    }
    return std::make_shared<LentFile>(disk, std::move(loan));
}

}  // namespace millrace::runtime
