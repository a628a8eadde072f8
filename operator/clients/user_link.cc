#include "operator/clients/user_link.h"

#include <fmt/format.h>

#include <deque>

#include "lib/kafka/acl.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/security.h"
#include "lib/sasl/scram.h"

namespace millrace::kube_operator::server {
namespace {

using kafka::ErrorCode;
using reconcile::UserAcl;

constexpr std::string_view kUserEntity = "user";

const sasl::ScramKind& scram(bool is_sha_256) {
    return *sasl::find_scram(is_sha_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512");
}

template <class Word>
std::int8_t code_of(const std::string& name) {
    return static_cast<std::int8_t>(kafka::acl_word<Word>(name));
}

template <class Word>
std::string name_of_code(std::int8_t code) {
    return std::string(kafka::pascal_name(kafka::acl_word<Word>(code)));
}

template <class Answer>
Status answer_status(const Answer& answer, ErrorCode accepted = ErrorCode::none) {
    const ErrorCode code = kafka::error_from_wire(answer.error_code);
    if (code == ErrorCode::none || code == accepted) {
        return {};
    }
    return fail(Errc::invalid_argument,
                fmt::format("{}: {}", name_of(code),
                            answer.error_message.value_or(std::string(message_of(code)))));
}

template <class Answers>
Status judge_all(const Answers& answers, ErrorCode accepted = ErrorCode::none) {
    for (const auto& answer : answers) {
        TRY(answer_status(answer, accepted));
    }
    return {};
}

// Requests that are sent one after the other, until one fails.
class Calls : public std::enable_shared_from_this<Calls> {
 public:
    Calls(kafka::ClusterClient& client, std::move_only_function<void(Status)> done)
        : x_client(client), x_done(std::move(done)) {}

    // take judges the response.
    template <class Request, class Take>
    void add(Request request, Take take) {
        x_steps.emplace_back([this, request = std::move(request), take]() mutable {
            x_client.call<Request>(kafka::TheController{}, std::move(request),
                                   [self = shared_from_this(), take](const auto& response) {
                                       const Status taken =
                                           response ? take(*response) : fail(response.error());
                                       taken ? self->next() : self->x_done(taken);
                                   });
        });
    }

    void next() {
        if (x_steps.empty()) {
            x_done({});
            return;
        }
        auto step = std::move(x_steps.front());
        x_steps.pop_front();
        step();
    }

 private:
    kafka::ClusterClient& x_client;
    std::move_only_function<void(Status)> x_done;
    std::deque<std::move_only_function<void()>> x_steps;
};

std::set<UserAcl> acls_of(const kafka::DescribeAclsResponse& response) {
    std::set<UserAcl> acls;
    for (const auto& resource : response.resources) {
        for (const auto& acl : resource.acls) {
            acls.insert({name_of_code<kafka::ResourceType>(resource.resource_type),
                         resource.resource_name,
                         name_of_code<kafka::PatternType>(resource.pattern_type), acl.host,
                         name_of_code<kafka::AclOperation>(acl.operation),
                         name_of_code<kafka::AclPermission>(acl.permission_type)});
        }
    }
    return acls;
}

void change_acls(Calls& calls, const std::string& principal,
                 const reconcile::UserChanges& changes) {
    kafka::CreateAclsRequest create;
    for (const UserAcl& acl : changes.added) {
        create.creations.push_back(
            {.resource_type = code_of<kafka::ResourceType>(acl.resource_type),
             .resource_name = acl.resource_name,
             .resource_pattern_type = code_of<kafka::PatternType>(acl.pattern_type),
             .principal = principal,
             .host = acl.host,
             .operation = code_of<kafka::AclOperation>(acl.operation),
             .permission_type = code_of<kafka::AclPermission>(acl.permission)});
    }
    kafka::DeleteAclsRequest remove;
    for (const UserAcl& acl : changes.removed) {
        remove.filters.push_back(
            {.resource_type_filter = code_of<kafka::ResourceType>(acl.resource_type),
             .resource_name_filter = acl.resource_name,
             .pattern_type_filter = code_of<kafka::PatternType>(acl.pattern_type),
             .principal_filter = principal,
             .host_filter = acl.host,
             .operation = code_of<kafka::AclOperation>(acl.operation),
             .permission_type = code_of<kafka::AclPermission>(acl.permission)});
    }
    if (!changes.added.empty()) {
        calls.add(std::move(create), [](const auto& answer) { return judge_all(answer.results); });
    }
    if (!changes.removed.empty()) {
        calls.add(std::move(remove), [](const auto& answer) -> Status {
            for (const auto& result : answer.filter_results) {
                TRY(answer_status(result));
                TRY(judge_all(result.matching_acls));
            }
            return {};
        });
    }
}

// principal: none for all.
kafka::DescribeAclsRequest acls_request(std::optional<std::string> principal) {
    kafka::DescribeAclsRequest acls;
    acls.resource_type_filter = code_of<kafka::ResourceType>("Any");
    acls.resource_name_filter = std::nullopt;
    acls.pattern_type_filter = code_of<kafka::PatternType>("Any");
    acls.principal_filter = std::move(principal);
    acls.host_filter = std::nullopt;
    acls.operation = code_of<kafka::AclOperation>("Any");
    acls.permission_type = code_of<kafka::AclPermission>("Any");
    return acls;
}

}  // namespace

void observe_all_acls(kafka::ClusterClient& client,
                      std::move_only_function<void(Result<AllAcls>)> then) {
    client.call<kafka::DescribeAclsRequest>(
        kafka::TheController{}, acls_request(std::nullopt),
        [then = std::move(then)](const auto& answer) mutable {
            const Status status = answer ? answer_status(*answer, ErrorCode::security_disabled)
                                         : fail(answer.error());
            status ? then(answer->error_code == 0 ? AllAcls(acls_of(*answer)) : AllAcls())
                   : then(fail(status.error()));
        });
}

void observe_user(kafka::ClusterClient& client, const std::string& username,
                  std::move_only_function<void(Result<reconcile::ObservedUser>)> then) {
    const auto seen = std::make_shared<reconcile::ObservedUser>();
    const auto calls =
        std::make_shared<Calls>(client, [seen, then = std::move(then)](const Status& end) mutable {
            end ? then(std::move(*seen)) : then(fail(end.error()));
        });
    calls->add(acls_request("User:" + username), [seen](const auto& answer) {
        if (kafka::error_from_wire(answer.error_code) == ErrorCode::none) {
            seen->acls = acls_of(answer);
        }
        return answer_status(answer, ErrorCode::security_disabled);
    });
    kafka::DescribeClientQuotasRequest quotas;
    quotas.components.push_back(
        {.entity_type = std::string(kUserEntity), .match_type = 0, .match = username});
    quotas.strict = true;
    calls->add(std::move(quotas), [seen](const auto& answer) {
        if (answer.entries && !answer.entries->empty()) {
            for (const auto& value : answer.entries->front().values) {
                seen->quotas[value.key] = value.value;
            }
        }
        return answer_status(answer);
    });
    kafka::DescribeUserScramCredentialsRequest credentials;
    credentials.users.emplace();
    credentials.users->push_back({.name = username});
    calls->add(std::move(credentials), [seen](const auto& answer) -> Status {
        TRY(answer_status(answer));
        for (const auto& user : answer.results) {
            for (const auto& credential : user.credential_infos) {
                seen->has_password |= credential.mechanism == scram(false).number;
                seen->has_sha_256_password |= credential.mechanism == scram(true).number;
            }
        }
        return judge_all(answer.results, ErrorCode::resource_not_found);
    });
    calls->next();
}

void change_user(kafka::ClusterClient& client, const std::string& username,
                 const reconcile::UserChanges& changes, const std::string& password,
                 std::move_only_function<void(Status)> then) {
    const auto calls = std::make_shared<Calls>(client, std::move(then));
    for (const bool is_sha_256 : {false, true}) {
        if (!(is_sha_256 ? changes.removes_sha_256_password : changes.removes_password)) {
            continue;
        }
        kafka::AlterUserScramCredentialsRequest request;
        request.deletions.push_back({.name = username, .mechanism = scram(is_sha_256).number});
        calls->add(std::move(request), [](const auto& answer) {
            return judge_all(answer.results, ErrorCode::resource_not_found);
        });
    }
    change_acls(*calls, "User:" + username, changes);
    if (!changes.quotas.empty()) {
        kafka::AlterClientQuotasRequest request;
        auto& entry = request.entries.emplace_back();
        entry.entity.push_back({.entity_type = std::string(kUserEntity), .entity_name = username});
        for (const auto& [key, value] : changes.quotas) {
            entry.ops.push_back({.key = key, .value = value.value_or(0), .remove = !value});
        }
        calls->add(std::move(request),
                   [](const auto& answer) { return judge_all(answer.entries); });
    }
    if (changes.sets_password || changes.sets_sha_256_password) {
        const sasl::ScramKind& kind = scram(changes.sets_sha_256_password);
        // It has the form of the salt that a broker makes up for an unknown user.
        const std::string salt = sasl::make_scram_nonce();
        kafka::AlterUserScramCredentialsRequest request;
        request.upsertions.push_back({.name = username,
                                      .mechanism = kind.number,
                                      .iterations = sasl::kScramIterationsMin,
                                      .salt = to_bytes(salt),
                                      .salted_password = to_bytes(sasl::pbkdf2(
                                          kind.hash, password, salt, sasl::kScramIterationsMin))});
        calls->add(std::move(request),
                   [](const auto& answer) { return judge_all(answer.results); });
    }
    calls->next();
}

}  // namespace millrace::kube_operator::server
