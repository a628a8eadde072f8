// Settings of logins and delegation tokens. server/sasl_setup reads them, since each can also be set
// for one listener or one mechanism.
#include "broker/settings/declarations.h"

namespace millrace::broker::settings {
namespace {

using T = KeyType;
using enum Change;

Setting text(std::string_view name, KeyType type, std::optional<std::string_view> fallback,
             std::string_view doc, Change change = at_start) {
    return {.name = name, .type = type, .fallback = fallback, .change = change, .doc = doc};
}

Setting number(std::string_view name, KeyType type, std::optional<std::string_view> fallback,
               double least, std::string_view doc) {
    return {.name = name, .type = type, .fallback = fallback, .min = least, .doc = doc};
}

std::vector<Setting> login_settings() {
    constexpr double kAny = -std::numeric_limits<double>::infinity();
    return {
        number("connection.failed.authentication.delay.ms", T::int32, "100", 0,
               "Pause before a failed login is answered"),
        number("connections.max.reauth.ms", T::int64, "0", kAny, "How long a login counts"),
        text("sasl.client.callback.handler.class", T::class_name, {}, "One of Kafka's own"),
        text("sasl.enabled.mechanisms", T::list, "GSSAPI", "Mechanisms of logins", for_one_broker),
        text("sasl.jaas.config", T::password, {}, "Login of the broker", for_one_broker),
        text("sasl.kerberos.principal.to.local.rules", T::list, "DEFAULT",
             "How Kerberos names become users", for_one_broker),
        text("sasl.kerberos.service.name", T::text, {}, "Name of the service", for_one_broker),
        text("sasl.login.callback.handler.class", T::class_name, {}, "One of Kafka's own"),
        text("sasl.login.class", T::class_name, {}, "One of Kafka's own"),
        text("sasl.mechanism.inter.broker.protocol", T::text, "GSSAPI", "Mechanism among brokers",
             for_one_broker),
        text("sasl.server.callback.handler.class", T::class_name, {}, "One of Kafka's own"),
        number("sasl.server.max.receive.size", T::int32, "524288", 0, "Largest message of a login"),
        {.name = "principal.builder.class",
         .type = T::class_name,
         .fallback = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
         .change = for_one_broker,
         .doc = "How users get their names",
         .effect = KeyEffect::refused,
         .note = "Java classes cannot be loaded, and users would get other names"},
    };
}

std::vector<Setting> oauth_settings() {
    return {
        number("sasl.login.connect.timeout.ms", T::int32, {}, 0,
               "How long a provider may take to be reached"),
        number("sasl.login.read.timeout.ms", T::int32, {}, 0,
               "How long a provider may take to answer"),
        text("sasl.login.refresh.window.factor", T::real, "0.8", "When tokens are renewed",
             for_one_broker),
        number("sasl.login.retry.backoff.max.ms", T::int64, "10000", 0,
               "How long a token endpoint is asked again"),
        number("sasl.login.retry.backoff.ms", T::int64, "100", 0, "Pause after a failed login"),
        number("sasl.oauthbearer.clock.skew.seconds", T::int32, "30", 0,
               "How far clocks may differ"),
        text("sasl.oauthbearer.expected.audience", T::list, {}, "Audience that tokens must name"),
        text("sasl.oauthbearer.expected.issuer", T::text, {}, "Issuer that tokens must name"),
        number("sasl.oauthbearer.jwks.endpoint.refresh.ms", T::int64, "3600000", 0,
               "How often keys are read again"),
        number("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", T::int64, "10000", 0,
               "Longest pause after a failed reading"),
        number("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", T::int64, "100", 0,
               "Pause after a failed reading"),
        text("sasl.oauthbearer.jwks.endpoint.url", T::text, {}, "Where the keys are"),
        text("sasl.oauthbearer.sub.claim.name", T::text, "sub", "Claim that has the user"),
        text("sasl.oauthbearer.token.endpoint.url", T::text, {}, "Where tokens are made"),
    };
}

std::vector<Setting> token_settings() {
    return {
        number("delegation.token.expiry.check.interval.ms", T::int64, "3600000", 1,
               "How often expired tokens are removed"),
        number("delegation.token.expiry.time.ms", T::int64, "86400000", 1,
               "How long a token counts unless it is renewed"),
        text("delegation.token.master.key", T::password, {},
             "Older name of delegation.token.secret.key"),
        number("delegation.token.max.lifetime.ms", T::int64, "604800000", 1,
               "How long a token counts at most"),
        text("delegation.token.secret.key", T::password, {}, "Key that signs delegation tokens"),
    };
}

std::vector<Setting> renewal_settings() {
    return without_effect(
        "tickets and tokens are renewed when a login needs them, not in the background",
        {
            {"sasl.kerberos.kinit.cmd", T::text, "/usr/bin/kinit", "Command that renews tickets",
             for_one_broker},
            {"sasl.kerberos.min.time.before.relogin", T::int64, "60000", "Pause between renewals",
             for_one_broker},
            {"sasl.kerberos.ticket.renew.jitter", T::real, "0.05", "Random part of that time",
             for_one_broker},
            {"sasl.kerberos.ticket.renew.window.factor", T::real, "0.8", "When tickets are renewed",
             for_one_broker},
            {"sasl.login.refresh.buffer.seconds", T::int16, "300",
             "Time left when a token is renewed", for_one_broker},
            {"sasl.login.refresh.min.period.seconds", T::int16, "60", "Pause between renewals",
             for_one_broker},
            {"sasl.login.refresh.window.jitter", T::real, "0.05", "Random part of that time",
             for_one_broker},
        });
}

}  // namespace

std::vector<Setting> sasl_settings() {
    std::vector<Setting> all = login_settings();
    append(all, oauth_settings());
    append(all, token_settings());
    append(all, renewal_settings());
    append(all, without_effect("nothing is decided by the scope of a signed token, as in Kafka",
                               {{"sasl.oauthbearer.scope.claim.name", T::text, "scope",
                                 "Claim that has the scope"}}));
    append(all, without_effect("all cryptography is OpenSSL's",
                               {{"security.providers", T::text, {}, "Java classes"}}));
    return all;
}

}  // namespace millrace::broker::settings
