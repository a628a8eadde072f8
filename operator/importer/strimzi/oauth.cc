#include "operator/importer/strimzi/oauth.h"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <ranges>

#include "lib/base/text.h"
#include "lib/sasl/jaas.h"

namespace millrace::kube_operator::strimzi {
namespace {

using nlohmann::json;

constexpr conversion::LossKind kLockOut = conversion::LossKind::authentication;
constexpr std::string_view kOneClaim = "tokens without the claim of the user name are refused";

// The settings that decide which tokens are accepted, wherever the listener has them.
struct TokenRules {
    Source issuer;
    Source keys_url;
    Source user_claim;
    Source audiences;  // separated by commas
    bool checks_audience = false;
    std::vector<Source> restrictions;  // that our brokers cannot enforce
};

Result<json> import_rules(const TokenRules& rules, const Source& authentication) {
    if (!rules.keys_url.exists() || !rules.issuer.exists()) {
        return fail(Errc::unsupported,
                    "tokens can only be checked with a JWKS endpoint and a valid issuer; set both");
    }
    for (const Source& restriction : rules.restrictions) {
        if (!restriction.text().empty()) {
            return fail(Errc::unsupported,
                        "custom claim checks and user name prefixes are not supported");
        }
    }
    if (rules.checks_audience && !rules.audiences.exists()) {
        return fail(Errc::unsupported, "the check of the audience needs a client ID; set one");
    }
    for (const Source& url : {rules.issuer, rules.keys_url}) {
        if (url.text().find_first_of("$<{ ") != std::string::npos) {
            return fail(Errc::unsupported,
                        fmt::format("write the real URL instead of {}", url.text()));
        }
    }
    json made = {{"type", "oauth"}};
    rules.issuer.move_to(made, {"validIssuerUri"});
    rules.keys_url.move_to(made, {"jwksEndpointUri"});
    rules.user_claim.move_to(made, {"userNameClaim"});
    if (rules.checks_audience) {
        const std::string audiences = rules.audiences.take_text();
        for (const std::string_view audience : split_text(audiences, ',')) {
            made["audiences"].push_back(trim_text(audience));
        }
    } else {
        authentication.lose(
            kLockOut, "tokens that name an audience are refused until you add it to audiences");
    }
    return made;
}

// Finds the Secret and its key behind a file that the template mounts.
void import_mounted_file(const Source& location, const Source& templates, json& made) {
    const std::string file = location.text();
    for (const Source& mount : templates["kafkaContainer"]["volumeMounts"].items()) {
        const std::string path = "/" + std::string(trim_text(mount["mountPath"].text(), "/"));
        for (const Source& volume : templates["pod"]["volumes"].items()) {
            const Source secret = volume["secret"];
            if (volume["name"].text() != mount["name"].text() || !secret.exists() ||
                !(file == path || file.starts_with(path + "/"))) {
                continue;
            }
            std::string key = file == path ? mount["subPath"].text() : file.substr(path.size() + 1);
            for (const Source& item : secret["items"].items()) {
                if (item["path"].text() == key) {
                    key = item["key"].text();
                    break;
                }
            }
            location.take_text();
            made["trustedCertificate"] = {{"secretName", secret["secretName"].text()},
                                          {"certificate", key}};
        }
    }
}

Result<json> import_oauth_type(const Source& oauth) {
    json made =
        TRY(import_rules({.issuer = oauth["validIssuerUri"],
                          .keys_url = oauth["jwksEndpointUri"],
                          .user_claim = oauth["userNameClaim"],
                          .audiences = oauth["clientId"],
                          .checks_audience = oauth["checkAudience"].take_text() == "true",
                          .restrictions = {oauth["customClaimCheck"], oauth["userNamePrefix"]}},
                         oauth));
    if (const std::vector<Source> trusted = oauth["tlsTrustedCertificates"].items();
        !trusted.empty()) {
        trusted.front().move_fields({"secretName", "certificate"}, made, {"trustedCertificate"});
        trusted.front()["pattern"].drop_with_loss(kLockOut,
                                                  "name the key in trustedCertificate.certificate");
        for (const Source& further : trusted | std::views::drop(1)) {
            further.drop_with_loss(kLockOut,
                                   "put all certificates into the key of the first entry");
        }
    }
    if (oauth["enablePlain"].text() == "true") {
        oauth["enablePlain"].drop_with_loss(kLockOut, "switch the clients to OAUTHBEARER");
    }
    if (oauth["disableTlsHostnameVerification"].text() == "true") {
        oauth["disableTlsHostnameVerification"].drop_with_loss(
            kLockOut, "the certificate of jwksEndpointUri must have its host name");
    }
    oauth["fallbackUserNameClaim"].drop_with_loss(kLockOut, kOneClaim);
    return made;
}

// The validator of strimzi-kafka-oauth has its settings in the JAAS entry.
Result<json> import_strimzi_validator(const Source& jaas, const Source& authentication,
                                      const Source& templates) {
    const Result<sasl::JaasEntry> entry = sasl::parse_jaas_entry(jaas.text());
    if (!entry) {
        return fail(Errc::unsupported, "its JAAS entry is not valid: " + entry.error().message);
    }
    json fields = json::object();
    for (const auto& [name, value] : entry->options) {
        // The login module needs these to start, and no token depends on them.
        if (!name.starts_with("unsecuredLogin")) {
            fields[name] = value;
        }
    }
    const Source options = jaas.parsed_as(std::move(fields));
    json made = TRY(import_rules(
        {.issuer = options["oauth.valid.issuer.uri"],
         .keys_url = options["oauth.jwks.endpoint.uri"],
         .user_claim = options["oauth.username.claim"],
         .audiences = options["oauth.client.id"],
         .checks_audience = lower_case(options["oauth.check.audience"].take_text()) == "true",
         .restrictions = {options["oauth.custom.claim.check"], options["oauth.username.prefix"]}},
        authentication));
    if (const Source type = options["oauth.ssl.truststore.type"]; type.text() == "PEM") {
        type.take_text();
        import_mounted_file(options["oauth.ssl.truststore.location"], templates, made);
    }
    options["oauth.fallback.username.claim"].drop_with_loss(kLockOut, kOneClaim);
    options.note_the_rest();
    return made;
}

Result<json> import_custom_type(const Source& custom, const Source& templates) {
    const Source config = custom["listenerConfig"];
    const auto setting = [&config](const std::string& name) {
        return config["oauthbearer." + name].or_else(config[name]);
    };
    const Source mechanisms = config["sasl.enabled.mechanisms"];
    const std::string handler = setting("sasl.server.callback.handler.class").take_text();
    const bool is_strimzis = handler.ends_with(".JaasServerOauthValidatorCallbackHandler");
    const bool is_kafkas = handler.starts_with("org.apache.kafka.") &&
                           handler.ends_with(".OAuthBearerValidatorCallbackHandler");
    if (custom["sasl"].take_text() != "true" || !(is_strimzis || is_kafkas) ||
        !upper_case(mechanisms.text()).contains("OAUTHBEARER")) {
        return fail(Errc::unsupported,
                    "custom authentication is supported only for OAUTHBEARER with the validator of "
                    "Strimzi or Kafka; use the type tls or scram-sha-512");
    }
    if (!config["ssl.client.auth"].text().empty() && config["ssl.client.auth"].text() != "none") {
        return fail(Errc::unsupported, "a listener cannot require both a token and a certificate");
    }
    const Source audiences = setting("sasl.oauthbearer.expected.audience");
    json made =
        TRY(is_strimzis ? import_strimzi_validator(setting("sasl.jaas.config"), custom, templates)
                        : import_rules({.issuer = setting("sasl.oauthbearer.expected.issuer"),
                                        .keys_url = setting("sasl.oauthbearer.jwks.endpoint.url"),
                                        .user_claim = setting("sasl.oauthbearer.sub.claim.name"),
                                        .audiences = audiences,
                                        .checks_audience = audiences.exists(),
                                        .restrictions = {}},
                                       custom));
    if (mechanisms.take_text().contains(',')) {
        mechanisms.lose(kLockOut, "only OAUTHBEARER remains");
    }
    return made;
}

}  // namespace

Result<json> import_oauth(const Source& authentication, const Source& templates) {
    json made = TRY(authentication["type"].take_text() == "oauth"
                        ? import_oauth_type(authentication)
                        : import_custom_type(authentication, templates));
    for (const Source& limit : {authentication["maxSecondsWithoutReauthentication"],
                                authentication["listenerConfig"]["connections.max.reauth.ms"]}) {
        limit.drop("set connections.max.reauth.ms in config, where it applies to all listeners");
    }
    return made;
}

}  // namespace millrace::kube_operator::strimzi
