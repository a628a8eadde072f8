#include "tests/sim/registry/registry_scenario.h"

#include <fmt/format.h>

#include "registry/avro/avro.h"
#include "registry/server/server.h"
#include "tests/sim/link/linked_sites.h"
#include "tests/sim/registry/callers.h"
#include "tests/sim/registry/rival_writers.h"

namespace millrace::sim::schemas {
namespace {

class ReplicaProgram final : public Program {
 public:
    ReplicaProgram(const runtime::Runtime& runtime, registry::Options options,
                   std::function<void(std::string)> ended)
        : x_network(runtime.network),
          x_ended(std::move(ended)),
          x_server(registry::make_server(
              runtime.loop, runtime.network, runtime.network, std::move(options),
              {.avro = registry::parse_avro, .stored_avro = registry::parse_stored_avro})) {}

    Status start() override {
        TRY(x_server->listen(x_network, {"", kRegistryPort}));
        return {};
    }
    bool stop() override {
        if (x_ended) {
            x_server->stop([ended = std::exchange(x_ended, nullptr)] { ended("stopped"); });
        }
        return true;
    }

 private:
    runtime::Network& x_network;
    std::function<void(std::string)> x_ended;
    std::unique_ptr<registry::Server> x_server;
};

// The replicas and the callers of one site.
class Registry {
 public:
    Registry(link::LinkedSites& sites, link::Site& site)
        : x_sites(sites), x_world(sites.world()), x_site(site) {}

    void start(IdHistory& ids) {
        for (int number = 1; number <= 3; ++number) {
            const std::string name = fmt::format("{}-registry-{}", x_site.name(), number);
            // The topic is compacted eagerly, and the link copies it.
            const registry::Options options{.bootstrap = x_site.bootstrap(),
                                            .topic = link::kTable,
                                            .advertised = {name, kRegistryPort},
                                            .parses_on_threads = false};
            x_site.replica_checks().expect_compaction("__" + options.writer_name());
            workload.replicas.push_back(name);
            x_site.start_client(name, [options](const runtime::Runtime& runtime, auto ended) {
                return std::make_unique<ReplicaProgram>(runtime, options, std::move(ended));
            });
            x_world.options_of(name).restart_after = 2s;
            x_site.start_client(name + "-caller", registry_caller(x_world, ids, workload, name));
        }
    }

