#include "tests/sim/link/site.h"

#include <fmt/format.h>

#include "tests/sim/link/site_clients.h"
#include "tests/sim/servers.h"

namespace millrace::sim::link {

namespace {

ConfigSource draw_site_settings(Random& random, const std::string& coordinator, int replicas) {
    ConfigSource settings =
        draw_broker_settings(random, fmt::format("{}:{}", coordinator, kZkPort), replicas);
    settings.entries.push_back({"auto.create.topics.enable", "false", 0});
    // A power failure takes the log start offset back until it is in a checkpoint.
    for (Property& entry : settings.entries) {
        entry.value = entry.key == "log.flush.offset.checkpoint.interval.ms" ? "1000" : entry.value;
    }
    return settings;
}

}  // namespace

Site::Site(World& world, JournalChecks& journals, std::string name, std::int16_t broker_count,
           const std::map<std::string, std::string>& own_settings)
    : x_world(world),
      x_journals(journals),
      x_name(std::move(name)),
      x_broker_count(broker_count),
      x_servers{x_name + "-zk"},
      x_unwatched([&world](std::string what) { world.violation(std::move(what)); }),
      x_removals(world, x_unwatched),
      x_replica_checks(world, x_unwatched, x_removals) {
    x_replica_checks.expect_compaction(kTable);
    // A slow start outlasts a broker's session.
    MachineOptions options{.restart_after = 1s, .start_max = 8s};
    // Each new transaction log is padded with megabytes, which would take most of a run's time.
    coordinator::server::ServerOptions coordinator = draw_coordinator_options(world.random());
    coordinator.snap_count = 100'000;
    coordinator.log_file_bytes_max = 0;
    world.add_machine(x_servers[0], options, coordinator_program(coordinator));
    options.may_end = broker_may_end;
    options.tears_sectors = true;
    x_settings = draw_site_settings(world.random(), x_servers[0], broker_count);
    replace_settings(x_settings, own_settings);
    for (std::int32_t id = 1; id <= broker_count; ++id) {
        x_servers.push_back(broker(id));
        world.add_machine(broker(id), options, nullptr);
        configure(id, {});
        journals.watch(broker(id));
    }
    for (const std::string& server : x_servers) {
        world.start(server);
    }
}

void Site::configure(std::int32_t id, const std::map<std::string, std::string>& changes) {
    ConfigSource settings = x_settings;
    replace_settings(settings, changes);
    x_world.install(broker(id), broker_program(settings, id, broker(id), x_replica_checks,
                                               x_journals, x_world.situations(), 0));
}

void Site::start_clients() {
    const auto add = [this](const std::string& role, auto program) {
        const std::string client = x_name + '-' + role;
        start_client(client, program(x_world, *this, client));
    };
    add("heir", idempotent_writer);
    add("writer", idempotent_writer);
    add("txn", transactional_writer);
    add("group", offset_committer);
}

void Site::start_client(const std::string& client, MakeProgram program) {
    x_world.add_machine(client, {}, std::move(program));
    x_world.start(client);
    x_clients.push_back(client);
}

void Site::restart_clients() {
    for (const std::string& client : x_clients) {
        x_world.crash(client, CrashKind::process);
        x_world.start(client);
    }
}

std::vector<runtime::Endpoint> Site::bootstrap() const {
    std::vector<runtime::Endpoint> endpoints;
    for (std::int32_t id = 1; id <= x_broker_count; ++id) {
        endpoints.push_back({broker(id), kKafkaPort});
    }
    return endpoints;
}

std::string Site::address() const {
    std::string text;
    for (const runtime::Endpoint& endpoint : bootstrap()) {
        text += (text.empty() ? "" : ",") + endpoint.to_string();
    }
    return text;
}

}  // namespace millrace::sim::link
