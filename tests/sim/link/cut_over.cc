#include "tests/sim/link/cut_over.h"

#include <fmt/format.h>

#include <algorithm>

#include "tests/sim/sim_inode.h"

namespace millrace::sim::link {

namespace {

// A group of the copy whose consumers have come over early, with positions that the copy lacks.
constexpr const char* kEarlyGroup = "early";
constexpr const char* kLateSetting = "max.message.bytes";  // is changed just before a promotion
constexpr std::int64_t kMovedIdsFrom = std::int64_t{1} << 48;

// Whether a segment in a directory of this partition that was set aside contains the batch.
bool has_set_aside(const SimDisk& disk, const Place& place, const Bytes& batch) {
    for (const auto& [name, directory] : disk.find("/data/kafka")->entries) {
        if (!name.starts_with(place.to_string() + '.') || !name.ends_with("-stray")) {
            continue;
        }
        for (const auto& [file_name, file] : directory->entries) {
            if (file_name.ends_with(".log") && !std::ranges::search(file->bytes, batch).empty()) {
                return true;
            }
        }
    }
    return false;
}

}  // namespace

Status CutOverStage::run() {
    TRY(x_is_planned ? promote() : fail_over());
    TRY(write_under_faults());
    TRY(x_sites.stop_writing(x_sites.source()));
    TRY(x_sites.stop_writing(x_sites.copy()));
    return x_sites.eventually("the cut-over is right", [this] { return check_all(); }, 1s);
}

// One of the copy's producers goes on with an id that is in the copied log.
Status CutOverStage::order(kafka::LinkAction action) {
    SiteWorkload& workload = x_sites.copy().workload();
    std::ranges::set_difference(x_sites.source().workload().producer_ids, workload.producer_ids,
                                std::back_inserter(workload.foreign_ids));
    const std::string& heir = x_sites.copy().site.clients().front();
    x_sites.world().crash(heir, CrashKind::process);
    x_sites.world().start(heir);
    workload.is_mirror = false;
    return x_sites.order(x_sites.order_of(action));
}

// Under load, only the quiet time keeps the promotion from completing too early. A fault that holds
// the producers up for that long would look like their end, so those runs begin without faults.
Status CutOverStage::promote() {
    Random& random = x_sites.world().random();
    SiteWorkload& workload = x_sites.source().workload();
    workload.abandons_transaction = random.chance(0.5);
    if (random.chance(0.25)) {
        TRY(x_sites.calm_down());
        TRY(order(kafka::LinkAction::promote));
        x_sites.run_between(1'000, 6'000);
        // Only without faults do all brokers of the source hear of it in time.
        x_late_value = std::to_string(random.between(500'000, 900'000));
        TRY(x_sites.eventually("the setting is changed", [this] {
            return x_sites.source().admin.set_topic_setting(kLedger, kLateSetting, x_late_value);
        }));
        x_sites.run_between(200, 400);
        TRY(x_sites.stop_writing(x_sites.source()));
        x_sites.plan_faults(5s);
    } else {
        TRY(x_sites.stop_writing(x_sites.source()));
        x_sites.plan_faults(5s);
        TRY(order(kafka::LinkAction::promote));
    }
    TRY(await_state(kafka::name_of(kafka::LinkState::promoted), static_cast<int>(random.below(3))));
    workload.abandons_transaction = false;
    return {};
}

// The source is cut off and goes on, or has no power, or is still reached.
Status CutOverStage::fail_over() {
    World& world = x_sites.world();
    ManagedSite& copy = x_sites.copy();
    TRY(x_sites.eventually("the copy has the first topics", [&]() -> Status {
        TRY(copy.admin.read({kLedger, 0}));
        TRY(copy.admin.read({kTable, 0}));
        return copy.admin.commit(kEarlyGroup, {kEvents, 0}, 1'000'000);
    }));
    const std::uint64_t disaster = world.random().below(4);
    if (disaster > 0) {
        x_sites.separate();
        x_sites.run_between(0, 4'000);
    }
    if (disaster == 1) {
        for (const std::string& server : x_sites.source().site.servers()) {
            world.crash(server, CrashKind::power);
        }
    }
    x_sites.plan_faults(1s, FaultScope::copy_only);
    TRY(order(kafka::LinkAction::failover));
    TRY(await_state(kafka::name_of(kafka::LinkState::failed_over),
                    static_cast<int>(world.random().below(3))));
    x_sites.join();
    for (const std::string& server : x_sites.source().site.servers()) {
        world.start(server);
    }
    return {};
}

// Brokers are killed when the status shows that a step has been taken.
Status CutOverStage::await_state(std::string_view state, int kills) {
    LinkStatus status;
    std::string step;
    const auto attempt = [&]() -> Status {
        status = TRY(x_sites.copy().admin.link_status());
        const auto waiting = std::ranges::find_if(
            status.topics, [&](const auto& topic) { return topic.state != state; });
        if (waiting == status.topics.end() && status.state == state) {
            return {};
        }
        const std::string now = waiting == status.topics.end() ? "" : waiting->waiting_for;
        if (std::exchange(step, now) != now && kills > 0 && x_sites.world().random().chance(0.4)) {
            --kills;
            x_sites.kill_at_copy();
        }
        return fail(Errc::busy, "a topic waits for " + now);
    };
    TRY(x_sites.eventually("the cut-over has completed", attempt, 100ms));
    auto& counts = x_sites.copy().workload().partition_counts;
    for (const auto& topic : status.topics) {
        counts[topic.name] = topic.partition_count;
        for (const CutOver& cut : topic.partitions) {
            x_cuts[{topic.name, cut.index}] = cut;
        }
    }
    return {};
}

Status CutOverStage::write_under_faults() {
    SiteWorkload& workload = x_sites.copy().workload();
    x_sites.plan_faults(4s);
    x_sites.run_between(2'000, 6'000);
    TRY(x_sites.heal());
    const std::size_t transactions = workload.transactions;
    return x_sites.eventually("the new primary commits a transaction", [&]() -> Status {
        return workload.transactions > transactions ? Status{} : fail(Errc::busy, "it has not");
    });
}

Status CutOverStage::check_all() {
    ManagedSite& copy = x_sites.copy();
    const auto copies = TRY(copy.admin.partitions(true));
    std::map<Place, std::int64_t> ends;
    for (const auto& [place, state] : TRY(x_sites.source().admin.partitions(true))) {
        x_old_logs[place] = TRY(x_sites.source().admin.read(place));
        if (const auto cut = x_cuts.find(place); cut != x_cuts.end()) {
            TRY(check_partition(place, cut->second));
            ends[place] = cut->second.cut_over_offset;
        } else if (x_is_planned || copies.contains(place)) {
            return fail(Errc::conflict, place.to_string() + " has no cut-over");
        }
    }
    for (std::int32_t broker = 1; broker <= copy.site.broker_count(); ++broker) {
        if (const std::int64_t id = TRY(copy.admin.new_producer_id(broker)); id < kMovedIdsFrom) {
            return fail(Errc::conflict, fmt::format("broker {} gives producer id {}", broker, id));
        }
    }
    if (x_is_planned) {
        if (!x_late_value.empty() &&
            TRY(copy.admin.topic_setting(kLedger, kLateSetting)) != x_late_value) {
            return fail(Errc::conflict, "the promoted topic lacks the last change of a setting");
        }
        return x_sites.check_offsets(ends);
    }
    TRY(check_lowered(kEarlyGroup));
    return check_lowered(x_sites.source().site.group());
}

Status CutOverStage::check_partition(const Place& place, const CutOver& cut) {
    const LogImage& old = x_old_logs.at(place);
    const LogImage log = TRY(x_sites.copy().admin.read(place));
    if (log.stable_end != log.end || old.stable_end != old.end) {
        return fail(Errc::conflict,
                    fmt::format("{} of the {} primary has an open transaction", place.to_string(),
                                old.stable_end != old.end ? "old" : "new"));
    }
    TRY(x_sites.check_start(log));
    TRY(check_same_below(old, log, cut.cut_over_offset, cut.aborted));
    TRY(check_cut_over(log, cut));
    TRY(check_acknowledged(log, x_sites.copy().workload().acknowledged));
    if (x_is_planned) {
        TRY(check_acknowledged(log, x_sites.source().workload().acknowledged));
    }
    // A consumer that has read the source's tail must learn that it is gone, or it skips records.
    if (old.end > cut.cut_over_offset && !old.batches.empty()) {
        const std::int32_t epoch =
            view_of(old.batches.rbegin()->second).partition_leader_epoch().value();
        const std::int64_t told = TRY(x_sites.copy().admin.end_of_epoch(place, epoch));
        // A replica that has copied a compacted log notes an epoch at the first batch that was left.
        const auto first_own = log.batches.lower_bound(cut.cut_over_offset);
        const bool skips_only_gap = log.is_compacted() && told > cut.cut_over_offset &&
                                    first_own != log.batches.end() && told <= first_own->first;
        if (told != cut.cut_over_offset && !skips_only_gap) {
            return fail(Errc::conflict,
                        fmt::format("the source's epoch {} of {} ends at {} and not at {}", epoch,
                                    place.to_string(), told, cut.cut_over_offset));
        }
    }
    return {};
}

Status CutOverStage::check_lowered(const std::string& group) {
    for (const auto& [place, offset] : TRY(x_sites.copy().admin.offsets_of(group))) {
        if (x_cuts.contains(place) && offset > x_cuts.at(place).cut_over_offset) {
            return fail(
                Errc::conflict,
                fmt::format("group {} has offset {} of {}, beyond the cut-over at {}", group,
                            offset, place.to_string(), x_cuts.at(place).cut_over_offset));
        }
    }
    return {};
}

// In half of the runs, clients of the old primary go on writing until it refuses them.
Status CutOverStage::reverse() {
    x_sites.swap_roles();
    ManagedSite& old = x_sites.copy();
    // The link refuses a topic of which the old primary has more partitions.
    for (auto& [topic, count] : x_sites.source().workload().partition_counts) {
        const std::int32_t wanted = old.workload().partition_counts.at(topic);
        TRY(x_sites.eventually("the new primary has all partitions", [&] {
            return count < wanted ? x_sites.source().admin.add_partitions(topic, wanted) : Status{};
        }));
        count = wanted;
    }
    TRY(check_tail_needs_consent());
    for (const auto& [place, cut] : x_cuts) {
        old.site.replica_checks().expect_rewind(place.topic);
    }
    const bool is_live = old.workload().is_writing = x_sites.world().random().chance(0.5);
    x_sites.source().workload().is_writing = true;
    x_sites.plan_faults(4s);
    TRY(x_sites.create_link(true));
    x_sites.run_between(2'000, 6'000);
    TRY(x_sites.heal());
    TRY(is_live ? set_late_tails_aside() : Status());
    TRY(x_sites.catch_up());
    old.site.replica_checks().end_rewinds();
    for (const auto& [place, log] : x_old_logs) {
        TRY(check_tail_is_kept(log));
    }
    SiteWorkload& workload = old.workload();
    workload.foreign_ids.clear();
    old.site.restart_clients();
    workload.acknowledged.clear();
    workload.latest_ends.clear();
    workload.partition_counts = x_sites.source().workload().partition_counts;
    workload.is_mirror = true;
    workload.is_writing = true;
    x_sites.source().workload().is_writing = true;
    x_sites.run_between(1'000, 2'000);  // a commit of the former clients may still be on its way
    // Its group may have gone on committing, and the next promotion would name that as a conflict.
    return x_sites.eventually("the old group has the same offsets on both sides", [&]() -> Status {
        for (const auto& [place, offset] :
             TRY(x_sites.source().admin.offsets_of(old.site.group()))) {
            TRY(old.admin.commit(old.site.group(), place, offset));
        }
        return {};
    });
}

// If the order is interrupted, the link attaches the topics without a tail by itself, and cuts nothing.
// A write just after that comparison stops such a topic at its cut-over offset.
Status CutOverStage::set_late_tails_aside() {
    return x_sites.eventually("the late tails are set aside", [&]() -> Status {
        const LinkStatus status = TRY(x_sites.copy().admin.link_status());
        for (const auto& topic : status.topics) {
            const bool had_tail = std::ranges::any_of(x_cuts, [&](const auto& cut) {
                return cut.first.topic == topic.name &&
                       x_old_logs.at(cut.first).end > cut.second.cut_over_offset;
            });
            const bool is_asked = std::ranges::any_of(topic.partitions, [&](const auto& partition) {
                const auto cut = x_cuts.find({topic.name, partition.index});
                return partition.is_stopped && cut != x_cuts.end() &&
                       partition.problem.contains(fmt::format("no longer has the offsets {} to",
                                                              cut->second.cut_over_offset));
            });
            if (is_asked && !had_tail) {
                kafka::AlterLinkRequest request = x_sites.order_of(kafka::LinkAction::resume);
                request.topics = topic.name;
                request.remedy = std::to_underlying(kafka::LinkRemedy::set_aside_tail);
                TRY(x_sites.copy().admin.alter_link(request));
            }
        }
        return {};
    });
}

// Compaction can hide where two logs part, so only the other topics have an exact count.
Status CutOverStage::check_tail_needs_consent() {
    const auto tailed = std::ranges::find_if(x_cuts, [this](const auto& cut) {
        const LogImage& old = x_old_logs.at(cut.first);
        return !old.is_compacted() && old.end > cut.second.cut_over_offset;
    });
    if (tailed == x_cuts.end()) {
        return {};
    }
    const std::int64_t cut = tailed->second.cut_over_offset;
    const std::string count = fmt::format("{} ({} from offset {})", tailed->first.to_string(),
                                          x_old_logs.at(tailed->first).end - cut, cut);
    kafka::AlterLinkRequest request = x_sites.creation(true);
    request.remedy = std::to_underlying(kafka::LinkRemedy::none);
    return x_sites.eventually("the reversal is refused for " + count, [&]() -> Status {
        const Status answer = x_sites.copy().admin.alter_link(request);
        if (answer) {
            return fail(Errc::conflict, "it is accepted without --set-aside-tail");
        }
        return answer.error().message.contains(count) ? Status{} : answer;
    });
}

Status CutOverStage::check_tail_is_kept(const LogImage& old) {
    if (old.is_compacted() || !x_cuts.contains({old.place.topic, 0})) {
        return {};
    }
    const std::int64_t cut = x_cuts.contains(old.place) ? x_cuts.at(old.place).cut_over_offset : 0;
    const Site& site = x_sites.copy().site;
    for (auto at = old.batches.lower_bound(cut); at != old.batches.end(); ++at) {
        bool is_kept = false;
        for (std::int32_t id = 1; id <= site.broker_count() && !is_kept; ++id) {
            is_kept = has_set_aside(x_sites.world().disk(site.broker(id)), old.place, at->second);
        }
        if (!is_kept) {
            return fail(Errc::conflict,
                        fmt::format("the batch at offset {} of {} was cut and not set aside",
                                    at->first, old.place.to_string()));
        }
        ++x_set_aside;
    }
    return {};
}

std::size_t CutOverStage::aborted_transactions() const {
    std::size_t count = 0;
    for (const auto& [place, cut] : x_cuts) {
        count += cut.aborted.size();
    }
    return count;
}

}  // namespace millrace::sim::link
