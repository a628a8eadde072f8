// The settings of a store after they were checked.
#pragma once

#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "lib/object_store/credential_origin.h"
#include "lib/object_store/settings.h"

namespace millrace::object_store {

inline constexpr std::string_view kSettingPrefix = "millrace.bucket.";

enum class Checksum { crc32c, md5 };
// Google's is the XML API with a bearer token. With HMAC keys it counts as S3.
enum class Service { s3, google, azure };

struct HttpConfiguration {
    Service service = Service::s3;
    std::string url;  // without a slash at its end
    std::string bucket;
    std::string prefix;         // empty, or with a slash at its end
    runtime::ServerUrl server;  // its host begins with the bucket unless the style is path style
    std::string account;        // of Azure
    std::string root;  // the path before the bucket, where an emulator of Azure has the account
    bool is_path_style = true;
    std::string region;
    Checksum checksum = Checksum::crc32c;
    std::string ca_path;
    CredentialOrigin credentials;
    std::string kms_key;
    std::optional<runtime::Endpoint> proxy;
    SecretFile proxy_login;
    // A call makes no further attempt after this time. It is not a setting.
    Duration retry_time = 30s;

    // Whether the store or the service of the credentials has TLS.
    bool uses_tls() const;
};

struct DirectoryConfiguration {
    std::string path;  // absolute, and without a slash at its end
};

using Configuration = std::variant<HttpConfiguration, DirectoryConfiguration>;

// The names of all settings, without kSettingPrefix.
std::vector<std::string_view> setting_names();

// Errors: invalid_argument, which names the setting and never quotes a secret.
Result<Configuration> read_configuration(const SettingSource& source);

// Reads only the credentials and the way to them, for another service of AWS.
Result<HttpConfiguration> read_identity(const SettingSource& source, std::string_view prefix);
// The error with the names that its settings have below `prefix`.
Error named_below(std::string_view prefix, Error error);

// Like open_store, for settings that were checked.
Result<std::unique_ptr<Store>> open_configured(runtime::Runtime runtime,
                                               const Configuration& configuration);

}  // namespace millrace::object_store
