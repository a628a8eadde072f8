// Settings of TLS, SASL and authorization.
#include "broker/settings/declarations.h"

namespace millrace::broker::settings {
namespace {

using T = KeyType;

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
    append(all, sasl_settings());
    append(all, coordinator_tls_settings());
    return all;
}

}  // namespace millrace::broker::settings
