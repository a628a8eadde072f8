#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/accidents/accidents.h"
#include "tests/sim/backup/green_status.h"
#include "tests/sim/backup/harm.h"
#include "tests/sim/backup/last_copies.h"
#include "tests/sim/backup/stages.h"

namespace millrace::sim::backup {

namespace {

using tier::draw_from;

// Each accident happens, lasts for a while, and is then undone as far as a person can.
class AccidentRun final : public BucketAccidents {
 public:
    AccidentRun(Restores& restores, Cluster& origin)
        : x_restores(restores), x_shared(origin.shared), x_cluster(&origin) {}

    Status run();

    Status restore_all_volumes() override;
    Status run_clone() override;
    Status remove_objects() override;
    Status change_objects() override;
    Status jump_clocks() override;
    Status mistype_secret() override;

 private:
    Status fill();
    void write_for(std::int64_t least_millis, std::int64_t most_millis);
    // Half of the clusters are idle. One in five has faults, which are healed afterwards.
    Status live_on();
    // Looks at the status for at least this long, unless it makes a promise before.
    void watch(Duration length);
    Status recover();
    Status delete_below(const Place& place, std::int64_t offset);
    void note_backup(Instant time);

    // The copy is down.
    Cluster& copy_volumes(std::string_view name);
    Status after_damage();

