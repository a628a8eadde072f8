#include "tests/sim/link/accidents.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/tier/tier_admin.h"

namespace millrace::sim::link {

namespace {

struct Remedy {
    kafka::LinkRemedy code;
    std::string_view option;  // the partition's problem must name it
};

Status write_entries(LinkedSites& sites, const Place& place, std::int64_t count) {
    ManagedSite& source = sites.source();
    for (std::int64_t i = 0; i < count; ++i) {
        const Entry entry{
            "filler", fmt::format("filler.{}.{}", source.site.name(), ++source.workload().values)};
        TRY(sites.eventually("the source takes a record", [&]() -> Status {
            TRY(source.admin.write(place, entry));
            return {};
        }));
    }
    return {};
}

// The image of the copy once it has all that the source has. As in Kafka, a power failure can undo a
// deletion on some replicas, so the next leader may begin as late as was ordered until now.
Result<LogImage> read_complete_copy(LinkedSites& sites, const Place& place) {
    LogImage copied;
    TRY(sites.eventually("the partition is copied", [&]() -> Status {
        const LogImage original = TRY(sites.source().admin.read(place));
        copied = TRY(sites.copy().admin.read(place));
        return check_same_below(original, copied, original.end);
    }));
    copied.start = std::max(copied.start, sites.deletable_end(place));
    return copied;
}

// The source has lost what was acknowledged for the topic, and its producers have to start again.
void forget_topic(LinkedSites& sites, const std::string& topic) {
    std::erase_if(sites.source().workload().acknowledged,
                  [&](const AcknowledgedEntry& record) { return record.place.topic == topic; });
    sites.source().site.restart_clients();
}

Status await_stop(LinkedSites& sites, const Place& place, std::string_view advice) {
    return sites.eventually("the partition is stopped", [&]() -> Status {
        const LinkStatus status = TRY(sites.copy().admin.link_status());
        for (const auto& topic : status.topics) {
            const auto is_wanted = [&](const auto& partition) {
                return partition.index == place.partition && partition.is_stopped &&
                       partition.problem.contains(advice);
            };
            if (topic.name == place.topic && std::ranges::any_of(topic.partitions, is_wanted)) {
                return {};
            }
        }
        return fail(Errc::busy, fmt::format("no stop of {} names {}", place.to_string(), advice));
    });
}

// A compacted copy may have grown up to the first gap.
Status check_whole(LinkedSites& sites, const LogImage& before) {
    return sites.eventually("the stopped copy is whole", [&]() -> Status {
        const LogImage now = TRY(sites.copy().admin.read(before.place));
        if (!now.is_compacted() && (now.start > before.start || now.end != before.end)) {
            return fail(Errc::conflict, fmt::format("{} had the offsets {} to {}, and has {} to {}",
                                                    now.place.to_string(), before.start, before.end,
                                                    now.start, now.end));
        }
        return check_same_below(before, now, before.end);
    });
}

// Neither faults, nor further records at the source, nor a plain resume may end the stop.
Status stay_stopped(LinkedSites& sites, const LogImage& before, const Remedy& remedy) {
    sites.source().workload().is_writing = true;
    sites.plan_faults(3s);
    TRY(await_stop(sites, before.place, remedy.option));
    if (sites.world().random().chance(0.5)) {
        TRY(sites.order(sites.order_of(kafka::LinkAction::resume)));
    }
    sites.run_between(1'000, 5'000);
    TRY(sites.heal());
    TRY(await_stop(sites, before.place, remedy.option));
    return check_whole(sites, before);
}

Status apply_remedy(LinkedSites& sites, const std::string& topic, const Remedy& remedy) {
    kafka::AlterLinkRequest request = sites.order_of(kafka::LinkAction::resume);
    request.topics = topic;
    request.remedy = static_cast<std::int8_t>(remedy.code);
    sites.copy().site.replica_checks().expect_rewind(topic);
    sites.plan_faults(2s);
    // An order whose response was lost is refused when it is repeated.
    TRY(sites.eventually("the remedy is accepted", [&]() -> Status {
        const Status accepted = sites.copy().admin.alter_link(request);
        return accepted || TRY(sites.copy().admin.link_status()).lag_records >= 0 ? Status{}
                                                                                  : accepted;
    }));
    sites.run_between(1'000, 4'000);
    TRY(sites.heal());
    TRY(sites.catch_up());
    sites.source().site.replica_checks().end_rewinds();
    sites.copy().site.replica_checks().end_rewinds();
    return {};
}

Status survive(LinkedSites& sites, const LogImage& before, const Remedy& remedy) {
    TRY(stay_stopped(sites, before, remedy));
    return apply_remedy(sites, before.place.topic, remedy);
}

void for_other_brokers(const Site& site, std::int32_t except,
                       const std::function<void(const std::string&)>& act) {
    for (std::int32_t id = 1; id <= site.broker_count(); ++id) {
        if (id != except) {
            act(site.broker(id));
        }
    }
}

}  // namespace

// The leader writes alone, and then only the others come back. Their log may grow beyond the copy
// before the link sees it.
Status elect_unclean_leader(LinkedSites& sites) {
    World& world = sites.world();
    ManagedSite& source = sites.source();
    const Place place{kEvents, 0};
    const std::int32_t leader = TRY(source.admin.partitions()).at(place).leader;
    for_other_brokers(source.site, leader,
                      [&](const std::string& name) { world.crash(name, CrashKind::process); });
    TRY(write_entries(sites, place, world.random().between(1, 5)));
    const LogImage before = TRY(read_complete_copy(sites, place));
    const bool is_hidden = world.random().chance(0.5);
    if (is_hidden) {
        sites.separate();
    }
    source.site.replica_checks().expect_rewind(kEvents);
    world.crash(source.site.broker(leader), CrashKind::power);
    for_other_brokers(source.site, leader, [&](const std::string& name) { world.start(name); });
    TRY(sites.eventually("another broker leads", [&]() -> Status {
        TRY(source.admin.elect_uncleanly(place));
        TRY(source.admin.read(place));
        return {};
    }));
    const std::int64_t written = world.random().between(0, 8);
    TRY(write_entries(sites, place, written));
    // Until the old leader has cut its log, the controller may elect it again for the longer one.
    world.start(source.site.broker(leader));
    TRY(sites.heal());
    sites.join();
    const Remedy remedy{kafka::LinkRemedy::set_aside_tail, "--set-aside-tail"};
    if (written == 0) {  // that cut is durable only with the next record
        TRY(await_stop(sites, place, remedy.option));
        TRY(write_entries(sites, place, 1));
    }
    return survive(sites, before, remedy);
}

// The link sees the topic missing for a while, or only finds another topic of that name.
Status create_topic_again(LinkedSites& sites) {
    ManagedSite& source = sites.source();
    const Place place{kEvents, 0};
    const LogImage before = TRY(read_complete_copy(sites, place));
    const bool is_hidden = sites.world().random().chance(0.5);
    if (is_hidden) {
        sites.separate();
    }
    TRY(sites.eventually("the topic is deleted",
                         [&] { return source.admin.delete_topic(kEvents); }));
    if (!is_hidden) {
        TRY(await_stop(sites, place, "millrace link "));
        TRY(check_whole(sites, before));
    }
    forget_topic(sites, kEvents);
    const auto is_deleted = [](const auto& entry) { return entry.first.topic == kEvents; };
    std::erase_if(source.workload().latest_ends, is_deleted);
    std::erase_if(source.workload().offsets, is_deleted);
    TRY(sites.eventually("the topic is there again", [&]() -> Status {
        TRY(source.admin.create_topic(kEvents, source.workload().partition_counts.at(kEvents)));
        TRY(source.admin.read(place));
        return {};
    }));
    TRY(write_entries(sites, place, sites.world().random().chance(0.5) ? before.end + 3 : 1));
    sites.join();
    return survive(sites, before, {kafka::LinkRemedy::copy_anew, "--copy-anew"});
}

Status delete_beyond_copy(LinkedSites& sites) {
    const Place place{kEvents, 0};
    const LogImage before = TRY(read_complete_copy(sites, place));
    sites.separate();
    const std::int64_t written = sites.world().random().between(1, 6);
    TRY(write_entries(sites, place, written));
    const std::int64_t start = before.end + sites.world().random().between(1, written);
    sites.allow_deletion(place, start);
    TRY(sites.eventually("the records are deleted",
                         [&] { return sites.source().admin.delete_records(place, start); }));
    // A broker writes its first checkpoint of log start offsets 30 s after its start.
    sites.world().run_for(30s);
    sites.join();
    return survive(sites, before, {kafka::LinkRemedy::skip_lost, "--skip-lost"});
}

// The copy has a value whose tombstone comes and goes while the sites are separated.
Status remove_unseen_tombstone(LinkedSites& sites) {
    SiteAdmin& admin = sites.source().admin;
    const Place place{kTable, 0};
    const auto keep_tombstones_for = [&](const std::string& millis) {
        return sites.eventually("the setting is changed", [&] {
            return admin.set_topic_setting(kTable, "delete.retention.ms", millis);
        });
    };
    TRY(admin.write(place, {"doomed", "doomed.1"}));
    TRY(keep_tombstones_for("5000"));
    TRY(sites.eventually("the setting is copied", [&]() -> Status {
        const std::string value =
            TRY(sites.copy().admin.topic_setting(kTable, "delete.retention.ms"));
        return value == "5000" ? Status{} : fail(Errc::busy, "it is " + value);
    }));
    const LogImage before = TRY(read_complete_copy(sites, place));
    sites.separate();
    TRY(admin.write(place, {"doomed", std::nullopt}));
    const auto is_doomed = [](const auto& record) { return record.second.key == "doomed"; };
    // A broker that has started with a wrong clock takes the correction for a jump.
    tier::TierAdmin person(sites.world(), sites.source().site);
    TRY(sites.eventually(
        "the tombstone is removed",
        [&]() -> Status {
            TRY(person.confirm_clock(
                sites.world().wall_millis(sites.source().site.servers().front())));
            TRY(write_entries(sites, place, 12));
            const LogImage log = TRY(admin.read(place));
            return std::ranges::none_of(log.committed, is_doomed) ? Status{}
                                                                  : fail(Errc::busy, "it is there");
        },
        3s));
    sites.join();
    const Remedy remedy{kafka::LinkRemedy::copy_anew, "--copy-anew"};
    TRY(await_stop(sites, place, remedy.option));
    TRY(keep_tombstones_for("86400000"));
    forget_topic(sites, kTable);
    return survive(sites, before, remedy);
}

}  // namespace millrace::sim::link
