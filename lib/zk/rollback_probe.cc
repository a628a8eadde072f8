#include "lib/zk/rollback_probe.h"

#include <utility>

namespace millrace::zk {

RollbackProbe::RollbackProbe(runtime::Loop& loop, runtime::Network& network, ClientOptions options,
                             std::string path, OnRollback on_rollback)
    : x_loop(loop),
      x_network(network),
      x_options(std::move(options)),
      x_path(std::move(path)),
      x_on_rollback(std::move(on_rollback)) {
    x_options.on_latency = nullptr;
}

void RollbackProbe::start(const Client& disconnected) {
    x_zxid_seen = disconnected.last_zxid_seen();
    x_interval = disconnected.session_timeout();
    x_loop.cancel(x_timer);
    x_timer = x_loop.run_after(x_interval, [this] { ask(); });
}

void RollbackProbe::cancel() {
    x_zxid_seen = 0;
    x_loop.cancel(x_timer);
    if (x_client != nullptr && x_client->connected()) {
        x_client->close([] {});
    } else {
        x_client.reset();
    }
}

void RollbackProbe::ask() {
    x_timer = x_loop.run_after(x_interval, [this] { ask(); });
    // A session that has lost its connection could be refused for the same reason.
    if (x_client == nullptr || !x_client->connected()) {
        x_client = std::make_unique<Client>(x_loop, x_network, x_options, [](SessionEvent) {});
        x_client->start();
    }
    x_client->sync("/", [](const Answer<Nothing>&) {});
    x_client->get_data(x_path, {}, [this](const Answer<NodeData>& answer) { answered(answer); });
}

void RollbackProbe::answered(const Answer<NodeData>& answer) {
    if ((answer.ok() || answer.error == ErrorCode::no_node) && answer.zxid < x_zxid_seen) {
        x_on_rollback(answer);
    }
}

}  // namespace millrace::zk
