#include "tests/sim/backup/restores.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/backup/survivors.h"

namespace millrace::sim::backup {

namespace {

Result<RestoreStatus> status_of(Cluster& cluster, std::int64_t id) {
    for (RestoreStatus& status : TRY(cluster.describe()).restores) {
        if (status.id == id) {
            return std::move(status);
        }
    }
    return fail(Errc::not_found, fmt::format("the controller knows no restore {}", id));
}

// A topic's restore may be done before an order whose answer was lost is repeated.
Result<std::int64_t> order_restore(Cluster& cluster, const Command& order) {
    auto response = cluster.insist(order);
    if (!response &&
        response.error().message.contains(fmt::format("the topic {} exists", order.new_name))) {
        for (const RestoreStatus& status : TRY(cluster.describe()).restores) {
            if (status.new_name == order.new_name && status.problem.empty()) {
                return status.id;
            }
        }
    }
    return TRY(std::move(response)).restore_id;
}

// A restored topic has producer ids that no cluster gives out.
void revive_producers(LogImage& log) {
    constexpr std::int64_t kRetired = std::int64_t{1} << 62;
    for (auto& [base, bytes] : log.batches) {
        if (const kafka::BatchView batch = link::view_of(bytes); batch.has_producer()) {
            kafka::set_producer(bytes, kafka::ProducerId(batch.producer_id().value() ^ kRetired),
                                batch.producer_epoch(), batch.base_sequence());
        }
    }
}

// New clients take up the work, and the books still balance afterwards.
Status go_on(Cluster& restored) {
    TRY(confirm(restored));
    restored.start_writing();
    restored.world.run_for(1s);
    TRY(restored.stop_writing());
    const Logs logs = TRY(restored.read_all());
    for (const auto& [place, log] : logs) {
        if (!log.is_compacted()) {
            TRY(link::check_acknowledged(log, restored.site.workload().acknowledged));
        }
    }
    TRY(check_books(restored, logs));
    return {};
}

void add_counts(Cluster& cluster, Outcome& outcome) {
    link::Site& site = cluster.site;
    ++outcome.coordinators;
    outcome.brokers += static_cast<std::size_t>(site.broker_count());
    outcome.elections += site.replica_checks().elections();
    outcome.records_acknowledged += site.workload().records;
    outcome.commits_acknowledged += site.workload().commits;
    outcome.transactions_committed += site.workload().transactions;
    for (const std::string& server : site.servers()) {
        outcome.power_losses += cluster.world.power_losses(server);
    }
}

}  // namespace

Cluster& Restores::add_cluster(const std::string& name, const Role& role) {
    return x_clusters.emplace_back(x_shared, name, role);
}

Result<Cluster*> Restores::add_empty_cluster(Duration interval) {
    Random& random = x_shared.world.random();
    Cluster& cluster =
        add_cluster(fmt::format("new{}", x_clusters.size()),
                    {.brokers = tier::draw_from<std::int16_t>(random, {1, 1, 2, 3, 4}),
                     .interval = interval,
                     .expects_restore = random.chance(0.5)});
    TRY(cluster.heal());
    return &cluster;
}

Result<RestoreStatus> Restores::restore(Cluster& target, const Command& order,
                                        const Meanwhile& meanwhile) {
    const std::int64_t id = TRY(order_restore(target, order));
    if (meanwhile) {
        TRY(meanwhile());
    }
    const bool has_faults = x_shared.world.random().chance(0.2);
    // A restore that a full disk refuses releases its pin, and its cut may have left the window.
    if (has_faults && meanwhile) {
        TRY(x_shared.eventually("the restore is checked", [&]() -> Status {
            const std::string state = TRY(status_of(target, id)).state;
            return state == kafka::name_of(kafka::RestoreState::checking) ? fail(Errc::busy, state)
                                                                          : Status{};
        }));
    }
    if (has_faults) {
        target.plan_faults(1'500ms);
    }
    Result<RestoreStatus> status = await_restore(target, id, has_faults);
    // One of the faults fills a disk. The same order has to succeed when there is room again.
    const bool is_refused = !status && status.error().message.contains(kLackOfSpace);
    if (!has_faults || (!status && !is_refused)) {
        return status;
    }
    TRY(target.heal());
    if (is_refused) {
        return await_restore(target, TRY(order_restore(target, order)), false);
    }
    return status;
}

Result<RestoreStatus> Restores::restore_without_faults(Cluster& target, const Command& order) {
    ++x_checked;
    return await_restore(target, TRY(order_restore(target, order)), false);
}

Result<RestoreStatus> Restores::await_restore(Cluster& target, std::int64_t id, bool has_faults) {
    World& world = x_shared.world;
    RestoreStatus last;
    const auto has_ended = [&]() -> Status {
        const std::string before = last.state;
        last = TRY(status_of(target, id));
        if (last.state == kafka::name_of(kafka::RestoreState::unconfirmed) ||
            last.state == kafka::name_of(kafka::RestoreState::done) ||
            last.state == kafka::name_of(kafka::RestoreState::failed)) {
            return {};
        }
        if (has_faults && last.state != before && world.random().chance(0.4)) {
            world.run_for(std::chrono::milliseconds(world.random().between(0, 300)));
            target.kill(world.random().chance(0.5) ? target.admin.controller().value_or(1)
                                                   : target.any_broker());
        }
        return fail(Errc::busy, fmt::format("it is {}; {}", last.state, last.problem));
    };
    // Some faults, such as a clock that the store refuses, last until they are healed.
    if (has_faults && !x_shared.eventually("the restore ends under faults", has_ended, 30s)) {
        has_faults = false;
        TRY(target.heal());
    }
    TRY(x_shared.eventually("the restore has ended", has_ended));
    if (last.state == kafka::name_of(kafka::RestoreState::failed)) {
        return fail(Errc::conflict, "the restore has failed: " + last.problem);
    }
    return last;
}

Status Restores::check(const Cluster& origin, const Cut& cut, Cluster& restored) {
    const Logs logs = TRY(restored.read_all());
    const Result<Finding> found = check_logs(origin, cut, logs);
    if (!found && origin.twin != nullptr) {
        return with_context(found.error().message + "; as a cut of the clone",
                            check(*origin.twin, cut, restored));
    }
    TRY(check_raised_numbers(origin, restored));
    const Finding finding = TRY(found);
    for (const auto& [place, log] : finding.logs) {
        restored.history.inherit(place, log.batches);
    }
    restored.late_topic.note(logs.contains({link::kLate, 0}) ? 1 : 0, restored.world.now());
    if (!origin.has_lost_records) {
        restored.books.chain_length = TRY(check_books(restored, logs));
    }
    TRY(check_state(origin, restored, finding));
    TRY(check_surviving_consumer(origin, restored, finding));
    TRY(check_surviving_producer(origin, restored, finding));
    ++x_checked;
    return {};
}

Status Restores::restore_cut(const Cluster& origin, const Cut& cut, Cluster& target,
                             const Meanwhile& meanwhile) {
    Command order = command_of(kafka::BackupAction::restore, origin.id);
    order.cut = cut.number;
    // A clone's cuts have the same numbers, and a number alone names the later of two.
    if (origin.twin != nullptr && TRY(target.list(origin.id)).cuts.back().time_ms >= cut.time_ms) {
        order.time_ms = cut.time_ms;
    }
    order.is_quick = x_shared.world.random().chance(0.3);
    const std::string context =
        fmt::format("cut {} of {} in {}", cut.number, origin.site.name(), target.site.name());
    x_shared.world.note("scenario", "restores", context);
    const RestoreStatus status = TRY(with_context(context, restore(target, order, meanwhile)));
    if (status.cut.number != cut.number || status.cut.time_ms != cut.time_ms) {
        return fail(Errc::conflict,
                    fmt::format("{}: cut {} is restored", context, status.cut.number));
    }
    return with_context(context, check(origin, cut, target));
}

Status Restores::restore_every_cut(const Cluster& origin) {
    Cluster* target = TRY(add_empty_cluster());
    BackupListing listing = TRY(target->list(origin.id));
    if (std::ssize(listing.cuts) != listing.cut_count) {
        return fail(Errc::conflict, fmt::format("{} of {} cuts are listed", listing.cuts.size(),
                                                listing.cut_count));
    }
    x_partial_cuts += std::erase_if(listing.cuts, [](const Cut& cut) { return !cut.is_whole; });
    if (listing.cuts.empty()) {
        return fail(Errc::conflict, "no whole cut is listed");
    }
    for (const Cut& cut : listing.cuts) {
        target = target != nullptr ? target : TRY(add_empty_cluster());
        TRY(restore_cut(origin, cut, *target));
        if (&cut == &listing.cuts.back() && !origin.has_lost_records) {
            TRY(with_context("after the last restore", go_on(*target)));
        }
        std::exchange(target, nullptr)->destroy();
    }
    return {};
}

Result<Finding> Restores::restore_topic(Cluster& cluster, const std::string& topic, Command order) {
    order.topic = topic;
    order.new_name = fmt::format("{}-again{}", topic, x_checked++);
    cluster.site.replica_checks().expect_compaction(order.new_name);
    const RestoreStatus status = TRY(with_context(order.new_name, restore(cluster, order)));
    Logs logs;
    TRY(x_shared.eventually("the restored topic is read", [&]() -> Status {
        for (const auto& [place, epoch] : TRY(cluster.partitions())) {
            if (place.topic == order.new_name) {
                LogImage log = TRY(cluster.read_closed(place));
                log.place.topic = topic;
                revive_producers(log);
                logs[{topic, place.partition}] = std::move(log);
            }
        }
        return logs.empty() ? fail(Errc::not_found, "it does not exist") : Status{};
    }));
    const std::string context = fmt::format("{} of cut {}", order.new_name, status.cut.number);
    for (const auto& [place, past] : cluster.history.partitions()) {
        if (place.topic == topic && !logs.contains(place)) {
            return fail(Errc::conflict, fmt::format("{} lacks {}", context, place.to_string()));
        }
    }
    TRY(cluster.write({order.new_name, 0}, {"new", order.new_name}));
    return with_context(context, check_logs(cluster, status.cut, logs, topic));
}

Outcome outcome_of(BucketWorld& shared, Restores& restores) {
    World& world = shared.world;
    Outcome outcome{
        .violations = world.violations(),
        .trace_hash = world.trace_hash(),
        .events = world.trace().events(),
        .details = fmt::format(", {} restores, {} partial cuts, {} objects, {} faults of the store",
                               restores.checked(), restores.partial_cuts(),
                               shared.bucket.objects.size(), shared.faults_of_store()),
        .faults = shared.faults(),
        .replays = shared.journals.replays(),
        .situations = world.situations().counts(),
        .virtual_seconds = static_cast<double>(world.now().since_start.count()) * 1e-9};
    for (Cluster& cluster : restores.clusters()) {
        add_counts(cluster, outcome);
    }
    return outcome;
}

Status confirm(Cluster& restored) {
    TRY(restored.insist(command_of(kafka::BackupAction::confirm)));
    return {};
}

}  // namespace millrace::sim::backup
