// The commands of the ZooKeeper shell that ask a server.
#pragma once

#include <span>
#include <string_view>

#include "cli/zk/connection/zk_arguments.h"
#include "cli/zk/connection/zk_session.h"

namespace millrace::cli {

struct ZkCommand {
    std::string_view name;
    std::string_view arguments;  // as help shows them
    ZkOptions options = {};
    std::size_t operands_min = 0;
    // Prints the answer. Errors: the message for standard error.
    // Null for the commands that the shell carries out itself.
    Status (*run)(ZkSession& session, const ZkArguments& arguments) = nullptr;
    // What Java's shell says to more than one operand: "get path [watch]" is the old form of "get [-s] [-w] path". The second
    // operand counts as -w then, but not that of delete, where it was a version and is left out.
    std::string_view old_form = {};
    std::string_view new_form = {};
    bool shows_options = false;  // its usage lists the options
};

// The commands for nodes, for quotas, and for watches and the ensemble.
std::span<const ZkCommand> node_commands();
std::span<const ZkCommand> quota_commands();
std::span<const ZkCommand> server_commands();

}  // namespace millrace::cli
