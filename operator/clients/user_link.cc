#include "operator/clients/user_link.h"

#include "lib/base/collections.h"
#include "lib/kafka/admin/sequence.h"
#include "lib/kafka/admin/users.h"
#include "lib/sasl/scram.h"

namespace millrace::kube_operator::server {
namespace {

namespace admin = kafka::admin;
using kafka::ErrorCode;
using reconcile::UserAcl;

const sasl::ScramKind& scram(bool is_sha_256) {
    return *sasl::find_scram(is_sha_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512");
}

// Puts the name of its code before the message of a refusal.
Status named_refusal(const auto& result, std::optional<ErrorCode> accepted = {}) {
    const ErrorCode code = admin::refusal_of(result);
    if (result || code == accepted) {
        return {};
    }
    const Status failure = fail(result.error());
    return code == ErrorCode::none ? failure : with_context(name_of(code), failure);
}

Result<AllAcls> acls_of(const Result<admin::Acls>& described) {
    TRY(named_refusal(described, ErrorCode::security_disabled));
    const auto word = [](auto value) { return std::string(kafka::pascal_name(value)); };
    const auto in_words = [word](const kafka::AclBinding& acl) -> UserAcl {
        return {word(acl.pattern.type), acl.pattern.name,          word(acl.pattern.pattern_type),
                acl.entry.host,         word(acl.entry.operation), word(acl.entry.permission)};
    };
    return described ? AllAcls(to_set<UserAcl>(*described, in_words)) : AllAcls();
}

kafka::AclBinding binding_for(const std::string& username, const UserAcl& acl) {
    return {{kafka::acl_word<kafka::ResourceType>(acl.resource_type),
             kafka::acl_word<kafka::PatternType>(acl.pattern_type), acl.resource_name},
            {"User:" + username, acl.host, kafka::acl_word<kafka::AclOperation>(acl.operation),
             kafka::acl_word<kafka::AclPermission>(acl.permission)}};
}

}  // namespace

void observe_all_acls(kafka::ClusterClient& client,
                      std::move_only_function<void(Result<AllAcls>)> then) {
    auto take = [then = std::move(then)](const auto& acls) mutable { then(acls_of(acls)); };
    admin::describe_acls().to(kafka::TheController{}).send(client, std::move(take));
}

void observe_user(kafka::ClusterClient& client, const std::string& username,
                  std::move_only_function<void(Result<reconcile::ObservedUser>)> then) {
    const auto seen = std::make_shared<reconcile::ObservedUser>();
    const auto calls = std::make_shared<admin::Sequence>(
        client, [seen, then = std::move(then)](const Status& end) mutable {
            end ? then(std::move(*seen)) : then(fail(end.error()));
        });
    const auto add = [&calls](auto call, auto take) {
        calls->add(std::move(call).to(kafka::TheController{}), take);
    };
    add(admin::describe_acls({.principal = "User:" + username}), [seen](const auto& got) -> Status {
        seen->acls = TRY(acls_of(got));
        return {};
    });
    add(admin::describe_quotas({{"user", username}}, true), [seen](const auto& quotas) {
        if (quotas && !quotas->empty()) {
            for (const auto& value : quotas->front().values) {
                seen->quotas[value.key] = value.value;
            }
        }
        return named_refusal(quotas);
    });
    add(admin::describe_credentials(username), [seen](const auto& users) -> Status {
        TRY(named_refusal(users));
        for (const auto& [name, user] : *users) {
            TRY(named_refusal(user));
            for (const auto& credential : user->credential_infos) {
                seen->has_password |= credential.mechanism == scram(false).number;
                seen->has_sha_256_password |= credential.mechanism == scram(true).number;
            }
        }
        return {};
    });
    calls->next();
}

void change_user(kafka::ClusterClient& client, const std::string& username,
                 const reconcile::UserChanges& changes, const std::string& password,
                 std::move_only_function<void(Status)> then) {
    const auto calls = std::make_shared<admin::Sequence>(client, std::move(then));
    const auto add = [&calls](admin::Call<> call, std::optional<ErrorCode> accepted = {}) {
        calls->add(std::move(call).to(kafka::TheController{}),
                   [accepted](const Status& changed) { return named_refusal(changed, accepted); });
    };
    for (const bool is_sha_256 : {false, true}) {
        if (is_sha_256 ? changes.removes_sha_256_password : changes.removes_password) {
            add(admin::alter_credentials(username, {{&scram(is_sha_256)}}),
                ErrorCode::resource_not_found);
        }
    }
    const auto binding = [&](const UserAcl& acl) { return binding_for(username, acl); };
    const auto filter = [&](const UserAcl& acl) -> kafka::AclFilter {
        const auto [pattern, entry] = binding(acl);
        return {pattern.type, pattern.pattern_type, pattern.name,    entry.principal,
                entry.host,   entry.operation,      entry.permission};
    };
    if (!changes.added.empty()) {
        add(admin::create_acls(to_vector<kafka::AclBinding>(changes.added, binding)));
    }
    if (!changes.removed.empty()) {
        add(admin::delete_acls(to_vector<kafka::AclFilter>(changes.removed, filter)));
    }
    if (const auto& quotas = changes.quotas; !quotas.empty()) {
        add(admin::alter_quotas({{"user", username}}, {quotas.begin(), quotas.end()}));
    }
    if (changes.sets_password || changes.sets_sha_256_password) {
        const sasl::ScramKind& kind = scram(changes.sets_sha_256_password);
        add(admin::alter_credentials(username, {{&kind, password}}));
    }
    calls->next();
}

}  // namespace millrace::kube_operator::server
