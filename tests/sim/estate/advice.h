// Reads the status of a link as a person does: by its sentences and the commands in them.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/link/site_admin.h"

namespace millrace::sim::estate {

using Order = kafka::AlterLinkRequest;

// These two are not commands of `millrace link`.
inline constexpr std::string_view kEndTiering = "remote.storage.enable=false";
inline constexpr std::string_view kResetOffsets = "--reset-offsets";

// A state that does not end without a command.
struct Standstill {
    std::string_view mark;
    std::string text;
    link::Place place = {};  // empty if the text is not that of a partition
};

inline bool is_being_cut(const link::LinkStatus::Topic& topic) {
    return topic.waiting_for.contains("change its log");
}

std::vector<Standstill> standstills_in(const link::LinkStatus& status);
// Those that a series of seeds has to reach.
std::vector<std::string> standstill_marks();

std::vector<std::string> commands_in(const std::string& text);
// Errors: the command line of `millrace link` would not know a word.
Result<Order> parse_order(const std::string& command);
std::string to_command(const Order& order);
// The first number after the phrase. Errors: there is none.
Result<std::int64_t> number_after(std::string_view text, std::string_view phrase);

}  // namespace millrace::sim::estate
