#include "tests/sim/estate/link_operator.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "tests/sim/estate/consumers.h"

namespace millrace::sim::estate {

namespace {

using kafka::LinkRemedy;

constexpr const char* kAllTopics = "t-.*";
constexpr std::string_view kPausedMark = "stop:paused";
constexpr std::string_view kCountedMark = "counted-tail";
// Of accepted orders, in the order of LinkAction and LinkRemedy.
constexpr auto kActionMarks = std::to_array<std::string_view>(
    {"link:create", "link:update", "link:pause", "link:resume", "link:promote", "link:failover",
     "link:delete", "link:attach", "link:detach"});
constexpr auto kRemedyMarks = std::to_array<std::string_view>(
    {"link:set-aside-tail", "link:skip-lost", "link:accept-gaps", "link:copy-anew"});

bool says(const Status& answer, std::string_view phrase) {
    return !answer && answer.error().message.contains(phrase);
}

// For a loop that has given an order, and looks at the status again.
Status look_again(const Status& answer) {
    return fail(Errc::busy, answer ? "the last order was accepted" : answer.error().message);
}

std::string source_of(const LinkStatus& status) {
    return std::ranges::find(status.settings, kafka::link_setting::kSource,
                             &kafka::LinkSetting::name)
        ->value.value();
}

void release_tail(Location& site, const Place& place, std::int64_t from, const std::string& text) {
    for (const auto& [base, bytes] : site.logs[place].batches) {
        if (text.contains("whole batches") && from < link::view_of(bytes).next_offset().value()) {
            from = std::min(from, base);
        }
    }
    const bool is_whole = place.topic == link::kTable && text.contains("as a whole");
    site.holdings.release(place, is_whole ? 0 : from);
    site->site.replica_checks().expect_rewind(place.topic);
}

// A partition may stop between the status and the order. It loses at most what follows the last
// batch that the source has too.
void release_late_stops(Estate& estate, Location& site, const std::string& topic,
                        const std::vector<Standstill>& shown, const std::string& text) {
    for (const Place& place : estate.places()) {
        if (place.topic != topic || std::ranges::count(shown, place, &Standstill::place) > 0) {
            continue;
        }
        const Result<LogImage> theirs = estate.other_than(site)->admin.read(place);
        for (const auto& [base, bytes] : site.logs[place].batches | std::views::reverse) {
            if (!theirs || (theirs->batches.contains(base) && theirs->batches.at(base) == bytes)) {
                break;
            }
            release_tail(site, place, base, text);
        }
    }
}

}  // namespace

bool is_mirrored(const LinkStatus& status, const std::string& topic) {
    const auto found = std::ranges::find(status.topics, topic, &LinkStatus::Topic::name);
    return found != status.topics.end() && state_of(*found) < LinkState::failing_over;
}

std::vector<std::string> LinkOperator::marks() {
    std::vector<std::string> names = standstill_marks();
    names.insert(names.end(), kActionMarks.begin(), kActionMarks.end());
    names.insert(names.end(), kRemedyMarks.begin(), kRemedyMarks.end());
    names.emplace_back(kPausedMark);
    names.emplace_back(kCountedMark);
    return names;
}

Result<LinkStatus> LinkOperator::status(Location& site) {
    Result<LinkStatus> found;
    TRY(x_estate.eventually("the status of the link is read", [&]() -> Status {
        found = site->admin.link_status();
        return found || found.error().message.ends_with("has 0 links") ? Status{}
                                                                       : fail(found.error());
    }));
    return found.value_or(LinkStatus());
}

Status LinkOperator::send(Location& site, const Order& order) {
    Status answer = site->admin.alter_link(order);
    x_estate.tell(fmt::format("  {} at {}: {}", to_command(order), site->site.name(),
                              answer ? "accepted" : answer.error().message));
    if (answer) {
        Situations& marks = x_estate.world.situations();
        marks.count(kActionMarks.at(static_cast<std::uint8_t>(order.action)));
        if (order.remedy > 0) {
            marks.count(kRemedyMarks.at(static_cast<std::size_t>(order.remedy) - 1));
        }
    }
    return answer;
}

Status LinkOperator::give(Location& site, LinkAction action, const std::string& topics) {
    const Order order{.action = std::to_underlying(action), .topics = topics};
    if (action > LinkAction::update) {
        return give(site, order);
    }
    const Status answer = give_settings(site, order, x_estate.random.chance(0.3));
    return says(answer, "--reverse") ? give_settings(site, order, true) : answer;
}

Status LinkOperator::give_settings(Location& site, Order order, bool is_reverse) {
    namespace setting = kafka::link_setting;
    const auto set = [&](std::string_view name, std::string value) {
        order.settings.push_back({std::string(name), std::move(value)});
    };
    set(setting::kSource, x_estate.other_than(site)->site.address());
    set(setting::kTopics, kAllTopics);
    set(setting::kGroups, ".*");
    set(setting::kReplicationFactor, std::to_string(site->site.broker_count()));
    set(setting::kConnections, "1");
    set(setting::kQuietTime, "300");
    set(setting::kReverse, is_reverse ? "true" : "false");
    return give(site, std::move(order));
}

Status LinkOperator::give(Location& site, Order order) {
    order.name = order.name.empty() ? "from-" + x_estate.other_than(site).name : order.name;
    Status answer = send(site, order);
    if (!says(answer, "repeat the command with --set-aside-tail") ||
        says(answer, "cannot compare")) {
        return answer;
    }
    x_estate.world.situations().count(kCountedMark);
    TRY(x_estate.audit(site));
    const std::string& text = answer.error().message;
    for (const Place& place : x_estate.places()) {
        if (const std::size_t at = text.find(place.to_string() + " ("); at != std::string::npos) {
            const std::int64_t from = TRY(number_after(text.substr(at), "from offset"));
            release_tail(site, place, x_reads_counts ? from : INT64_MAX, text);
        }
        if (const auto at = text.find(" offsets of " + place.to_string());
            at != std::string::npos && x_reads_counts) {
            const std::int64_t head = TRY(number_after(text.substr(text.rfind(' ', at - 1)), " "));
            site.holdings.release(place, 0, site.logs.at(place).start + head);
        }
    }
    // The source may compact the last common batch away before the order is repeated.
    if (text.contains("as a whole")) {
        site->site.replica_checks().expect_rewind(link::kTable);
    }
    order.remedy = std::to_underlying(LinkRemedy::set_aside_tail);
    return send(site, order);
}

Status LinkOperator::release_announced(Location& site, const Standstill& stop, LinkRemedy remedy) {
    const std::string& text = stop.text;
    if (remedy == LinkRemedy::set_aside_tail && stop.mark == "stop:diverged") {
        release_tail(site, stop.place, TRY(number_after(text, "the offsets")), text);
    } else if (remedy == LinkRemedy::set_aside_tail && stop.mark == "stop:epoch-went-back") {
        const std::int64_t epoch = TRY(number_after(text, " to "));
        const LogImage log = TRY(site->admin.read(stop.place));
        const auto later = std::ranges::find_if(log.batches, [&](const auto& batch) {
            return link::view_of(batch.second).partition_leader_epoch().value() > epoch;
        });
        release_tail(site, stop.place, later == log.batches.end() ? log.stable_end : later->first,
                     text);
    } else if (remedy == LinkRemedy::skip_lost && stop.mark == "stop:range-lost") {
        site.holdings.release(stop.place, 0, TRY(number_after(text, "the offsets")));
    } else if (remedy == LinkRemedy::copy_anew) {
        for (std::int32_t i = 0; i < x_estate.partition_counts.at(stop.place.topic); ++i) {
            site.holdings.release({stop.place.topic, i}, 0);
        }
    } else if (remedy == LinkRemedy::accept_gaps) {
        x_has_accepted_gaps = true;
        x_estate.deleted.insert(kDoomed);
    }
    return {};
}

Status LinkOperator::obey(Location& site, const std::string& command,
                          const std::vector<Standstill>& all, const std::string& text) {
    if (command == kEndTiering) {
        TRY(site->follow_advice());  // a backup that waits for a command stops the tiering too
        return site->admin.set_topic_setting(link::kLedger, "remote.storage.enable", "false");
    }
    if (command == kResetOffsets) {
        for (const Place& place : x_estate.places()) {
            if (text.contains(place.to_string())) {
                TRY(reset_position(site, text.contains(kWorkers) ? kWorkers : kReaders, place,
                                   TRY(number_after(text, "here, and at"))));
            }
        }
        return {};
    }
    const Order order = TRY(parse_order(command));
    if (order.action == std::to_underlying(LinkAction::update)) {
        return give(site, LinkAction::update);
    }
    for (const Standstill& stop : all) {
        if (stop.place.topic == order.topics) {
            TRY(release_announced(site, stop, static_cast<LinkRemedy>(order.remedy)));
        }
    }
    if (order.remedy > 0 && text.contains("stopped by then")) {
        release_late_stops(x_estate, site, order.topics, all, text);
    }
    // The source may have been replaced as well, which the status shows as a problem of its own.
    const Status answer = give(site, order);
    const bool is_replaced =
        !answer && TRY(status(site)).source_cluster_id != x_estate.other_than(site)->id;
    return is_replaced && order.remedy > 0 ? give(site, LinkAction::update) : answer;
}

// Each of the commands in the text has to lead on, so one is chosen and no other is tried.
Status LinkOperator::lead_on(Location& site, const Standstill& standstill) {
    x_estate.reach(standstill.mark, standstill.place.to_string() + ": " + standstill.text);
    const std::vector<std::string> commands = commands_in(standstill.text);
    if (commands.empty()) {
        return fail(Errc::conflict, "the status names no command: " + standstill.text);
    }
    TRY(x_estate.audit(site));
    Random& random = x_estate.random;
    const std::string& command = commands[random.chance(0.5) ? 0 : random.below(commands.size())];
    const auto lasts = [&](const Standstill& now) {
        return now.mark == standstill.mark && now.place == standstill.place &&
               std::ranges::count(commands_in(now.text), command) > 0;
    };
    Instant due = x_estate.world.now();
    Status answer;
    return x_estate.eventually(
        fmt::format("`{}` ends {}", command, standstill.mark), [&]() -> Status {
            const std::vector<Standstill> all = standstills_in(TRY(status(site)));
            const auto same = std::ranges::find_if(all, lasts);
            if (same == all.end()) {
                return {};
            }
            if (x_estate.world.now() >= due) {
                answer = obey(site, command, all, same->text);
                due = x_estate.world.now() + (answer ? 3s : 1s);
            }
            return look_again(answer);
        });
}

Status LinkOperator::unblock_cuts(Location& site, const LinkStatus& status) {
    for (const Standstill& standstill : standstills_in(status)) {
        if (standstill.text.contains(kEndTiering)) {
            TRY(lead_on(site, standstill));
        }
    }
    return {};
}

Status LinkOperator::tend(Location& site, const LinkStatus& status) {
    if (state_of(status) == LinkState::paused) {
        x_estate.reach(kPausedMark);
        return look_again(give(site, LinkAction::resume));
    }
    if (!status.name.empty() && state_of(status) < LinkState::failing_over &&
        !x_estate.other_than(site).addresses.contains(source_of(status))) {
        return look_again(give(site, LinkAction::update));
    }
    const std::vector<Standstill> all = standstills_in(status);
    if (all.empty()) {
        return {};
    }
    const Status led = lead_on(site, all[x_estate.random.below(all.size())]);
    if (!led && x_estate.world.violations().empty()) {
        x_estate.world.violation(led.error().message);
    }
    return look_again(led);
}

// A link that has ended is either used again, or replaced.
Status LinkOperator::try_attaching(const LinkStatus& status, const std::string& topic) {
    Location& site = x_estate.standby();
    const auto is_done = [&](const auto& one) {
        return (topic != kAllTopics && topic != one.first) || is_mirrored(status, one.first);
    };
    if (std::ranges::all_of(x_estate.partition_counts, is_done)) {
        return {};
    }
    if (status.name.empty()) {
        return look_again(give(site, LinkAction::create));
    }
    TRY(tend(site, status));
    if (kafka::is_cut_over(state_of(status)) && x_estate.random.chance(0.3)) {
        return look_again(give(site, LinkAction::remove));
    }
    if (!x_estate.primary().addresses.contains(source_of(status))) {
        TRY(give(site, LinkAction::update));
    }
    return look_again(give(site, LinkAction::attach, topic));
}

Status LinkOperator::attach(const std::string& topic) {
    return x_estate.eventually(topic + " is attached", [&]() -> Status {
        return try_attaching(TRY(status(x_estate.standby())), topic);
    });
}

Status LinkOperator::attach_all() {
    return attach(kAllTopics);
}

// Only a promotion needs the source, so only it ends pauses and stops on its way.
Status LinkOperator::cut_over(Location& site, LinkAction action, const std::string& topic) {
    Status answer = give(site, action, topic);
    return x_estate.eventually("the cut-over has completed", [&]() -> Status {
        const LinkStatus now = TRY(status(site));
        const auto one = std::ranges::find(now.topics, topic, &LinkStatus::Topic::name);
        const LinkState state = one == now.topics.end() ? state_of(now) : state_of(*one);
        if (kafka::is_cut_over(state) || (answer && !topic.empty() && one == now.topics.end())) {
            return {};
        }
        TRY(action == LinkAction::promote ? tend(site, now) : unblock_cuts(site, now));
        // A problem of the source hides the others in the status, so the refusal has to lead on.
        if (says(answer, "a topic that is not copied") && !now.problems.empty() &&
            now.problems.front().kind == "source") {
            const std::vector<std::string> commands = commands_in(answer.error().message);
            answer = obey(site, commands.at(x_estate.random.below(commands.size())), {}, "");
        }
        if (state <
            (action == LinkAction::promote ? LinkState::promoting : LinkState::failing_over)) {
            answer = give(site, action, topic);
        }
        return look_again(answer);
    });
}

Status LinkOperator::check_equal() {
    TRY(x_estate.standby()->admin.partitions(true));
    TRY(x_estate.audit(x_estate.primary()));
    TRY(x_estate.audit(x_estate.standby()));
    for (const auto& [place, original] : x_estate.primary().logs) {
        TRY(x_estate.check_arrived(place.topic));
        if (!original.is_compacted() || !x_has_accepted_gaps) {
            TRY(link::check_same_below(original, x_estate.standby().logs.at(place), original.end));
        }
    }
    return {};
}

Status LinkOperator::converge() {
    Location& site = x_estate.standby();
    TRY(x_estate.primary()->stop_writing());
    TRY(x_estate.eventually("the standby equals the primary", [&]() -> Status {
        const LinkStatus now = TRY(status(site));
        TRY(tend(site, now));
        TRY(try_attaching(now, kAllTopics));
        if (state_of(now) != LinkState::mirroring || now.lag_records != 0) {
            return fail(Errc::busy, "the link has not caught up");
        }
        return check_equal();
    }));
    x_estate.tell("the sites are equal");
    if (std::exchange(x_estate.has_hidden_gaps, false)) {
        site.distrust_cuts();
    }
    site->site.replica_checks().end_rewinds();
    for (const auto& [place, log] : site.logs) {
        site.holdings.end_releases(place.topic, x_estate.world.now());
        site.holdings.take_served(log, x_estate.world.now());
    }
    return x_estate.switch_tiering_on(site);
}

}  // namespace millrace::sim::estate
