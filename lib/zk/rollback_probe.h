// Finds out whether a client cannot reconnect because the ensemble has gone back to an earlier state.
// Servers close the connection of a client that has seen a later zxid than their own, without an
// answer, so that client never learns that its session is over. The probe asks over a new session.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"
#include "lib/zk/client.h"

namespace millrace::zk {

class RollbackProbe {
 public:
    // Told the zxid of the ensemble, which is below the one that the client has seen.
    using OnRollback = std::function<void(std::int64_t zxid)>;

    RollbackProbe(runtime::Loop& loop, runtime::Network& network, ClientOptions options,
                  OnRollback on_rollback);
    ~RollbackProbe() { x_loop.cancel(x_timer); }
    RollbackProbe(const RollbackProbe&) = delete;
    RollbackProbe& operator=(const RollbackProbe&) = delete;

    // The client has lost its connection. The probe begins once its session could have expired, and
    // goes on until the ensemble answers.
    void start(const Client& disconnected);
    void cancel();

 private:
    void ask_after(Duration pause);
    void ask();
    void answered(const Answer<Nothing>& answer);

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    ClientOptions x_options;
    OnRollback x_on_rollback;
    std::int64_t x_zxid_seen = 0;
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::unique_ptr<Client> x_client;
};

}  // namespace millrace::zk
