#include "lib/zk/rollback_probe.h"

#include <utility>

namespace millrace::zk {

RollbackProbe::RollbackProbe(runtime::Loop& loop, runtime::Network& network, ClientOptions options,
                             OnRollback on_rollback)
    : x_loop(loop),
      x_network(network),
      x_options(std::move(options)),
      x_on_rollback(std::move(on_rollback)) {
    x_options.on_latency = nullptr;
}

void RollbackProbe::start(const Client& disconnected) {
    x_zxid_seen = disconnected.last_zxid_seen();
    ask_after(disconnected.session_timeout());
}

void RollbackProbe::cancel() {
    x_loop.cancel(x_timer);
    x_client.reset();
}

void RollbackProbe::ask_after(Duration pause) {
    x_loop.cancel(x_timer);
    x_timer = x_loop.run_after(pause, [this] { ask(); });
}

// A quorum has committed the new session, so the answer follows every write that any client has seen.
void RollbackProbe::ask() {
    x_client = std::make_unique<Client>(x_loop, x_network, x_options, [](SessionEvent) {});
    x_client->start();
    x_client->sync("/", [this](const Answer<Nothing>& answer) { answered(answer); });
}

void RollbackProbe::answered(const Answer<Nothing>& answer) {
    if (!answer.ok()) {
        ask_after(x_options.session_timeout);
        return;
    }
    x_client->close([] {});
    if (answer.zxid < x_zxid_seen) {
        x_on_rollback(answer.zxid);
    }
}

}  // namespace millrace::zk
