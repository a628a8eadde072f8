#include "tests/sim/link/linked_sites.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace millrace::sim::link {

namespace {

// Faults that follow each other, a slow start, an expired session and back-offs.
constexpr Duration kGoalMax = 120s;
constexpr Duration kPauseMax = 13s;  // see Faults::length

std::int16_t draw_brokers(Random& random, std::int16_t least) {
    return std::max(least, std::array<std::int16_t, 4>{1, 2, 3, 3}[random.below(4)]);
}

void append_all(std::vector<std::string>& to, const std::vector<std::string>& names) {
    to.insert(to.end(), names.begin(), names.end());
}

}  // namespace

LinkedSites::LinkedSites(World& world, std::int16_t source_brokers_least)
    : x_world(world),
      x_journals(world),
      x_source(std::make_unique<ManagedSite>(world, x_journals, "east",
                                             draw_brokers(world.random(), source_brokers_least))),
      x_copy(std::make_unique<ManagedSite>(world, x_journals, "west",
                                           draw_brokers(world.random(), 1))) {}

Status LinkedSites::eventually(std::string_view goal, const std::function<Status()>& attempt,
                               Duration pause) {
    x_world.note("scenario", "awaits", goal);
    const Instant deadline = x_world.now() + kGoalMax;
    Status last = attempt();
    while (!last && x_world.now() < deadline && x_world.violations().empty()) {
        x_world.note("scenario", "not-yet", last.error().message);
        x_world.run_for(pause);
        last = attempt();
    }
    if (last) {
        return {};
    }
    return fail(Errc::timed_out, fmt::format("waited in vain until {}: {}; {}", goal,
                                             last.error().message, x_copy->admin.describe_link()));
}

Outcome LinkedSites::outcome() {
    Outcome outcome{
        .violations = x_world.violations(),
        .trace_hash = x_world.trace_hash(),
        .events = x_world.trace().events(),
        .coordinators = 2,
        .faults = x_fault_count,
        .replays = x_journals.replays(),
        .situations = x_world.situations().counts(),
        .virtual_seconds = static_cast<double>(x_world.now().since_start.count()) * 1e-9};
    for (Site* const site : {&x_source->site, &x_copy->site}) {
        outcome.brokers += static_cast<std::size_t>(site->broker_count());
        outcome.elections += site->replica_checks().elections();
        outcome.records_acknowledged += site->workload().records;
        outcome.commits_acknowledged += site->workload().commits;
        outcome.transactions_committed += site->workload().transactions;
        for (const std::string& server : site->servers()) {
            outcome.power_losses += x_world.power_losses(server);
        }
    }
    return outcome;
}

void LinkedSites::run_between(std::int64_t least_millis, std::int64_t most_millis) {
    x_world.run_for(std::chrono::milliseconds(x_world.random().between(least_millis, most_millis)));
}

void LinkedSites::plan_faults(Duration within, FaultScope scope) {
    Faults::Machines machines{x_copy->site.servers(), x_copy->site.clients()};
    if (scope == FaultScope::both_sites) {
        append_all(machines.servers, x_source->site.servers());
        append_all(machines.clients, x_source->site.clients());
    }
    Faults& faults = x_schedules.emplace_back(x_world, std::move(machines));
    faults.plan(0s, within, false);
    x_fault_count += faults.planned();
}

