// The part of kafka-configs.sh that is about SCRAM credentials.
// Errors are in the words of Java's tool, but never hold a password.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/kafka/connection/admin_session.h"

namespace millrace::cli {

// What --add-config and --delete-config say.
struct ConfigChanges {
    std::vector<std::pair<std::string, std::string>> added;
    std::vector<std::string> deleted;
};

// The deleted keys, then the added ones.
std::vector<std::string> keys_of(const ConfigChanges& changes);
// Whether a key of the changes is a SCRAM mechanism.
bool has_credentials(const ConfigChanges& changes);

// A value is "iterations=8192,password=secret", or the password alone.
Status alter_credentials(AdminSession& session, const std::string& user,
                         const ConfigChanges& changes);
// Prints those of one user, or of all.
Status describe_credentials(AdminSession& session, const std::optional<std::string>& user);

// Such a value as a znode holds it. mechanism: one of SCRAM.
Result<std::string> stored_credential(std::string_view mechanism, std::string_view value);

}  // namespace millrace::cli
