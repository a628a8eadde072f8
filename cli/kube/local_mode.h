// What `up`, `status` and `down` share: the directory of a local cluster and the operator that works in it.
#pragma once

#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>
#include <string_view>

#include "cli/frame/command.h"

namespace millrace::cli {

inline constexpr std::string_view kOperator = "millrace-operator";
inline constexpr Option kDirectoryOption{
    "dir", "directory", "The cluster's directory; default $MILLRACE_HOME or ./millrace-data."};

// The absolute path that --dir names, or else `fallback`. Errors: invalid_argument if it is empty.
Result<std::string> chosen_directory(const Options& options, const std::string& fallback);
// The same with the default of kDirectoryOption.
Result<std::string> local_directory(const Options& options);
// The same, but by default that of `millrace dev` if only that one is in use.
Result<std::string> running_directory(const Options& options);

inline constexpr const char* kDevDirectory = "millrace-dev";
// While `millrace dev` runs, this file has a line with its process ID and one with its broker.
inline constexpr const char* kDevFile = "/dev.pid";
// The address of the broker, if the servers that run in the directory are those of `millrace dev`.
std::optional<std::string> dev_address(const std::string& directory);

// What the operator of `millrace up` says of its resources.
struct LocalStatus {
    std::string text;
    bool is_ready = false;
    std::string bootstrap{};  // of a cluster that needs neither TLS nor a login
};
// Adds the same facts to `document`. Errors: those of LocalApi::resources.
Result<LocalStatus> read_local_status(const std::string& directory,
                                      nlohmann::ordered_json& document);

// The last whole lines of a file that lie after the position and fit into `bytes_max`.
std::string tail_after(const std::string& path, std::uintmax_t position, std::uintmax_t bytes_max);
// 0 if the file is missing.
std::uintmax_t size_of_file(const std::string& path);

// The operator that works in the directory; 0 when none does.
int operator_pid(const std::string& directory);
// Servers of the directory that outlived their operator, brokers first: it was killed, or died.
std::vector<int> orphans(const std::string& directory);
// The last error that a server of the directory has logged in its present life, with the server's name; empty when there is none.
std::string last_server_error(const std::string& directory);
// "http://127.0.0.1:PORT" of its API server; empty when it does not listen.
std::string api_server_url(const std::string& directory);

// A file of the examples beside the checkout or the installed binary; empty when it is not found.
std::string example_file(const std::string& bin_directory, std::string_view name);

}  // namespace millrace::cli