    Restores& x_restores;
    BucketWorld& x_shared;
    World& x_world = x_shared.world;
    Random& x_random = x_world.random();
    Cluster* x_cluster;  // the one that counts
    const Place x_tiered{link::kLedger, 0};
    const Place x_local{link::kEvents, 0};
    LastCopies x_copies{x_shared.bucket};
    GreenStatus x_status;
    Harm x_harm{x_shared};
};

Status AccidentRun::run() {
    TRY(fill());
    for (int left = draw_from(x_random, {1, 2, 2, 3}); left > 0; --left) {
        TRY(x_copies.check(*x_cluster));
        TRY(have_accident(x_world, *this));
        TRY(recover());
    }
    TRY(x_copies.check(*x_cluster));
    x_cluster->destroy();
    return x_status.restore_all(x_restores);
}

// Afterwards some records are only in tiered storage, and those of a deleted topic only in the backup.
Status AccidentRun::fill() {
    Cluster& cluster = *x_cluster;
    TRY(cluster.heal());
    for (auto& [topic, count] : cluster.site.workload().partition_counts) {
        count = 1;
        TRY(cluster.create_topic(topic, count, topic == x_tiered.topic));
    }
    TRY(cluster.set(x_tiered.topic, "local.retention.bytes", draw_from(x_random, {"1", "1000"})));
    TRY(create_late_topic(cluster));
    cluster.site.start_clients();
    TRY(x_shared.eventually("records have left the disks", [&]() -> Status {
        write_for(1'000, 2'000);
        return cluster.history.partitions().at(x_tiered).local_start > 0
                   ? Status{}
                   : fail(Errc::busy, "none has");
    }));
    const Instant written = x_world.now();
    TRY(cluster.await_backup());
    note_backup(written);
    x_status.note_right_key(TRY(cluster.describe()).key_fingerprint);
    return delete_late_topic(cluster);
}

void AccidentRun::note_backup(Instant time) {
    if (x_cluster->role.retention == kLongWindow) {
        x_copies.expect_in_backup(*x_cluster, time);
    }
}

void AccidentRun::write_for(std::int64_t least_millis, std::int64_t most_millis) {
    x_cluster->site.workload().is_writing = true;
    x_world.run_for(1ms * x_random.between(least_millis, most_millis));
    x_cluster->site.workload().is_writing = false;
}

Status AccidentRun::live_on() {
    x_status.note_accident(x_world.now());
    if (x_random.chance(0.2)) {
        x_cluster->plan_faults(3s);
        write_for(3'000, 5'000);
        return x_cluster->heal();
    }
    if (x_random.chance(0.5)) {
        write_for(1'000, 4'000);
    }
    watch(4s);
    return {};
}

void AccidentRun::watch(Duration length) {
    const Instant until = x_world.now() + length;
    while (true) {
        const Status green = x_status.look(*x_cluster);
        if (green || (green.error().code != Errc::busy && x_world.now() > until)) {
            return;
        }
        x_world.run_for(250ms);
    }
}

Status AccidentRun::delete_below(const Place& place, std::int64_t offset) {
    x_copies.allow_deletion(place, offset);
    return x_shared.eventually(fmt::format("{} begins at {}", place.to_string(), offset),
                               [&] { return x_cluster->admin.delete_records(place, offset); });
}

// The administrator does what the status and the manual ask for. Then all has to work again.
Status AccidentRun::recover() {
    Cluster& cluster = *x_cluster;
    TRY(cluster.heal());
    x_status.note_accident(x_world.now());
    const PartitionPast& past = cluster.history.partitions().at(x_tiered);
    const std::int64_t end = past.lines.back().end();
    std::int64_t given_up = 0;
    const auto follow_advice = [&]() -> Status {
        if (const std::int64_t stranded = x_copies.stranded_end(cluster); stranded > given_up) {
            if (const Status kept = x_copies.check(cluster); !kept) {
                x_world.violation(kept.error().message);
            }
            TRY(delete_below(x_tiered, stranded));
            given_up = stranded;
        }
        return cluster.follow_advice();
    };
    for (int left = 12; left > 0; --left) {
        TRY(cluster.write(x_tiered, {"filler", std::string(150, '.')}));
    }
    write_for(300, 1'000);
    TRY(x_shared.eventually("new records have left the disks", [&]() -> Status {
        TRY(follow_advice());
        return past.local_start > end ? Status{} : fail(Errc::busy, "none has");
    }));
    TRY(x_shared.eventually("the status is green", [&]() -> Status {
        TRY(follow_advice());
        return x_status.look(cluster);
    }));
    note_backup(x_status.whole_at());
    return x_shared.eventually("all records are read", [&]() -> Status {
        TRY(cluster.partitions());
        TRY(x_copies.read_back(cluster, x_local));
        return x_copies.read_back(cluster, x_tiered);
    });
}

Cluster& AccidentRun::copy_volumes(std::string_view name) {
    write_for(0, 1'000);
    Cluster& copy = x_restores.add_cluster(fmt::format("{}{}", name, x_restores.clusters().size()),
                                           x_cluster->role);
    copy.become_clone_of(*x_cluster, x_random.chance(0.5));
    copy.has_lost_records = true;  // it may end a transaction otherwise than its original
    return copy;
}

Status AccidentRun::restore_all_volumes() {
    Cluster& copy = copy_volumes("older");
    if (x_random.chance(0.4)) {  // the bucket gets later leader epochs
        x_harm.restart(x_cluster->site.broker(x_cluster->any_broker()));
        TRY(x_cluster->heal());
    }
    const PartitionPast& past = x_cluster->history.partitions().at(x_tiered);
    if (x_random.chance(0.2)) {
        TRY(delete_below(x_tiered, x_random.between(0, past.local_start)));
    }
    write_for(500, 6'000);
    if (const Instant written = x_world.now(); x_random.chance(0.5)) {
        TRY(x_cluster->await_backup());
        note_backup(written);
    }
    TRY(x_copies.check(*x_cluster));
    std::exchange(x_cluster, &copy)->destroy();
    x_copies.excuse_losses(copy);
    const bool is_store_down = x_random.chance(0.15);
    x_shared.end_faults(copy.site);
    if (is_store_down) {
        x_shared.take_store_down();
    }
    copy.site.start_clients();
    write_for(8'000, 10'000);
    TRY(copy.heal());
    TRY(copy.write(x_tiered, {"first", copy.site.name()}));
    const auto& taken = copy.history.partitions().at(x_tiered).lines.back().batches;
    const auto& [base, bytes] = *std::prev(past.lines.back().batches.lower_bound(past.local_start));
    if (!is_store_down && (!taken.contains(base) || taken.at(base) != bytes)) {
        return fail(Errc::conflict,
                    fmt::format("lost: offset {} was in the bucket, and is used again", base));
    }
    return live_on();
}

// Its users take it for a cluster of their own. Some of their orders are refused.
Status AccidentRun::run_clone() {
    Cluster& clone = copy_volumes("clone");
    write_for(0, 2'000);
    TRY(clone.heal());
    clone.site.workload().is_writing = x_random.chance(0.6);
    clone.site.start_clients();
    write_for(0, 3'000);
    clone.site.workload().is_writing = false;
    if (x_random.chance(0.3)) {
        (void)clone.end_hold();
    }
    const std::uint64_t order = x_random.below(3);
    x_world.note(clone.site.name(), "deletes", std::to_string(order));
    (void)(order == 0   ? clone.admin.delete_topic(x_tiered.topic)
           : order == 1 ? clone.admin.delete_records(x_tiered, -1)
                        : clone.admin.set_topic_setting(x_tiered.topic, "retention.ms", "1"));
    const Instant ordered = x_world.now();
    TRY(live_on());
    x_world.run_for(std::max(Duration(), ordered + 10s - x_world.now()));
    clone.destroy();
    return {};
}

Status AccidentRun::remove_objects() {
    x_harm.remove_objects(std::bind_front(&LastCopies::damage, &x_copies));
    return after_damage();
}

Status AccidentRun::change_objects() {
    x_harm.change_objects(std::bind_front(&LastCopies::damage, &x_copies));
    return after_damage();
}

Status AccidentRun::after_damage() {
    x_copies.excuse_losses(*x_cluster);
    if (x_random.chance(0.3)) {  // it forgets what it has read
        x_harm.restart(x_cluster->site.broker(x_cluster->any_broker()));
    }
    TRY(live_on());
    (void)x_copies.read_back(*x_cluster, x_tiered);  // an error is right, and other records are not
    return {};
}

Status AccidentRun::jump_clocks() {
    x_harm.jump_by_a_year(*x_cluster);
    x_world.run_for(3s);
    return live_on();
}

Status AccidentRun::mistype_secret() {
    const std::int32_t id = x_harm.mistype_secret(*x_cluster);
    x_status.note_accident(x_world.now());
    write_for(0, 2'000);
    watch(4s);
    x_harm.correct_secret(*x_cluster, id);
    return {};
}

}  // namespace

Status suffer_accidents(Restores& restores, Cluster& origin) {
    return AccidentRun(restores, origin).run();
}

}  // namespace millrace::sim::backup
