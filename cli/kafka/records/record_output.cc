#include "cli/kafka/records/record_output.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <climits>

#include "lib/runtime/posix/posix_error.h"

namespace millrace::cli {
namespace {

constexpr std::size_t kLargeOutputBytes = 64 << 10;

// A pipe with room takes PIPE_BUF bytes without blocking. Other programs may write to it too, so
// a piece ends with a line if it can.
std::string_view piece_for_pipe(std::string_view text) {
    if (text.size() <= PIPE_BUF) {
        return text;
    }
    const std::size_t line_end = text.rfind('\n', PIPE_BUF - 1);
    return text.substr(0, line_end == std::string_view::npos ? PIPE_BUF : line_end + 1);
}

}  // namespace

void RecordOutput::on_assigned(const kafka::PartitionFetcher::Starts&) {
    struct stat info{};
    x_is_waiting_limited = ::fstat(STDOUT_FILENO, &info) == 0 && !S_ISREG(info.st_mode);
}

void RecordOutput::on_committed(const kafka::PartitionFetcher::Positions&, const Status& status) {
    if (!status) {
        fmt::print(stderr,
                   "WARNING: Messages may be read again, because the commit of their offsets "
                   "failed: {}\n",
                   status.error().message);
    }
}

Status RecordOutput::write_if_large() {
    return x_text.size() >= kLargeOutputBytes ? write() : Status{};
}

Status RecordOutput::on_records_end() {
    Status written = write();
    x_wait_left = kWaitInTurnMax;
    return written;
}

Status RecordOutput::write() {
    std::string_view rest = x_text;
    Status status;
    while (status && !rest.empty() && (!x_is_waiting_limited || wait_for_room())) {
        const std::string_view piece = x_is_waiting_limited ? piece_for_pipe(rest) : rest;
        const ssize_t count = runtime::retry_interrupted(
            [piece] { return ::write(STDOUT_FILENO, piece.data(), piece.size()); });
        if (count < 0) {
            status = fail(Errc::io_error, "Unable to write to standard out, closing consumer.");
        } else {
            rest.remove_prefix(static_cast<std::size_t>(count));
        }
    }
    x_text.erase(0, x_text.size() - rest.size());
    x_has_backlog = status && !x_text.empty();
    return status;
}

// An error counts as room, so that the write reports it. Linux's select subtracts the time that it
// has waited from its timeout.
bool RecordOutput::wait_for_room() {
    if (x_has_backlog) {
        x_wait_left = {};
    }
    return runtime::retry_interrupted([this] {
               fd_set output;
               FD_ZERO(&output);
               FD_SET(STDOUT_FILENO, &output);
               return ::select(STDOUT_FILENO + 1, nullptr, &output, nullptr, &x_wait_left);
           }) != 0;
}

}  // namespace millrace::cli
