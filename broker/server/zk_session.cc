#include "broker/server/zk_session.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/cluster/coordinator_security.h"
#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"
#include "broker/server/exit_code.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

namespace {

constexpr Duration kLoginRetry = 1s;
constexpr Duration kRequestRetry = 500ms;

}  // namespace

Status ZkSession::prepare() {
    TRY(zk::ConnectString::parse(settings().coordinators));
    x_security = TRY(load_coordinator_security(x_runtime, config()));
    x_security->watch_stores(x_runtime);
    return {};
}

void ZkSession::start() {
    // Posted, because the loop's clock has stood still during the recovery of the logs.
    x_runtime.loop.post(x_life.guard([this] {
        if (!x_stopping) {
            limit_connecting();
        }
    }));
    connect();
}

// Only the first connection has a time limit.
void ZkSession::limit_connecting() {
    const Duration connect_max = settings().connection_timeout.value_or(settings().session_timeout);
    x_connect_timer = x_runtime.loop.run_after(connect_max, [this, connect_max] {
        log_error("broker",
                  "no session with the coordinators at {} after {} ms; start them before the "
                  "broker, correct zookeeper.connect, or raise zookeeper.connection.timeout.ms",
                  settings().coordinators, to_millis(connect_max));
        x_hooks.on_fatal(kExitCoordinators);
    });
}

void ZkSession::connect() {
    log_info("session", "connecting to the coordinators at {}", settings().coordinators);
    zk::ClientOptions options;
    options.servers = *zk::ConnectString::parse(settings().coordinators);
    options.session_timeout = settings().session_timeout;
    options.on_latency = [this](Duration took) {
        x_statistics.latency.add(took, x_runtime.loop.now());
    };
    secure_client(options, *x_security, config());
    runtime::Network& network = x_security->network();
    if (!options.servers.chroot.empty() && x_identity.broker_id < 0) {
        // The chroot may not exist yet: it is made over a session of its own.
        zk::ClientOptions plain = options;
        plain.servers.chroot.clear();
        x_chroot_client = std::make_unique<zk::Client>(
            x_runtime.loop, network, plain, [this](zk::SessionEvent event) {
                if (event == zk::SessionEvent::connected) {
                    x_runtime.loop.cancel(x_connect_timer);
                } else if (event == zk::SessionEvent::auth_failed) {
                    login_refused();
                } else if (event == zk::SessionEvent::expired) {
                    connect_again();
                }
            });
        x_chroot_client->start();
        make_chroot(0);
    }
    x_probe.emplace(x_runtime.loop, network, options, std::string(controller::paths::kClusterId),
                    [this](const zk::Answer<zk::NodeData>& answer) { rolled_back(answer); });
    x_client = std::make_unique<zk::Client>(x_runtime.loop, network, std::move(options),
                                            [this](zk::SessionEvent event) { on_session(event); });
    if (x_chroot_client == nullptr) {
        x_client->start();
    }
}

// Creates the chroot component by component, each ending at the next slash behind `length`.
void ZkSession::make_chroot(std::size_t length) {
    const std::string chroot = zk::ConnectString::parse(settings().coordinators)->chroot;
    if (length >= chroot.size()) {
        x_chroot_client->close(
            [this] { x_runtime.loop.post(x_life.guard([this] { x_chroot_client.reset(); })); });
        x_client->start();
        return;
    }
    const std::size_t end = std::min(chroot.find('/', length + 1), chroot.size());
    x_chroot_client->create(
        chroot.substr(0, end), {}, zk::open_acl(), zk::CreateMode::persistent,
        [this, end, path = chroot.substr(0, end)](const zk::Answer<zk::Created>& answer) {
            if (answer.error != zk::ErrorCode::no_auth) {
                chroot_answered(end, answer.error);
                return;
            }
            // The parent is protected; its owner may have made the chroot.
            x_chroot_client->get_children(
                path, {}, [this, end](const zk::Answer<zk::NodeChildren>& found) {
                    chroot_answered(end, found.error == zk::ErrorCode::no_node
                                             ? zk::ErrorCode::no_auth
                                             : found.error);
                });
        });
}

void ZkSession::chroot_answered(std::size_t length, zk::ErrorCode error) {
    if (error == zk::ErrorCode::ok || error == zk::ErrorCode::node_exists) {
        make_chroot(length);
        return;
    }
    if (error == zk::ErrorCode::session_expired || error == zk::ErrorCode::auth_failed) {
        return;  // the session's event says what follows
    }
    log_warning("broker", "creating the chroot of zookeeper.connect failed with {}; trying again",
                zk::name_of(error));
    x_runtime.loop.run_after(kRequestRetry, x_life.guard([this, client = x_chroot_client.get()] {
        if (x_chroot_client.get() == client) {
            make_chroot(0);
        }
    }));
}

