#include "lib/kafka/admin/users.h"

#include "lib/kafka/acl_messages.h"
#include "lib/kafka/admin/make_call.h"

namespace millrace::kafka::admin {
namespace {

constexpr std::int16_t kWithPatternTypes = 1;  // the version of the requests about ACLs

Status check_rows(const auto& rows, std::size_t expected) {
    for (const auto& row : rows) {
        TRY(check_row(row));
        if constexpr (requires { row.matching_acls; }) {
            TRY(check_rows(row.matching_acls, 0));
        }
    }
    return rows.size() < expected ? fail(missing_item()) : Status();
}

// A part that has timed out may have been made, so the request is not repeated for it.
Call<> make_change(const auto& request, auto rows, std::size_t expected) {
    const auto read = [rows, expected](const auto& got) { return check_rows(got.*rows, expected); };
    return make_call<void>(AnyBroker{}, request, read).repeating(Repeat::moved);
}

}  // namespace

Call<Acls> describe_acls(const AclFilter& filter) {
    const auto read = [](const DescribeAclsResponse& got) {
        Acls acls;
        for (const auto& resource : got.resources) {
            for (const auto& entry : resource.acls) {
                acls.push_back({pattern_of(resource), entry_of(entry)});
            }
        }
        return acls;
    };
    return make_call<Acls>(AnyBroker{}, to_wire_filter<DescribeAclsRequest>(filter), read)
        .since(kWithPatternTypes);
}

Call<> create_acls(const Acls& acls) {
    const CreateAclsRequest request{to_vector<CreateAclsRequest::Creation>(acls, to_creation)};
    return make_change(request, &CreateAclsResponse::results, acls.size()).since(kWithPatternTypes);
}

Call<> delete_acls(const std::vector<AclFilter>& filters) {
    using Filter = DeleteAclsRequest::Filter;
    const DeleteAclsRequest request{to_vector<Filter>(filters, to_wire_filter<Filter>)};
    return make_change(request, &DeleteAclsResponse::filter_results, filters.size())
        .since(kWithPatternTypes);
}

Call<Quotas> describe_quotas(const std::vector<QuotaPart>& filter, bool is_strict) {
    enum Match : std::int8_t { exact, by_default, any };
    DescribeClientQuotasRequest request{.strict = is_strict};
    for (const auto& [type, name] : filter) {
        const Match match = !name ? any : name->empty() ? by_default : exact;
        request.components.push_back({type, match, match == exact ? name : std::nullopt});
    }
    return make_call<Quotas>(AnyBroker{}, std::move(request), [](auto&& got) {
        return got.entries ? Result<Quotas>(*std::move(got.entries)) : fail(missing_item());
    });
}

Call<> alter_quotas(const std::vector<QuotaPart>& entity, const QuotaEdits& edits) {
    AlterClientQuotasRequest request;
    auto& entry = request.entries.emplace_back();
    for (const auto& [type, name] : entity) {
        entry.entity.push_back({type, name == "" ? std::nullopt : name});
    }
    for (const auto& [key, value] : edits) {
        entry.ops.push_back({.key = key, .value = value.value_or(0), .remove = !value});
    }
    return make_change(request, &AlterClientQuotasResponse::entries, 1);
}

Call<ScramUsers> describe_credentials(const std::optional<std::string>& user) {
    // An empty list means all users, as null does. Kafka cannot answer null with a refusal.
    DescribeUserScramCredentialsRequest request;
    request.users.emplace();
    if (user) {
        request.users->push_back({.name = *user});
    }
    return make_call<ScramUsers>(AnyBroker{}, std::move(request), [](auto&& got) {
        std::erase_if(got.results, [](const ScramUser& row) {
            return top_error(row) == ErrorCode::resource_not_found;
        });
        return each_row<ScramUser>(got.results, &ScramUser::user);
    });
}

Call<> alter_credentials(const std::string& user, const std::vector<CredentialEdit>& edits) {
    AlterUserScramCredentialsRequest request;
    for (const auto& [kind, password, iterations] : edits) {
        if (!password) {
            request.deletions.push_back({user, kind->number});
            continue;
        }
        // It has the form of the salt that a broker makes up for an unknown user.
        const std::string salt = sasl::make_scram_nonce();
        request.upsertions.push_back(
            {user, kind->number, iterations, to_bytes(salt),
             to_bytes(sasl::pbkdf2(kind->hash, *password, salt, iterations))});
    }
    return make_change(request, &AlterUserScramCredentialsResponse::results, 1).to(TheController{});
}

}  // namespace millrace::kafka::admin
