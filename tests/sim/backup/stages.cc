#include "tests/sim/backup/stages.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/backup/window.h"

namespace millrace::sim::backup {

namespace {

using kafka::BackupAction;

// No other record and no other object has this text.
constexpr std::string_view kLateValue = "a value of the late topic";

void work(Cluster& cluster, std::int64_t least_millis, std::int64_t most_millis) {
    cluster.world.run_for(
        std::chrono::milliseconds(cluster.world.random().between(least_millis, most_millis)));
}

// A fault may prevent each of these.
void delete_records(Cluster& cluster) {
    Random& random = cluster.world.random();
    const Place place = tier::draw_from<Place>(random, {{link::kEvents, 0}, {link::kLedger, 0}});
    const std::int64_t end = cluster.site.workload().latest_ends[place];
    (void)cluster.admin.delete_records(place, random.chance(0.3) ? end : random.between(0, end));
}

void change_setting(Cluster& cluster) {
    Series& setting = cluster.changed_setting;
    setting.ask(setting.last() + 1, cluster.world.now());
    if (cluster.admin.set_topic_setting(link::kEvents, kChangedSetting,
                                        std::to_string(setting.last()))) {
        setting.acknowledge(cluster.world.now());
    }
}

// Its leaderships move at once.
void stop_broker(Cluster& cluster) {
    cluster.world.stop(cluster.site.broker(cluster.any_broker()));
}

void kill_broker(Cluster& cluster) {
    if (cluster.world.random().chance(0.6)) {
        cluster.kill_controller();
    } else {
        cluster.kill(cluster.any_broker());
    }
}

// Ends when the backup has recovered.
Status work_under_faults(Cluster& cluster) {
    Random& random = cluster.world.random();
    constexpr std::array kMishaps{delete_records, delete_records, change_setting, stop_broker,
                                  kill_broker};
    if (random.chance(0.3)) {  // the brokers begin to hold at different times
        cluster.world.slow_network(cluster.site.broker(cluster.any_broker()), 8ms);
    }
    work(cluster, 1'000, 4'000);
    cluster.plan_faults(8s);
    for (std::int64_t left = random.between(3, 6); left > 0; --left) {
        kMishaps[random.below(kMishaps.size())](cluster);
        work(cluster, 500, 3'000);
    }
    TRY(cluster.heal());
    return cluster.await_backup();
}

// The cluster is lost while its clients work and a cut may be on its way.
Status lose_and_restore(Restores& restores, Cluster& origin) {
    work(origin, 0, 4'000);
    origin.destroy();
    origin.world.run_for(origin.shared.store_faults.lateness_max);
    return restores.restore_every_cut(origin);
}

// The late topic lives while the faults last.
// Returns the time that the deletion has taken.
Result<Duration> work_with_late_topic(Cluster& cluster) {
    TRY(create_late_topic(cluster));
    TRY(work_under_faults(cluster));
    TRY(cluster.write({link::kLate, 0}, {"last", std::string(kLateValue)}));
    // The first cut that the deletion waits for then misses the partitions of one broker.
    const std::int32_t broker = cluster.any_broker();
    if (broker != cluster.admin.controller().value_or(broker)) {
        cluster.world.pause(cluster.site.broker(broker), 2'200ms);
    }
    const Instant began = cluster.world.now();
    TRY(delete_late_topic(cluster));
    return cluster.world.now() - began;
}

Result<std::vector<Cut>> whole_cuts(Cluster& asked, const Cluster& origin) {
    std::vector<Cut> cuts = TRY(asked.list(origin.id)).cuts;
    std::erase_if(cuts, [](const Cut& cut) { return !cut.is_whole; });
    if (cuts.empty()) {
        return fail(Errc::conflict, "no whole cut is listed");
    }
    return cuts;
}

Status check_late_end(const Cluster& origin, const Finding& restored) {
    const Place late{link::kLate, 0};
    const std::int64_t end = restored.logs.at(late).cut_end;
    if (end != origin.history.partitions().at(late).lines.back().end()) {
        return fail(Errc::conflict, fmt::format("the deleted topic comes back only up to {}", end));
    }
    return {};
}

Status check_erased(const Bucket& bucket) {
    for (const auto& [key, bytes] : bucket.objects) {
        if (bytes.contains(kLateValue)) {
            return fail(Errc::busy, key + " has a record of the deleted topic");
        }
    }
    return {};
}

Status await_absence(Cluster& cluster, std::int32_t broker) {
    return cluster.shared.eventually("the broker is out of sync", [&]() -> Status {
        for (const auto& [place, state] : TRY(cluster.admin.partitions())) {
            if (state.leader == broker || state.in_sync != 2) {
                return fail(Errc::busy, place.to_string() + " still counts on it");
            }
        }
        return {};
    });
}

}  // namespace

Duration draw_interval(Random& random) {
    return std::chrono::milliseconds(random.between(2'000, 4'000));
}

Status create_late_topic(Cluster& cluster) {
    Random& random = cluster.world.random();
    cluster.late_topic.ask(1, cluster.world.now());
    TRY(cluster.create_topic(link::kLate, 1, random.chance(0.5)));
    cluster.late_topic.acknowledge(cluster.world.now());
    for (std::int64_t left = random.between(3, 15); left > 0; --left) {
        TRY(cluster.write({link::kLate, 0}, {"late", fmt::format("{} {}", kLateValue, left)}));
    }
    return {};
}

Status delete_late_topic(Cluster& cluster) {
    cluster.late_topic.ask(0, cluster.world.now());
    TRY(cluster.shared.eventually("the topic is deleted", [&]() -> Status {
        TRY(cluster.admin.delete_topic(link::kLate));
        return TRY(cluster.partitions()).contains({link::kLate, 0})
                   ? fail(Errc::busy, "it is still listed")
                   : Status{};
    }));
    cluster.late_topic.acknowledge(cluster.world.now());
    return {};
}

Status prepare(Cluster& origin) {
    TRY(origin.heal());
    TRY(origin.create_topics());
    origin.books.chain_pause_millis = tier::draw_from(origin.world.random(), {30, 200});
    origin.start_writing();
    return {};
}

Status lose_cluster(Restores& restores, Cluster& origin) {
    TRY(work_with_late_topic(origin));
    return lose_and_restore(restores, origin);
}

// A leader that has just started compacts as far as it likes, until its first upload.
Status overtake_uploads(Restores& restores, Cluster& origin) {
    World& world = origin.world;
    Random& random = world.random();
    BucketFaults& store = origin.shared.store_faults;
    TRY(origin.set(link::kTable, "delete.retention.ms", "0"));
    TRY(origin.set(link::kTable, "segment.bytes", "200"));
    origin.site.workload().partition_counts[link::kTable] = 1;
    const Duration usual =
        std::exchange(store.delay, std::chrono::milliseconds(random.between(100, 400)));
    for (int round = 0; round < 4; ++round) {
        store.choose = [](BucketRequest) { return BucketFault::refusal; };
        for (std::int32_t id = 1; id <= origin.site.broker_count(); ++id) {
            world.stop(origin.site.broker(id));
        }
        TRY(origin.write({link::kTable, 1}, {fmt::format("key-{}", round - 1), std::nullopt}));
        for (int filler = 0; filler < 2; ++filler) {
            TRY(origin.write({link::kTable, 1}, {"filler", std::string(110, '.')}));
            work(origin, 600, 700);
        }
        TRY(origin.write({link::kTable, 1}, {fmt::format("key-{}", round), "kept for a round"}));
        store.choose = nullptr;
        TRY(origin.await_backup());
    }
    store.delay = usual;
    return lose_and_restore(restores, origin);
}

Status collect_old_cuts(Restores& restores, Cluster& origin) {
    TRY(work_with_late_topic(origin));
    TRY(verify_kept_cuts(origin));
    TRY(check_pins(restores, origin));
    TRY(check_nothing_unneeded(origin));
    TRY(origin.shared.eventually("the deleted topic has left the bucket",
                                 [&] { return check_erased(origin.shared.bucket); }));
    origin.start_writing();
    TRY(work_under_faults(origin));
    return lose_and_restore(restores, origin);
}

Status restore_topics(Restores& restores, Cluster& origin) {
    Random& random = origin.world.random();
    TRY(origin.await_backup());
    const std::int64_t first = TRY(whole_cuts(origin, origin)).back().number;
    const bool has_waited_in_full = TRY(work_with_late_topic(origin)) >= 5s;
    const Command latest = command_of(BackupAction::restore);
    auto restored = restores.restore_topic(origin, link::kLate, latest);
    // All cuts that the deletion has waited for may have missed a partition of the transactions.
    if (!restored && has_waited_in_full &&
        restored.error().message.contains("--allow-partial takes the last of them")) {
        Command advised = latest;
        advised.allows_partial = true;
        restored = restores.restore_topic(origin, link::kLate, advised);
    }
    TRY(check_late_end(origin, TRY(std::move(restored))));
    std::vector<Cut> cuts = TRY(whole_cuts(origin, origin));
    std::erase_if(cuts, [first](const Cut& cut) { return cut.number < first; });
    for (const std::string topic : {link::kLedger, link::kTable, kAccounts}) {
        Command order = latest;
        order.cut = cuts[random.below(cuts.size())].number;
        TRY(restores.restore_topic(origin, topic, order));
    }
    return {};
}

// The drawn faults reach these two situations in few seeds.
Status restore_despite_failures(Restores& restores, Cluster& origin) {
    World& world = origin.world;
    auto& intercept = origin.shared.store_faults.intercept;
    using Answer = std::optional<runtime::HttpResponse>;
    TRY(create_late_topic(origin));
    TRY(origin.await_backup());
    intercept = [&world, until = world.now() + 1'500ms](const runtime::HttpRequest& request) {
        return request.method == "PUT" && request.path.contains("/cuts/") && world.now() < until
                   ? Answer(s3_error(403, "AccessDenied"))
                   : std::nullopt;
    };
    TRY(origin.write({link::kLate, 0}, {"last", std::string(kLateValue)}));
    TRY(delete_late_topic(origin));
    // The controller stores an order after its pin, and loses the connection during that sync.
    intercept = [&world, coordinator = origin.site.servers().front(),
                 is_done = false](const runtime::HttpRequest& request) mutable {
        if (request.method == "PUT" && request.path.contains("/pins/") &&
            !std::exchange(is_done, true)) {
            world.slow_disk(coordinator, 1'500ms);
            world.events().after(200ms, [&world, coordinator] {
                world.slow_disk(coordinator, {});
                world.reset_connections(coordinator, 1);
            });
        }
        return Answer();
    };
    TRY(check_late_end(origin, TRY(restores.restore_topic(origin, link::kLate,
                                                          command_of(BackupAction::restore)))));
    // The scenario repeats an order that a full disk has refused, so that refusal does not count.
    const auto count = std::ranges::count_if(TRY(origin.describe()).restores, [](const auto& one) {
        return !one.problem.contains(kLackOfSpace);
    });
    return count == 1 ? Status{}
                      : fail(Errc::conflict, fmt::format("one order has begun {} restores", count));
}

Status purge_topic(Restores& restores, Cluster& origin) {
    TRY(work_with_late_topic(origin));
    origin.site.workload().is_writing = false;
    origin.world.run_for(origin.shared.store_faults.lateness_max);
    Command order = command_of(BackupAction::purge);
    order.topic = link::kTable;
    if (origin.insist(order)) {
        return fail(Errc::conflict, "a topic that exists was purged");
    }
    if (check_erased(origin.shared.bucket)) {
        return fail(Errc::conflict, "the deleted topic has left the bucket without a purge");
    }
    origin.start_writing();
    order.topic = link::kLate;
    TRY(origin.insist(order));
    TRY(with_context("after the purge", check_erased(origin.shared.bucket)));
    origin.late_topic = Series(0);
    return lose_and_restore(restores, origin);
}

// The second cluster serves the tiered segments of the first, and so do those that come from it.
Status restore_twice(Restores& restores, Cluster& origin) {
    work(origin, 2'000, 6'000);
    TRY(origin.await_backup());
    work(origin, 0, 2'000);
    origin.destroy();
    Cluster& heir = *TRY(restores.add_empty_cluster(draw_interval(origin.world.random())));
    TRY(restores.restore_cut(origin, TRY(whole_cuts(heir, origin)).back(), heir));
    TRY(confirm(heir));
    heir.start_writing();
    TRY(work_under_faults(heir));
    return lose_and_restore(restores, heir);
}

// One broker misses what the others write and upload, and then leads.
Status elect_uncleanly(Restores& restores, Cluster& origin) {
    work(origin, 1'000, 3'000);
    TRY(origin.heal());
    const std::int32_t behind = origin.any_broker();
    std::map<Place, std::int32_t> places;
    TRY(origin.shared.eventually("the partitions are known", [&]() -> Status {
        places = TRY(origin.partitions());
        return {};
    }));
    origin.has_lost_records = true;
    origin.world.crash(origin.site.broker(behind), CrashKind::power);
    TRY(await_absence(origin, behind));
    TRY(origin.await_backup());
    work(origin, 0, 2'000);
    for (std::int32_t id = 1; id <= origin.site.broker_count(); ++id) {
        origin.world.crash(origin.site.broker(id), CrashKind::power);
    }
    origin.history.expect_losses();
    origin.world.start(origin.site.broker(behind));
    for (const auto& [place, epoch] : places) {
        origin.site.replica_checks().expect_rewind(place.topic);
    }
    for (const auto& [place, epoch] : places) {
        TRY(origin.shared.eventually("the replica that is behind leads",
                                     [&] { return origin.admin.elect_uncleanly(place); }));
    }
    origin.site.restart_clients();  // their sequence numbers no longer fit
    work(origin, 0, 5'000);
    TRY(origin.heal());
    TRY(origin.await_backup(true));
    return lose_and_restore(restores, origin);
}

// Both copies write to one backup until one of them notices. That one goes on after the other is gone.
Status clone_disks(Restores& restores, Cluster& origin) {
    World& world = origin.world;
    work(origin, 2'000, 6'000);
    TRY(origin.await_backup());
    work(origin, 0, 3'000);
    Cluster& clone = restores.add_cluster("clone", {.brokers = origin.site.broker_count(),
                                                    .interval = draw_interval(world.random())});
    for (const std::string& server : origin.site.servers()) {
        world.crash(server, CrashKind::power);
    }
    clone.become_clone_of(origin, false);
    for (const Cluster* cluster : {&origin, &clone}) {
        for (const std::string& server : cluster->site.servers()) {
            world.start(server);
        }
    }
    TRY(clone.heal());
    clone.start_writing();
    Cluster* stopped = nullptr;
    TRY(origin.shared.eventually("the conflict is noticed", [&]() -> Status {
        stopped = TRY(origin.describe()).has_conflict ? &origin : &clone;
        return TRY(stopped->describe()).has_conflict ? Status{} : fail(Errc::busy, "it is not");
    }));
    work(origin, 2'000, 6'000);
    (stopped == &origin ? clone : origin).destroy();
    world.run_for(1s);
    TRY(stopped->insist(command_of(BackupAction::resume)));
    TRY(stopped->await_backup(true));
    stopped->destroy();
    return restores.restore_every_cut(origin);
}

}  // namespace millrace::sim::backup
