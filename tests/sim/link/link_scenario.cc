#include "tests/sim/link/link_scenario.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/link/accidents.h"
#include "tests/sim/link/cut_over.h"
#include "tests/sim/scenarios/variants.h"

namespace millrace::sim::link {

namespace {

struct Variant {
    std::string_view name;
    double failover_share = 0;
    Status (*accident)(LinkedSites&) = nullptr;
    std::int16_t source_brokers_least = 1;
};

constexpr std::array<Variant, 6> kVariants{{
    {"promotion", 0},
    {"failover", 1},
    {"unclean-election", 0.5, elect_unclean_leader, 2},
    {"recreated-topic", 0.5, create_topic_again},
    {"lost-records", 0.5, delete_beyond_copy},
    {"lost-tombstone", 0.5, remove_unseen_tombstone},
}};

class LinkScenario {
 public:
    explicit LinkScenario(const ScenarioOptions& options)
        : x_variant(*std::ranges::find(kVariants, options.link, &Variant::name)),
          x_world(options.seed, options.accidents),
          x_sites(x_world, x_variant.source_brokers_least) {
        x_world.trace().set_verbose(options.verbose);
    }

    Outcome run() {
        if (const Status ended = run_stages(); !ended) {
            x_world.violation(ended.error().message);
        }
        Outcome outcome = x_sites.outcome();
        outcome.details = fmt::format(
            ", {} writes refused by mirrors, {} cut-overs, {} transactions aborted by them, {} "
            "batches set aside",
            x_sites.source().workload().refusals + x_sites.copy().workload().refusals, x_cut_overs,
            x_aborted, x_set_aside);
        return outcome;
    }

 private:
    Status run_stages() {
        Random& random = x_world.random();
        TRY(prepare());
        TRY(mirror());
        // Otherwise the cut-over meets the faults and the lag of the first stage.
        if (x_variant.accident != nullptr || random.chance(0.5)) {
            TRY(x_sites.heal());
            TRY(x_sites.catch_up());
        }
        if (x_variant.accident != nullptr) {
            TRY(x_sites.calm_down());
            TRY(x_variant.accident(x_sites));
        }
        x_sites.source().workload().is_writing = true;
        x_sites.run_between(0, 2'000);
        TRY(grow_source());
        CutOverStage first(x_sites, !random.chance(x_variant.failover_share));
        TRY(cut_over(first));
        if (x_variant.accident != nullptr || random.chance(0.3)) {
            return {};
        }
        TRY(first.reverse());
        x_set_aside = first.batches_set_aside();
        if (random.chance(0.5)) {
            return {};
        }
        x_sites.run_between(500, 3'000);
        CutOverStage back(x_sites, true);
        return cut_over(back);
    }

    Status cut_over(CutOverStage& stage) {
        TRY(stage.run());
        ++x_cut_overs;
        x_aborted += stage.aborted_transactions();
        return {};
    }

    // The clients of the copy get their producer ids before the link exists.
    Status prepare() {
        for (const char* topic : {kEvents, kLedger, kTable}) {
            TRY(create_topic(topic, static_cast<std::int32_t>(x_world.random().between(1, 2))));
        }
        x_sites.copy().workload().partition_counts = x_sites.source().workload().partition_counts;
        x_sites.copy().workload().is_mirror = true;
        for (ManagedSite* at : {&x_sites.source(), &x_sites.copy()}) {
            at->workload().is_writing = true;
            at->site.start_clients();
        }
        x_sites.run_between(500, 4'000);
        return {};
    }

    Status create_topic(const std::string& topic, std::int32_t partitions) {
        TRY(x_sites.eventually("the source has the topic", [&] {
            return x_sites.source().admin.create_topic(topic, partitions);
        }));
        x_sites.source().workload().partition_counts[topic] = partitions;
        return {};
    }

    Status mirror() {
        Random& random = x_world.random();
        x_sites.plan_faults(8s);
        TRY(x_sites.create_link(false));
        for (std::int64_t steps = random.between(3, 6); steps > 0; --steps) {
            x_sites.run_between(200, 2'500);
            switch (random.below(6)) {
                case 0:
                    TRY(grow_source());
                    break;
                case 1:
                    x_sites.kill_at_copy();
                    break;
                case 2:
                    TRY(interrupt());
                    break;
                default:
                    delete_copied_records();
            }
        }
        return {};
    }

    Status interrupt() {
        if (x_world.random().chance(0.5)) {
            x_sites.separate();
            x_sites.run_between(100, 8'000);
            x_sites.join();
            return {};
        }
        TRY(x_sites.order(x_sites.order_of(kafka::LinkAction::pause)));
        x_sites.run_between(100, 3'000);
        return x_sites.order(x_sites.order_of(kafka::LinkAction::resume));
    }

    // Adds a topic, a partition or nothing.
    Status grow_source() {
        auto& counts = x_sites.source().workload().partition_counts;
        const std::uint64_t choice = x_world.random().below(4);
        if (choice == 0 && !counts.contains(kLate)) {
            TRY(create_topic(kLate, 1));
        } else if (choice == 1) {
            const char* topic = x_world.random().chance(0.5) ? kEvents : kLedger;
            TRY(x_sites.eventually("the source has the partition", [&] {
                return x_sites.source().admin.add_partitions(topic, counts.at(topic) + 1);
            }));
            ++counts.at(topic);
        }
        x_sites.run_between(0, 1'000);
        return {};
    }

    // Up to the end of the copy at most, because more would be an accident. A fault may prevent it.
    void delete_copied_records() {
        const Result<LinkStatus> status = x_sites.copy().admin.link_status();
        if (!status) {
            return;
        }
        for (const auto& topic : status->topics) {
            if (topic.name != kEvents || topic.partitions.empty()) {
                continue;
            }
            Random& random = x_world.random();
            const auto& partition = topic.partitions[random.below(topic.partitions.size())];
            if (partition.end_offset > 0) {
                const Place place{kEvents, partition.index};
                const std::int64_t below = random.chance(0.3)
                                               ? partition.end_offset
                                               : random.between(1, partition.end_offset);
                x_sites.allow_deletion(place, below);
                (void)x_sites.source().admin.delete_records(place, below);
            }
        }
    }

    const Variant& x_variant;
    World x_world;
    LinkedSites x_sites;
    std::size_t x_cut_overs = 0;
    std::size_t x_aborted = 0;
    std::size_t x_set_aside = 0;
};

}  // namespace

std::vector<std::string> scenario_names() {
    return names_of(kVariants);
}

Outcome run_linked_sites(const ScenarioOptions& options) {
    return LinkScenario(options).run();
}

}  // namespace millrace::sim::link
