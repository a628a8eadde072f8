#include "console/verdict.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "console/lag.h"
#include "console/wording.h"
#include "lib/kafka/disk_reserve.h"
#include "lib/kafka/link_terms.h"

namespace millrace::console {
namespace {

// The free part of a disk below which it is reported.
constexpr double kFillingShare = 0.10;
constexpr double kNearlyFullShare = 0.03;
// The rule of the alert MillraceDiskFilling, which compares the free space with the logs alone.
constexpr double kFillingShareOfLogs = 0.15;

using Problems = std::vector<Problem>;

void advise(Problems& found, std::string next, std::string cause = "") {
    found.back().next = std::move(next);
    found.back().cause = std::move(cause);
}

// A broker also takes a replica offline that is damaged, or that may have lost records.
const char* offline_fault(const Broker& broker) {
    return std::ranges::any_of(broker.directories, &LogDirectory::is_offline)
               ? "has it in an offline log directory"
               : "has taken it offline, and its log says why";
}

// Why replicas of the partition do not serve.
std::string replica_faults(const ClusterState& state, const Partition& partition) {
    std::vector<std::string> faults;
    for (const std::int32_t id : partition.replicas) {
        const char* const fault = !state.brokers.at(id).is_live ? "is down"
                                  : std::ranges::count(partition.offline, id) > 0
                                      ? offline_fault(state.brokers.at(id))
                                  : partition.is_out_of_sync(id) ? "runs, but is not in sync"
                                                                 : nullptr;
        if (fault != nullptr) {
            faults.push_back(fmt::format("Broker {} {}.", id, fault));
        }
    }
    for (const auto& [id, problem] : partition.bucket_problems) {
        faults.push_back(fmt::format("Broker {} reports: {}.", id, problem));
    }
    return fmt::format("{}", fmt::join(faults, " "));
}

// "3 partitions have no leader, among them orders-1."
void add_partitions(const ClusterState& state, bool (Partition::*has_it)() const, Problem problem,
                    Problems& found) {
    std::int64_t count = 0;
    std::string example;
    for (const auto& [name, topic] : state.topics) {
        for (std::size_t i = 0; i < topic.partitions.size(); ++i) {
            if (!(topic.partitions[i].*has_it)()) {
                continue;
            }
            // A topic of the user's is a better example than an internal one.
            if (++count == 1 || (example.starts_with("__") && !topic.is_internal)) {
                example = fmt::format("{}-{}", name, i);
                problem.cause = replica_faults(state, topic.partitions[i]);
                problem.next =
                    "Repair those brokers. For the history, run: millrace events --topic " + name;
            }
        }
    }
    if (count > 0) {
        problem.message = count == 1
                              ? fmt::format("The partition {} has {}.", example, problem.message)
                              : fmt::format("{} partitions have {}, among them {}.", count,
                                            problem.message, example);
        found.push_back(std::move(problem));
    }
}

void add_refusing_topics(const ClusterState& state, Problems& found) {
    std::int64_t count = 0;
    for (const bool is_internal : {false, true}) {
        for (const auto& [name, topic] : state.topics) {
            const auto first = std::ranges::find_if(topic.partitions, &Partition::refuses_writes);
            if (topic.is_internal != is_internal || first == topic.partitions.end() ||
                ++count > kNamedMax) {
                continue;
            }
            found.push_back(
                {true, "topics",
                 fmt::format(
                     "The topic {} refuses writes with acks=all: partition {} has {} in sync, and min.insync.replicas is {}.",
                     name, first - topic.partitions.begin(),
                     counted(std::ssize(first->isr), "replica"), first->in_sync_min),
                 name});
            advise(found,
                   "Bring the replicas back. To see them, run: millrace topics describe " + name,
                   replica_faults(state, *first));
        }
    }
    if (count > kNamedMax) {
        found.push_back({true, "topics",
                         fmt::format("Writes are also refused by {}.",
                                     counted(count - kNamedMax, "other topic"))});
    }
}

void add_broker(std::int32_t id, const Broker& broker, Problems& found) {
    const auto add =
        [&](bool is_critical, std::string message,
            const char* next =
                "Read the broker's log, and check that its advertised address can be reached.") {
            found.push_back(
                {is_critical, "brokers", std::move(message), std::to_string(id), "", next});
        };
    if (!broker.is_live) {
        return add(false, fmt::format("Broker {} is down.", id),
                   "Start it. The end of its log says why it has stopped.");
    }
    if (broker.offsets_trouble) {
        add(false, broker.offsets_trouble.message);
    } else if (broker.is_slow) {
        add(false, fmt::format("Broker {} is slow to answer.", id));
    } else if (broker.sizes_trouble && broker.sizes_trouble.kind != Trouble::denied) {
        add(false, fmt::format("The disks of broker {} cannot be checked. {}", id,
                               broker.sizes_trouble.message));
    }
    for (const LogDirectory& directory : broker.directories) {
        const DiskUse use = disk_use(directory);
        if (directory.is_offline) {
            add(false,
                fmt::format("The log directory {} of broker {} is offline.", directory.path, id),
                "Repair or replace the disk, and restart the broker.");
        } else if (use > DiskUse::normal) {
            add(use == DiskUse::nearly_full,
                fmt::format(
                    "The disk of the log directory {} of broker {} is {}: {} of {} are free. Millrace refuses producers at its reserve{} {}.",
                    directory.path, id, use == DiskUse::filling ? "filling" : "nearly full",
                    size_text(directory.usable_bytes), size_text(directory.total_bytes),
                    directory.reserve_bytes < 0 ? ", by default" : " of",
                    size_text(kafka::disk_reserve(directory.reserve_bytes, directory.total_bytes))),
                "Enlarge the disk, shorten the retention, or move partitions with: millrace rebalance");
        }
    }
}

void add_retention_hold(const ClusterState& state, Problems& found) {
    Ids holding;
    for (const auto& [id, broker] : state.brokers) {
        if (broker.is_live && broker.holds_retention) {
            holding.push_back(id);
        }
    }
    if (!holding.empty()) {
        found.push_back(
            {false, "brokers",
             fmt::format(
                 "Retention and compaction are on hold on broker{} {}, so the logs only grow. Check the topics' retention, and then confirm it to end the hold ({}).",
                 holding.size() == 1 ? "" : "s", fmt::join(holding, ", "), kRetentionHold)});
        advise(found, "Check the retention of each topic with: millrace topics describe TOPIC");
    }
}

// An idle group is common and harms nobody, so only the pages of groups mark it.
void add_groups(const ClusterState& state, Problems& found) {
    std::map<Hindrance, std::int64_t> counts;
    std::int64_t unnamed = 0;
    for (const auto& [id, group] : state.groups) {
        const GroupLag lag = lag_of(state, group);
        if (lag.worst.hindrance <= Hindrance::idle) {
            continue;
        }
        if (++counts[lag.worst.hindrance] > kNamedMax) {
            ++unnamed;
        } else {
            found.push_back({false, "groups", explain_lag(state, id, lag), id});
            advise(found,
                   lag.worst.hindrance == Hindrance::open_transaction
                       ? "Wait for its timeout, or find its producer with kafka-transactions.sh."
                       : "Check its consumers and offsets with: millrace groups describe " +
                             (shown_name(id) == id ? id : "GROUP"));
        }
    }
    if (unnamed > 0) {
        found.push_back(
            {false, "groups",
             fmt::format("Such problems also affect {}.", counted(unnamed, "other group"))});
    }
}

// Returns the worst that a link has, or an empty text.
std::string link_trouble(const ClusterLink& link) {
    if (const std::int64_t stopped = stopped_partitions(link); stopped > 0) {
        return counted(stopped, "stopped partition");
    }
    const auto stranded = std::ranges::count_if(link.topics, [](const ClusterLink::Topic& topic) {
        return topic.late_records > 0 &&
               kafka::link_state_of(topic.state) == kafka::LinkState::promoted;
    });
    if (stranded > 0) {
        return counted(stranded, "promoted topic") + " with later records at the source";
    }
    if (!link.problems.empty()) {
        return counted(std::ssize(link.problems), "problem");
    }
    const auto paused = std::ranges::count_if(link.topics, [](const ClusterLink::Topic& topic) {
        return kafka::link_state_of(topic.state) == kafka::LinkState::paused;
    });
    return paused > 0 ? counted(paused, "paused topic") : "";
}

// One problem for each link. Its page has the others, and the text that comes from the source.
void add_links(const ClusterState& state, Problems& found) {
    std::int64_t count = 0;
    for (const ClusterLink& link : state.links.all()) {
        const std::string trouble = link_trouble(link);
        if (trouble.empty() || ++count > kNamedMax) {
            continue;
        }
        found.push_back({false, "links",
                         fmt::format("The link {} has {}.", shown_name(link.name), trouble),
                         link.name});
        advise(found, "Run: millrace link status",
               link.problems.empty() ? "" : link.problems[0].message);
    }
    if (count > kNamedMax) {
        found.push_back(
            {false, "links",
             fmt::format("Problems also affect {}.", counted(count - kNamedMax, "other link"))});
    }
}

// The page of the backup has the causes, which may quote the store.
void add_backup(const ClusterBackup& backup, Problems& found) {
    const ClusterBackup::Described& described = backup.described();
    const auto add = [&](std::string message, bool is_critical = false) {
        found.push_back({is_critical, "backup", std::move(message)});
        advise(found, "Run: millrace backup status",
               described.problem.empty() && !described.warnings.empty() ? described.warnings[0]
                                                                        : described.problem);
    };
    if (described.is_closed) {
        add("Clients wait for a restore of the whole cluster.", true);
        return;
    }
    if (backup.awaits_confirmation()) {
        add("The restore is not confirmed, so retention, compaction and links wait, and the logs only grow.");
    }
    if (backup.is_too_old()) {
        add(backup.age_ms() == kUnknown
                ? "The controller knows of no whole cut of the backup."
                : fmt::format("The last whole cut of the backup is {} old.",
                              time_text(std::chrono::milliseconds(backup.age_ms()))));
    }
    if (described.has_conflict) {
        add("The backup has stopped, because another cluster has written to it.");
    } else if (!described.problem.empty()) {
        add("The backup has a problem.");
    } else if (described.missed_count > 0) {
        add(fmt::format("The last cut of the backup has missed {}.",
                        counted(described.missed_count, "partition")));
    } else if (!described.warnings.empty()) {
        add("The backup has a warning.");
    }
}

}  // namespace

DiskUse disk_use(const LogDirectory& directory) {
    if (directory.trouble || directory.total_bytes <= 0 || directory.usable_bytes < 0) {
        return DiskUse::unknown;
    }
    const auto free = static_cast<double>(directory.usable_bytes);
    const auto total = static_cast<double>(directory.total_bytes);
    if (free < kNearlyFullShare * total ||
        directory.usable_bytes < kafka::disk_resume_mark(kafka::disk_reserve(
                                     directory.reserve_bytes, directory.total_bytes))) {
        return DiskUse::nearly_full;
    }
    const bool is_filling =
        free < kFillingShare * total ||
        free < kFillingShareOfLogs * (free + static_cast<double>(directory.bytes));
    return is_filling ? DiskUse::filling : DiskUse::normal;
}

std::vector<Problem> problems_of(const ClusterState& state) {
    Problems found;
    add_partitions(state, &Partition::is_offline, {true, "topics", "no leader"}, found);
    add_refusing_topics(state, found);
    if (state.controller < 0) {
        found.push_back({true, "brokers", "The cluster has no controller."});
        advise(found,
               "Check that the coordinators have a quorum, and read the logs of the brokers.");
    }
    if (state.is_slow) {
        found.push_back({false, "brokers", "The cluster is slow to answer."});
    }
    for (const auto& [id, broker] : state.brokers) {
        add_broker(id, broker, found);
    }
    add_partitions(state, &Partition::is_under_replicated,
                   {false, "topics", "a replica out of sync"}, found);
    add_partitions(state, &Partition::has_bucket_problem,
                   {false, "topics", "a problem with the bucket"}, found);
    // The confirmation of a restore also ends its hold, so add_backup names both.
    if (!state.backup.awaits_confirmation()) {
        add_retention_hold(state, found);
    }
    add_groups(state, found);
    add_links(state, found);
    add_backup(state.backup, found);
    return found;
}

std::vector<std::string> gaps_of(const ClusterState& state) {
    std::vector<std::string> gaps;
    if (state.links.trouble() && state.links.all().empty()) {
        gaps.push_back("The links cannot be read. " + state.links.trouble().message);
    }
    if (state.backup.trouble() && !state.backup.exists()) {
        gaps.push_back("The backup cannot be read. " + state.backup.trouble().message);
    }
    std::int64_t silent = 0;
    for (const auto& [name, topic] : state.topics) {
        silent += std::ranges::count_if(topic.partitions, [](const Partition& one) {
            return !one.is_offline() && one.end.value < 0;
        });
    }
    if (silent > 0) {
        gaps.push_back(
            fmt::format("The leaders of {} report no offsets.", counted(silent, "partition")));
    }
    const auto unread = std::ranges::count_if(state.groups, [&state](const auto& entry) {
        const Group& group = entry.second;
        return !group.knows_offsets() ||
               (!group.knows_members() && lag_of(state, group).lag.value > 1);
    });
    if (unread > 0) {
        gaps.push_back(
            fmt::format("The offsets or members of {} cannot be read.", counted(unread, "group")));
    }
    return gaps;
}

bool is_undecided(const ClusterState& state) {
    // The first cut follows soon after the start of a cluster.
    bool is_open = state.backup.is_too_old() && state.backup.age_ms() == kUnknown &&
                   state.backup.described().problem.empty();
    for (const auto& [name, topic] : state.topics) {
        is_open |= !topic.settings_read_at &&
                   std::ranges::any_of(topic.partitions, &Partition::may_refuse_writes);
    }
    for (const auto& [id, group] : state.groups) {
        for (const auto& entry : group.positions) {
            is_open |= lag_of(state, group, entry).is_suspect;
        }
    }
    return is_open;
}

}  // namespace millrace::console
