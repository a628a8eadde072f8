#include "cli/kafka/admin/group_reset.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <cstdio>

#include "cli/frame/input_file.h"
#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/connection/kafka_connection.h"
#include "lib/base/collections.h"
#include "lib/base/csv.h"
#include "lib/base/java_values.h"
#include "lib/base/unicode.h"
#include "lib/java/java_duration.h"
#include "lib/kafka/topic_name.h"

namespace millrace::cli {
namespace {

// The offsets at the timestamp. A partition without messages behind it is at its end.
Result<CommittedOffsets> offsets_at(AdminSession& session,
                                    const std::vector<kafka::TopicPartition>& partitions,
                                    std::int64_t timestamp, bool warns = true) {
    CommittedOffsets offsets;
    std::vector<kafka::TopicPartition> without;
    for (const auto& [partition, found] : session.offsets(partitions, timestamp)) {
        if (TRY(with_context(partition.to_string(), found)).offset >= 0) {
            offsets[partition] = found->offset;
        } else {
            without.push_back(partition);
        }
        if (found->offset < 0 && warns) {
            fmt::print(
                "\nWarn: Partition {} from topic {} is empty. Falling back to latest known "
                "offset.\n",
                partition.partition.value(), partition.topic);
        }
    }
    if (!without.empty()) {
        offsets.merge(TRY(offsets_at(session, without, kLatestTimestamp)));
    }
    return offsets;
}

// Brings offsets that the logs do not have to their nearest end.
Result<CommittedOffsets> within_logs(AdminSession& session, const CommittedOffsets& wanted) {
    const auto partitions = key_vector(wanted);
    const CommittedOffsets starts = TRY(offsets_at(session, partitions, kEarliestTimestamp));
    const CommittedOffsets ends = TRY(offsets_at(session, partitions, kLatestTimestamp));
    CommittedOffsets offsets;
    for (const auto& [partition, offset] : wanted) {
        const std::int64_t kept = std::clamp(offset, starts.at(partition), ends.at(partition));
        if (kept != offset) {
            fmt::print(stderr,
                       "New offset ({}) is {} offset for topic partition {}. Value will be "
                       "set to {}\n",
                       offset, kept < offset ? "higher than latest" : "lower than earliest",
                       partition.to_string(), kept);
        }
        offsets[partition] = kept;
    }
    return offsets;
}

Result<CommittedOffsets> shifted(AdminSession& session, const CommittedOffsets& committed,
                                 const std::vector<kafka::TopicPartition>& partitions,
                                 std::int64_t by) {
    CommittedOffsets wanted;
    for (const kafka::TopicPartition& partition : partitions) {
        const auto found = committed.find(partition);
        if (found == committed.end()) {
            return invalid(
                "Cannot shift offset for partition {} since there is no "
                "current committed offset",
                partition.to_string());
        }
        wanted[partition] = found->second + by;
    }
    return within_logs(session, wanted);
}

Result<CommittedOffsets> current(AdminSession& session, const CommittedOffsets& committed,
                                 const std::vector<kafka::TopicPartition>& partitions) {
    CommittedOffsets offsets;
    std::vector<kafka::TopicPartition> without;
    for (const kafka::TopicPartition& partition : partitions) {
        if (const auto found = committed.find(partition);
            found != committed.end() && found->second >= 0) {
            offsets.insert(*found);
        } else {
            without.push_back(partition);
        }
    }
    offsets.merge(TRY(offsets_at(session, without, kLatestTimestamp)));
    return offsets;
}

// The fields of a row are the topic, the partition and the offset, and perhaps a group before them.
Status add_offset(OffsetsFile& file, std::span<const std::string> fields, std::size_t line,
                  const std::string& only_group) {
    const auto wrong = [&](std::string_view why) {
        return invalid("'{}' is not of the form {}topic,partition,offset: {}",
                       unicode::excerpt(fmt::format("{}", fmt::join(fields, ","))),
                       only_group.empty() || fields.size() == 4 ? "group," : "", why);
    };
    if (fields.size() != 4 && (fields.size() != 3 || only_group.empty())) {
        return wrong(fields[0].find_first_of(";\t|") != std::string::npos
                         ? "the fields must be separated by commas"
                     : fields.size() == 3 ? "the group may be left out only with a single --group"
                                          : fmt::format("it has {} field(s)", fields.size()));
    }
    const std::span<const std::string> last = fields.last(3);
    const auto partition = java::parse_int32(last[1]);
    const auto offset = java::parse_int64(last[2]);
    if (!partition || !offset) {
        return wrong(
            fmt::format("the {} is not an integer{}", partition ? "offset" : "partition",
                        !partition && !offset ? "; remove the row if it is a header" : ""));
    }
    if (!kafka::check_topic_name(last[0])) {
        return wrong("the topic name is not valid");
    }
    const kafka::TopicPartition at{last[0], kafka::PartitionId(*partition)};
    file.groups[fields.size() == 4 ? fields[0] : only_group][at] = *offset;
    file.lines.try_emplace(at, line);
    return {};
}

// Without this check the tool would wait for the leader of a partition that does not exist.
Status check_partitions_exist(AdminSession& session, const OffsetsFile& file,
                              const CommittedOffsets& wanted) {
    std::vector<std::string> topics;
    for (const auto& [at, offset] : wanted) {
        if (topics.empty() || topics.back() != at.topic) {
            topics.push_back(at.topic);
        }
    }
    const auto refuse = [&file](const kafka::TopicPartition& at, std::string_view why) {
        return fail(Errc::not_found, fmt::format("{}: line {}: {}: {}", file.path,
                                                 file.lines.at(at), at.to_string(), why));
    };
    auto listed = session.partitions_of(topics);
    if (!listed && listed.error().code == Errc::not_found) {
        // The error names no topic, so they are asked for one by one.
        for (const std::string& topic : topics) {
            if (const auto one = session.partitions_of({topic}); !one) {
                const auto first = wanted.lower_bound({topic, kafka::PartitionId(INT32_MIN)});
                return refuse(first->first, "the topic is not available: " + one.error().message);
            }
        }
    }
    const auto existing = TRY(std::move(listed));
    for (const auto& [at, offset] : wanted) {
        if (!std::ranges::binary_search(existing, at)) {
            return refuse(at, "the topic has no such partition");
        }
    }
    return {};
}

Result<std::vector<kafka::TopicPartition>> scope_of(AdminSession& session, const Options& options,
                                                    const CurrentOffsets& read_current) {
    if (!options.has("all-topics")) {
        auto named = TRY(parse_topic_scope(session, options.all("topic")));
        std::vector<kafka::TopicPartition> existing;
        for (const kafka::TopicPartition& at : named) {
            if (existing.empty() || existing.front().topic != at.topic) {
                existing = TRY(session.partitions_of({at.topic}));
            }
            if (!std::ranges::binary_search(existing, at)) {
                return fail(Errc::not_found, at.to_string() + ": the topic has no such partition");
            }
        }
        return named;
    }
    return key_vector(TRY(read_current()));
}

// Digits up to the next other letter.
std::optional<std::int64_t> take_number(std::string_view& text, std::size_t digits) {
    const auto number = java::parse_int64(text.substr(0, digits));
    if (text.size() < digits || !number || text.front() < '0' || text.front() > '9') {
        return std::nullopt;
    }
    text.remove_prefix(digits);
    return number;
}

// Milliseconds that the zone is ahead of UTC. Nothing: no zone.
std::optional<std::int64_t> parse_zone(std::string_view text) {
    if (text.empty() || text == "Z") {
        return 0;
    }
    const int sign = text.front() == '-' ? -1 : 1;
    if (text.front() != '-' && text.front() != '+') {
        return std::nullopt;
    }
    text.remove_prefix(1);
    const auto hours = take_number(text, 2);
    text.remove_prefix(text.starts_with(':') ? 1 : 0);
    const auto minutes = text.empty() ? std::optional<std::int64_t>(0) : take_number(text, 2);
    if (!hours || !minutes || !text.empty() || *hours > 23 || *minutes > 59) {
        return std::nullopt;
    }
    return sign * (*hours * 60 + *minutes) * 60'000;
}

}  // namespace

Result<OffsetsFile> read_offsets_file(const Options& options) {
    const std::string path = options.text_or("from-file", "");
    const auto groups = options.all("group");
    OffsetsFile file = TRY(parse_input_file(path, [&groups](const std::string& bytes) {
        return parse_offsets_csv(bytes, groups.size() == 1 ? groups.front() : "");
    }));
    file.path = path;
    return file;
}

Result<CommittedOffsets> plan_reset_from_file(AdminSession& session, const OffsetsFile& file,
                                              const std::string& group) {
    const auto found = file.groups.find(group);
    if (found == file.groups.end()) {
        fmt::print("\nError: No reset plan for group {} found\n", group);
        return CommittedOffsets{};
    }
    TRY(check_partitions_exist(session, file, found->second));
    return within_logs(session, found->second);
}

Result<CommittedOffsets> plan_reset(AdminSession& session, const Options& options,
                                    const CurrentOffsets& read_current) {
    const auto partitions = TRY(scope_of(session, options, read_current));
    if (const auto offset = TRY(options.number("to-offset", INT64_MIN, INT64_MAX))) {
        CommittedOffsets wanted;
        for (const kafka::TopicPartition& partition : partitions) {
            wanted[partition] = *offset;
        }
        return within_logs(session, wanted);
    }
    if (const auto by = TRY(options.number("shift-by", INT64_MIN, INT64_MAX))) {
        return shifted(session, TRY(read_current()), partitions, *by);
    }
    if (const auto millis = TRY(options.number("to-timestamp", 0, INT64_MAX))) {
        return offsets_at(session, partitions, *millis, false);  // for `millrace groups seek`
    }
    if (const auto text = options.text("to-datetime")) {
        return offsets_at(session, partitions, TRY(parse_datetime(*text)));
    }
    if (const auto text = options.text("by-duration")) {
        const std::int64_t back = TRY(kafka::parse_duration(*text));
        return offsets_at(session, partitions, session.runner().loop().wall_now().millis - back);
    }
    if (options.has("to-current")) {
        return current(session, TRY(read_current()), partitions);
    }
    return offsets_at(session, partitions,
                      options.has("to-earliest") ? kEarliestTimestamp : kLatestTimestamp);
}

Result<std::int64_t> parse_datetime(std::string_view text) {
    const auto wrong = [given = text] {
        return invalid("Unparseable date: \"{}\"; it looks like 2024-12-31T23:59:59.000", given);
    };
    constexpr std::array<std::pair<std::size_t, std::string_view>, 7> kParts{
        {{4, "-"}, {2, "-"}, {2, "T"}, {2, ":"}, {2, ":"}, {2, "."}, {3, ""}}};
    std::array<std::int64_t, kParts.size()> numbers{};
    for (std::size_t i = 0; i < kParts.size(); ++i) {
        const auto number = take_number(text, kParts[i].first);
        if (!number || !text.starts_with(kParts[i].second)) {
            return wrong();
        }
        text.remove_prefix(kParts[i].second.size());
        numbers[i] = *number;
    }
    const auto [year, month, day, hour, minute, second, millis] = numbers;
    const std::chrono::year_month_day date{std::chrono::year(static_cast<int>(year)),
                                           std::chrono::month(static_cast<unsigned>(month)),
                                           std::chrono::day(static_cast<unsigned>(day))};
    const auto zone = parse_zone(text);
    if (!date.ok() || hour > 23 || minute > 59 || second > 59 || !zone) {
        return wrong();
    }
    const std::int64_t days = std::chrono::sys_days(date).time_since_epoch().count();
    return (((days * 24 + hour) * 60 + minute) * 60 + second) * 1000 + millis - *zone;
}

Result<OffsetsFile> parse_offsets_csv(std::string_view bytes, const std::string& only_group) {
    OffsetsFile file;
    std::size_t width = 0;  // of the first row
    const Status read =
        read_csv(bytes, [&](std::span<const std::string> fields, std::size_t line) -> Status {
            // Otherwise "t,0,1,234" would be taken for a row of the group t.
            if (width != 0 && fields.size() != width) {
                return invalid("the row has {} field(s), but the first row has {}", fields.size(),
                               width);
            }
            width = fields.size();
            return add_offset(file, fields, line, only_group);
        });
    if (!read || file.groups.empty()) {
        return invalid(read ? "the file has no offsets" : read.error().message);
    }
    return file;
}

std::string offsets_csv(const GroupOffsets& groups, bool with_group) {
    std::string out;
    for (const auto& [group, offsets] : groups) {
        for (const auto& [partition, offset] : offsets) {
            out += with_group ? csv_field(group) + "," : "";
            out += fmt::format("{},{},{}\n", partition.topic, partition.partition.value(), offset);
        }
    }
    return out;
}

}  // namespace millrace::cli
