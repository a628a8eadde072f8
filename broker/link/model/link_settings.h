// The settings of a link, as an administrator has given them. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "lib/base/time.h"
#include "lib/java/java_pattern.h"
#include "lib/runtime/network.h"

namespace millrace::broker::link {

using SettingMap = std::map<std::string, std::string, std::less<>>;

struct LinkSettings {
    std::vector<runtime::Endpoint> source;
    kafka::JavaPattern topics;
    std::string topics_text = {};
    std::optional<kafka::JavaPattern> excluded_topics = std::nullopt;
    std::optional<kafka::JavaPattern> groups = std::nullopt;
    bool copies_acls = false;
    bool copies_quotas = false;
    bool follows_log_start = true;
    bool copies_schemas = true;
    bool skips_lost = false;
    bool is_reverse = false;
    std::int64_t bytes_per_second = 0;  // 0 is no limit
    std::int32_t connections = 4;
    std::int16_t replication_factor = -1;  // -1 follows the source
    Duration quiet_time = 3s;
    Duration request_timeout = 30s;

    bool takes_topic(std::string_view name) const;
    // Whether it takes this topic although the pattern does not match it.
    bool implies_topic(std::string_view name) const;
    // Whether this is the topic of the schemas and it is taken, by the pattern or by default.
    bool takes_schemas(std::string_view name) const;
    bool takes_group(std::string_view id) const;
};

// It does not look at the values of the client's settings. Errors: invalid_argument; no message
// holds a secret.
Result<LinkSettings> read_link_settings(const SettingMap& settings);
Result<bool> follows_log_start(const SettingMap& settings);
bool is_secret(std::string_view name);
// Whoever may create a link must not read the broker's files or log in as the broker.
// Errors: invalid_argument.
Status check_reaches_no_file(const SettingMap& settings, const std::string& keytab_directory);
// Errors: invalid_argument.
Status check_link_name(std::string_view name);

}  // namespace millrace::broker::link
