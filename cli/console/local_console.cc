#include "cli/console/local_console.h"

#include <fmt/format.h>

#include "cli/frame/port_user.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "console/audit.h"
#include "console/console.h"
#include "lib/base/log_levels.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/sasl/crypto.h"

namespace millrace::cli {

std::string make_console_token() {
    return to_hex(as_bytes(sasl::random_bytes(16)));
}

void enable_console_log() {
    set_log_thresholds({.by_component = {{std::string(console::kAuditComponent), LogLevel::info}},
                        .others = LogLevel::error});
}

Result<runtime::Endpoint> listen_for_browsers(console::Console& server, const runtime::Endpoint& at,
                                              std::string_view port_option) {
    auto local = server.listen(at);
    return local || local.error().code != Errc::address_in_use
               ? local
               : fail(port_in_use(at.port, port_option));
}

Error port_in_use(std::uint16_t port, std::string_view option) {
    const std::string user = port_user(port);
    return {Errc::address_in_use,
            fmt::format("port {} is in use by {}; stop it, or choose another port with {}", port,
                        user.empty() ? "another program" : user, option)};
}

Result<LocalConsole::Plan> LocalConsole::Plan::of(const Options& options) {
    const auto port = TRY(options.number(kConsolePortOption.name, 0, UINT16_MAX));
    return Plan{static_cast<std::uint16_t>(port.value_or(0)),
                options.has(kAllowChangesOption.name)};
}

LocalConsole::LocalConsole() = default;
LocalConsole::~LocalConsole() = default;

std::string LocalConsole::start(EventRunner& runner, const Plan& plan, const Cluster& cluster) {
    const Result<std::string> address = listen(runner, plan, cluster);
    return address ? *address : "not started: " + address.error().message;
}

Result<std::string> LocalConsole::listen(EventRunner& runner, const Plan& plan,
                                         const Cluster& cluster) {
    const std::string token = make_console_token();
    console::Options options{.name = cluster.name,
                             .bootstrap = TRY(parse_bootstrap(cluster.bootstrap)),
                             .access = {.token = token, .allows_changes = plan.allows_changes}};
    options.kafka.connection.client_id = "millrace-console";
    if (!cluster.zookeeper.empty()) {
        options.zookeeper = {.servers = TRY(zk::ConnectString::parse(cluster.zookeeper))};
    }
    if (!cluster.kubernetes_api.empty()) {
        options.kubernetes = {
            {.base_url = cluster.kubernetes_api}, cluster.namespace_name, cluster.name};
    }
    if (cluster.registry.starts_with("http://")) {
        const auto find = [&cluster](std::string_view key) {
            return key == "schema.registry.url" ? std::optional(cluster.registry) : std::nullopt;
        };
        options.registry =
            TRY(registry::read_client_settings(find, *runtime::make_posix_file_system()));
    }
    enable_console_log();
    runtime::Network& network = runner.network();
    x_server = console::make_console(runner.loop(), {network, network, network, network},
                                     std::move(options));
    const auto local = TRY(
        listen_for_browsers(*x_server, {std::string(kConsoleHost), plan.port}, "--console-port"));
    return fmt::format("http://{}/#token={}", local.to_string(), token);
}

}  // namespace millrace::cli
