// AWS_MSK_IAM, the login of Amazon MSK, as aws-msk-iam-auth does it.
#pragma once

#include "lib/base/config.h"
#include "lib/runtime/runtime.h"
#include "lib/sasl/jaas.h"
#include "lib/sasl/mechanism.h"

namespace millrace::object_store {

inline constexpr std::string_view kIamMechanism = "AWS_MSK_IAM";

// The broker's own credentials, and the hosts at which links may use them.
struct AwsIdentity;
using OpenedIdentity = Result<std::shared_ptr<AwsIdentity>>;

// It may read the files of authorities. Null if millrace.link.iam.hosts is empty.
OpenedIdentity open_aws_identity(const runtime::Runtime& runtime, const Config& config);
// The keys in the entry sign, or else the broker's. Errors: invalid_argument.
Result<std::unique_ptr<sasl::Login>> make_iam_login(runtime::Loop& loop, sasl::JaasEntry entry,
                                                    const OpenedIdentity& of_broker);

}  // namespace millrace::object_store
