// kafka-delegation-tokens.sh: creates, renews, expires and shows delegation tokens.
#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/base64.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/kafka/acl.h"
#include "lib/kafka/security.h"

namespace millrace::cli {
namespace {

constexpr std::array kTokensOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file",
           "A file of client properties, including those for authentication."},
    Option{"create", "", "Create a token."},
    Option{"renew", "", "Renew a token."},
    Option{"expire", "", "Expire a token, now or later."},
    Option{"describe", "", "Show tokens."},
    Option{"owner-principal", "User:name", "The owner of the token to create or describe.", true},
    Option{"renewer-principal", "User:name",
           "A principal that may renew the token, besides its owner.", true},
    Option{"max-life-time-period", "ms",
           "The maximum lifetime of the token; -1 uses the broker's limit."},
    Option{"renew-time-period", "ms",
           "Renew the token for this period from now; -1 uses the broker's default."},
    Option{"expiry-time-period", "ms",
           "Expire the token after this period; -1 expires it immediately."},
    Option{"hmac", "base64", "The HMAC of the token to renew or expire."},
};
constexpr Usage kTokensUsage{
    .program = "kafka-delegation-tokens.sh",
    .summary = "Creates, renews, expires and shows delegation tokens.",
    .options = kTokensOptions,
    .operands = "",
    .examples =
        "  kafka-delegation-tokens.sh --bootstrap-server localhost:9092 --command-config "
        "client.properties --create --max-life-time-period -1\n",
    .misuse = exit_failed,
};

using Token = kafka::DescribeDelegationTokenResponse::Token;

Result<std::int64_t> period_of(const Options& options, std::string_view name) {
    return *TRY(options.number(name, INT64_MIN, INT64_MAX));
}

// Row is one of the protocol's pairs of principal_type and principal_name.
template <class Row>
Result<std::vector<Row>> principals_of(const Options& options, std::string_view name) {
    std::vector<Row> rows;
    for (const std::string& text : options.all(name)) {
        const auto principal = kafka::parse_principal(java::trim(text));
        if (!principal) {
            return invalid("expected a string in format principalType:principalName but got " +
                           text);
        }
        rows.push_back({.principal_type = principal->type, .principal_name = principal->name});
    }
    return rows;
}

std::string listed(const auto& rows) {
    const auto names = to_vector<std::string>(
        rows, [](const auto& row) { return row.principal_type + ":" + row.principal_name; });
    return fmt::format("[{}]", fmt::join(names, ", "));
}

std::string date_of(std::int64_t millis) {
    const std::time_t seconds = millis / 1000;
    std::tm local{};
    localtime_r(&seconds, &local);
    return fmt::format("{:%Y-%m-%dT%H:%M}", local);
}

void print_tokens(const std::vector<Token>& tokens) {
    constexpr std::string_view kRow = "\n{:15} {:30} {:15} {:15} {:25} {:15} {:15} {:15}\n";
    fmt::print(kRow, "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS", "ISSUEDATE", "EXPIRYDATE",
               "MAXDATE");
    for (const Token& token : tokens) {
        fmt::print(
            kRow, token.token_id, to_base64(as_text(token.hmac)),
            token.principal_type + ":" + token.principal_name,
            token.token_requester_principal_type + ":" + token.token_requester_principal_name,
            listed(token.renewers), date_of(token.issue_timestamp), date_of(token.expiry_timestamp),
            date_of(token.max_timestamp));
    }
}

Status create_token(AdminSession& session, const Options& options) {
    using Request = kafka::CreateDelegationTokenRequest;
    Request request;
    request.renewers = TRY(principals_of<Request::Renewer>(options, "renewer-principal"));
    request.max_lifetime_ms = TRY(period_of(options, "max-life-time-period"));
    fmt::print("Calling create token operation with renewers :{} , max-life-time-period :{}\n",
               listed(request.renewers), request.max_lifetime_ms);
    AdminSession::Plan<Request> plan;
    if (const auto owners = TRY(principals_of<Request::Renewer>(options, "owner-principal"));
        !owners.empty()) {
        request.owner_principal_type = owners.front().principal_type;
        request.owner_principal_name = owners.front().principal_name;
        plan.versions.least = 3;
    }
    const auto made = TRY(session.ask(kafka::AnyBroker{}, std::move(request), std::move(plan)));
    TRY(check_exception(made.error_code));
    fmt::print("Created delegation token with tokenId : {}\n", made.token_id);
    print_tokens({{.principal_type = made.principal_type,
                   .principal_name = made.principal_name,
                   .token_requester_principal_type = made.token_requester_principal_type,
                   .token_requester_principal_name = made.token_requester_principal_name,
                   .issue_timestamp = made.issue_timestamp_ms,
                   .expiry_timestamp = made.expiry_timestamp_ms,
                   .max_timestamp = made.max_timestamp_ms,
                   .token_id = made.token_id,
                   .hmac = made.hmac,
                   .renewers = TRY(principals_of<Token::Renewer>(options, "renewer-principal"))}});
    return {};
}

