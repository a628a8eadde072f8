#include "tests/sim/backup/restore_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "lib/kafka/groups.h"
#include "lib/kafka/topic_name.h"

namespace millrace::sim::backup {

namespace {

using Records = std::map<std::int64_t, link::Entry>;

std::unexpected<Error> wrong(const Place& place, std::int64_t offset, std::string_view what) {
    return fail(Errc::conflict,
                fmt::format("{} at offset {}: {}", place.to_string(), offset, what));
}

// What the restore has appended has a leader epoch that the origin never had.
std::int64_t copied_end(const LogImage& log, const PartitionPast& past) {
    for (const auto& [base, bytes] : log.batches) {
        if (link::view_of(bytes).partition_leader_epoch().value() > past.epoch) {
            return base;
        }
    }
    return log.end;
}

std::map<std::string, std::string> last_values(const Records& records) {
    std::map<std::string, std::string> values;
    for (const auto& [offset, entry] : records) {
        if (entry.value) {
            values[entry.key] = *entry.value;
        } else {
            values.erase(entry.key);
        }
    }
    return values;
}

Status check_records(const LogImage& log, const WholeLog& whole, bool has_lost_records) {
    for (const auto& [offset, entry] : log.committed) {
        const auto found = whole.committed.find(offset);
        if (found == whole.committed.end() || found->second != entry) {
            return wrong(log.place, offset, "the origin has not committed this record");
        }
    }
    if (log.is_compacted() || log.place.topic == kafka::kGroupTopic) {
        const auto expected = last_values(whole.committed);
        const auto found = last_values(log.committed);
        // A replica may have removed a value for the sake of one that an unclean election took.
        const bool is_right =
            has_lost_records ? std::ranges::includes(expected, found) : found == expected;
        return is_right ? Status{}
                        : wrong(log.place, log.end,
                                fmt::format("the keys have {}, not {}", found, expected));
    }
    for (const auto& [base, bytes] : whole.batches) {
        const auto found = log.batches.find(base);
        if (link::view_of(bytes).next_offset().value() > log.start && log.start < log.end &&
            (found == log.batches.end() || found->second != bytes)) {
            const auto epoch_of = [](const Bytes& batch) {
                return link::view_of(batch).partition_leader_epoch().value();
            };
            return wrong(
                log.place, base,
                fmt::format("the origin's batch of epoch {} is {}", epoch_of(bytes),
                            found == log.batches.end()
                                ? std::string("missing")
                                : fmt::format("another one of epoch {}", epoch_of(found->second))));
        }
    }
    for (auto at = whole.committed.lower_bound(log.start); at != whole.committed.end(); ++at) {
        if (!log.committed.contains(at->first)) {
            return wrong(log.place, at->first, "a committed record is hidden");
        }
    }
    return {};
}

// Narrows the instant to the time when the origin's log had the same end.
Result<WholeLog> check_log(const LogImage& log, const PartitionPast& past, Period& instant) {
    const Line& line = past.line_at(instant.from);
    WholeLog whole{.cut_end = copied_end(log, past)};
    const Period same = TRY(with_context(log.place.to_string(), line.period_of(whole.cut_end)));
    if (same.to < instant.from || same.from > instant.to) {
        return wrong(log.place, whole.cut_end,
                     fmt::format("the copy ends, but the high watermark was {} at {} ns",
                                 line.end_at(instant.from), instant.from.since_start.count()));
    }
    instant = {std::max(instant.from, same.from), std::min(instant.to, same.to)};
    whole.batches.insert(line.batches.begin(), line.batches.lower_bound(whole.cut_end));
    for (auto at = log.batches.lower_bound(whole.cut_end); at != log.batches.end(); ++at) {
        if (!link::view_of(at->second).is_control() && log.place.topic != kafka::kGroupTopic) {
            return wrong(log.place, at->first, "the restore has added records");
        }
        whole.batches.insert(*at);
    }
    whole.committed = committed_in(whole.batches);
    if (instant.to < past.spoiled_at) {
        TRY(check_records(log, whole, past.lines.size() > 1));
    }
    return whole;
}

// A transaction whose records DeleteRecords has removed needs no marker.
Status check_transactions(const link::SiteWorkload& workload, const Finding& finding,
                          const Logs& logs) {
    std::map<std::shared_ptr<const link::Fate>, bool> is_present;
    for (const link::AcknowledgedEntry& record : workload.acknowledged) {
        const auto log = logs.find(record.place);
        if (record.fate == nullptr || log == logs.end() || record.offset < log->second.start) {
            continue;
        }
        const bool is_read = finding.logs.at(record.place).committed.contains(record.offset);
        const auto times = workload.commit_times.find(record.fate);
        const link::CommitTimes commit =
            times == workload.commit_times.end() ? link::CommitTimes{kNever} : times->second;
        if (is_read && commit.asked > finding.instant.to) {
            return wrong(record.place, record.offset,
                         "it is committed, which nobody had asked for");
        }
        if (!is_read && commit.acknowledged.value_or(kNever) < finding.instant.from) {
            return wrong(record.place, record.offset, "an acknowledged commit is lost");
        }
        if (is_present.try_emplace(record.fate, is_read).first->second != is_read) {
            return wrong(record.place, record.offset, "a transaction is torn");
        }
    }
    return {};
}

Status check_acknowledgements(const link::SiteWorkload& workload, const Finding& finding) {
    for (const link::AcknowledgedEntry& record : workload.acknowledged) {
        const auto log = finding.logs.find(record.place);
        if (record.time >= finding.instant.from || record.fate != nullptr ||
            log == finding.logs.end()) {
            continue;
        }
        const auto found = log->second.committed.find(record.offset);
        if (found == log->second.committed.end() || found->second != record.entry) {
            return wrong(record.place, record.offset, "an acknowledged record is lost");
        }
    }
    return {};
}

Status check_topics(const Cluster& origin, const Logs& logs, Period instant) {
    const bool has_late = logs.contains({link::kLate, 0});
    if (!origin.late_topic.may_be(has_late ? 1 : 0, instant)) {
        return fail(Errc::conflict, fmt::format("{} {}", link::kLate,
                                                has_late ? "did not exist then" : "is missing"));
    }
    for (const auto& [place, past] : origin.history.partitions()) {
        if (place.topic != link::kLate && !logs.contains(place) &&
            past.line_at(instant.from).end_at(instant.from) > 0) {
            return wrong(place, 0, "the partition is missing");
        }
    }
    return {};
}

// A power failure takes a start inside the first batch back to its base, as after DeleteRecords.
bool has_right_start(const LogImage& log, const PartitionPast& past, Period time) {
    const auto first = log.batches.find(log.start);
    const std::int64_t highest =
        first == log.batches.end() ? log.start : link::view_of(first->second).last_offset().value();
    return std::ranges::any_of(std::views::iota(log.start, highest + 1),
                               [&](std::int64_t start) { return past.may_start_at(start, time); });
}

Result<Finding> check_logs_at(const Cluster& origin, Period time, const Logs& logs,
                              const std::string& topic) {
    Finding finding{time};
    for (const auto& [place, log] : logs) {
        const auto past = origin.history.partitions().find(place);
        if (past == origin.history.partitions().end()) {
            if (log.end > 0) {
                return wrong(place, 0, "the origin had no such partition");
            }
            continue;
        }
        WholeLog whole = TRY(check_log(log, past->second, finding.instant));
        finding.logs.emplace(place, std::move(whole));
        if (log.end > 0 && !has_right_start(log, past->second, time)) {
            return wrong(place, log.start, "the log begins, unlike that of the origin");
        }
    }
    if (topic.empty()) {
        TRY(check_topics(origin, logs, finding.instant));
    }
    if (!origin.has_lost_records) {
        TRY(check_acknowledgements(origin.site.workload(), finding));
        TRY(check_transactions(origin.site.workload(), finding, logs));
    }
    return finding;
}

// In the order of the partitions and their offsets.
std::vector<std::int64_t> numbers_in(const Logs& logs, const Place& first, const Place& last,
                                     std::int64_t below = INT64_MAX) {
    std::vector<std::int64_t> numbers;
    for (auto log = logs.lower_bound(first); log != logs.upper_bound(last); ++log) {
        for (const auto& [offset, entry] : log->second.committed) {
            if (offset < below) {
                numbers.push_back(std::stoll(entry.value.value()));
            }
        }
    }
    return numbers;
}

Status check_no_members(Cluster& restored) {
    std::size_t members = 0;
    TRY(restored.shared.eventually("the group is described", [&]() -> Status {
        const kafka::CoordinatorOf coordinator{kafka::CoordinatorType::group, kMembers};
        const auto response = TRY(restored.caller.ask(
            coordinator, kafka::DescribeGroupsRequest{.groups = {kMembers}}, 5));
        members = response.groups.at(0).members.size();
        return response.groups[0].error_code == 0 ? Status{} : fail(Errc::busy, "it is refused");
    }));
    return members == 0 ? Status{} : fail(Errc::conflict, "a group has kept its member");
}

}  // namespace

Result<Finding> check_logs(const Cluster& origin, const Cut& cut, const Logs& logs,
                           const std::string& topic) {
    Result<Finding> finding = fail(Errc::conflict, "no controller's clock has shown its time");
    for (const Period& time : origin.history.when_controller_read(cut.time_ms)) {
        finding = check_logs_at(origin, time, logs, topic);
        if (finding) {
            break;
        }
    }
    return finding;
}

Result<std::int64_t> check_books(Cluster& cluster, const Logs& logs) {
    std::int64_t sum = 0;
    for (const std::int64_t amount : numbers_in(logs, {kAccounts, 0}, {kAccounts, INT32_MAX})) {
        sum += amount;
    }
    if (sum != 0) {
        return fail(Errc::conflict, fmt::format("the accounts add up to {}", sum));
    }
    const Place input{kAccounts, 0};
    const std::int64_t position = TRY(cluster.offset_of(kCopiers, input));
    if (numbers_in(logs, input, input, position) != numbers_in(logs, {kCopies, 0}, {kCopies, 0}) ||
        position > (logs.contains(input) ? logs.at(input).end : 0)) {
        return wrong(input, position, "the copier's output does not match its committed offset");
    }
    // A writer that was restarted may repeat a number.
    const std::vector<std::int64_t> written = numbers_in(logs, {kChain, 0}, {kChain, INT32_MAX});
    const std::set chain(written.begin(), written.end());
    if (!chain.empty() && *chain.rbegin() != std::ssize(chain)) {
        return fail(Errc::conflict, fmt::format("the chain has a hole below {}", *chain.rbegin()));
    }
    return std::ssize(chain);
}

Status check_state(const Cluster& origin, Cluster& restored, const Finding& finding) {
    const std::int64_t offset = TRY(restored.offset_of(kMembers, {kCopies, 0}));
    if (!origin.has_lost_records && !origin.books.member_offset.may_be(offset, finding.instant)) {
        return fail(Errc::conflict, fmt::format("the group did not have offset {} then", offset));
    }
    restored.books.member_offset.note(offset, restored.world.now());
    TRY(check_no_members(restored));
    if (!finding.logs.contains({link::kEvents, 0})) {
        return {};
    }
    std::int64_t value = 0;
    TRY(restored.shared.eventually("the setting is read", [&]() -> Status {
        value = std::stoll(TRY(restored.admin.topic_setting(link::kEvents, kChangedSetting)));
        return {};
    }));
    restored.changed_setting.note(value, restored.world.now());
    // Settings are read after the hold.
    return origin.changed_setting.may_be(value, {finding.instant.from, kNever})
               ? Status{}
               : fail(Errc::conflict, fmt::format("{}={} is outdated", kChangedSetting, value));
}

}  // namespace millrace::sim::backup
