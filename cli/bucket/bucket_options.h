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
    Option{"url", "url", "s3://BUCKET[/PREFIX] or file:///DIRECTORY."},
    Option{"endpoint", "url", "The S3 server, as http[s]://HOST[:PORT]. Required for s3://."},
    Option{"region", "name", "The bucket's region. The default is us-east-1."},
    Option{"path-style", "true|false",
           "Whether the bucket is named in the path (the default) or in the host."},
    Option{"checksum", "crc32c|md5", "The checksum of uploads. The default is crc32c."},
    Option{"ssl-ca-location", "file", "The trusted authorities. The default is the system's."},
    Option{"credentials", "kind", "static (the default), file or web-identity."},
    Option{"access-key-id", "id", "For static credentials."},
    Option{"secret-access-key", "key",
           "For static credentials. Other users can see a command line, so prefer a file."},
    Option{"session-token", "token", "For static credentials that are temporary."},
    Option{"credentials-file", "file", "A file in the format of ~/.aws/credentials."},
    Option{"credentials-profile", "name", "The profile in that file. The default is 'default'."},
    Option{"role-arn", "arn", "The role to assume with a web identity."},
    Option{"web-identity-token-file", "file", "The token of the web identity."},
    Option{"sts-endpoint", "url", "The server that exchanges the token for credentials."},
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

// Errors: invalid_argument.
Result<std::unique_ptr<object_store::Store>> open_bucket(
    const runtime::Runtime& runtime, const object_store::Configuration& configuration);

}  // namespace millrace::cli
