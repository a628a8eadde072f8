// What the commands of the ZooKeeper shell have in common: requests on paths, refused in the words of Java's shell.
#pragma once

#include <functional>
#include <string>

#include "cli/zk/connection/stat_block.h"
#include "cli/zk/connection/zk_arguments.h"
#include "cli/zk/connection/zk_session.h"

namespace millrace::cli {

// zk::Answer's error as a Status.
template <class T>
Status status_of(const zk::Answer<T>& answer, std::string_view path) {
    if (answer.ok()) {
        return {};
    }
    return fail(Errc::not_found, shell_error(answer.error, path));
}

// As Java's client refuses a path. sequential: a number will be appended.
Status check_path(const std::string& path, bool sequential = false);
// The operand, when it is a legal path.
Result<std::string> path_at(const ZkArguments& arguments, std::size_t index,
                            bool sequential = false);

// Prints the stat of a node if the command has -s.
void print_stat_if_asked(const ZkArguments& arguments, const zk::Stat& stat);

// The value of an option that is a number, -1 without it.
Result<std::int32_t> number_of(const ZkArguments& arguments, std::string_view option);

zk::Answer<zk::NodeChildren> children_of(ZkSession& session, const std::string& path,
                                         zk::Watcher watcher = {});

// Shows the node, its children, and then what lies below each of them, in the order of `ls -R`. watch: of every node too.
Status visit_subtree(ZkSession& session, const std::string& path, bool watch,
                     const std::function<void(const std::string&)>& visit);

}  // namespace millrace::cli
