#include "tests/sim/estate/disasters.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/sim_inode.h"

namespace millrace::sim::estate {

namespace {

Result<Instant> time_of(const Location& site, const backup::Cut& cut) {
    const auto times = site->history.when_controller_read(cut.time_ms);
    if (times.empty()) {
        return fail(Errc::conflict, "no controller's clock has shown the time of the cut");
    }
    return std::ranges::min(times, {}, &backup::Period::from).from;
}

}  // namespace

Status Disasters::await_cut(Location& site) {
    TRY(x_estate.eventually("no log waits to be cut", [&]() -> Status {
        TRY(site->follow_advice());
        const LinkStatus status = TRY(x_operator.status(site));
        TRY(x_operator.unblock_cuts(site, status));
        return std::ranges::any_of(status.topics, is_being_cut) ? fail(Errc::busy, "one does")
                                                                : Status{};
    }));
    TRY(site->await_backup(true));
    return site->shared.eventually("the cut is known", [&]() -> Status {
        const backup::Cut cut = TRY(site->describe()).last_whole_cut;
        site.sound_since = TRY(time_of(site, cut));
        site.cuts.push_back(cut);
        return {};
    });
}

void Disasters::note_cut(Location& site) {
    if (const auto status = site->describe();
        status && time_of(site, status->last_whole_cut).value_or(Instant{}) >= site.sound_since) {
        site.cuts.push_back(status->last_whole_cut);
    }
}

Location& Disasters::hit_any_site(std::string_view what) {
    Location& site = x_estate.sites[x_random.below(2)];
    x_estate.tell(fmt::format("{} at {}", what, site->site.name()));
    site.distrust_cuts();
    return site;
}

void Disasters::work_for(Duration length) {
    x_estate.write_for(length);
    x_world.run_for(length);
    x_consumers.work();
}

Status Disasters::order(LinkAction action) {
    return x_estate.eventually("the order is accepted",
                               [&] { return x_operator.give(x_estate.standby(), action); });
}

Status Disasters::await_standstill(std::string_view mark) {
    return x_estate.eventually(fmt::format("the status shows {}", mark), [&]() -> Status {
        const auto all = standstills_in(TRY(x_operator.status(x_estate.standby())));
        return std::ranges::count(all, mark, &Standstill::mark) > 0
                   ? Status{}
                   : fail(Errc::busy, "it does not");
    });
}

Cluster& Disasters::copy_volumes(Location& site) {
    Cluster& copy = x_estate.add_cluster(site, site->role);
    copy.become_clone_of(*site.cluster, x_random.chance(0.5));
    copy.site.workload() = {.partition_counts = x_estate.partition_counts};
    for (const std::string& topic : site->site.replica_checks().rewinding()) {
        copy.site.replica_checks().expect_rewind(topic);
    }
    return copy;
}

// Its connections are reset, so that the link need not wait for its time-outs.
void Disasters::replace(Location& site, Cluster& successor, Instant time, bool keeps_address) {
    for (const std::string& server : site->site.servers()) {
        x_world.reset_connections(server, 1.0);
    }
    site->destroy();
    site.holdings.take_acknowledged(site->site.workload());
    site.holdings.go_back_to(time);
    for (std::int32_t id = 1; keeps_address && id <= successor.site.broker_count(); ++id) {
        x_world.redirect(site->site.broker(id), successor.site.broker(id));
    }
    if (!keeps_address) {
        site.addresses.clear();
    }
    site.addresses.insert(successor.site.address());
    site.cluster = &successor;
    site.distrust_cuts();
    x_estate.tell(fmt::format("{} has the state of {} ms, at {} address", successor.site.name(),
                              to_millis(time.since_start), keeps_address ? "the same" : "a new"));
}

// The site may have had the other role at that time, or have been in the middle of a cut-over.
Status Disasters::take_into_service(Location& site) {
    const LinkStatus status = TRY(x_operator.status(site));
    const bool is_primary = &site == &x_estate.primary();
    const bool is_leaving = std::ranges::any_of(status.topics, [](const auto& topic) {
        return state_of(topic) == LinkState::promoting ||
               state_of(topic) == LinkState::failing_over;
    });
    if (!status.name.empty() && (is_primary || is_leaving)) {
        TRY(x_operator.cut_over(site, LinkAction::failover));
    }
    return is_primary ? x_estate.start_applications() : Status{};
}

Status Disasters::restore_from_backup() {
    TRY(x_estate.calm_down());
    Location& site = x_estate.sites[x_random.below(2)];
    x_estate.reach(&site == &x_estate.primary() ? kRestoredPrimary : kRestoredStandby);
    note_cut(site);
    if (site.cuts.empty()) {
        TRY(await_cut(site));
        work_for(1s);
    }
    const backup::Cut cut =
        x_random.chance(0.5) ? site.cuts.back() : site.cuts[x_random.below(site.cuts.size())];
    backup::Command command = backup::command_of(kafka::BackupAction::restore, site->id);
    command.cut = cut.number;
    backup::Role role = site->role;
    role.expects_restore = true;
    Cluster& restored = x_estate.add_cluster(site, role);
    for (const auto& [topic, count] : x_estate.partition_counts) {
        restored.site.replica_checks().expect_rewind(topic);  // the cut may have such an order
    }
    replace(site, restored, TRY(time_of(site, cut)), x_random.chance(0.6));
    TRY(restored.heal());
    TRY(x_estate.restores.restore_without_faults(restored, command));
    TRY(backup::confirm(restored));
    TRY(x_estate.eventually("the restore is done", [&]() -> Status {
        const auto all = TRY(restored.describe()).restores;
        return all.empty() || all.back().state == kafka::name_of(kafka::RestoreState::done)
                   ? Status{}
                   : fail(Errc::busy, all.back().state);
    }));
    return take_into_service(site);
}

// With several brokers, restarts give the original and its mirrors later leader epochs than the copy
// has. While the store is down, nothing makes the copy raise its own.
Status Disasters::restore_all_volumes() {
    TRY(x_estate.calm_down());
    Location& site = hit_any_site("old volumes");
    const bool is_store_down =
        &site == &x_estate.primary() && (site->site.broker_count() > 1 || x_random.chance(0.5));
    const Instant copied = x_world.now();
    Cluster& copy = copy_volumes(site);
    for (std::uint64_t left = is_store_down ? 4 : x_random.below(2); left > 0; --left) {
        const std::string broker = site->site.broker(site->any_broker());
        if (is_store_down) {
            x_world.stop(broker);
            x_world.run_until([&] { return !x_world.running(broker); }, 5s);
        }
        x_world.crash(broker, CrashKind::process);
        x_world.start(broker);
        TRY(site->heal());
    }
    work_for(2s);
    if (is_store_down) {
        TRY(x_estate.write(site, {link::kEvents, 0}, 1));
        TRY(x_operator.converge());
    }
    replace(site, copy, copied, true);
    if (is_store_down) {
        x_estate.shared.end_faults(copy.site);
        x_estate.shared.take_store_down();
        x_world.run_for(20s);
    }
    TRY(copy.heal());
    TRY(take_into_service(site));
    TRY(await_cut(site));
    return is_store_down && x_random.chance(0.5) ? x_operator.converge() : Status{};
}

Status Disasters::restore_coordinator() {
    TRY(x_estate.calm_down());
    TRY(x_operator.converge());
    Location& site = x_estate.standby();
    const auto snapshot = x_world.disk(site->site.servers()[0]).find("/")->durable_copy();
    const std::string topic = x_estate.any_topic();
    TRY(x_operator.cut_over(site, LinkAction::detach, topic));
    TRY(x_estate.write(site, {topic, 0}, 2));
    TRY(x_estate.audit(site));
    Cluster& copy = copy_volumes(site);
    *x_world.disk(copy.site.servers()[0]).find("/") = *snapshot;
    replace(site, copy, x_world.now() + 1ms, true);
    TRY(copy.heal());
    TRY(await_standstill("stop:own-records"));
    return await_cut(site);
}

// Its users take it for a cluster of their own. A clone of the standby runs the same link.
Status Disasters::run_clone() {
    TRY(x_estate.calm_down());
    Location& site = hit_any_site("a clone");
    Cluster& clone = copy_volumes(site);
    TRY(clone.heal());
    (void)(x_random.chance(0.5) ? clone.admin.delete_topic(link::kLedger)
                                : clone.admin.delete_records({link::kLedger, 0}, -1));
    work_for(3s);
    clone.destroy();
    return await_cut(site);
}

// The bucket keeps versions. Some seconds later, a person brings back what is still damaged.
Status Disasters::damage_objects(void (backup::Harm::*harm)(const backup::Harm::Damage&)) {
    using Content = std::optional<std::string>;
    auto& objects = x_estate.shared.bucket.objects;
    std::map<std::string, std::pair<std::string, Content>> versions;
    TRY(x_estate.calm_down());
    (x_harm.*harm)([&](const std::string& key, const Content& bytes) {
        versions[key] = {objects.extract(key).mapped(), bytes};
        if (bytes) {
            objects[key] = *bytes;
        }
    });
    x_estate.tell(fmt::format("{} objects are damaged", versions.size()));
    x_estate.end_trouble_after(4s, [&objects, versions] {
        for (const auto& [key, version] : versions) {
            if ((objects.contains(key) ? Content(objects[key]) : Content()) == version.second) {
                objects[key] = version.first;
            }
        }
    });
    for (Location& site : x_estate.sites) {
        site.distrust_cuts();
    }
    return {};
}

Status Disasters::jump_clocks() {
    x_harm.jump_by_a_year(*hit_any_site("a wrong year").cluster);
    x_estate.end_trouble_after(5s);
    return {};
}

Status Disasters::mistype_secret() {
    TRY(x_estate.calm_down());
    Location& site = hit_any_site("a mistyped secret");
    const std::int32_t broker = x_harm.mistype_secret(*site.cluster);
    work_for(1s);
    x_harm.correct_secret(*site.cluster, broker);
    return site->heal();
}

// The link is often paused, so that it has not copied them.
Status Disasters::delete_records() {
    Location& site = x_estate.primary();
    const Place place{x_random.chance(0.5) ? link::kEvents : link::kLedger, 0};
    if (x_random.chance(0.6)) {
        (void)x_operator.give(x_estate.standby(), LinkAction::pause);
        x_world.run_for(200ms);
    }
    TRY(x_estate.write(site, place, 3));
    TRY(x_estate.audit(site));
    const LogImage& log = site.logs.at(place);
    const std::int64_t below =
        x_random.between(x_random.chance(0.7) ? log.end - 2 : log.start, log.end);
    for (auto at = log.committed.begin(); at != log.committed.lower_bound(below); ++at) {
        x_estate.deleted.insert(at->second.value.value());
    }
    x_estate.tell(fmt::format("{} is to begin at {} of {}", place.to_string(), below, log.end));
    return x_estate.eventually("the records are deleted",
                               [&] { return site->admin.delete_records(place, below); });
}

Status Disasters::delete_topic(Location& site, const std::string& topic) {
    x_estate.tell(topic + " is deleted");
    for (std::int32_t index = 0; index < x_estate.partition_counts.at(topic); ++index) {
        site.holdings.release({topic, index}, 0);
    }
    return x_estate.eventually("the topic is deleted", [&]() -> Status {
        TRY(site->admin.delete_topic(topic));
        const bool exists = TRY(site->admin.partitions()).contains({topic, 0});
        return exists ? fail(Errc::busy, "it exists") : Status{};
    });
}

// While the link is paused, an ordinary topic takes the place of a mirror.
Status Disasters::replace_mirror() {
    Location& site = x_estate.standby();
    const std::string topic = x_estate.any_topic();
    TRY(x_estate.calm_down());
    TRY(order(LinkAction::pause));
    x_world.run_for(500ms);
    TRY(delete_topic(site, topic));
    TRY(x_estate.open_topic(site, topic));
    TRY(x_estate.write(site, {topic, 0}, 2));
    return order(LinkAction::resume);
}

// The standby keeps the old topic. Its link sees it missing for a while, or only finds the new one.
Status Disasters::create_topic_again() {
    const bool is_seen = x_random.chance(0.4);
    TRY(x_estate.calm_down());
    TRY(is_seen ? x_operator.converge() : x_estate.audit(x_estate.primary()));
    Location& site = x_estate.primary();
    const std::string topic = x_estate.any_topic();
    TRY(delete_topic(site, topic));
    if (is_seen) {
        TRY(await_standstill("stop:topic-deleted"));
        (void)x_operator.tend(x_estate.standby(), TRY(x_operator.status(x_estate.standby())));
    }
    return x_estate.start_applications();
}

// The standby has a value whose tombstone comes and goes while the link is paused.
Status Disasters::expire_tombstone() {
    const Place place{link::kTable, 0};
    Location& source = x_estate.primary();
    Location& copy = x_estate.standby();
    const auto keep_tombstones_for = [&](const std::string& millis) -> Status {
        TRY(source->set(place.topic, "delete.retention.ms", millis));
        return x_estate.eventually("the setting is copied", [&]() -> Status {
            const auto value = TRY(copy->admin.topic_setting(place.topic, "delete.retention.ms"));
            return value == millis ? Status{} : fail(Errc::busy, "it is " + value);
        });
    };
    TRY(x_estate.calm_down());
    TRY(source->write(place, {kDoomed, kDoomed}));
    TRY(x_operator.converge());
    TRY(keep_tombstones_for("2000"));
    TRY(order(LinkAction::pause));
    x_world.run_for(1s);
    TRY(source->write(place, {kDoomed, std::nullopt}));
    TRY(x_estate.audit(source));
    TRY(x_estate.eventually("the tombstone is removed", [&]() -> Status {
        TRY(source->end_hold());
        TRY(x_estate.write(source, place, 5));
        x_world.run_for(1s);
        const auto is_doomed = [](const auto& record) { return record.second.key == kDoomed; };
        return std::ranges::none_of(TRY(source->admin.read(place)).committed, is_doomed)
                   ? Status{}
                   : fail(Errc::busy, "it is there");
    }));
    TRY(order(LinkAction::resume));
    TRY(await_standstill("stop:tombstones-lost"));
    x_estate.has_hidden_gaps = true;
    source.distrust_cuts();
    copy.distrust_cuts();
    return keep_tombstones_for("86400000");
}

}  // namespace millrace::sim::estate
