// The settings of a store after they were checked.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lib/http/url_client.h"
#include "lib/object_store/settings.h"
#include "lib/object_store/signer.h"

namespace millrace::object_store {

inline constexpr std::string_view kSettingPrefix = "millrace.bucket.";

enum class Checksum { crc32c, md5 };

struct CredentialsFile {
    std::string path;
    std::string profile;
};

struct WebIdentity {
    std::string role_arn;
    std::string token_path;
    runtime::ServerUrl sts;
};

struct S3Configuration {
    std::string url;  // without a slash at its end
    std::string bucket;
    std::string prefix;         // empty, or with a slash at its end
    runtime::ServerUrl server;  // its host begins with the bucket unless the style is path style
    bool is_path_style = true;
    std::string region;
    Checksum checksum = Checksum::crc32c;
    std::string ca_path;
    std::variant<Credentials, CredentialsFile, WebIdentity> credentials;
    // A call makes no further attempt after this time. It is not a setting.
    Duration retry_time = 30s;
};

struct DirectoryConfiguration {
    std::string path;  // absolute, and without a slash at its end
};

using Configuration = std::variant<S3Configuration, DirectoryConfiguration>;

// The names of all settings, without kSettingPrefix.
std::vector<std::string_view> setting_names();

// Errors: invalid_argument, which names the setting and never quotes a secret.
Result<Configuration> read_configuration(const SettingSource& source);

}  // namespace millrace::object_store
