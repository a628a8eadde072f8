#include "broker/cluster/token_nodes.h"

#include <nlohmann/json.hpp>

#include "broker/quota/entity.h"
#include "lib/base/json_path.h"
#include "lib/kafka/acl.h"
#include "lib/sasl/jwt.h"

namespace millrace::broker::server {
namespace {

using Json = nlohmann::json;

constexpr int kVersion = 3;

Result<kafka::Principal> principal_of(const Json& value) {
    const auto principal = value.is_string()
                               ? kafka::parse_principal(quota::desanitize(value.get<std::string>()))
                               : std::nullopt;
    if (!principal) {
        return fail(Errc::malformed, "a principal is not of the form type:name");
    }
    return *principal;
}

Result<std::int64_t> number_of(const Json& object, const char* name) {
    if (!value_at(object, {name}).is_number_integer()) {
        return fail(Errc::malformed, std::string(name) + " is no number");
    }
    return value_at(object, {name}).get<std::int64_t>();
}

}  // namespace

Bytes encode_token(const api::DelegationToken& token) {
    Json renewers = Json::array();
    for (const kafka::Principal& renewer : token.renewers) {
        renewers.push_back(quota::sanitize(renewer.to_string()));
    }
    const Json node{{"version", kVersion},
                    {"tokenId", token.id},
                    {"owner", quota::sanitize(token.owner.to_string())},
                    {"tokenRequester", quota::sanitize(token.requester.to_string())},
                    {"renewers", std::move(renewers)},
                    {"issueTimestamp", token.issued.millis},
                    {"expiryTimestamp", token.expiry.millis},
                    {"maxTimestamp", token.max.millis}};
    return to_bytes(node.dump());
}

Result<api::DelegationToken> decode_token(BytesView data) {
    const auto node = sasl::parse_json_object(as_text(data));
    if (!node) {
        return fail(Errc::malformed, "it is no JSON object");
    }
    const std::int64_t version = TRY(number_of(*node, "version"));
    api::DelegationToken token;
    token.id = text_at(*node, {"tokenId"});
    if (version < 1 || version > kVersion || token.id.empty()) {
        return fail(Errc::malformed, "its version is unknown, or it has no tokenId");
    }
    token.owner = TRY(principal_of(value_at(*node, {"owner"})));
    token.requester =
        TRY(principal_of(value_at(*node, {version < 3 ? "owner" : "tokenRequester"})));
    for (const Json& renewer : value_at(*node, {"renewers"})) {
        token.renewers.push_back(TRY(principal_of(renewer)));
    }
    token.issued = {TRY(number_of(*node, "issueTimestamp"))};
    token.expiry = {TRY(number_of(*node, "expiryTimestamp"))};
    token.max = {TRY(number_of(*node, "maxTimestamp"))};
    return token;
}

}  // namespace millrace::broker::server
