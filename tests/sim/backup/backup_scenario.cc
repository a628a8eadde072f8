#include "tests/sim/backup/backup_scenario.h"

#include <algorithm>

#include "tests/sim/backup/stages.h"
#include "tests/sim/scenarios/variants.h"

namespace millrace::sim::backup {

namespace {

struct Variant {
    std::string_view name;
    Status (*run)(Restores&, Cluster&) = nullptr;
    Duration retention = kLongWindow;
    std::int16_t brokers = 0;  // 0: drawn
};

constexpr std::array<Variant, 10> kVariants{{
    {"cuts", lose_cluster},
    {"compaction", overtake_uploads},
    {"window", collect_old_cuts, 6s},
    {"one-topic", restore_topics},
    {"repeated-order", restore_despite_failures},
    {"purge", purge_topic},
    {"generations", restore_twice},
    {"unclean-election", elect_uncleanly, kLongWindow, 3},
    {"clone", clone_disks},
    {kAccidentScenario, suffer_accidents},
}};

}  // namespace

std::vector<std::string> scenario_names() {
    return names_of(kVariants);
}

Outcome run_backups(const ScenarioOptions& options) {
    const Variant& variant = *std::ranges::find(kVariants, options.backup, &Variant::name);
    BucketWorld shared(options);
    World& world = shared.world;
    shared.start_store(tier::draw_from(world.random(), {7UL, 1'000UL}));
    Restores restores(shared);
    const auto brokers = tier::draw_from<std::int16_t>(world.random(), {1, 2, 3, 3, 3});
    Role role{.brokers = variant.brokers > 0 ? variant.brokers : brokers,
              .interval = draw_interval(world.random()),
              .retention = variant.retention};
    // That scenario waits for several checks of the backup, so it has a smaller cluster and shorter times.
    const bool has_accidents = variant.name == kAccidentScenario;
    if (has_accidents) {
        shared.store_faults.delay /= 10;
        role = {.brokers = tier::draw_from<std::int16_t>(world.random(), {1, 1, 2, 2, 3}),
                .interval = 500ms,
                .retention = tier::draw_from<Duration>(world.random(), {6s, role.retention})};
    }
    Cluster& origin = restores.add_cluster("origin", role);
    const Status prepared = has_accidents ? Status{} : prepare(origin);
    const Status ended = prepared ? variant.run(restores, origin) : prepared;
    if (!ended) {
        world.violation(ended.error().message);
    }
    return outcome_of(shared, restores);
}

}  // namespace millrace::sim::backup
