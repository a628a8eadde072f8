// Tables of kafka-consumer-groups.sh and kafka-share-groups.sh. Each begins with an empty line and has columns as wide as what stands in them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/kafka/admin/group_admin.h"
#include "cli/kafka/admin/group_reset.h"

namespace millrace::cli {

struct TableColumn {
    std::string_view heading;
    std::size_t width = 0;  // a longer cell pushes the rest of its row to the right
    bool is_shown = true;
    bool grows = false;  // the column becomes as wide as its longest cell
};
constexpr TableColumn growing(std::string_view heading, std::size_t least = 15,
                              bool is_shown = true) {
    return {heading, least, is_shown, true};
}
// Each row has a cell for every column, also for those that are not shown.
using TableRows = std::vector<std::vector<std::string>>;
std::string table_text(std::vector<TableColumn> columns, const TableRows& rows);
// "-" for a negative number.
std::string known_number(std::int64_t number);

struct PartitionRow {
    kafka::TopicPartition partition;
    std::optional<std::int64_t> offset;  // committed
    std::optional<std::int64_t> end;     // of the log; absent: the partition does not answer
    std::string consumer;
    std::string host;
    std::string client_id;
    std::int64_t leader_epoch = -1;  // of the committed offset
};

// Without the empty line.
std::string listing_table(const std::vector<GroupListing>& groups, bool with_type, bool with_state);
std::string offset_table(const std::string& group, const std::vector<PartitionRow>& rows,
                         bool with_epochs);
// A classic group gets the tables of Kafka 3.9, and a group with the consumer protocol those of
// Kafka 4. coordinator: "host:port  (id)".
std::string member_table(const GroupView& group, bool verbose);
std::string state_table(const GroupView& group, const std::string& coordinator, bool verbose);
// Empty for a group without members.
std::string share_member_table(const GroupView& group, bool verbose);
std::string share_state_table(const GroupView& group, const std::string& coordinator, bool verbose);
std::string reset_table(const GroupOffsets& groups);
std::string deletion_table(const admin::Each<kafka::TopicPartition>& results);

// The error as Java shows the exception that stands for it.
std::string exception_text(kafka::ErrorCode code);

}  // namespace millrace::cli
