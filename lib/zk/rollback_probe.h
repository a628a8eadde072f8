// Finds out whether a client cannot reconnect because the ensemble has gone back to an earlier state.
// Servers close the connection of a client that has seen a later zxid than their own, without an
// answer, so that client never learns that its session is over. The probe asks over a new session.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"
#include "lib/zk/client.h"

namespace millrace::zk {

class RollbackProbe {
 public:
    // Gets the data of the znode at `path`, or no_node, with a zxid below the one that the client has seen.
    using OnRollback = std::function<void(const Answer<NodeData>&)>;

    RollbackProbe(runtime::Loop& loop, runtime::Network& network, ClientOptions options,
                  std::string path, OnRollback on_rollback);
    ~RollbackProbe() { x_loop.cancel(x_timer); }
    RollbackProbe(const RollbackProbe&) = delete;
    RollbackProbe& operator=(const RollbackProbe&) = delete;

    // The client has lost its connection. The probe begins once its session could have expired, and
    // asks again at that interval until it is cancelled.
    void start(const Client& disconnected);
    void cancel();

 private:
    void ask();
    void answered(const Answer<NodeData>& answer);

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    ClientOptions x_options;
    std::string x_path;
    OnRollback x_on_rollback;
    Duration x_interval{};
    std::int64_t x_zxid_seen = 0;  // 0 while the probe is idle
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::unique_ptr<Client> x_client;
};

}  // namespace millrace::zk