// Posted, because connect() destroys the client whose callback is running.
void ZkSession::connect_again() {
    x_runtime.loop.post(x_life.guard([this] {
        if (!x_stopping) {
            connect();
        }
    }));
}

// A running broker retries, because the coordinators may be in the middle of a password change.
void ZkSession::login_refused() {
    if (x_identity.broker_id < 0) {
        log_error(
            "broker",
            "the coordinators refuse the login; correct the section Client of the JAAS file, or set -Dzookeeper.sasl.client=false in KAFKA_OPTS");
        x_hooks.on_fatal(kExitCoordinators);
        return;
    }
    x_runtime.loop.run_after(kLoginRetry, x_life.guard([this] { connect_again(); }));
}

void ZkSession::on_session(zk::SessionEvent event) {
    x_probe->cancel();
    switch (event) {
        case zk::SessionEvent::connected:
            ++x_statistics.connects;
            log_info("session", "connected to the coordinators, session {:#x}",
                     x_client->session_id());
            x_runtime.loop.cancel(x_connect_timer);
            if (x_registration == nullptr) {
                x_hooks.on_connected();
            } else {
                x_hooks.on_reconnected();
            }
            break;
        case zk::SessionEvent::disconnected:
            ++x_statistics.disconnects;
            log_warning("session", "lost the connection to the coordinators; reconnecting");
            x_probe->start(*x_client);
            break;
        case zk::SessionEvent::expired:
        case zk::SessionEvent::auth_failed:
            ++x_statistics.expirations;
            log_warning("session",
                        "the session with the coordinators has ended; starting a new one");
            forget_session();
            if (event == zk::SessionEvent::expired) {
                connect_again();
            } else {
                login_refused();
            }
            break;
    }
}

void ZkSession::forget_session() {
    x_registration.reset();
    x_reads.reset();
    x_hooks.on_ended();
}

void ZkSession::renew() {
    if (x_reads == nullptr || std::exchange(x_is_renewing, true)) {
        return;
    }
    x_runtime.loop.post(x_life.guard([this] {
        if (x_reads == nullptr || x_stopping) {
            x_is_renewing = false;
            return;
        }
        replace_session();
    }));
}

void ZkSession::rolled_back(const zk::Answer<zk::NodeData>& cluster_id) {
    if (x_stopping || x_is_renewing) {
        return;
    }
    // The old session is kept, because it may still be valid once the data is restored.
    if (!x_identity.cluster_id.empty() &&
        controller::decode_cluster_id(cluster_id.value.data).value_or("") !=
            x_identity.cluster_id) {
        report_missing_cluster();
        return;
    }
    log_warning(
        "session",
        "the coordinators have gone back from zxid {:#x} to {:#x}, as after a restore; starting a new session",
        x_client->last_zxid_seen(), cluster_id.zxid);
    x_is_renewing = true;
    replace_session();
}

void ZkSession::report_missing_cluster() const {
    log_error("session",
              "the coordinators at {} do not have the data of cluster {}; restore it. Until then "
              "this broker serves with the metadata that it has",
              settings().coordinators, x_identity.cluster_id);
}

// Requests that are under way are still answered, so their owners keep the client so long.
void ZkSession::replace_session() {
    x_probe->cancel();
    x_client->close([this] {
        x_is_renewing = false;
        forget_session();
        connect_again();
    });
}

void ZkSession::register_broker(std::optional<std::int32_t> stored_broker_id,
                                std::optional<std::string> stored_cluster_id) {
    controller::RegistrationOptions options;
    options.broker_id = x_identity.broker_id >= 0 ? x_identity.broker_id : settings().broker_id;
    options.generate_broker_id = settings().generate_broker_id;
    options.reserved_broker_id_max = settings().reserved_broker_id_max;
    options.raises_new_cluster = settings().new_cluster_features;
    options.record = x_hooks.record();
    options.stored_broker_id = stored_broker_id;
    options.stored_cluster_id = std::move(stored_cluster_id);
    options.joined_cluster_id = x_identity.cluster_id;
    // A stale session with this id expires within its timeout. After twice that, its owner is alive.
    options.conflict_wait_max = 2 * settings().session_timeout;
    options.session_id = x_client->session_id();
    options.previous_session_id = x_session_id;
    x_session_id = x_client->session_id();
    x_registration =
        std::make_shared<controller::Registration>(std::move(options), x_runtime.loop.random());
    take_step(x_registration->start());
}

