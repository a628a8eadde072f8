#include "cli/kafka/admin/group_tables.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cli/frame/java_exception.h"

namespace millrace::cli {
namespace {

constexpr std::size_t kColumnWidth = 15;

std::string or_dash(const std::optional<std::int64_t>& number) {
    return number ? std::to_string(*number) : "-";
}

// "(0,1), (0)": the partitions of each topic, without its name.
std::string assignment_text(const std::vector<kafka::TopicPartition>& partitions) {
    std::map<std::string, std::vector<std::string>> topics;
    for (const kafka::TopicPartition& partition : partitions) {
        topics[partition.topic].push_back(std::to_string(partition.partition.value()));
    }
    std::vector<std::string> lists;
    for (auto& [topic, numbers] : topics) {
        std::ranges::sort(numbers);
        lists.push_back(fmt::format("({})", fmt::join(numbers, ",")));
    }
    std::ranges::sort(lists);
    return lists.empty() ? "-" : fmt::format("{}", fmt::join(lists, ", "));
}

// "audit:0;orders:0,1", for partitions that are sorted.
std::string named_assignment(const std::vector<kafka::TopicPartition>& partitions,
                             std::string_view if_empty) {
    std::vector<std::string> topics;
    for (std::size_t i = 0; i < partitions.size(); ++i) {
        const bool is_first = i == 0 || partitions[i].topic != partitions[i - 1].topic;
        if (is_first) {
            topics.push_back(partitions[i].topic);
        }
        topics.back() += fmt::format("{}{}", is_first ? ':' : ',', partitions[i].partition.value());
    }
    std::ranges::sort(topics);
    return fmt::to_string(fmt::join(topics, ";")) + std::string(topics.empty() ? if_empty : "");
}

}  // namespace

std::string known_number(std::int64_t number) {
    return number < 0 ? "-" : std::to_string(number);
}

std::string table_text(std::vector<TableColumn> columns, const TableRows& rows) {
    std::vector<std::string> headings;
    for (std::size_t i = 0; i < columns.size(); ++i) {
        headings.emplace_back(columns[i].heading);
        for (const auto& row : rows) {
            columns[i].width = std::max(columns[i].width, columns[i].grows ? row[i].size() : 0);
        }
    }
    std::string out = "\n";
    const auto append = [&](const std::vector<std::string>& row) {
        for (std::size_t i = 0; i < columns.size(); ++i) {
            if (columns[i].is_shown) {
                out += fmt::format("{}{:<{}}", i == 0 ? "" : " ", row[i], columns[i].width);
            }
        }
        out += '\n';
    };
    append(headings);
    std::ranges::for_each(rows, append);
    return out;
}

std::string listing_table(const std::vector<GroupListing>& groups, bool with_type,
                          bool with_state) {
    std::size_t width = kColumnWidth;
    for (const GroupListing& group : groups) {
        width = std::max(width, group.group.size());
    }
    const auto row = [&](std::string_view group, std::string_view type, std::string_view state) {
        return fmt::format("{:<{}}{}{}\n", group, width + 10,
                           with_type ? fmt::format(" {:<20}", type) : "",
                           with_state ? fmt::format(" {:<20}", state) : "");
    };
    std::string out = row("GROUP", "TYPE", "STATE");
    for (const GroupListing& group : groups) {
        out += row(group.group, group.type.empty() ? "Unknown" : group.type, group.state);
    }
    return out;
}

std::string offset_table(const std::string& group, const std::vector<PartitionRow>& rows,
                         bool with_epochs) {
    TableRows cells;
    for (const PartitionRow& row : rows) {
        const auto lag =
            row.offset && row.end ? std::optional(*row.end - *row.offset) : std::nullopt;
        cells.push_back({group, row.partition.topic,
                         std::to_string(row.partition.partition.value()),
                         known_number(row.leader_epoch), or_dash(row.offset), or_dash(row.end),
                         or_dash(lag), row.consumer, row.host, row.client_id});
    }
    return table_text({growing("GROUP"),
                       growing("TOPIC"),
                       {"PARTITION", 10},
                       {"LEADER-EPOCH", 15, with_epochs},
                       {"CURRENT-OFFSET", 15},
                       {"LOG-END-OFFSET", 15},
                       {"LAG", 15},
                       growing("CONSUMER-ID"),
                       growing("HOST"),
                       {"CLIENT-ID"}},
                      cells);
}

std::string member_table(const GroupView& group, bool verbose) {
    const bool is_classic = group.epoch < 0;
    const bool with_epochs = verbose && !is_classic;
    bool any_static = false;
    std::set<std::optional<bool>> upgraded;
    TableRows rows;
    for (const GroupMemberView& member : group.members) {
        any_static |= !member.instance.empty();
        upgraded.insert(member.is_upgraded);
        rows.push_back({group.group, member.id, member.instance, member.host, member.client_id,
                        std::to_string(member.partitions.size()),
                        verbose ? assignment_text(member.partitions) : "",
                        known_number(member.epoch), named_assignment(member.partitions, "-"),
                        known_number(group.assignment_epoch), named_assignment(member.target, "-"),
                        member.is_upgraded ? fmt::to_string(*member.is_upgraded) : "-"});
    }
    const bool is_mixed = upgraded.contains(true) && upgraded.contains(false);
    // Without --verbose, Java's lines end with a blank, which the column without a heading gives.
    return table_text({growing("GROUP"),
                       growing("CONSUMER-ID"),
                       growing("GROUP-INSTANCE-ID", 17, any_static),
                       growing("HOST"),
                       growing("CLIENT-ID"),
                       {"#PARTITIONS", 15},
                       {verbose ? "ASSIGNMENT" : "", 0, !with_epochs},
                       {"CURRENT-EPOCH", 15, with_epochs},
                       growing("CURRENT-ASSIGNMENT", 20, with_epochs),
                       {"TARGET-EPOCH", 15, with_epochs},
                       growing("TARGET-ASSIGNMENT", 20, with_epochs),
                       {"UPGRADED", 0, with_epochs && is_mixed}},
                      rows);
}

std::string state_table(const GroupView& group, const std::string& coordinator, bool verbose) {
    const std::string members = std::to_string(group.members.size());
    if (group.epoch < 0) {
        // The first width is that of the second column, in Java's tool too.
        return table_text({{"GROUP", std::max<std::size_t>(25, coordinator.size())},
                           {"COORDINATOR (ID)", 25},
                           {"ASSIGNMENT-STRATEGY", 20},
                           {"STATE", 15},
                           {"#MEMBERS"}},
                          {{group.group, coordinator, group.assignor, group.state, members}});
    }
    return table_text(
        {growing("GROUP"),
         growing("COORDINATOR (ID)", 25),
         {"ASSIGNMENT-STRATEGY", 20},
         {"STATE", 20},
         {"GROUP-EPOCH", 15, verbose},
         {"TARGET-ASSIGNMENT-EPOCH", 25, verbose},
         {"#MEMBERS"}},
        {{group.group, coordinator, group.assignor.empty() ? "-" : group.assignor, group.state,
          known_number(group.epoch), known_number(group.assignment_epoch), members}});
}

std::string share_member_table(const GroupView& group, bool verbose) {
    TableRows rows;
    for (const GroupMemberView& member : group.members) {
        rows.push_back({group.group, member.id, member.host, member.client_id,
                        std::to_string(member.partitions.size()), std::to_string(member.epoch),
                        named_assignment(member.partitions, "")});
    }
    return rows.empty() ? ""
                        : table_text({growing("GROUP"),
                                      growing("CONSUMER-ID"),
                                      growing("HOST"),
                                      growing("CLIENT-ID"),
                                      {"#PARTITIONS", 12},
                                      {"MEMBER-EPOCH", 13, verbose},
                                      {"ASSIGNMENT"}},
                                     rows);
}

std::string share_state_table(const GroupView& group, const std::string& coordinator,
                              bool verbose) {
    return table_text(
        {growing("GROUP"),
         growing("COORDINATOR (ID)", 25),
         {"STATE", 15},
         {"GROUP-EPOCH", 12, verbose},
         {"ASSIGNMENT-EPOCH", 17, verbose},
         {"#MEMBERS"}},
        {{group.group, coordinator, group.state, std::to_string(group.epoch),
          std::to_string(group.assignment_epoch), std::to_string(group.members.size())}});
}

std::string reset_table(const GroupOffsets& groups) {
    constexpr std::string_view kForm = "{:<30} {:<30} {:<10} {:<15}\n";
    std::string out = '\n' + fmt::format(kForm, "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET");
    for (const auto& [group, offsets] : groups) {
        for (const auto& [partition, offset] : offsets) {
            out += fmt::format(kForm, group, partition.topic, partition.partition.value(), offset);
        }
    }
    return out;
}

std::string deletion_table(const admin::Each<kafka::TopicPartition>& results) {
    constexpr std::string_view kForm = "{:<30} {:<15} {:<15}\n";
    std::string out = '\n' + fmt::format(kForm, "TOPIC", "PARTITION", "STATUS");
    for (const auto& [at, deleted] : results) {
        out += fmt::format(
            kForm, at.topic, at.partition.value(),
            deleted ? "Successful"
                    : fmt::format("Error: :{}", exception_text(admin::refusal_of(deleted))));
    }
    return out;
}

std::string exception_text(kafka::ErrorCode code) {
    return fmt::format("java.util.concurrent.ExecutionException: {}: {}", java_exception(code),
                       code == kafka::ErrorCode::group_id_not_found ? "The group id does not exist."
                                                                    : kafka::message_of(code));
}

}  // namespace millrace::cli
