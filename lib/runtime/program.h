// What the main functions of all servers share: the environment, and how errors are reported.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "lib/base/result.h"

namespace millrace::runtime {

// Returns all environment variables of this process.
std::map<std::string, std::string> read_environment();
// Where the binary itself lies, whatever link it was called by.
std::string program_directory();

struct Program {
    std::string_view name;

    // Returns the exit status of `body`. An exception is reported and gives status 1.
    int run(int (*body)(int, char**), int argc, char** argv) const;
    // Prints the error to standard error after the program's name, and returns `exit_status`.
    int report(const Error& error, int exit_status) const;
};

// Reports a failed start in the log, where collectors find it, and returns `exit_status`.
int log_failed_start(std::string_view component, const Error& error, int exit_status);

}  // namespace millrace::runtime
