#include "lib/runtime/program.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>
#include <exception>
#include <filesystem>

#include "lib/base/log.h"

namespace millrace::runtime {

std::map<std::string, std::string> read_environment() {
    std::map<std::string, std::string> variables;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        const std::size_t equals = text.find('=');
        if (equals != std::string_view::npos) {
            variables.emplace(text.substr(0, equals), text.substr(equals + 1));
        }
    }
    return variables;
}

std::string program_directory() {
    std::error_code error;
    const auto path = std::filesystem::read_symlink("/proc/self/exe", error);
    return error ? "." : path.parent_path().string();
}

int Program::run(int (*body)(int, char**), int argc, char** argv) const {
    try {
        return body(argc, argv);
    } catch (const std::exception& error) {
        fmt::print(stderr, "{}: {}\n", name, error.what());
        return 1;
    }
}

int Program::report(const Error& error, int exit_status) const {
    fmt::print(stderr, "{}: {}\n", name, error.message);
    return exit_status;
}

int log_failed_start(std::string_view component, const Error& error, int exit_status) {
    log_error(component, "cannot start: {}", error.message);
    return exit_status;
}

}  // namespace millrace::runtime
