// The options with which a command is told where a bucket is.
#pragma once

#include <algorithm>
#include <array>
#include <memory>

#include "cli/frame/options.h"
#include "lib/object_store/configuration.h"
#include "lib/object_store/store.h"
#include "lib/runtime/runtime.h"

namespace millrace::cli {

// Each option but --config is the setting of the same name, with dashes for its dots.
inline constexpr std::array kBucketOptions{
    Option{"config", "file", "A broker's properties file. The other options override it."},
    Option{"url", "url", "s3://BUCKET[/PREFIX], az://CONTAINER[/PREFIX] or file:///DIRECTORY."},
    Option{"endpoint", "url",
           "The server, as http[s]://HOST[:PORT]. Required for s3:// and az://."},
    Option{"region", "name", "The bucket's region. The default is us-east-1."},
    Option{"path-style", "true|false",
           "Whether the bucket is named in the path (the default) or in the host."},
    Option{"checksum", "crc32c|md5", "The checksum of uploads. The default is crc32c."},
    Option{"ssl-ca-location", "file", "The trusted authorities. The default is the system's."},
    Option{"credentials", "kind",
           "static (the default), file, web-identity, container, instance, google, azure-key or "
           "azure-identity."},
    Option{"access-key-id", "id", "For static credentials."},
    Option{"secret-access-key", "key",
           "For static credentials. Other users can see a command line, so prefer a file."},
    Option{"session-token", "token", "For static credentials that are temporary."},
    Option{"credentials-file", "file", "A file in the format of ~/.aws/credentials."},
    Option{"credentials-profile", "name", "The profile in that file. The default is 'default'."},
    Option{"role-arn", "arn", "The role to assume with a web identity."},
    Option{"web-identity-token-file", "file", "The token of the web identity."},
    Option{"sts-endpoint", "url", "The server that exchanges the token for credentials."},
    Option{"credentials-endpoint", "url",
           "The server of the credentials container, instance, google or azure-identity."},
    Option{"credentials-token-file", "file", "The token for container or azure-identity."},
    Option{"azure-account", "name", "The storage account. Required for az://."},
    Option{"azure-account-key", "key", "For azure-key. Prefer a file."},
    Option{"azure-account-key-file", "file", "A file with that key."},
    Option{"azure-tenant-id", "id", "For azure-identity."},
    Option{"azure-client-id", "id", "For azure-identity."},
    Option{"kms-key-id", "id", "The KMS key with which the store encrypts new objects."},
    Option{"proxy", "url", "A proxy that allows CONNECT, as http://HOST:PORT."},
    Option{"proxy-credentials-file", "file", "A file with USER:PASSWORD for the proxy."},
};

template <std::size_t Count>
constexpr auto with_bucket_options(const std::array<Option, Count>& own) {
    std::array<Option, Count + kBucketOptions.size()> all;
    std::ranges::copy(kBucketOptions, std::ranges::copy(own, all.begin()).out);
    return all;
}

// Reads the file of --config, and then the other options. Errors: those of the file, and
// invalid_argument, which names the setting.
Result<object_store::Configuration> read_bucket_options(const Options& options);

// One setting of the file of --config, with its variables resolved, or nothing if it is not there.
Result<std::optional<std::string>> read_config_value(const Options& options, std::string_view name);

// Errors: invalid_argument.
Result<std::unique_ptr<object_store::Store>> open_bucket(
    const runtime::Runtime& runtime, const object_store::Configuration& configuration);

}  // namespace millrace::cli
