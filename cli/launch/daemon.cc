#include "cli/launch/daemon.h"

#include <fmt/format.h>
#include <sys/wait.h>

#include <cstdlib>

#include "cli/kube/local_mode.h"
#include "lib/runtime/readiness.h"

namespace millrace::cli {
namespace {

// A broker may wait much longer for its coordinators or for recovery, and that is no failure.
constexpr Duration kDaemonStartTime = 3s;
constexpr std::uintmax_t kTailBytes = 4096;

}  // namespace

Result<int> start_daemon(const Invocation& invocation, const ServerCommand& command,
                         std::string_view output_name) {
    const auto logs = TRY(log_directory(invocation.bin_directory));
    const std::string output = fmt::format("{}/{}", logs, output_name);
    const std::uintmax_t earlier_output = size_of_file(output);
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
                               tail_after(output, earlier_output, kTailBytes), output));
}

}  // namespace millrace::cli
