// What the entry point knows about its container: the input of every decision in this module.
#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "lib/base/result.h"

namespace millrace::cli {

using Variables = std::map<std::string, std::string>;
// Sentences for the container's log, about what is not used or was decided for the user.
using Notices = std::vector<std::string>;

// Removes a variable and returns its value, which is empty if the variable was not set.
inline std::string take_variable(Variables& variables, const std::string& name) {
    const auto node = variables.extract(name);
    return node.empty() ? "" : node.mapped();
}

// The value of a variable, which is empty if the variable is not set. It points into the map.
inline std::string_view value_of(const Variables& variables, const std::string& name) {
    const auto found = variables.find(name);
    return found == variables.end() ? std::string_view() : found->second;
}

inline bool has_value(const Variables& variables, const std::string& name) {
    return !value_of(variables, name).empty();
}

inline bool has_any_of(const Variables& variables, std::initializer_list<const char*> names) {
    return std::ranges::any_of(names, [&](const char* name) { return has_value(variables, name); });
}

// Sets a variable that is not set or is empty. An empty value sets nothing.
inline void set_default(Variables& variables, const std::string& name, std::string_view value) {
    if (!value.empty() && !has_value(variables, name)) {
        variables[name] = value;
    }
}

// What a directory holds of a server's data.
struct StoredData {
    std::string path;
    bool has_broker_data = false;   // meta.properties
    bool has_snapshots = false;     // a file in version-2 that is not a transaction log
    bool has_transactions = false;  // version-2/log.*
    bool is_kraft = false;          // meta.properties is of a KRaft node
    bool is_in_use = false;         // a running server has locked the directory
    std::string broker_id;          // empty if meta.properties names none
};

struct Container {
    using ReadFile = std::function<Result<std::string>(const std::string& path)>;

    Variables environment;
    std::vector<std::string> words;  // the command that the image or the user gives
    std::string host_name;
    std::set<std::string> mounts;  // mounted directories, and mounted files of Kafka's settings
    std::string zoo_config;        // where zoo.cfg is, or is to be written
    // The directories for data and logs that zoo.cfg names; empty if there is no such file.
    std::vector<std::string> zoo_folders;
    ReadFile read_file = [](const std::string& path) { return fail(Errc::not_found, path); };
    // The output of a line of shell; nullopt if the line has failed.
    std::function<std::optional<std::string>(const std::string& line)> run_line =
        [](const std::string&) { return std::nullopt; };
    std::function<StoredData(const std::string& directory)> look_at =
        [](const std::string& directory) { return StoredData{.path = directory}; };
    // Every directory on the mounted volumes that holds data.
    std::function<std::vector<StoredData>()> search_volumes = [] {
        return std::vector<StoredData>();
    };

    // Whether something is mounted at this path or below it.
    bool has_mount_in(const std::string& directory) const {
        const auto below = mounts.lower_bound(directory + "/");
        return mounts.contains(directory) ||
               (below != mounts.end() && below->starts_with(directory + "/"));
    }
};

}  // namespace millrace::cli
