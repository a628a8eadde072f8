#include "cli/zk/connection/zk_session.h"

#include <fmt/format.h>

#include <algorithm>

#include "cli/frame/command.h"
#include "cli/frame/connection_check.h"
#include "cli/zk/connection/stat_block.h"
#include "lib/base/java_values.h"
#include "lib/sasl/jaas.h"
#include "lib/zk/kafka_acl.h"

namespace millrace::cli {
namespace {

// So long a session takes at most where a server is there.
constexpr Duration kUsualTime = 500ms;
constexpr Duration kCloseTime = 2s;

std::string_view state_name(zk::SessionEvent event, bool read_only) {
    switch (event) {
        case zk::SessionEvent::connected:
            return read_only ? "ConnectedReadOnly" : "SyncConnected";
        case zk::SessionEvent::disconnected:
            return "Disconnected";
        case zk::SessionEvent::expired:
            return "Expired";
        case zk::SessionEvent::auth_failed:
            return "AuthFailed";
    }
    return "Unknown";
}

}  // namespace

Status ZkSession::connect(const ZkTarget& target) {
    const auto parsed = TRY(zk::ConnectString::parse(target.servers));
    close();
    x_security = TRY(target.security.load(x_runner));
    x_connect_timeout = target.connect_timeout;
    zk::ClientOptions options;
    options.login = x_security->login();
    if (target.sets_kafka_acls) {
        options.acl_for = zk::kafka_acl;
    }
    // -Djute.maxbuffer can only raise the limit on answers, which is far above Java's default.
    const auto flag = sasl::system_property(target.security.jvm_flags, "jute.maxbuffer");
    const std::int32_t asked = std::max(java::decode_int32(flag.value_or("")).value_or(0), 0);
    options.frame_bytes_max = std::max(options.frame_bytes_max, static_cast<std::size_t>(asked));
    options.servers = parsed;
    options.session_timeout = target.session_timeout;
    options.may_be_read_only = target.may_be_read_only;
    x_client =
        std::make_unique<zk::Client>(x_runner.loop(), x_security->network(), std::move(options),
                                     [this](zk::SessionEvent event) { on_event(event); });
    x_client->start();
    const auto is_settled = [this] { return settled(); };
    if (!x_runner.run_until(is_settled, kUsualTime) &&
        std::ranges::none_of(parsed.servers, [this](const runtime::Endpoint& server) {
            return x_runner.can_connect(server, x_connect_timeout);
        })) {
        return fail(Errc::connection_lost,
                    fmt::format("KeeperErrorCode = ConnectionLoss for {}: no server listens there",
                                target.servers));
    }
    if (!x_runner.run_until(is_settled, kUsualTime) &&
        std::ranges::all_of(parsed.servers, [this](const runtime::Endpoint& server) {
            return is_kafka_broker(x_runner, server);
        })) {
        return fail(Errc::connection_lost,
                    fmt::format("KeeperErrorCode = ConnectionLoss for {}: this is a Kafka broker, "
                                "not ZooKeeper; give it to --bootstrap-server, or use the address "
                                "in the broker's zookeeper.connect (usually port 2181)",
                                target.servers));
    }
    if (!wait_for_connection() || x_client->expired()) {
        return fail(Errc::timed_out,
                    fmt::format("KeeperErrorCode = ConnectionLoss for {}: no server has confirmed "
                                "a session within {} s",
                                target.servers, to_millis(x_connect_timeout) / 1000));
    }
    if (x_client->auth_failed()) {
        return fail(Errc::invalid_argument,
                    fmt::format("KeeperErrorCode = AuthFailed for {}", target.servers));
    }
    return {};
}

bool ZkSession::wait_for_connection() {
    return x_runner.run_until([this] { return settled(); }, x_connect_timeout);
}

void ZkSession::close() {
    if (!open()) {
        return;
    }
    bool closed = false;
    x_client->close([&closed] { closed = true; });
    x_runner.run_until([&closed] { return closed; }, kCloseTime);
    x_client.reset();
}

std::string_view ZkSession::state() const {
    if (!open() || x_client->expired()) {
        return "CLOSED";
    }
    if (x_client->auth_failed()) {
        return "AUTH_FAILED";
    }
    return !x_client->connected()  ? "CONNECTING"
           : x_client->read_only() ? "CONNECTEDREADONLY"
                                   : "CONNECTED";
}

zk::Watcher ZkSession::watcher(bool wanted) {
    if (!wanted) {
        return {};
    }
    return [this](const zk::WatchEvent& event) { on_watch(event); };
}

void ZkSession::on_watch(const zk::WatchEvent& event) {
    std::string text =
        watched_event("SyncConnected", event_name(event.type), event.path, event.zxid);
    const bool again = std::ranges::find(x_events_of_turn, text) != x_events_of_turn.end();
    if (!x_print_watches || again) {
        return;
    }
    print_flushed("{}", text);
    if (x_events_of_turn.empty()) {
        x_runner.loop().at_turn_end([this] { x_events_of_turn.clear(); });
    }
    x_events_of_turn.push_back(std::move(text));
}

void ZkSession::on_event(zk::SessionEvent event) {
    if (x_print_watches) {
        print_flushed("{}",
                      watched_event(state_name(event, x_client->read_only()), "None", "null", -1));
    }
}

}  // namespace millrace::cli
