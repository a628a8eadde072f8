#include "tests/sim/estate/estate.h"

#include <fmt/format.h>

#include "tests/sim/estate/advice.h"
#include "tests/sim/link/site_clients.h"
#include "tests/sim/servers.h"

namespace millrace::sim::estate {

namespace {

// A run has many steps, so its clusters are small and notice failures soon.
backup::Role draw_role(Random& random) {
    backup::Role role{
        .brokers = tier::draw_from<std::int16_t>(random, {1, 1, 1, 1, 1, 1, 2, 2, 2, 3}),
        .interval = 2s,
        .settings = {{"zookeeper.session.timeout.ms", "3000"},
                     {"replica.lag.time.max.ms", "3000"},
                     {"offsets.topic.num.partitions", "1"},
                     {"transaction.state.log.num.partitions", "1"},
                     {"share.coordinator.state.topic.num.partitions", "1"},
                     {"group.share.session.timeout.ms", "2000"},
                     {"log.cleaner.backoff.ms", "500"}}};
    ConfigSource features;
    add_feature_settings(features, random, role.brokers);
    for (const Property& entry : features.entries) {
        role.settings.emplace(entry.key, entry.value);
    }
    return role;
}

// Such a topic serves nothing, and may wait for a command.
std::set<std::string> topics_being_cut(Location& site) {
    std::set<std::string> names;
    if (!site->site.replica_checks().rewinding().empty()) {
        const auto status = site->admin.link_status().value_or(link::LinkStatus());
        for (const auto& topic : status.topics) {
            if (is_being_cut(topic)) {
                names.insert(topic.name);
            }
        }
    }
    return names;
}

}  // namespace

Estate::Estate(const ScenarioOptions& options) : shared(options) {
    shared.start_store(1'000);
    shared.store_faults.delay /= 10;
    partition_counts = {{link::kEvents, 1}, {link::kLedger, 1}, {link::kTable, 1}};
    partition_counts[any_topic()] += random.chance(0.3) ? 1 : 0;
    for (Location& site : sites) {
        site.cluster = &add_cluster(site, draw_role(random));
        site.addresses = {site->site.address()};
    }
}

// A copy of the volumes has the damage of its original, so all clusters have the same victim.
Cluster& Estate::add_cluster(const Location& site, const backup::Role& role) {
    Cluster& cluster =
        restores.add_cluster(fmt::format("{}{}", site.name, restores.clusters().size()), role);
    cluster.site.workload().partition_counts = partition_counts;
    cluster.site.replica_checks().accidents().set_victim(cluster.site.broker(1));
    for (const std::string& server : cluster.site.servers()) {
        world.options_of(server).start_max = 1s;
    }
    return cluster;
}

std::vector<Place> Estate::places() const {
    std::vector<Place> all;
    for (const auto& [topic, count] : partition_counts) {
        for (std::int32_t index = 0; index < count; ++index) {
            all.push_back({topic, index});
        }
    }
    return all;
}

std::string Estate::any_topic() {
    return tier::draw_from(random, {link::kEvents, link::kLedger, link::kTable});
}

void Estate::tell(const std::string& what) {
    world.note("scenario", "tells", what);
    if (std::exchange(x_last_told, what) != what) {
        x_story += fmt::format("\n    {:>6} ms {:.300}", to_millis(world.now().since_start), what);
    }
}

void Estate::reach(std::string_view mark, const std::string& detail) {
    world.situations().count(mark);
    tell(fmt::format("{} {}", mark, detail));
}

void Estate::run_between(std::int64_t least_millis, std::int64_t most_millis) {
    world.run_for(1ms * random.between(least_millis, most_millis));
}

void Estate::end_trouble_after(Duration length, const std::function<void()>& undo) {
    ++x_troubles;
    world.events().after(length, [this, undo] {
        tell("the trouble ends");
        --x_troubles;
        for (const Location& site : sites) {
            shared.end_faults(site->site);
        }
        if (undo) {
            undo();
        }
    });
}

Status Estate::calm_down() {
    world.run_until([this] { return !has_trouble(); }, 60s);
    TRY(primary()->heal());
    return standby()->heal();
}

void Estate::set_separated(bool is_separated) {
    const auto change = is_separated ? &World::cut : &World::heal;
    for (const std::string& one : primary()->site.servers()) {
        for (const std::string& other : standby()->site.servers()) {
            (world.*change)(one, other);
            (world.*change)(other, one);
        }
    }
}

// A topic that is still being deleted counts as one that exists.
Status Estate::open_topic(Location& site, const std::string& topic) {
    site.holdings.end_releases(topic, world.now());
    return eventually(topic + " exists", [&]() -> Status {
        TRY(site->admin.create_topic(topic, partition_counts.at(topic)));
        return TRY(site->admin.partitions()).contains({topic, 0}) ? Status{}
                                                                  : fail(Errc::busy, "it does not");
    });
}

Status Estate::start_applications() {
    for (const auto& [topic, count] : partition_counts) {
        TRY(open_topic(primary(), topic));
    }
    TRY(primary()->set(link::kLedger, "segment.bytes", "700"));
    TRY(switch_tiering_on(primary()));
    link::Site& site = primary()->site;
    site.restart_clients();
    if (site.clients().empty()) {
        const std::string writer = site.name() + "-writer";
        const std::string transactor = site.name() + "-txn";
        site.start_client(writer, link::idempotent_writer(world, site, writer));
        site.start_client(transactor, link::transactional_writer(world, site, transactor));
    }
    return {};
}

Status Estate::switch_tiering_on(Location& site) {
    TRY(site->set(link::kLedger, "remote.storage.enable", "true"));
    return site->set(link::kLedger, "local.retention.bytes", "1");
}

void Estate::write_for(Duration length) {
    link::SiteWorkload& workload = primary()->site.workload();
    workload.is_writing = true;
    world.events().after(length, [&workload] { workload.is_writing = false; });
}

Status Estate::write(Location& site, const Place& place, std::int64_t count) {
    for (; count > 0; --count) {
        const std::string value =
            fmt::format("{}.{:.<150}", site->site.name(), ++site->site.workload().values);
        TRY(site->write(place, {"filler", value}));
    }
    return {};
}

// A mirror may have open transactions for as long as it does not copy.
Status Estate::read_logs(Location& site) {
    const auto present = TRY(site->admin.partitions());
    const std::set<std::string> closed = topics_being_cut(site);
    const auto& acknowledged = site->site.workload().acknowledged;
    for (const Place& place : places()) {
        LogImage& log = site.logs[place] = {.place = place};
        if (closed.contains(place.topic)) {
            log.end = INT64_MAX;  // as behind an open transaction
        } else if (present.contains(place)) {
            log = TRY(&site == &primary() ? site->read_closed(place) : site->admin.read(place));
        }
    }
    for (const auto& [place, log] : site.logs) {
        TRY(with_context("lost: " + site->site.name(), site.holdings.check(log, deleted)));
        TRY(link::check_acknowledged(log, acknowledged));
    }
    return {};
}

// A new leader may serve less for a moment.
Status Estate::audit(Location& site) {
    TRY(site->stop_writing());
    site.holdings.take_acknowledged(site->site.workload());
    TRY(eventually(site->site.name() + " serves its records", [&] { return read_logs(site); }));
    site->site.workload().acknowledged.clear();
    for (const auto& [place, log] : site.logs) {
        site.holdings.take_served(log, world.now());
    }
    return {};
}

Status Estate::check_arrived(const std::string& topic) {
    for (const auto& [place, log] : standby().logs) {
        if (place.topic != topic) {
            continue;
        }
        if (log.stable_end != log.end || log.end != primary().logs.at(place).end) {
            return fail(Errc::conflict,
                        fmt::format("{} ends at {}; its copy ends at {}, and is stable up to {}",
                                    place.to_string(), primary().logs.at(place).end, log.end,
                                    log.stable_end));
        }
        TRY(with_context("lost: in the copy", primary().holdings.check(log, deleted)));
    }
    return {};
}

}  // namespace millrace::sim::estate
