#include "tests/sim/tier/tier_scenario.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "lib/kafka/record.h"
#include "tests/sim/scenarios/variants.h"
#include "tests/sim/tier/audit.h"
#include "tests/sim/tier/stages.h"

namespace millrace::sim::tier {

namespace {

// These stages meet the pages of a manifest.
Status draw_stage(TieredCluster& cluster) {
    constexpr std::array kStages{replace_replica, elect_uncleanly, delete_old_records};
    return kStages[cluster.world.random().below(kStages.size())](cluster);
}

struct Variant {
    std::string_view name;
    Status (*stage)(TieredCluster&) = nullptr;
    Shape shape = {};
};

constexpr std::array<Variant, 10> kVariants{{
    {"leaders", change_leaders},
    {"new-replica", replace_replica},
    {"two-disks", move_between_disks, {.has_two_disks = true}},
    {"unclean-election", elect_uncleanly},
    {"retention", delete_old_records},
    {"deleted-topic", delete_topic, {.has_long_delay = true}},
    {"switch-off", switch_off, {.has_long_delay = true}},
    {"lost-head", delete_heads},
    {"pages", draw_stage, {.has_pages = true}},
    {"large-segment", upload_in_parts, {.has_long_delay = true}},
}};

// A late write is found by the listing that a leader makes every 360 s, and is gone after the next.
constexpr Duration kOrphansGoWithin = 800s;

class TierScenario {
 public:
    explicit TierScenario(const ScenarioOptions& options)
        : x_variant(*std::ranges::find(kVariants, options.tier, &Variant::name)),
          x_cluster(options, x_variant.shape) {}

    Outcome run() {
        World& world = x_cluster.world;
        if (const Status ended = run_stages(); !ended) {
            world.violation(ended.error().message);
        }
        Outcome outcome{
            .violations = world.violations(),
            .trace_hash = world.trace_hash(),
            .events = world.trace().events(),
            .coordinators = 1,
            .brokers = kBrokers,
            .elections = x_cluster.site.replica_checks().elections(),
            .records_acknowledged = x_cluster.site.workload().records,
            .transactions_committed = x_cluster.site.workload().transactions,
            .details = describe_bucket(),
            .faults = x_cluster.faults(),
            .replays = x_cluster.journals.replays(),
            .situations = world.situations().counts(),
            .virtual_seconds = static_cast<double>(world.now().since_start.count()) * 1e-9};
        for (const std::string& server : x_cluster.site.servers()) {
            outcome.power_losses += world.power_losses(server);
        }
        return outcome;
    }

 private:
    std::string describe_bucket() const {
        const auto is_page = [](const auto& object) { return object.first.contains("/pages/"); };
        return fmt::format(", {} objects, {} pages, {} faults of the store, {} remote reads",
                           x_cluster.bucket.objects.size(),
                           std::ranges::count_if(x_cluster.bucket.objects, is_page),
                           x_cluster.faults_of_store(),
                           x_cluster.roamer.remote_reads() + x_cluster.auditor.remote_reads());
    }