void LinkedSites::kill_at_copy() {
    Random& random = x_world.random();
    const auto any = static_cast<std::int32_t>(random.between(1, x_copy->site.broker_count()));
    const std::string broker =
        x_copy->site.broker(random.chance(0.6) ? x_copy->admin.controller().value_or(any) : any);
    x_world.crash(broker, random.chance(0.5) ? CrashKind::power : CrashKind::process);
    x_world.events().after(std::chrono::milliseconds(random.between(10, 9'000)),
                           [this, broker] { x_world.start(broker); });
    ++x_fault_count;
}

void LinkedSites::for_each_route(
    const std::function<void(const std::string&, const std::string&)>& visit) {
    for (const std::string& one : x_source->site.servers()) {
        for (const std::string& other : x_copy->site.servers()) {
            visit(one, other);
            visit(other, one);
        }
    }
}

void LinkedSites::separate() {
    for_each_route([this](const auto& from, const auto& to) { x_world.cut(from, to); });
    ++x_fault_count;
}

void LinkedSites::join() {
    for (const std::string& server : x_copy->site.servers()) {
        x_world.reset_connections(server, 1.0);
    }
    for_each_route([this](const auto& from, const auto& to) { x_world.heal(from, to); });
}

Status LinkedSites::heal() {
    for (; x_healed < x_schedules.size(); ++x_healed) {
        x_schedules[x_healed].heal();
    }
    return eventually("all replicas are in sync", [this]() -> Status {
        TRY(x_source->admin.partitions(true));
        TRY(x_copy->admin.partitions(true));
        return {};
    });
}

Status LinkedSites::calm_down() {
    for (const std::string& server : x_source->site.servers()) {
        x_world.correct_clock(server);
    }
    const Instant calm = x_world.now() + kPauseMax;
    TRY(heal());
    x_world.run_for(std::max(calm - x_world.now(), Duration{}));
    return heal();
}

kafka::AlterLinkRequest LinkedSites::order_of(kafka::LinkAction action) const {
    return {.name = "from-" + x_source->site.name(), .action = static_cast<std::int8_t>(action)};
}

Status LinkedSites::order(const kafka::AlterLinkRequest& request) {
    return eventually(fmt::format("action {} of the link is accepted", request.action),
                      [&] { return x_copy->admin.alter_link(request); });
}

kafka::AlterLinkRequest LinkedSites::creation(bool is_reverse) {
    namespace setting = kafka::link_setting;
    kafka::AlterLinkRequest request = order_of(kafka::LinkAction::create);
    const auto set = [&](std::string_view name, std::string value) {
        request.settings.push_back({std::string(name), std::move(value)});
    };
    set(setting::kSource, x_source->site.address());
    set(setting::kTopics, "t-.*");
    set(setting::kGroups, "readers-.*");
    set(setting::kReplicationFactor, std::to_string(x_copy->site.broker_count()));
    set(setting::kConnections, std::to_string(x_world.random().between(1, 2)));
    if (x_world.random().chance(0.2)) {
        set(setting::kRate, "20000");
    }
    if (is_reverse) {
        set(setting::kReverse, "true");
        request.remedy = std::to_underlying(kafka::LinkRemedy::set_aside_tail);
    }
    return request;
}

Status LinkedSites::stop_writing(ManagedSite& at) {
    at.workload().is_writing = false;
    return eventually(
        "the clients have finished",
        [&]() -> Status {
            if (at.workload().busy.empty()) {
                return {};
            }
            return fail(Errc::busy, fmt::format("{} get no success", at.workload().busy));
        },
        100ms);
}

Status LinkedSites::catch_up() {
    TRY(stop_writing(*x_source));
    return eventually("the copy equals the source", [this] { return check_equal(); }, 1s);
}

Status LinkedSites::check_equal() {
    const LinkStatus status = TRY(x_copy->admin.link_status());
    if (status.state != kafka::name_of(kafka::LinkState::mirroring) || status.lag_records != 0) {
        return fail(Errc::busy, fmt::format("the lag is {}", status.lag_records));
    }
    const auto copies = TRY(x_copy->admin.partitions(true));
    std::map<Place, std::int64_t> ends;
    for (const auto& [place, state] : TRY(x_source->admin.partitions(true))) {
        if (!copies.contains(place) || copies.at(place).leader_epoch <= state.leader_epoch) {
            return fail(Errc::busy, place.to_string() + " has no copy with a higher leader epoch");
        }
        const LogImage original = TRY(x_source->admin.read(place));
        const LogImage copied = TRY(x_copy->admin.read(place));
        if (copied.end != original.end || copied.start < original.start) {
            return fail(
                Errc::busy,
                fmt::format("{} has the offsets {} to {}, and its copy {} to {}", place.to_string(),
                            original.start, original.end, copied.start, copied.end));
        }
        TRY(check_start(copied));
        TRY(check_same_below(original, copied, original.end));
        TRY(check_acknowledged(copied, x_source->workload().acknowledged));
        TRY(check_epochs(copied));
        ends[place] = copied.end;
    }
    return check_offsets(ends);
}

// A consumer that has read a batch at the source must not be told of a truncation here.
Status LinkedSites::check_epochs(const LogImage& copied) {
    std::map<std::int32_t, std::int64_t> ends;
    for (const auto& [base, bytes] : copied.batches) {
        ends[view_of(bytes).partition_leader_epoch().value()] =
            view_of(bytes).next_offset().value();
    }
    for (const auto& [epoch, end] : ends) {
        if (const std::int64_t told = TRY(x_copy->admin.end_of_epoch(copied.place, epoch));
            told < end) {
            return fail(Errc::conflict,
                        fmt::format("epoch {} of {} reaches offset {}, and is said to end at {}",
                                    epoch, copied.place.to_string(), end, told));
        }
    }
    return {};
}

Status LinkedSites::check_offsets(const std::map<Place, std::int64_t>& ends) {
    const auto copied = TRY(x_copy->admin.offsets_of(x_source->site.group()));
    for (const auto& [place, committed] : x_source->workload().offsets) {
        const std::int64_t found = copied.contains(place) ? copied.at(place) : -1;
        const std::int64_t end = ends.contains(place) ? ends.at(place) : -1;
        const auto is_found = [&](std::int64_t offset) { return std::min(offset, end) == found; };
        if (!is_found(committed.acknowledged) &&
            std::ranges::none_of(committed.unanswered, is_found)) {
            return fail(Errc::conflict,
                        fmt::format("the group has committed offset {} of {}, and the copy has {}",
                                    committed.acknowledged, place.to_string(), found));
        }
    }
    return {};
}

void LinkedSites::allow_deletion(const Place& place, std::int64_t below) {
    x_deletable_ends[place] = std::max(x_deletable_ends[place], below);
}

std::int64_t LinkedSites::deletable_end(const Place& place) const {
    const auto found = x_deletable_ends.find(place);
    return found == x_deletable_ends.end() ? 0 : found->second;
}

// Compaction can remove the first segments, and the comparison of the keys covers that.
Status LinkedSites::check_start(const LogImage& log) const {
    if (!log.is_compacted() && log.start > deletable_end(log.place)) {
        return fail(Errc::conflict, fmt::format("{} starts at offset {} without an order",
                                                log.place.to_string(), log.start));
    }
    return {};
}

}  // namespace millrace::sim::link
