// SCRAM credentials (KIP-554). They lie beside the quotas of a user, in /config/users/<name>.
#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "lib/sasl/scram.h"

namespace millrace::broker::api {
namespace {

using DescribeScramRequest = kafka::DescribeUserScramCredentialsRequest;
using DescribeScramResponse = kafka::DescribeUserScramCredentialsResponse;

using AlterScramRequest = kafka::AlterUserScramCredentialsRequest;
using ScramUserOutcome = kafka::AlterUserScramCredentialsResponse::User;

// Of a name and of a salt: both must fit a request to the coordinators.
constexpr std::size_t kFieldBytesMax = 4096;

std::string user_entity(const std::string& user) {
    return quota::Entity{.user = quota::sanitize(user)}.path();
}

DescribeScramResponse::User describe_user(const Cluster& cluster, const std::string& name) {
    DescribeScramResponse::User user{.user = name, .error_message = std::nullopt};
    for (const auto& [key, text] : cluster.config_of(user_entity(name))) {
        const sasl::ScramKind* kind = sasl::find_scram(key);
        if (const auto credential = sasl::ScramCredential::parse(text); kind && credential) {
            user.credential_infos.push_back({kind->number, credential->iterations});
        }
    }
    if (user.credential_infos.empty()) {
        user.error_code = wire_code(ErrorCode::resource_not_found);
        user.error_message = "Attempt to describe a user credential that does not exist";
    }
    return user;
}

// asked: how often each user is named; empty: all that have credentials.
DescribeScramResponse describe_credentials(const Services& services,
                                           const std::map<std::string, std::size_t>& asked) {
    DescribeScramResponse response;
    response.error_message.reset();
    for (const auto& [name, times] : asked) {
        if (times == 1) {
            response.results.push_back(describe_user(services.cluster, name));
        } else {
            response.results.push_back({.user = name,
                                        .error_code = wire_code(ErrorCode::duplicate_resource),
                                        .error_message = "The request names this user twice"});
        }
    }
    if (!asked.empty()) {
        return response;
    }
    for (const auto& [entity, values] : services.quotas.entities()) {
        if (!entity.user.empty() && entity.client.empty()) {
            response.results.push_back(
                describe_user(services.cluster, quota::desanitize(entity.user)));
        }
    }
    std::erase_if(response.results,
                  [](const DescribeScramResponse::User& user) { return user.error_code != 0; });
    return response;
}

// What a request wants for one user. It is done whole or not at all.
struct UserChanges {
    ConfigChanges changes;
    ErrorCode error = ErrorCode::none;
    std::string message;

    // The first refusal counts.
    void refuse(ErrorCode code, std::string_view why) {
        if (error == ErrorCode::none) {
            error = code;
            message = why;
        }
    }

    // `credential` is nullopt for a deletion.
    void add(const std::string& user, const sasl::ScramKind* kind,
             std::optional<std::string> credential) {
        if (user.empty() || user.size() > kFieldBytesMax) {
            refuse(ErrorCode::unacceptable_credential,
                   user.empty() ? "Username must not be empty" : "Username is too long");
        } else if (kind == nullptr) {
            refuse(ErrorCode::unsupported_sasl_mechanism, "Unknown SCRAM mechanism");
        } else if ((!changes.empty() &&
                    changes.begin()->second.has_value() != credential.has_value()) ||
                   !changes.emplace(kind->name, std::move(credential)).second) {
            refuse(ErrorCode::duplicate_resource,
                   "A user credential cannot be altered twice in the same request");
        }
    }
};

std::map<std::string, UserChanges> changes_of(const AlterScramRequest& request) {
    std::map<std::string, UserChanges> users;
    for (const auto& deletion : request.deletions) {
        users[deletion.name].add(deletion.name, sasl::find_scram(deletion.mechanism), std::nullopt);
    }
    for (const auto& row : request.upsertions) {
        const sasl::ScramKind* kind = sasl::find_scram(row.mechanism);
        UserChanges& user = users[row.name];
        user.add(row.name, kind,
                 kind == nullptr ? ""
                                 : sasl::ScramCredential::of_salted_password(
                                       kind->hash, as_text(row.salted_password), to_text(row.salt),
                                       row.iterations)
                                       .to_string());
        if (row.iterations < sasl::kScramIterationsMin) {
            user.refuse(ErrorCode::unacceptable_credential, "Too few iterations");
        } else if (row.iterations > sasl::kScramIterationsMax) {
            user.refuse(ErrorCode::unacceptable_credential, "Too many iterations");
        } else if (row.salt.size() > kFieldBytesMax) {
            user.refuse(ErrorCode::unacceptable_credential, "Salt is too long");
        }
    }
    return users;
}

// Writes the users of one request, one after the other, and then answers it.
class Writer : public std::enable_shared_from_this<Writer> {
 public:
    Writer(Cluster& cluster, Call<AlterScramRequest> call, std::map<std::string, UserChanges> users)
        : x_cluster(cluster), x_call(std::move(call)), x_users(std::move(users)) {}

