#include "cli/launch/daemon.h"

#include <fmt/format.h>
#include <sys/wait.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "lib/runtime/readiness.h"

namespace millrace::cli {
namespace {

// A broker may wait much longer for its coordinators or for recovery, and that is no failure.
constexpr Duration kDaemonStartTime = 3s;
constexpr std::uintmax_t kTailBytes = 4096;

std::uintmax_t size_of(const std::string& path) {
    std::error_code error;
    const std::uintmax_t size = std::filesystem::file_size(path, error);
    return error ? 0 : size;
}

// The last lines of the file that were written after the position.
std::string tail_after(const std::string& path, std::uintmax_t position) {
    const std::uintmax_t size = size_of(path);
    const std::uintmax_t from = std::max(position, size - std::min(size, kTailBytes));
    std::ifstream file(path);
    file.seekg(static_cast<std::streamoff>(from));
    std::string text(kTailBytes, '\0');
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(file.gcount()));
    return from == position ? text : text.substr(text.find('\n') + 1);
}

}  // namespace

Result<int> start_daemon(const Invocation& invocation, const ServerCommand& command,
                         std::string_view output_name) {
    const auto logs = TRY(log_directory(invocation.bin_directory));
    const std::string output = fmt::format("{}/{}", logs, output_name);
    const std::uintmax_t earlier_output = size_of(output);
    auto readiness = TRY(runtime::ReadinessSocket::open());
    ::setenv(runtime::kNotifySocketVariable, readiness.address().c_str(), 1);
    const auto pid = TRY(run_as_daemon(command, output));
    int state = 0;
    bool ended = false;
    const auto is_settled = [&] {
        ended = ::waitpid(pid, &state, WNOHANG) == pid;
        return ended || readiness.take_notification();
    };
    EventRunner().poll_until(is_settled, kDaemonStartTime);
    if (!ended || (WIFEXITED(state) && WEXITSTATUS(state) == 0)) {
        return exit_ok;
    }
    return failure(invocation,
                   fmt::format("the process failed to start ({} {}):\n{}Its output is in {}",
                               WIFEXITED(state) ? "exit status" : "signal",
                               WIFEXITED(state) ? WEXITSTATUS(state) : WTERMSIG(state),
                               tail_after(output, earlier_output), output));
}

}  // namespace millrace::cli
