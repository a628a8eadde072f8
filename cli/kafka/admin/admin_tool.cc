#include "cli/kafka/admin/admin_tool.h"

#include "cli/frame/java_exception.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"

namespace millrace::cli {

int run_admin_tool(const Invocation& invocation, const AdminTool& tool) {
    const auto options = read_options(tool.usage, invocation);
    if (!options) {
        return options.error();
    }
    std::optional<std::string> misuse = missing_option(*options, tool.required);
    if (!misuse && tool.misuse != nullptr) {
        misuse = tool.misuse(*options);
    }
    if (misuse) {
        return misuse_error(invocation, *misuse);
    }
    const auto session = tool.open != nullptr ? tool.open(*options) : AdminSession::open(*options);
    if (!session) {
        return refusal(invocation, session.error());
    }
    const Status done = tool.run(**session, *options);
    if (!done) {
        fmt::print(tool.error_stream, "{}{}\n", tool.error_prefix, done.error().message);
    }
    return done ? exit_ok : exit_failed;
}

std::vector<std::string_view> given_options(const Options& options,
                                            std::span<const std::string_view> names) {
    std::vector<std::string_view> given(names.begin(), names.end());
    std::erase_if(given, [&options](std::string_view name) { return !options.has(name); });
    return given;
}

std::string sole_operand(const Options& options) {
    return options.operands().size() == 1 ? options.operands().front() : "";
}

std::string not_together(std::string_view option, std::string_view other) {
    return fmt::format(R"(Option "[{}]" can't be used with option "[{}]")", option, other);
}

std::optional<std::string> missing_option(const Options& options, std::string_view names) {
    for (const std::string_view name : java::parse_list(names)) {
        if (!options.has(name)) {
            return fmt::format("Missing required argument \"[{}]\"", name);
        }
    }
    return std::nullopt;
}

std::optional<std::string> conflicting_option(const Options& options, std::string_view option,
                                              std::string_view others) {
    const auto given = given_options(options, java::parse_list(others));
    if (options.has(option) && !given.empty()) {
        return not_together(option, given.front());
    }
    return std::nullopt;
}

std::unexpected<Error> invalid(std::string_view message) {
    return fail(Errc::invalid_argument, std::string(message));
}

Status read_confirmation() {
    const auto line = read_answer();
    if (!line) {
        return invalid("there is no answer on standard input; --force goes on without asking");
    }
    const std::string answer = lower_case(trim_text(*line));
    return answer == "y" || answer == "yes" ? Status() : invalid("nothing was changed");
}

std::unexpected<Error> as_exception(const Error& error) {
    const kafka::ErrorCode code = admin::refusal_of(error);
    return code == kafka::ErrorCode::none ? fail(error)
                                          : invalid("{}: {}", java_exception(code), error.message);
}

Status check_exception(std::int16_t code) {
    return code == 0 ? Status{} : as_exception(check_code(code).error());
}

std::unexpected<Error> without_details(const Error& error) {
    const kafka::ErrorCode code = admin::refusal_of(error);
    return code == kafka::ErrorCode::none ? fail(error) : invalid(kafka::message_of(code));
}

}  // namespace millrace::cli
