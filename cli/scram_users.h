// The part of kafka-configs.sh that is about SCRAM credentials: through a broker, or in ZooKeeper
// before the first broker runs. Errors are in the words of Java's tool, but never hold a password.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/admin_session.h"

namespace millrace::cli {

// What --add-config and --delete-config say.
struct ConfigChanges {
    std::vector<std::pair<std::string, std::string>> added;
    std::vector<std::string> deleted;
};

// Whether a key of the changes is a SCRAM mechanism.
bool has_credentials(const ConfigChanges& changes);

// A value is "iterations=8192,password=secret", or the password alone.
Status alter_credentials(AdminSession& session, const std::string& user,
                         const ConfigChanges& changes);
// Prints those of one user, or of all.
Status describe_credentials(AdminSession& session, const std::optional<std::string>& user);

// The same by --zookeeper. Without changes the settings are printed, of one user or of all.
Status run_on_zookeeper(const Options& options, const std::optional<std::string>& user,
                        const std::optional<ConfigChanges>& changes);

}  // namespace millrace::cli
