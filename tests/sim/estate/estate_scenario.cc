#include "tests/sim/estate/estate_scenario.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/estate/disasters.h"
#include "tests/sim/scenarios/variants.h"

namespace millrace::sim::estate {

namespace {

constexpr const char* kNegativeControl = "unannounced-cuts";
constexpr std::string_view kTieredMirror = "tiered-mirror";  // some records are only in its bucket

class EstateRun {
 public:
    explicit EstateRun(const ScenarioOptions& options)
        : x_estate(options), x_operator(x_estate, options.estate != kNegativeControl) {}

    Outcome run();

    Status pause() { return try_order(LinkAction::pause); }
    Status resume() { return try_order(LinkAction::resume); }
    Status promote();
    Status fail_over();
    Status reverse() { return x_operator.attach_all(); }
    Status detach();
    Status attach() { return x_operator.attach(x_estate.any_topic()); }
    Status repair() { return x_operator.converge(); }
    Status restore() { return x_disasters.restore_from_backup(); }
    Status restore_coordinator() { return x_disasters.restore_coordinator(); }
    Status delete_records() { return x_disasters.delete_records(); }
    Status create_topic_again() { return x_disasters.create_topic_again(); }
    Status replace_mirror() { return x_disasters.replace_mirror(); }
    Status expire_tombstone() { return x_disasters.expire_tombstone(); }
    Status suffer() { return have_accident(x_estate.world, x_disasters); }

 private:
    Status run_stages();
    Status prepare();
    Status take_step();
    Status check_all();
    Status try_order(LinkAction action);
    Status move_positions_apart();
    Status move_applications();
    Status write_at_standby(const std::string& topic);

