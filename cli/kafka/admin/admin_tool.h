// What the administration tools share: the steps of a run, checks of options, and their errors.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <cstdio>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cli/frame/command.h"
#include "cli/kafka/connection/admin_session.h"

namespace millrace::cli {

using OpenedSession = Result<std::unique_ptr<AdminSession>>;

// The steps of a tool, in their order. Errors before `run` are reported as wrong usage.
struct AdminTool {
    const Usage& usage;
    std::string_view required;  // options, separated by commas
    std::optional<std::string> (*misuse)(const Options&) = nullptr;
    OpenedSession (*open)(const Options&) = nullptr;  // null: AdminSession::open
    Status (*run)(AdminSession&, const Options&) = nullptr;
    // An error of `run` is printed as the Java tool prints it.
    std::string error_prefix;
    std::FILE* error_stream = stderr;
};
// Returns the exit status.
int run_admin_tool(const Invocation& invocation, const AdminTool& tool);

// Returns those of the options that are on the command line.
std::vector<std::string_view> given_options(const Options& options,
                                            std::span<const std::string_view> names);
// Returns the only operand, or an empty string if there are more or none.
std::string sole_operand(const Options& options);
// These return the messages of the Java tools. Lists of options are separated by commas.
std::string not_together(std::string_view option, std::string_view other);
std::optional<std::string> missing_option(const Options& options, std::string_view names);
std::optional<std::string> conflicting_option(const Options& options, std::string_view option,
                                              std::string_view others);

// Makes an invalid_argument error from a message, or from a format and its arguments.
std::unexpected<Error> invalid(std::string_view message);
template <class... Args>
    requires(sizeof...(Args) > 0)
std::unexpected<Error> invalid(fmt::format_string<Args...> format, Args&&... args) {
    return invalid(fmt::vformat(format, fmt::make_format_args(args...)));
}

// Turns the error code of a response into an invalid_argument error, unless it is 0.
Status check_code(std::int16_t code, const std::optional<std::string>& message = std::nullopt);
Status check_rows(const auto& rows) {
    for (const auto& row : rows) {
        TRY(check_code(row.error_code, row.error_message));
    }
    return {};
}

// Like check_code, with the name of the Java exception before the message.
Status check_exception(std::int16_t code, const std::optional<std::string>& message = std::nullopt);

// A broker that is no longer the controller says so in each row of its response, not at the top.
template <auto Rows, class Response>
kafka::ErrorCode controller_moved(const Response& response) {
    constexpr auto kMoved = kafka::ErrorCode::not_controller;
    const auto& rows = response.*Rows;
    return !rows.empty() && kafka::top_error(rows[0]) == kMoved ? kMoved : kafka::ErrorCode::none;
}

}  // namespace millrace::cli
