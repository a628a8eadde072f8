// The APIs of delegation tokens. Any broker serves them, and checks in the order of Kafka 3.9.
#include "broker/api/call/delegation_tokens.h"

#include <algorithm>

#include "broker/api/call/access.h"
#include "broker/api/call/handlers.h"
#include "broker/events/event.h"

namespace millrace::broker::api {
namespace {

using kafka::Principal;

constexpr events::Kind kTokenCreated{"token_created", "token"};
constexpr events::Kind kTokenRenewed{"token_renewed", "token"};
constexpr events::Kind kTokenRemoved{"token_removed", "token", LogLevel::info,
                                     events::Weight::audit};

// Tokens are for clients that have logged in with a credential of their own.
template <class Request>
bool may_use_tokens(const Call<Request>& call) {
    return !call.by_delegation_token() && call.principal() != Principal{};
}

template <class Request>
ErrorCode check_usable(const Services& services, const Call<Request>& call) {
    if (!may_use_tokens(call)) {
        return ErrorCode::delegation_token_request_not_allowed;
    }
    return services.tokens == nullptr ? ErrorCode::delegation_token_auth_disabled : ErrorCode::none;
}

WallTime after(WallTime now, std::int64_t millis) {
    return {now.millis + std::min(millis, settings::kCenturyMs)};
}

std::int64_t default_period(const Services& services) {
    return services.config.in_force().int64("delegation.token.expiry.time.ms");
}

bool may_renew(const DelegationToken& token, const Principal& principal) {
    return token.owner == principal || std::ranges::count(token.renewers, principal) > 0;
}

bool is_party(const DelegationToken& token, const Principal& principal) {
    return may_renew(token, principal) || token.requester == principal;
}

template <class Row>
void fill_parties(Row& row, const DelegationToken& token, std::int16_t version) {
    row.principal_type = token.owner.type;
    row.principal_name = token.owner.name;
    if (version >= 3) {
        row.token_requester_principal_type = token.requester.type;
        row.token_requester_principal_name = token.requester.name;
    }
}

kafka::CreateDelegationTokenResponse created(const DelegationToken& token, ErrorCode error,
                                             std::int16_t version) {
    const bool is_made = error == ErrorCode::none;
    kafka::CreateDelegationTokenResponse response;
    response.error_code = wire_code(error);
    fill_parties(response, token, version);
    response.issue_timestamp_ms = is_made ? token.issued.millis : -1;
    response.expiry_timestamp_ms = is_made ? token.expiry.millis : -1;
    response.max_timestamp_ms = is_made ? token.max.millis : -1;
    if (is_made) {
        response.token_id = token.id;
        response.hmac = to_bytes(token.hmac);
    }
    return response;
}

ErrorCode check_creation(const Services& services,
                         const Call<kafka::CreateDelegationTokenRequest>& call,
                         const DelegationToken& token) {
    if (may_use_tokens(call) && token.owner != token.requester &&
        !Access(services, call)
             .may(AclOperation::create_tokens, ResourceType::user, token.owner.to_string())) {
        return ErrorCode::delegation_token_authorization_failed;
    }
    const auto is_user = [](const Principal& principal) { return principal.type == "User"; };
    // An owner of another type would become a user of that name by logging in.
    if (may_use_tokens(call) &&
        !(is_user(token.owner) && std::ranges::all_of(token.renewers, is_user))) {
        return ErrorCode::invalid_principal_type;
    }
    return check_usable(services, call);
}

// Lets the token expire `period_ms` from now. A negative period removes it.
template <class Request>
void set_expiry(Services& services, const Call<Request>& call, BytesView hmac,
                std::int64_t period_ms) {
    const auto respond = [call](WallTime expiry, ErrorCode error) {
        call.respond({.error_code = wire_code(error),
                      .expiry_timestamp_ms = error == ErrorCode::none ? expiry.millis : -1});
    };
    const WallTime now = services.loop.wall_now();
    if (const ErrorCode error = check_usable(services, call); error != ErrorCode::none) {
        respond(now, error);
        return;
    }
    const DelegationToken* found = services.tokens->find_by_hmac(as_text(hmac));
    const auto when_stored = [&](const events::Kind& kind, std::string what, WallTime expiry) {
        const events::Event event{
            kind, {events::Scope::token, found->id}, std::move(what), "", "", call.asker()};
        return [sink = services.events, event, respond, expiry](ErrorCode error) {
            if (error == ErrorCode::none) {
                sink.emit(event);
            }
            respond(expiry, error);
        };
    };
    if (found == nullptr) {
        respond(now, ErrorCode::delegation_token_not_found);
    } else if (!may_renew(*found, call.principal())) {
        respond(now, ErrorCode::delegation_token_owner_mismatch);
    } else if (period_ms < 0) {
        services.tokens->remove(found->id, when_stored(kTokenRemoved, "it is removed", now));
    } else if (found->has_expired(now)) {
        respond(now, ErrorCode::delegation_token_expired);
    } else {
        DelegationToken token = *found;
        token.expiry = std::min(token.max, after(now, period_ms));
        services.tokens->update(
            token, when_stored(kTokenRenewed,
                               fmt::format("it expires in {} ms", token.expiry.millis - now.millis),
                               token.expiry));
    }
}

kafka::DescribeDelegationTokenResponse::Token described(const DelegationToken& token,
                                                        std::int16_t version) {
    kafka::DescribeDelegationTokenResponse::Token row;
    fill_parties(row, token, version);
    row.issue_timestamp = token.issued.millis;
    row.expiry_timestamp = token.expiry.millis;
    row.max_timestamp = token.max.millis;
    row.token_id = token.id;
    row.hmac = to_bytes(token.hmac);
    for (const Principal& renewer : token.renewers) {
        row.renewers.push_back({.principal_type = renewer.type, .principal_name = renewer.name});
    }
    return row;
}

}  // namespace

void handle_create_delegation_token(Services& services, kafka::CreateDelegationTokenRequest request,
                                    Call<kafka::CreateDelegationTokenRequest> call) {
    DelegationToken token;
    token.owner = token.requester = call.principal();
    if (!request.owner_principal_name.value_or("").empty()) {
        token.owner = {request.owner_principal_type.value_or(""), *request.owner_principal_name};
    }
    for (auto& renewer : request.renewers) {
        token.renewers.push_back(
            {std::move(renewer.principal_type), std::move(renewer.principal_name)});
    }
    if (const ErrorCode error = check_creation(services, call, token); error != ErrorCode::none) {
        call.respond(created(token, error, call.version()));
        return;
    }
    const std::int64_t longest =
        services.config.in_force().int64("delegation.token.max.lifetime.ms");
    token.id = kafka::Uuid::make(services.loop.random()).to_string();
    token.hmac = services.tokens->hmac_of(token.id);
    token.issued = services.loop.wall_now();
    token.max =
        after(token.issued,
              request.max_lifetime_ms <= 0 ? longest : std::min(request.max_lifetime_ms, longest));
    token.expiry = std::min(token.max, after(token.issued, default_period(services)));
    services.tokens->create(token, [call, token, sink = services.events](ErrorCode error) {
        if (error == ErrorCode::none) {
            sink.emit({kTokenCreated,
                       {events::Scope::token, token.id},
                       "it is created for " + token.owner.to_string(),
                       "",
                       "",
                       call.asker()});
        }
        call.respond(created(token, error, call.version()));
    });
}

void handle_renew_delegation_token(Services& services, kafka::RenewDelegationTokenRequest request,
                                   Call<kafka::RenewDelegationTokenRequest> call) {
    set_expiry(services, call, request.hmac,
               request.renew_period_ms < 0 ? default_period(services) : request.renew_period_ms);
}

void handle_expire_delegation_token(Services& services, kafka::ExpireDelegationTokenRequest request,
                                    Call<kafka::ExpireDelegationTokenRequest> call) {
    set_expiry(services, call, request.hmac, request.expiry_time_period_ms);
}

void handle_describe_delegation_token(Services& services,
                                      kafka::DescribeDelegationTokenRequest request,
                                      Call<kafka::DescribeDelegationTokenRequest> call) {
    kafka::DescribeDelegationTokenResponse response;
    response.error_code = wire_code(check_usable(services, call));
    if (response.error_code != 0) {
        call.respond(response);
        return;
    }
    std::set<Principal> owners;
    if (request.owners) {
        for (const auto& owner : *request.owners) {
            owners.insert({owner.principal_type, owner.principal_name});
        }
    }
    const auto is_named = [&](const Principal& principal) { return owners.contains(principal); };
    const Access access(services, call);
    for (const auto& [id, token] : services.tokens->all()) {
        const bool is_asked = !request.owners || is_named(token.owner) ||
                              is_named(token.requester) ||
                              std::ranges::any_of(token.renewers, is_named);
        if (is_asked && (is_party(token, call.principal()) ||
                         access.has(AclOperation::describe, ResourceType::delegation_token, id) ||
                         access.has(AclOperation::describe_tokens, ResourceType::user,
                                    token.owner.to_string()))) {
            response.tokens.push_back(described(token, call.version()));
        }
    }
    call.respond(response);
}

}  // namespace millrace::broker::api
