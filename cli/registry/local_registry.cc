#include "cli/registry/local_registry.h"

#include <fmt/format.h>

#include "cli/frame/port_user.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "registry/avro/avro.h"
#include "registry/json_schema/json_schema.h"
#include "registry/protobuf/protobuf.h"
#include "registry/server/server.h"

namespace millrace::cli {

std::unique_ptr<registry::Server> make_registry(EventRunner& runner, runtime::Network& peers,
                                                registry::Options options) {
    if (options.kafka.connection.client_id == kafka::ClientOptions().client_id) {
        options.kafka.connection.client_id = "millrace-registry";
    }
    return registry::make_server(runner.loop(), peers, runner.network(), std::move(options),
                                 {.avro = registry::parse_avro,
                                  .stored_avro = registry::parse_stored_avro,
                                  .json = registry::parse_json_schema,
                                  .stored_json = registry::parse_stored_json,
                                  .protobuf = registry::parse_protobuf,
                                  .stored_protobuf = registry::parse_stored_protobuf});
}

Result<runtime::Endpoint> listen_for_callers(registry::Server& server, runtime::Network& callers,
                                             const runtime::Endpoint& at,
                                             std::string_view port_option) {
    auto local = server.listen(callers, at);
    if (!local && local.error().code == Errc::address_in_use) {
        const std::string user = port_user(at.port);
        local.error().message =
            fmt::format("port {} is in use by {}; choose another port with {}", at.port,
                        user.empty() ? "another program" : user, port_option);
    }
    return local;
}

void stop_registry(EventRunner& runner, registry::Server& server) {
    constexpr Duration kLeavingTime = 5s;
    const auto has_stopped = std::make_shared<bool>(false);
    server.stop([has_stopped] { *has_stopped = true; });
    runner.run_until([&has_stopped] { return *has_stopped; }, kLeavingTime);
}

Result<std::uint16_t> LocalRegistry::port_of(const Options& options) {
    return static_cast<std::uint16_t>(
        TRY(options.number(kRegistryPortOption.name, 0, UINT16_MAX)).value_or(kRegistryPort));
}

LocalRegistry::LocalRegistry() = default;
LocalRegistry::~LocalRegistry() = default;

std::string LocalRegistry::start(EventRunner& runner, std::uint16_t port,
                                 const std::string& bootstrap) {
    const auto local = listen(runner, port, bootstrap);
    return local ? "http://" + local->to_string() : "not started: " + local.error().message;
}

void LocalRegistry::stop(EventRunner& runner) {
    if (x_server) {
        stop_registry(runner, *x_server);
    }
}

Result<runtime::Endpoint> LocalRegistry::listen(EventRunner& runner, std::uint16_t port,
                                                const std::string& bootstrap) {
    const runtime::Endpoint at{std::string(kRegistryHost), port};
    x_server = make_registry(
        runner, runner.network(),
        {.bootstrap = TRY(parse_bootstrap(bootstrap)), .advertised = at, .starts_on_demand = true});
    return listen_for_callers(*x_server, runner.network(), at, "--registry-port");
}

}  // namespace millrace::cli