// Both requests are an HMAC and a period.
template <class Request>
Status set_expiry(AdminSession& session, const Options& options) {
    const bool renews = options.has("renew");
    const std::string_view verb = renews ? "renew" : "expire";
    const auto period =
        TRY(period_of(options, renews ? "renew-time-period" : "expiry-time-period"));
    const std::string text = *options.text("hmac");
    fmt::print("Calling {0} token operation with hmac :{1} , {0}-time-period :{2}\n", verb, text,
               period);
    const auto hmac = from_base64(text);
    if (!hmac) {
        return invalid("--hmac is not in base64");
    }
    const auto response = TRY(session.ask(kafka::AnyBroker{}, Request{to_bytes(*hmac), period}));
    TRY(check_exception(response.error_code));
    fmt::print("Completed {} operation. New expiry date : {}", verb,
               date_of(response.expiry_timestamp_ms));
    return {};
}

Status describe_tokens(AdminSession& session, const Options& options) {
    using Request = kafka::DescribeDelegationTokenRequest;
    Request request;
    request.owners = TRY(principals_of<Request::Owner>(options, "owner-principal"));
    if (request.owners->empty()) {
        request.owners.reset();
        fmt::print("Calling describe token operation for current user.\n");
    } else {
        fmt::print("Calling describe token operation for owners: {}\n", listed(*request.owners));
    }
    const auto response = TRY(session.ask(kafka::AnyBroker{}, std::move(request)));
    TRY(check_exception(response.error_code));
    fmt::print("Total number of tokens : {}", response.tokens.size());
    print_tokens(response.tokens);
    return {};
}

struct TokenAction {
    std::string_view name;
    Status (*run)(AdminSession&, const Options&);
    std::string_view needed;  // options, between commas
    std::string_view refused;
};
constexpr std::array kTokenActions{
    TokenAction{"create", create_token, "max-life-time-period",
                "hmac,renew-time-period,expiry-time-period"},
    TokenAction{"renew", set_expiry<kafka::RenewDelegationTokenRequest>, "hmac,renew-time-period",
                "renewer-principal,max-life-time-period,expiry-time-period,owner-principal"},
    TokenAction{"expire", set_expiry<kafka::ExpireDelegationTokenRequest>,
                "hmac,expiry-time-period",
                "max-life-time-period,renew-time-period,owner-principal"},
    TokenAction{"describe", describe_tokens, "",
                "renew-time-period,max-life-time-period,hmac,expiry-time-period"},
};

std::optional<std::string> tokens_misuse(const Options& options) {
    const auto is_given = [&](const TokenAction& action) { return options.has(action.name); };
    if (std::ranges::count_if(kTokenActions, is_given) != 1) {
        return "Command must include exactly one action: --create, --renew, --expire or --describe";
    }
    const TokenAction& action = *std::ranges::find_if(kTokenActions, is_given);
    if (auto missing = missing_option(options, "bootstrap-server,command-config")) {
        return missing;
    }
    if (auto missing = missing_option(options, action.needed)) {
        return missing;
    }
    return conflicting_option(options, action.name, action.refused);
}

Status run_token_action(AdminSession& session, const Options& options) {
    const auto is_given = [&](const TokenAction& action) { return options.has(action.name); };
    return std::ranges::find_if(kTokenActions, is_given)->run(session, options);
}

}  // namespace

int delegation_tokens(const Invocation& invocation) {
    return run_admin_tool(
        invocation, {.usage = kTokensUsage, .misuse = tokens_misuse, .run = run_token_action});
}

}  // namespace millrace::cli
