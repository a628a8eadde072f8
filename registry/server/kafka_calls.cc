#include "registry/server/kafka_calls.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"

namespace millrace::registry {

kafka::ClusterClientOptions brisk(kafka::ClusterClientOptions options) {
    const auto cap = [](Duration& time, Duration most) { time = std::min(time, most); };
    cap(options.connection.connect_timeout, 3s);
    cap(options.connection.request_timeout, 10s);
    cap(options.call_timeout, 10s);
    cap(options.retry_delay_least, 10ms);
    cap(options.retry_delay_most, 250ms);
    return options;
}

Status check_code(kafka::ErrorCode code, std::string_view action) {
    if (code == kafka::ErrorCode::none) {
        return {};
    }
    return fail(Errc::io_error,
                fmt::format("{}: {} ({})", action, trim_text(kafka::message_of(code), ". "),
                            kafka::name_of(code)));
}

}  // namespace millrace::registry
