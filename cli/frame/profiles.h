// Which cluster a short command means, and the profiles that name clusters. A profile is a file of
// client properties.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/frame/options.h"
#include "lib/base/properties.h"

namespace millrace::cli {

inline constexpr std::string_view kDefaultBrokers = "localhost:9092";

// Sets --bootstrap-server from the first of these: an option, a variable, the current profile and
// the default. A profile also sets --command-config. Its login goes to another address only if
// --profile is typed. Errors: those of reading the profile.
Status resolve_cluster(const Usage& usage, Options& options);
// "kafka:9092 (the profile prod)".
std::string cluster_name(const Options& options);

// $XDG_CONFIG_HOME/millrace/profiles, by default under ~/.config.
std::string profile_directory();
std::string profile_path(std::string_view name);
// The file that holds the name of the current profile.
std::string current_profile_path();
bool is_profile_file(std::string_view path);
std::vector<std::string> profile_names();
// Errors: not_found, with a suggestion.
Status check_profile_exists(const std::string& name);
// MILLRACE_PROFILE, or else the choice of `millrace profile use`. Empty if there is none.
Result<std::string> current_profile();

// These return client properties, in which the keys of rpk and kcat have the names of Java's.
// Errors name a line by its number and never quote it, because it may be a password.
Result<std::vector<Property>> read_client_file(const std::string& path);
Result<std::vector<Property>> read_client_pairs(const std::vector<std::string>& pairs);

}  // namespace millrace::cli
