// What a container runs, read from its variables as the images of Kafka and ZooKeeper read theirs (apache/kafka, cp-kafka,
// cp-zookeeper, bitnami, wurstmeister, zookeeper). Pure: the entry point carries it out.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "lib/base/result.h"

namespace millrace::cli {

using Variables = std::map<std::string, std::string>;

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

struct Container {
    using ReadFile = std::function<Result<std::string>(const std::string& path)>;

    std::map<std::string, std::string> environment;
    std::vector<std::string> words;  // the command that the image or the user gives
    std::string host_name;
    std::set<std::string> mounts;  // mounted folders, and mounted files of Kafka's settings
    std::string zoo_config;        // where zoo.cfg lies, or is to be written
    std::vector<std::string>
        zoo_folders;  // for data and logs, as it says; empty where it is missing
    // For key stores and the files of their passwords.
    ReadFile read_file = [](const std::string& path) { return fail(Errc::not_found, path); };
};

struct ContainerPlan {
    std::vector<std::string> command;
    std::map<std::string, std::string> environment;
    std::vector<std::string> data;  // folders that the command writes; made when missing
    std::string server_id;          // for myid in the first of them; empty: none
    // Commands that follow once the broker takes connections, such as those that make topics.
    std::vector<std::vector<std::string>> afterwards;
};

// Errors: invalid_argument, unsupported, each with the variable.
Result<ContainerPlan> plan_container(const Container& container);

}  // namespace millrace::cli
