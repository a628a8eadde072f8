#include "broker/log/partition/log_life.h"

#include "broker/log/files/file_writer.h"
#include "lib/base/log.h"

namespace millrace::broker::log {

void LogLife::set_paused(bool is_paused) {
    x_is_paused = is_paused;
    wake_appends();
}

std::unexpected<Error> LogLife::take_offline(const Error& error) {
    if (x_failure) {
        return fail(error);
    }
    x_failure = error;
    x_home.context().writer.wake_waiters();
    wake_appends();
    x_home.loop().post(x_home.while_alive([this] { tell_progress(); }));
    if (x_home.context().on_failure && !x_is_discarded) {
        log_error("log", "{}: {}; the log takes no more appends", x_home.partition().to_string(),
                  error.to_string());
        x_home.loop().post([tell = x_home.context().on_failure, error] { tell(error); });
    }
    return fail(error);
}

void LogLife::discard() {
    x_is_discarded = true;
    (void)take_offline({Errc::not_found, "the log was deleted"});
}

std::function<void()> LogLife::set_observer(std::function<void()> tell) {
    return std::exchange(x_observer, std::move(tell));
}

void LogLife::tell_progress() const {
    if (const std::function<void()> tell = x_observer) {
        tell();
    }
}

void LogLife::wake_appends() {
    for (runtime::Task& then : std::exchange(x_blocked_appends, {})) {
        x_home.loop().post(std::move(then));
    }
}

}  // namespace millrace::broker::log
