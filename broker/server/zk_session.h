// A broker's session with the coordinators. It connects, creates the chroot, registers the broker,
// and starts a new session when one has ended.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/cluster/coordinator_reads.h"
#include "broker/metadata/registration.h"
#include "broker/settings/broker_config.h"
#include "lib/metrics/recent_latency.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/zk/client.h"
#include "lib/zk/rollback_probe.h"
#include "lib/zk/security.h"

namespace millrace::broker::server {

// Counts all sessions since the process started.
struct SessionStatistics {
    std::uint64_t connects = 0;
    std::uint64_t disconnects = 0;
    std::uint64_t expirations = 0;
    runtime::RecentLatency latency;
};

class ZkSession {
 public:
    struct Hooks {
        // Returns what the broker's znode should hold now.
        std::function<controller::BrokerRegistration()> record;
        // Runs on each connection until the owner has called register_broker() in this session.
        std::function<void()> on_connected;
        std::function<void()> on_registered;
        // Runs on each further connection of a session.
        std::function<void()> on_reconnected;
        // The session has ended, and client() must not be used until the next one is connected.
        std::function<void()> on_ended;
        // The broker cannot continue. The reason has been logged.
        std::function<void(int exit_code)> on_fatal;
    };

    // `config` outlives this object.
    ZkSession(runtime::Runtime runtime, const settings::BrokerConfig& config, Hooks hooks)
        : x_runtime(runtime), x_config(config), x_hooks(std::move(hooks)) {}
    ~ZkSession() { x_runtime.loop.cancel(x_connect_timer); }
    ZkSession(const ZkSession&) = delete;
    ZkSession& operator=(const ZkSession&) = delete;

    // Checks the address and loads the TLS stores and the login. Errors: invalid_argument.
    Status prepare();
    void start();
    // The arguments are the ids in meta.properties.
    void register_broker(std::optional<std::int32_t> stored_broker_id,
                         std::optional<std::string> stored_cluster_id);
    // Rewrites the broker's znode, which keeps the broker epoch.
    void update_registration();
    // Tells the controller that a log directory has failed, and retries until that succeeds.
    void notify_directory_failure();
    // Ends the session in a later turn and begins another. Every controller takes that for a restart.
    void renew();
    // Keeps the current session, but starts no new one.
    void stop();
    // Like stop(), and directory failures are no longer reported.
    void abandon();
    // Ends the session, so that the controller sees at once that the broker is gone. `then` runs
    // in a later turn.
    void close(std::function<void()> then);

    // Valid after start().
    zk::Client& client() { return *x_client; }
    // Null unless the broker is registered in the current session.
    CoordinatorReads* reads() { return x_reads.get(); }
    // The latest registration. The broker id is -1 before the first one.
    const controller::Registered& identity() const { return x_identity; }
    const SessionStatistics& statistics() const { return x_statistics; }
    // Valid after prepare().
    const zk::ClientSecurity& security() const { return *x_security; }

 private:
    const Config& config() const { return x_config.in_force(); }
    const settings::BrokerSettings& settings() const { return x_config.values(); }
    void limit_connecting();
    void connect();
    void connect_again();
    void login_refused();
    void rolled_back(const zk::Answer<zk::NodeData>& cluster_id);
    void report_missing_cluster() const;
    void replace_session();
    void forget_session();
    void make_chroot(std::size_t length);
    void chroot_answered(std::size_t length, zk::ErrorCode error);
    void on_session(zk::SessionEvent event);
    void take_step(const controller::RegistrationStep& step);
    void take_reply(const controller::ZkReply& reply);

    runtime::Runtime x_runtime;
    const settings::BrokerConfig& x_config;
    Hooks x_hooks;
    SessionStatistics x_statistics;
    controller::Registered x_identity;
    std::int64_t x_session_id = 0;
    bool x_stopping = false;
    bool x_abandoned = false;
    bool x_is_renewing = false;
    std::unique_ptr<zk::ClientSecurity> x_security;
    std::unique_ptr<zk::Client> x_client;
    std::unique_ptr<zk::Client> x_chroot_client;
    std::optional<zk::RollbackProbe> x_probe;
    std::unique_ptr<CoordinatorReads> x_reads;
    runtime::TimerId x_connect_timer = runtime::TimerId::none;
    std::shared_ptr<controller::Registration> x_registration;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
