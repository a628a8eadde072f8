// A broker's part in the last cut before a planned stop: it refuses writes, and asks for the cut.
#pragma once

#include "broker/backup/context/backup_context.h"

namespace millrace::broker::backup {

// How long the controller works on a last cut.
inline constexpr Duration kLastCutTime = 10s;

class LastCut {
 public:
    explicit LastCut(BackupContext& context) : x_context(context) {}
    ~LastCut() { x_context.loop().cancel(x_lease); }
    LastCut(const LastCut&) = delete;
    LastCut& operator=(const LastCut&) = delete;

    // Refuses writes for ten minutes, and waits until the earlier ones are committed.
    Job<Bytes> seal();
    void unseal();
    bool is_leaving() const { return x_is_leaving; }
    // The two steps of a stop: before and after the broker gives its leaderships away.
    Job<> announce();
    Job<> finish();

 private:
    Future<kafka::BackupWorkResponse> ask_controller();
    Job<> await_cut();

    BackupContext& x_context;
    api::BrokerClients x_clients{api::with_timeouts(x_context.peers, 2 * kLastCutTime), "last-cut"};
    runtime::TimerId x_lease = runtime::TimerId::none;
    bool x_is_leaving = false;
    Duration x_time_left = kLastCutTime;  // for both steps
};

}  // namespace millrace::broker::backup