    Estate x_estate;
    Random& x_random = x_estate.random;
    LinkOperator x_operator;
    Consumers x_consumers{x_estate};
    Disasters x_disasters{x_estate, x_operator, x_consumers};
};

struct Step {
    std::string_view name;
    Status (EstateRun::*take)();
    // How often it is drawn while the standby has a link that has not ended, and otherwise.
    std::array<std::size_t, 2> weights;
};

constexpr auto kSteps = std::to_array<Step>({
    {"pause", &EstateRun::pause, {4, 1}},
    {"resume", &EstateRun::resume, {2, 1}},
    {"promote", &EstateRun::promote, {8, 0}},
    {"fail-over", &EstateRun::fail_over, {10, 0}},
    {"reverse", &EstateRun::reverse, {0, 24}},
    {"detach", &EstateRun::detach, {6, 0}},
    {"attach", &EstateRun::attach, {3, 4}},
    {"repair", &EstateRun::repair, {3, 4}},
    {"restore", &EstateRun::restore, {7, 6}},
    {"old-coordinator", &EstateRun::restore_coordinator, {1, 0}},
    {"deleted-records", &EstateRun::delete_records, {3, 2}},
    {"recreated-topic", &EstateRun::create_topic_again, {2, 1}},
    {"replaced-mirror", &EstateRun::replace_mirror, {2, 0}},
    {"expired-tombstone", &EstateRun::expire_tombstone, {1, 0}},
    {"accident", &EstateRun::suffer, {7, 4}},
});

Outcome EstateRun::run() {
    World& world = x_estate.world;
    if (const Status ended = run_stages(); !ended) {
        const std::string& why = ended.error().message;
        world.violation(why.contains("lost: ") ? why.substr(why.find("lost: ")) : why);
    }
    if (!world.violations().empty()) {
        world.violation(x_estate.standby()->admin.describe_link() + x_estate.story());
    }
    return backup::outcome_of(x_estate.shared, x_estate.restores);
}

// Whatever the steps have left, the standby can catch up and take over, and the backups go on.
Status EstateRun::run_stages() {
    TRY(prepare());
    for (std::int64_t left = x_random.between(3, 5); left > 0; --left) {
        TRY(take_step());
    }
    x_estate.tell("the steps are over");
    TRY(x_estate.calm_down());
    TRY(x_operator.converge());
    const auto& pasts = x_estate.standby()->history.partitions();
    if (const Place tiered{link::kLedger, 0};
        pasts.at(tiered).local_start > x_estate.standby().logs.at(tiered).start) {
        x_estate.reach(kTieredMirror);
    }
    TRY(promote());
    x_estate.write_for(600ms);
    TRY(x_disasters.await_cut(x_estate.sites[x_random.below(2)]));
    TRY(check_all());
    return x_consumers.finish();
}

Status EstateRun::prepare() {
    TRY(x_estate.calm_down());
    TRY(x_consumers.configure());
    TRY(x_estate.start_applications());
    x_estate.write_for(1s);
    TRY(x_estate.write(x_estate.primary(), {link::kLedger, 0}, 6));
    x_estate.world.run_for(500ms);
    TRY(x_estate.audit(x_estate.primary()));
    TRY(x_consumers.finish());
    TRY(x_operator.converge());
    TRY(x_estate.eventually("the positions are copied",
                            [this] { return x_consumers.check_nothing_repeated(link::kLedger); }));
    for (Location& site : x_estate.sites) {
        site.sound_since = x_estate.world.now();
    }
    return {};
}

Status EstateRun::take_step() {
    const LinkStatus status = TRY(x_operator.status(x_estate.standby()));
    const bool is_linked = !status.name.empty() && !kafka::is_cut_over(state_of(status));
    std::vector<const Step*> lots;
    for (const Step& step : kSteps) {
        lots.insert(lots.end(), step.weights[is_linked ? 0 : 1], &step);
    }
    const Step& step = *lots[x_random.below(lots.size())];
    x_estate.write_for(1'500ms);
    x_estate.run_between(300, 1'000);
    x_consumers.work();
    if (!x_estate.has_trouble() && x_random.chance(0.15)) {
        Location& site = x_random.chance(0.6) ? x_estate.standby() : x_estate.primary();
        x_estate.tell("faults at " + site->site.name());
        site->plan_faults(2s);
        x_estate.end_trouble_after(4s);
    }
    x_estate.run_between(0, 500);
    x_estate.reach(step.name, fmt::format("({} is the primary)", x_estate.primary()->site.name()));
    TRY((this->*step.take)());
    // The next command meets the wrong clocks or objects, for whose end a check would wait.
    return step.take == &EstateRun::suffer && x_estate.has_trouble() ? Status{} : check_all();
}

Status EstateRun::check_all() {
    for (Location& site : x_estate.sites) {
        TRY(x_estate.audit(site));
        Disasters::note_cut(site);
    }
    return x_consumers.check_nothing_skipped();
}

// It may be refused. Sometimes it goes to the link that has ended at the primary.
Status EstateRun::try_order(LinkAction action) {
    (void)x_operator.give(x_random.chance(0.8) ? x_estate.standby() : x_estate.primary(), action);
    return {};
}

// Somebody replays records on both sides, each time from another offset.
Status EstateRun::move_positions_apart() {
    const Place place{link::kLedger, 0};
    const std::string group = x_random.chance(0.5) ? kReaders : kWorkers;
    TRY(x_operator.converge());
    const std::int64_t position = TRY(positions_of(x_estate.primary(), group))[place];
    if (position < 2 || TRY(positions_of(x_estate.standby(), group))[place] != position) {
        return {};
    }
    x_estate.tell(fmt::format("the {} are set back from {} on both sides", group, position));
    TRY(reset_position(x_estate.primary(), group, place, position - 2));
    return reset_position(x_estate.standby(), group, place, position - 1);
}

// A promotion says that nothing is missing, except in the topics that have left the link before.
Status EstateRun::promote() {
    Location& copy = x_estate.standby();
    if (!x_estate.has_trouble() && x_random.chance(0.05)) {
        (void)move_positions_apart();  // a member of the queue prevents it
    }
    TRY(x_estate.primary()->stop_writing());
    const LinkStatus before = TRY(x_operator.status(copy));
    TRY(x_operator.cut_over(copy, LinkAction::promote));
    const LinkStatus after = TRY(x_operator.status(copy));
    const auto has_left = [&](const std::string& topic) {
        const auto now = std::ranges::find(after.topics, topic, &LinkStatus::Topic::name);
        if (now == after.topics.end()) {
            return std::ranges::count(after.detached_topics, topic) > 0;
        }
        return now->state.starts_with("fail") ||
               (std::ranges::count(before.topics, topic, &LinkStatus::Topic::name) > 0 &&
                !is_mirrored(before, topic));
    };
    TRY(x_estate.audit(x_estate.primary()));
    TRY(x_estate.eventually("the promoted topics are complete", [&]() -> Status {
        TRY(x_estate.audit(copy));
        for (const auto& [topic, count] : x_estate.partition_counts) {
            if (!has_left(topic)) {
                TRY(x_estate.check_arrived(topic));
                TRY(topic == link::kTable ? Status{} : x_consumers.check_nothing_repeated(topic));
            }
        }
        return {};
    }));
    return move_applications();
}

// The primary goes on meanwhile. After a drill the applications stay there.
Status EstateRun::fail_over() {
    if (x_random.chance(0.5)) {
        x_estate.tell("the sites are separated");
        x_estate.set_separated(true);
        x_estate.write_for(1s);
        x_estate.run_between(300, 1'000);
    }
    TRY(x_operator.cut_over(x_estate.standby(), LinkAction::failover));
    x_estate.set_separated(false);
    if (x_random.chance(0.3)) {  // this tail reaches the bucket
        TRY(x_estate.write(x_estate.primary(), {link::kLedger, 0}, 6));
    }
    x_consumers.work();
    TRY(x_estate.audit(x_estate.primary()));
    return x_random.chance(0.25) ? write_at_standby(x_estate.any_topic()) : move_applications();
}

Status EstateRun::detach() {
    const std::string topic = x_estate.any_topic();
    if (!is_mirrored(TRY(x_operator.status(x_estate.standby())), topic)) {
        return {};
    }
    TRY(x_operator.cut_over(x_estate.standby(), LinkAction::detach, topic));
    return write_at_standby(topic);
}

Status EstateRun::write_at_standby(const std::string& topic) {
    Location& site = x_estate.standby();
    TRY(x_estate.open_topic(site, topic));
    return x_estate.write(site, {topic, 0}, tier::draw_from(x_random, {0, 1, 6}));
}

Status EstateRun::move_applications() {
    x_estate.swap_roles();
    x_estate.tell("the applications move to " + x_estate.primary()->site.name());
    return x_estate.start_applications();
}

}  // namespace

std::vector<std::string> scenario_names() {
    return {"commands", kNegativeControl};
}

std::vector<std::string> possible_accidents() {
    std::vector<std::string> names = accident_names();
    std::ranges::move(bucket_accident_names(), std::back_inserter(names));
    return names;
}

std::vector<std::string> mark_names() {
    std::vector<std::string> names = possible_accidents();
    std::ranges::move(names_of(kSteps), std::back_inserter(names));
    std::ranges::move(LinkOperator::marks(), std::back_inserter(names));
    for (const std::string_view name : {kRestoredPrimary, kRestoredStandby, kTieredMirror}) {
        names.emplace_back(name);
    }
    return names;
}

Outcome run_estate(const ScenarioOptions& options) {
    return EstateRun(options).run();
}

}  // namespace millrace::sim::estate
