#include "cli/kafka/admin/group_tables.h"

#include <fmt/format.h>

#include <algorithm>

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

}  // namespace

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
        out += row(group.group, group.type, group.state);
    }
    return out;
}

std::string offset_table(const std::string& group, const std::vector<PartitionRow>& rows) {
    std::size_t topic = kColumnWidth;
    std::size_t consumer = kColumnWidth;
    std::size_t host = kColumnWidth;
    for (const PartitionRow& row : rows) {
        topic = std::max(topic, row.partition.topic.size());
        consumer = std::max(consumer, row.consumer.size());
        host = std::max(host, row.host.size());
    }
    constexpr std::string_view kForm =
        "\n{:<{}} {:<{}} {:<10} {:<15} {:<15} {:<15} {:<{}} {:<{}} {}";
    const std::size_t name = std::max(kColumnWidth, group.size());
    std::string out =
        fmt::format(kForm, "GROUP", name, "TOPIC", topic, "PARTITION", "CURRENT-OFFSET",
                    "LOG-END-OFFSET", "LAG", "CONSUMER-ID", consumer, "HOST", host, "CLIENT-ID");
    for (const PartitionRow& row : rows) {
        const auto lag =
            row.offset && row.end ? std::optional(*row.end - *row.offset) : std::nullopt;
        out += fmt::format(kForm, group, name, row.partition.topic, topic,
                           row.partition.partition.value(), or_dash(row.offset), or_dash(row.end),
                           or_dash(lag), row.consumer, consumer, row.host, host, row.client_id);
    }
    return out + '\n';
}

std::string member_table(const GroupView& group, bool verbose) {
    const auto width = [&group](std::size_t least, std::string GroupMemberView::* field) {
        for (const GroupMemberView& member : group.members) {
            least = std::max(least, (member.*field).size());
        }
        return least;
    };
    const std::size_t name = std::max(kColumnWidth, group.group.size());
    const std::size_t id = width(kColumnWidth, &GroupMemberView::id);
    const std::size_t instance = width(17, &GroupMemberView::instance);
    const std::size_t host = width(kColumnWidth, &GroupMemberView::host);
    const std::size_t client = width(kColumnWidth, &GroupMemberView::client_id);
    const bool any_static = std::ranges::any_of(
        group.members, [](const GroupMemberView& member) { return !member.instance.empty(); });
    const auto row = [&](std::string_view first, const GroupMemberView& member,
                         std::string_view count, std::string_view assignment) {
        return fmt::format("{:<{}} {:<{}} {}{:<{}} {:<{}} {:<15} {}\n", first, name, member.id, id,
                           any_static ? fmt::format("{:<{}} ", member.instance, instance) : "",
                           member.host, host, member.client_id, client, count,
                           verbose ? assignment : "");
    };
    const GroupMemberView heading{"CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", {}};
    std::string out = '\n' + row("GROUP", heading, "#PARTITIONS", "ASSIGNMENT");
    for (const GroupMemberView& member : group.members) {
        out += row(group.group, member, std::to_string(member.partitions.size()),
                   assignment_text(member.partitions));
    }
    return out;
}

std::string state_table(const GroupView& group, const std::string& coordinator) {
    // The width is that of the second column, in Java's tool too.
    const std::size_t width = std::max<std::size_t>(25, coordinator.size());
    constexpr std::string_view kForm = "\n{:<{}} {:<25} {:<20} {:<15} {}";
    return fmt::format(kForm, "GROUP", width, "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE",
                       "#MEMBERS") +
           fmt::format(kForm, group.group, width, coordinator, group.assignor, group.state,
                       group.members.size()) +
           '\n';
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

std::string deletion_table(const kafka::OffsetDeleteResponse& response) {
    constexpr std::string_view kForm = "{:<30} {:<15} {:<15}\n";
    std::string out = '\n' + fmt::format(kForm, "TOPIC", "PARTITION", "STATUS");
    for (const auto& topic : response.topics) {
        for (const auto& row : topic.partitions) {
            const auto code = kafka::error_from_wire(row.error_code);
            out += fmt::format(kForm, topic.name, row.partition_index,
                               code == kafka::ErrorCode::none
                                   ? "Successful"
                                   : fmt::format("Error: :{}", exception_text(code)));
        }
    }
    return out;
}

std::string exception_text(kafka::ErrorCode code) {
    return fmt::format("java.util.concurrent.ExecutionException: {}: {}", java_exception(code),
                       code == kafka::ErrorCode::group_id_not_found ? "The group id does not exist."
                                                                    : kafka::message_of(code));
}

}  // namespace millrace::cli