void ZkSession::take_step(const controller::RegistrationStep& step) {
    if (const auto* get = std::get_if<controller::ZkGet>(&step)) {
        x_client->get_data(get->path, {}, [this](zk::Answer<zk::NodeData> answer) {
            take_reply({.error = answer.error,
                        .data = std::move(answer.value.data),
                        .stat = answer.value.stat,
                        .results = {}});
        });
    } else if (const auto* parent = std::get_if<controller::ZkChildren>(&step)) {
        x_client->get_children(parent->path, {}, [this](zk::Answer<zk::NodeChildren> answer) {
            take_reply({.error = answer.error,
                        .stat = answer.value.stat,
                        .names = std::move(answer.value.names),
                        .results = {}});
        });
    } else if (const auto* multi = std::get_if<controller::ZkMulti>(&step)) {
        x_client->multi(multi->ops, [this](zk::Answer<zk::MultiResults> answer) {
            take_reply({.error = answer.error, .stat = {}, .results = std::move(answer.value)});
        });
    } else if (const auto* wait = std::get_if<controller::ZkWait>(&step)) {
        if (wait->is_first) {
            log_info(
                "session",
                "{}; as after a crash, waiting for the end of that session, which may take {} ms",
                wait->why, to_millis(settings().session_timeout));
        }
        x_runtime.loop.run_at(wait->until, [this, weak = std::weak_ptr(x_registration)] {
            if (const auto registration = weak.lock()) {
                take_step(registration->resume());
            }
        });
    } else {
        x_identity = std::get<controller::Registered>(step);
        x_reads = std::make_unique<CoordinatorReads>(x_runtime.loop, *x_client);
        x_hooks.on_registered();
    }
}

void ZkSession::take_reply(const controller::ZkReply& reply) {
    if (x_registration == nullptr || reply.error == zk::ErrorCode::session_expired) {
        return;  // the next session registers anew
    }
    // After a restore the next broker epoch may be lower, and the controller may use it before this
    // broker knows it.
    if (const std::int64_t zxid = x_client->last_zxid_seen();
        zxid > 0 && zxid < x_identity.broker_epoch) {
        x_identity.broker_epoch = 0;
    }
    auto next = x_registration->answered(reply, x_runtime.loop.now());
    if (next) {
        take_step(*next);
        return;
    }
    const Errc code = next.error().code;
    if (code == Errc::not_found) {
        report_missing_cluster();
    }
    if (code == Errc::not_found || code == Errc::connection_lost || code == Errc::timed_out) {
        const Duration pause = code == Errc::not_found ? settings().session_timeout : kRequestRetry;
        x_runtime.loop.run_after(pause, [this, weak = std::weak_ptr(x_registration)] {
            if (const auto registration = weak.lock()) {
                take_step(registration->start());
            }
        });
        return;
    }
    log_error("broker", "cannot register: {}", next.error().message);
    x_hooks.on_fatal(kExitStart);
}

void ZkSession::update_registration() {
    if (x_reads == nullptr || x_stopping) {
        return;  // the next session registers the present listeners
    }
    const std::string path = controller::paths::broker(x_identity.broker_id);
    const auto written = [this, path](const zk::Answer<zk::Stat>& answer) {
        if (answer.error == zk::ErrorCode::connection_loss ||
            answer.error == zk::ErrorCode::throttled_op) {
            x_runtime.loop.run_after(kRequestRetry,
                                     x_life.guard([this] { update_registration(); }));
        } else if (!answer.ok() && answer.error != zk::ErrorCode::session_expired) {
            log_error("listener",
                      "writing {} failed with {}; clients learn the listeners after a restart",
                      path, zk::name_of(answer.error));
        }
    };
    x_client->set_data(path, controller::encode(x_hooks.record()), zk::kAnyVersion, written);
}

void ZkSession::notify_directory_failure() {
    // An unregistered broker need not report: it gets all its partitions again when it registers.
    if (x_registration == nullptr || x_registration->doubts_cluster() || x_abandoned) {
        return;
    }
    x_client->create(
        fmt::format("{}/log_dir_event_", controller::paths::kLogDirEvents),
        controller::encode_log_dir_event(x_identity.broker_id), zk::open_acl(),
        zk::CreateMode::persistent_sequential, [this](const zk::Answer<zk::Created>& answer) {
            if (answer.ok()) {
                return;
            }
            log_warning("log", "cannot report the failed log directory: {}; trying again",
                        zk::name_of(answer.error));
            x_runtime.loop.run_after(kRequestRetry,
                                     x_life.guard([this] { notify_directory_failure(); }));
        });
}

void ZkSession::stop() {
    x_stopping = true;
    x_runtime.loop.cancel(x_connect_timer);
}

void ZkSession::abandon() {
    stop();
    x_abandoned = true;
}

void ZkSession::close(std::function<void()> then) {
    auto finish = x_life.guard([this, then = std::move(then)] { x_runtime.loop.post(then); });
    if (x_client != nullptr && x_client->connected()) {
        x_client->close(finish);
    } else {
        finish();
    }
}

}  // namespace millrace::broker::server
