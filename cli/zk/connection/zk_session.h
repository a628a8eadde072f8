// The session of the ZooKeeper shell: one request after the other, session events and watches printed as they come.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "cli/frame/event_runner.h"
#include "cli/zk/connection/zk_security.h"
#include "lib/base/result.h"
#include "lib/zk/client.h"

namespace millrace::cli {

// Which session the shell has.
struct ZkTarget {
    std::string servers;  // "host:port,…/chroot"
    Duration session_timeout{};
    bool may_be_read_only = false;  // also at a server that has lost the others
    ZkSecurity security = {};
    Duration connect_timeout = 10s;
    bool sets_kafka_acls = false;  // zookeeper.set.acl
};

class ZkSession {
 public:
    explicit ZkSession(EventRunner& runner) : x_runner(runner) {}
    ZkSession(const ZkSession&) = delete;
    ZkSession& operator=(const ZkSession&) = delete;

    // Ends the session there was. Waits until a server has confirmed the new one. Errors: invalid_argument (also a refused login), timed_out,
    // connection_lost when nothing listens at any of the addresses.
    Status connect(const ZkTarget& target);
    // Ends the session at the server.
    void close();

    bool open() const { return x_client != nullptr; }
    // "CONNECTED", "CONNECTEDREADONLY", "CONNECTING" or "CLOSED", for the prompt.
    std::string_view state() const;
    void print_watches(bool on) { x_print_watches = on; }
    bool prints_watches() const { return x_print_watches; }

    // start gets the client and a callback for the answer. open() must hold. Without a connection the answer is
    // connection_loss after a while.
    template <class T, class Start>
    zk::Answer<T> ask(Start start) {
        if (!wait_for_connection()) {
            return {.error = zk::ErrorCode::connection_loss, .value = {}, .zxid = 0};
        }
        return x_runner.await<zk::Answer<T>>(
            [&](zk::Callback<T> then) { start(*x_client, std::move(then)); });
    }
    // The same for one request of the client: call<zk::Stat>(&zk::Client::exists, path, watcher).
    template <class T, class Request, class... Arguments>
    zk::Answer<T> call(Request request, Arguments&&... arguments) {
        return ask<T>([&](zk::Client& client, zk::Callback<T> then) {
            (client.*request)(std::forward<Arguments>(arguments)..., std::move(then));
        });
    }
    // Prints the event of a watch, once for all watches that it concerns; empty when watches are not wanted.
    zk::Watcher watcher(bool wanted);
    // Without asking a server.
    void forget_watches(const std::string& path, zk::WatcherType type) {
        x_client->forget_watches(path, type);
    }

 private:
    bool wait_for_connection();
    bool settled() const { return x_client->connected() || is_over(); }
    bool is_over() const { return x_client->expired() || x_client->auth_failed(); }
    void on_event(zk::SessionEvent event);
    void on_watch(const zk::WatchEvent& event);

    EventRunner& x_runner;
    Duration x_connect_timeout{};
    std::unique_ptr<zk::ClientSecurity> x_security;
    std::unique_ptr<zk::Client> x_client;
    std::vector<std::string> x_events_of_turn;  // printed in this turn of the loop
    bool x_print_watches = true;
};

}  // namespace millrace::cli
