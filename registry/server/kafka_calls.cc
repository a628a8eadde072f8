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

jobs::Job<FoundTopic> find_topic(kafka::ClusterClient& cluster, std::string name) {
    CO_TRY(co_await jobs::Future<>(
        [&](auto then) { cluster.refresh(std::vector{name}, std::move(then)); }));
    if (cluster.view().brokers().empty()) {
        co_return fail(Errc::connection_lost, "the broker does not know its cluster yet");
    }
    const kafka::ClusterView::Topic* const topic = cluster.view().topic(name);
    co_return topic == nullptr || topic->error == kafka::ErrorCode::unknown_topic_or_partition
        ? FoundTopic()
        : *topic;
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
