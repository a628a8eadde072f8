// Calls about ACLs, quotas and SCRAM credentials. They go to any broker, but for the last one. A
// change fails with the first refusal among its parts, and other parts may have been made.
#pragma once

#include "lib/kafka/acl.h"
#include "lib/kafka/admin/call.h"
#include "lib/sasl/scram.h"

namespace millrace::kafka::admin {

using Acls = std::vector<AclBinding>;
Call<Acls> describe_acls(const AclFilter& filter = {});
Call<> create_acls(const Acls& acls);
Call<> delete_acls(const std::vector<AclFilter>& filters);

// A part of the entity that has quotas.
struct QuotaPart {
    std::string type;                 // "user", "client-id" or "ip"
    std::optional<std::string> name;  // empty: the default entity; absent, in a filter: any
};
using Quotas = std::vector<DescribeClientQuotasResponse::Entry>;
// With `is_strict`, entities that have further parts are left out.
Call<Quotas> describe_quotas(const std::vector<QuotaPart>& filter = {}, bool is_strict = false);
// A key without a value is removed.
using QuotaEdits = std::vector<std::pair<std::string, std::optional<double>>>;
Call<> alter_quotas(const std::vector<QuotaPart>& entity, const QuotaEdits& edits);

// Without a name, it describes all users. A user who has no credential is left out.
using ScramUser = DescribeUserScramCredentialsResponse::User;
using ScramUsers = Each<std::string, ScramUser>;
Call<ScramUsers> describe_credentials(const std::optional<std::string>& user = {});

struct CredentialEdit {
    const sasl::ScramKind* kind = nullptr;
    std::optional<std::string> password = std::nullopt;  // absent: the credential is deleted
    std::int32_t iterations = sasl::kScramIterationsMin;
};
// It goes to the controller.
Call<> alter_credentials(const std::string& user, const std::vector<CredentialEdit>& edits);

}  // namespace millrace::kafka::admin