    Status run_stages() {
        TRY(prepare());
        TRY(x_variant.stage(x_cluster));
        TRY(x_cluster.heal());
        TRY(x_cluster.work(500, 2'000));
        TRY(stop_clients());
        TRY(abort_across_tiers());
        TRY(x_cluster.eventually(
            "the bucket is in order", [this] { return check_bucket(x_cluster); },
            kOrphansGoWithin));
        for (const auto& partition : x_cluster.history.partitions()) {
            TRY(audit(partition));
        }
        return {};
    }

    // Ends when most of both topics is only in the bucket.
    Status prepare() {
        Random& random = x_cluster.world.random();
        for (const std::string topic : {link::kLedger, link::kTable}) {
            const bool is_paged = x_variant.shape.has_pages && topic == link::kLedger;
            TRY(x_cluster.create_topic(topic, is_paged ? 150 : random.between(250, 900)));
            x_cluster.site.workload().partition_counts[topic] = 1;
        }
        plant_foreign_objects(x_cluster);
        TRY(write_first_batch());
        x_cluster.site.workload().is_writing = true;
        x_cluster.site.start_clients();
        x_cluster.roamer.roam();
        TRY(x_cluster.work(1'000, 3'000));
        return x_cluster.eventually("most records have left the disks", [this]() -> Status {
            for (const auto& partition : x_cluster.history.partitions()) {
                const Source leader = TRY(x_cluster.leader_of(partition));
                if (2 * leader.replica().local_start <= leader.replica().high_watermark) {
                    return fail(Errc::busy, leader.to_string() + " has most of them");
                }
            }
            TRY(x_cluster.admin.partitions(true));
            return {};
        });
    }

    // Its producer writes nothing else, so later replicas know of it only from the bucket.
    Status write_first_batch() {
        return x_cluster.eventually("the first batch is written", [this]() -> Status {
            const Source leader = TRY(x_cluster.leader_of(x_cluster.history.partitions().front()));
            if (x_first_batch.empty()) {
                kafka::RecordBatchBuilder builder(
                    {.producer_id = kafka::ProducerId(TRY(x_cluster.admin.new_producer_id(1))),
                     .producer_epoch = kafka::ProducerEpoch(0),
                     .base_sequence = 0});
                builder.add({.timestamp = x_cluster.world.wall_millis("operator"),
                             .key = as_bytes(std::string_view("first"))});
                x_first_batch = builder.build();
            }
            TRY(x_cluster.tier_admin.produce(leader.history->place, leader.broker, x_first_batch));
            return {};
        });
    }

    Status stop_clients() {
        link::SiteWorkload& workload = x_cluster.site.workload();
        x_cluster.roamer.stop();
        return x_cluster.eventually("the clients have finished", [&]() -> Status {
            // A transaction whose marker an unclean election took ends with the next one.
            workload.is_writing = false;
            if (!workload.busy.empty()) {
                return fail(Errc::busy, fmt::format("{} get no success", workload.busy));
            }
            x_cluster.world.run_for(1s);
            for (const auto& partition : x_cluster.history.partitions()) {
                const Source leader = TRY(x_cluster.leader_of(partition));
                if (leader.replica().stable_end < leader.replica().high_watermark) {
                    workload.is_writing = true;
                    return fail(Errc::busy, leader.to_string() + " has an open transaction");
                }
            }
            return {};
        });
    }

    // The marker ends the log, so it stays on the disks when the aborted batch leaves them.
    Status abort_across_tiers() {
        constexpr std::int64_t kValueBytes = 100;
        const auto& partition = x_cluster.history.partitions().at(1);
        const std::int64_t bytes = x_cluster.local_bytes() + partition->orders.segment_bytes;
        const auto fill = [&] {
            return x_cluster.write(partition->place, 1 + bytes / kValueBytes, kValueBytes);
        };
        return x_cluster.eventually("the last transaction is aborted", [&]() -> Status {
            const Source leader = TRY(x_cluster.leader_of(partition));
            return x_cluster.tier_admin.abort_after(partition->place, leader.broker, fill);
        });
    }

    // One follower is read, and then each replica leads in turn.
    Status audit(const std::shared_ptr<PartitionHistory>& partition) {
        std::int32_t first = 0;
        TRY(x_cluster.eventually("a follower serves its log", [&]() -> Status {
            first = TRY(x_cluster.leader_of(partition)).broker;
            TRY(x_cluster.auditor.read_all({partition, first % kBrokers + 1}, false));
            return {};
        }));
        for (std::int32_t turn = 0; turn < kBrokers; ++turn) {
            const Source leader{partition, (first - 1 + turn) % kBrokers + 1};
            TRY(x_cluster.make_leader(leader));
            TRY(x_cluster.eventually("the leader serves its log",
                                     [&] { return check_leader(x_cluster, leader); }));
            if (partition->place.topic == link::kLedger && partition->deletable_end == 0) {
                TRY(repeat_first_batch(leader));
            }
        }
        return {};
    }

    Status repeat_first_batch(const Source& leader) {
        std::int64_t offset = 0;
        TRY(x_cluster.eventually("the first batch is acknowledged again", [&]() -> Status {
            offset = TRY(
                x_cluster.tier_admin.produce(leader.history->place, leader.broker, x_first_batch));
            return {};
        }));
        return offset == 0 ? Status{}
                           : fail(Errc::conflict, fmt::format("{} stores a duplicate at offset {}",
                                                              leader.to_string(), offset));
    }

    const Variant& x_variant;
    TieredCluster x_cluster;
    Bytes x_first_batch;
};

}  // namespace

std::vector<std::string> scenario_names() {
    return names_of(kVariants);
}

Outcome run_tiered_cluster(const ScenarioOptions& options) {
    return TierScenario(options).run();
}

}  // namespace millrace::sim::tier
