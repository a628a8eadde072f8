#include "lib/runtime/lent_file.h"

#include <algorithm>
#include <atomic>

#include "lib/runtime/loop_monitor.h"

namespace millrace::runtime {

namespace {

// How long bytes that were read or written are assumed to stay in the page cache.
constexpr Duration kStaysCached = 1s;
constexpr std::uint64_t kReloadBytes = 4 << 20;
constexpr std::uint64_t kReloadWindowBytes = 256 << 10;
// Up to this size it is cheaper to try the page cache than to wake a thread.
constexpr std::uint64_t kProbedBytesMax = 32 << 10;

class LentFile final : public File, public std::enable_shared_from_this<LentFile> {
 public:
    LentFile(DiskPool& disk, Loan loan)
        : x_disk(disk), x_loan(std::move(loan)), x_cached_end(x_loan.end) {}

    bool prepare_to_send(std::uint64_t offset, std::uint64_t size, Instant now) override {
        if (x_is_loading) {
            return false;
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
        const LoopMonitor::Scope exempt(nullptr);
        return x_loan.file->read_at(offset, buffer);
    }
    int descriptor() const override { return x_loan.file->descriptor(); }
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
    std::atomic<bool> x_is_loading = false;
};

}  // namespace

std::shared_ptr<File> lend_file(DiskPool& disk, Loan loan) {
    return std::make_shared<LentFile>(disk, std::move(loan));
}

}  // namespace millrace::runtime
