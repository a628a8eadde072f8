// Settings of TLS, SASL and authorization. Listeners that need them are refused (server/listeners), so most change nothing.
#include "broker/settings/declarations.h"

namespace millrace::broker::settings {
namespace {

using T = KeyType;
using enum Change;

constexpr std::string_view kNoSecurity =
    "no listener uses it: TLS and SASL are not offered by this release";

std::vector<Setting> login_settings() {
    return without_effect(
        kNoSecurity,
        {
            {"connection.failed.authentication.delay.ms", T::int32, "100",
             "Pause before a failed login is answered"},
            {"connections.max.reauth.ms", T::int64, "0", "How long a login counts"},
            {"delegation.token.expiry.check.interval.ms", T::int64, "3600000",
             "How often expired tokens are looked at"},
            {"delegation.token.expiry.time.ms", T::int64, "86400000",
             "How long a token counts unless it is renewed"},
            {"delegation.token.master.key",
             T::password,
             {},
             "Older name of delegation.token.secret.key"},
            {"delegation.token.max.lifetime.ms", T::int64, "604800000",
             "How long a token counts at most"},
            {"delegation.token.secret.key", T::password, {}, "Key that signs delegation tokens"},
            {"principal.builder.class", T::class_name,
             "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
             "How users get their names", for_one_broker},
        });
}

std::vector<Setting> sasl_settings() {
    return without_effect(
        kNoSecurity,
        {
            {"sasl.client.callback.handler.class", T::class_name, {}, "Java class"},
            {"sasl.enabled.mechanisms", T::list, "GSSAPI", "Mechanisms of logins", for_one_broker},
            {"sasl.jaas.config", T::password, {}, "Login of the broker", for_one_broker},
            {"sasl.kerberos.kinit.cmd", T::text, "/usr/bin/kinit", "Command that renews tickets",
             for_one_broker},
            {"sasl.kerberos.min.time.before.relogin", T::int64, "60000", "Pause between renewals",
             for_one_broker},
            {"sasl.kerberos.principal.to.local.rules", T::list, "DEFAULT",
             "How Kerberos names become users", for_one_broker},
            {"sasl.kerberos.service.name", T::text, {}, "Name of the service", for_one_broker},
            {"sasl.kerberos.ticket.renew.jitter", T::real, "0.05", "Random part of that time",
             for_one_broker},
            {"sasl.kerberos.ticket.renew.window.factor", T::real, "0.8", "When tickets are renewed",
             for_one_broker},
            {"sasl.login.callback.handler.class", T::class_name, {}, "Java class"},
            {"sasl.login.class", T::class_name, {}, "Java class"},
            {"sasl.login.connect.timeout.ms",
             T::int32,
             {},
             "How long a provider may take to be reached"},
            {"sasl.login.read.timeout.ms", T::int32, {}, "How long a provider may take to answer"},
            {"sasl.login.refresh.buffer.seconds", T::int16, "300",
             "Time left when a token is renewed", for_one_broker},
            {"sasl.login.refresh.min.period.seconds", T::int16, "60", "Pause between renewals",
             for_one_broker},
            {"sasl.login.refresh.window.factor", T::real, "0.8", "When tokens are renewed",
             for_one_broker},
            {"sasl.login.refresh.window.jitter", T::real, "0.05", "Random part of that time",
             for_one_broker},
            {"sasl.login.retry.backoff.max.ms", T::int64, "10000",
             "Longest pause after a failed login"},
            {"sasl.login.retry.backoff.ms", T::int64, "100", "Pause after a failed login"},
            {"sasl.mechanism.inter.broker.protocol", T::text, "GSSAPI", "Mechanism among brokers",
             for_one_broker},
            {"sasl.oauthbearer.clock.skew.seconds", T::int32, "30", "How far clocks may differ"},
            {"sasl.oauthbearer.expected.audience", T::list, {}, "Audience that tokens must name"},
            {"sasl.oauthbearer.expected.issuer", T::text, {}, "Issuer that tokens must name"},
            {"sasl.oauthbearer.jwks.endpoint.refresh.ms", T::int64, "3600000",
             "How often keys are read again"},
            {"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", T::int64, "10000",
             "Longest pause after a failed reading"},
            {"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", T::int64, "100",
             "Pause after a failed reading"},
            {"sasl.oauthbearer.jwks.endpoint.url", T::text, {}, "Where the keys are"},
            {"sasl.oauthbearer.scope.claim.name", T::text, "scope", "Claim that has the scope"},
            {"sasl.oauthbearer.sub.claim.name", T::text, "sub", "Claim that has the user"},
            {"sasl.oauthbearer.token.endpoint.url", T::text, {}, "Where tokens are made"},
            {"sasl.server.callback.handler.class", T::class_name, {}, "Java class"},
            {"sasl.server.max.receive.size", T::int32, "524288", "Largest message of a login"},
            {"security.providers", T::text, {}, "Java classes"},
        });
}

// They count with zookeeper.ssl.client.enable.
std::vector<Setting> coordinator_tls_settings() {
    std::vector<Setting> all{
        {.name = "zookeeper.ssl.cipher.suites", .type = T::list, .doc = "Ciphers"},
        {.name = "zookeeper.ssl.crl.enable",
         .type = T::boolean,
         .fallback = "false",
         .doc = "true needs -Dzookeeper.ssl.crl.location in KAFKA_OPTS"},
        {.name = "zookeeper.ssl.enabled.protocols", .type = T::list, .doc = "Versions of TLS"},
        {.name = "zookeeper.ssl.endpoint.identification.algorithm",
         .fallback = "HTTPS",
         .doc = "Whether names of hosts are checked"},
        {.name = "zookeeper.ssl.keystore.location", .doc = "File of key and certificate"},
        {.name = "zookeeper.ssl.keystore.password",
         .type = T::password,
         .doc = "Password of that file"},
        {.name = "zookeeper.ssl.keystore.type", .doc = "Format of that file"},
        {.name = "zookeeper.ssl.ocsp.enable",
         .type = T::boolean,
         .fallback = "false",
         .doc = "true is refused"},
        {.name = "zookeeper.ssl.protocol",
         .fallback = "TLSv1.2",
         .doc = "Version of TLS; unset, 1.3 is spoken too"},
        {.name = "zookeeper.ssl.truststore.location", .doc = "File of trusted certificates"},
        {.name = "zookeeper.ssl.truststore.password",
         .type = T::password,
         .doc = "Password of that file"},
        {.name = "zookeeper.ssl.truststore.type", .doc = "Format of that file"},
    };
    append(all, without_effect("there is one kind of socket, with TLS and without",
                               {{"zookeeper.clientCnxnSocket", T::text, {}, "Java class"}}));
    return all;
}

}  // namespace

std::vector<Setting> security_settings() {
    std::vector<Setting> all = authorizer_settings();
    append(all, tls_settings());
    append(all, login_settings());
    append(all, sasl_settings());
    append(all, coordinator_tls_settings());
    return all;
}

}  // namespace millrace::broker::settings