    void go_on() {
        while (!x_users.empty() && x_users.begin()->second.error != ErrorCode::none) {
            note(x_users.begin()->second.error, x_users.begin()->second.message);
        }
        if (x_users.empty()) {
            x_call.respond(x_response);
            return;
        }
        x_cluster.refresh_config(user_entity(x_users.begin()->first),
                                 [self = shared_from_this()] { self->write(); });
    }

 private:
    void note(ErrorCode error, const std::string& message) {
        x_response.results.push_back(ScramUserOutcome{
            .user = x_users.begin()->first,
            .error_code = wire_code(error),
            .error_message = message.empty() ? std::nullopt : std::optional(message)});
        x_users.erase(x_users.begin());
    }

    void write() {
        const std::string entity = user_entity(x_users.begin()->first);
        UserChanges& user = x_users.begin()->second;
        for (const auto& [mechanism, credential] : user.changes) {
            if (!credential && !x_cluster.config_of(entity).contains(mechanism)) {
                user.refuse(ErrorCode::resource_not_found,
                            "Attempt to delete a user credential that does not exist");
                go_on();
                return;
            }
        }
        const auto written = [self = shared_from_this()](ErrorCode error, const std::string& why) {
            self->note(error, why);
            if (error != ErrorCode::none) {
                for (auto& [name, rest] : self->x_users) {
                    rest.refuse(error, why);  // the coordinators are failing
                }
            }
            self->go_on();
        };
        x_cluster.alter_config(entity, user.changes, false, written, x_call.asker());
    }

    Cluster& x_cluster;
    Call<AlterScramRequest> x_call;
    std::map<std::string, UserChanges> x_users;  // still to be done
    kafka::AlterUserScramCredentialsResponse x_response;
};

}  // namespace

void handle_alter_user_scram_credentials(Services& services, AlterScramRequest request,
                                         Call<AlterScramRequest> call) {
    std::map<std::string, UserChanges> users = changes_of(request);
    const ErrorCode refusal = !services.cluster.is_controller() ? ErrorCode::not_controller
                              : !Access(services, call).may_on_cluster(AclOperation::alter)
                                  ? ErrorCode::cluster_authorization_failed
                                  : ErrorCode::none;
    if (refusal != ErrorCode::none) {
        for (auto& [name, user] : users) {
            user = {};
            user.refuse(refusal, kafka::message_of(refusal));
        }
    }
    std::make_shared<Writer>(services.cluster, std::move(call), std::move(users))->go_on();
}

void handle_describe_user_scram_credentials(Services& services, DescribeScramRequest request,
                                            Call<DescribeScramRequest> call) {
    std::map<std::string, std::size_t> asked;
    if (request.users) {
        for (const auto& user : *request.users) {
            ++asked[user.name];
        }
    }
    services.cluster.catch_up_configs([&services, call, asked = std::move(asked)] {
        call.respond(describe_credentials(services, asked));
    });
}

}  // namespace millrace::broker::api