    Status fail_over(int times) {
        for (int tries = 0; failovers < times; ++tries) {
            if (tries > 10 + (3 * times)) {
                return fail(Errc::timed_out, "the writer stays the same although it is hit");
            }
            const std::string old = TRY(await_writer());
            if (x_world.random().chance(0.25)) {
                plan_faults();
            }
            x_sites.run_between(0, 1'500);
            hit(old);
            const std::string next = TRY(await_writer());
            failovers += next != old ? 1 : 0;
        }
        return {};
    }

    // One replica reads the compacted log anew, and the others keep what they have.
    Status audit() {
        for (Faults& schedule : x_schedules) {
            schedule.heal();
        }
        TRY(await_writer());
        x_world.crash(workload.replicas[0], CrashKind::process);
        x_world.start(workload.replicas[0]);
        workload.is_auditing = true;
        return x_sites.eventually("every replica has served every version", [&]() -> Status {
            return workload.audited.size() == workload.replicas.size()
                       ? Status()
                       : fail(Errc::busy, "a replica does not answer");
        });
    }

    // The topic is created here, because the brokers of some seeds refuse the usual timestamps.
    Status check_fence(link::SiteAdmin& admin) {
        const registry::Options options{.bootstrap = x_site.bootstrap()};
        TRY(x_sites.eventually("the rivals have a topic", [&]() -> Status {
            TRY(admin.create_topic(options.topic, 1));
            return admin.set_topic_setting(options.topic, "cleanup.policy", "compact");
        }));
        x_site.start_client(x_site.name() + "-rivals",
                            rival_writers(x_world, options, x_fence_check));
        return x_sites.eventually("a deposed writer is refused", [&] { return x_fence_check; });
    }

    RegistryWorkload workload;
    int failovers = 0;
    std::size_t faults = 0;

 private:
    Result<std::string> await_writer() {
        workload.writer.clear();
        TRY(x_sites.eventually("a replica of " + x_site.name() + " writes", [&]() -> Status {
            return workload.writer.empty() ? fail(Errc::busy, "none does") : Status();
        }));
        return workload.writer;
    }

    void plan_faults() {
        Faults& schedule =
            x_schedules.emplace_back(x_world, Faults::Machines{x_site.servers(), x_site.clients()});
        schedule.plan(0s, 8s, false);
        faults += schedule.planned();
    }

    // A paused or cut writer comes back with its old beliefs, and its requests then arrive late.
    void hit(const std::string& writer) {
        ++faults;
        Random& random = x_world.random();
        const Duration length = std::chrono::milliseconds(random.between(6'500, 12'000));
        // Half of the faults hit while requests are under way, because these take longer then.
        if (random.chance(0.5)) {
            x_world.slow_network(writer, 100ms);
            x_sites.run_between(300, 1'000);
            x_world.slow_network(writer, 0s);
        }
        switch (random.below(6)) {
            case 0:
                x_world.stop(writer);
                break;
            case 1:
            case 2:
                x_world.pause(writer, length);
                break;
            case 3:
                for (const std::string& server : x_site.servers()) {
                    x_world.cut(writer, server);
                    x_world.events().after(
                        length, [this, writer, server] { x_world.heal(writer, server); });
                }
                break;
            default:
                x_world.crash(writer, random.chance(0.5) ? CrashKind::power : CrashKind::process);
                x_world.events().after(length - 6s, [this, writer] { x_world.start(writer); });
        }
        x_world.run_for(500ms);
    }

    link::LinkedSites& x_sites;
    World& x_world;
    link::Site& x_site;
    std::deque<Faults> x_schedules;  // events of the world refer to them
    Status x_fence_check = fail(Errc::busy, "it has got no answer");
};

// The source goes on giving out ids that the copy never sees.
Status run_stages(link::LinkedSites& sites, IdHistory& ids, Registry& source, Registry& copy,
                  int failovers) {
    // Otherwise the cleaner would rewrite hundreds of segments after each roll of a long run.
    TRY(sites.eventually("the source has the topic", [&]() -> Status {
        link::SiteAdmin& admin = sites.source().admin;
        TRY(admin.create_topic(link::kTable, 1));
        TRY(admin.set_topic_setting(link::kTable, "segment.bytes",
                                    std::to_string(200 * std::max(failovers, 5))));
        return admin.set_topic_setting(link::kTable, "min.cleanable.dirty.ratio", "0.1");
    }));
    source.start(ids);
    TRY(source.fail_over(failovers - (failovers / 5)));
    TRY(sites.create_link(false));
    copy.workload.kept = source.workload.kept;
    std::optional<std::int64_t> end;
    TRY(sites.eventually("the copy has the versions from before the link", [&]() -> Status {
        end = end ? *end : TRY(sites.source().admin.read({link::kTable, 0})).end;
        const std::int64_t copied = TRY(sites.copy().admin.read({link::kTable, 0})).end;
        return copied >= *end ? Status() : fail(Errc::busy, "it is behind");
    }));
    copy.workload.is_mirror = true;
    copy.start(ids);
    sites.run_between(0, 5'000);
    sites.separate();
    sites.run_between(0, 3'000);
    copy.workload.is_mirror = false;
    TRY(sites.order(sites.order_of(kafka::LinkAction::failover)));
    TRY(source.audit());
    TRY(copy.fail_over(failovers / 5));
    TRY(copy.audit());
    return source.check_fence(sites.source().admin);
}

}  // namespace

Outcome run_registries(const ScenarioOptions& options) {
    World world(options.seed, options.accidents);
    world.trace().set_verbose(options.verbose);
    link::LinkedSites sites(world, 1);
    IdHistory ids;
    Registry source(sites, sites.source().site);
    Registry copy(sites, sites.copy().site);
    if (const Status ended = run_stages(sites, ids, source, copy, options.registry_failovers);
        !ended) {
        world.violation(ended.error().message);
    }
    Outcome outcome = sites.outcome();
    outcome.faults += source.faults + copy.faults;
    outcome.details = fmt::format(", {} failovers of the writer, {} ids",
                                  source.failovers + copy.failovers, ids.schemas.size());
    return outcome;
}

}  // namespace millrace::sim::schemas
