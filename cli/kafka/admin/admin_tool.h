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

// Reads the answer to a question from standard input, and fails unless it is y or yes.
Status read_confirmation();

using admin::check_code;
// These put the name of the Java exception before the message of a refusal.
std::unexpected<Error> as_exception(const Error& error);
Status check_exception(std::int16_t code);
// Replaces the broker's message in a refusal with the sentence that belongs to its code.
std::unexpected<Error> without_details(const Error& error);

}  // namespace millrace::cli
