// Settings of TLS and of stored passwords. They fill no fields: listener_tls and password_encoder read them as text.
#include "broker/settings/declarations.h"

namespace millrace::broker::settings {
namespace {

using T = KeyType;
using enum Change;

std::vector<Setting> honoured(const std::vector<Unused>& settings) {
    std::vector<Setting> all = without_effect({}, settings);
    for (Setting& setting : all) {
        setting.effect = KeyEffect::honoured;
    }
    return all;
}

std::vector<Setting> store_settings() {
    return honoured({
        {"ssl.allow.dn.changes", T::boolean, "false",
         "Whether a dynamic keystore update may change the certificate's subject"},
        {"ssl.allow.san.changes", T::boolean, "false",
         "Whether a dynamic keystore update may drop subject alternative names"},
        {"ssl.cipher.suites", T::list, "",
         "The allowed cipher suites, by IANA name. If empty, all AEAD suites with "
         "forward secrecy are allowed",
         for_one_broker},
        {"ssl.client.auth", T::text, "none",
         "Whether clients are asked for certificates: none, requested, required", for_one_broker},
        {"ssl.enabled.protocols", T::list, "TLSv1.2,TLSv1.3",
         "The allowed TLS versions. Versions before TLSv1.2 are never used", for_one_broker},
        {"ssl.endpoint.identification.algorithm", T::text, "https",
         "With https, the host names in other brokers' certificates are verified. If "
         "empty, they are not",
         for_one_broker},
        {"ssl.key.password", T::password, {}, "Password of the private key", for_one_broker},
        {"ssl.keystore.certificate.chain",
         T::password,
         {},
         "The certificate chain for ssl.keystore.key, in PEM format",
         for_one_broker},
        {"ssl.keystore.key",
         T::password,
         {},
         "Private key as PEM, instead of a file",
         for_one_broker},
        {"ssl.keystore.location",
         T::text,
         {},
         "The keystore file with the private key and certificates. It is reloaded when "
         "it changes",
         for_one_broker},
        {"ssl.keystore.password",
         T::password,
         {},
         "The password of the keystore file",
         for_one_broker},
        {"ssl.keystore.type", T::text, "JKS", "The format of the keystore file: JKS, PKCS12 or PEM",
         for_one_broker},
        {"ssl.principal.mapping.rules", T::text, "DEFAULT",
         "The rules that map the subject of a client certificate to a user name"},
        {"ssl.truststore.certificates",
         T::password,
         {},
         "Trusted certificates as PEM, instead of a file",
         for_one_broker},
        {"ssl.truststore.location",
         T::text,
         {},
         "The truststore file with the trusted certificates. It is reloaded when it "
         "changes",
         for_one_broker},
        {"ssl.truststore.password",
         T::password,
         {},
         "The password of the truststore file",
         for_one_broker},
        {"ssl.truststore.type", T::text, "JKS",
         "The format of the truststore file: JKS, PKCS12 or PEM", for_one_broker},
    });
}

std::vector<Setting> own_tls_settings() {
    return honoured({
        {"millrace.ssl.await.certificate", T::boolean, "false",
         "Whether a starting broker registers only once the listener's certificate names its "
         "advertised host"},
        {"millrace.ssl.crl.location",
         T::list,
         {},
         "Files with certificate revocation lists. They are reloaded when they change",
         for_one_broker},
        {"millrace.ssl.ktls.enable", T::boolean, "true",
         "Whether to use kernel TLS where it is available, so that fetches can use "
         "sendfile"},
    });
}

std::vector<Setting> encoder_settings() {
    return honoured({
        {"password.encoder.cipher.algorithm", T::text, "AES/CBC/PKCS5Padding",
         "The cipher for passwords stored in the coordinators. Only the default is "
         "supported"},
        {"password.encoder.iterations", T::int32, "4096",
         "The number of iterations for deriving the key that encrypts stored passwords"},
        {"password.encoder.key.length", T::int32, "128",
         "The length in bits of the key that encrypts stored passwords"},
        {"password.encoder.keyfactory.algorithm",
         T::text,
         {},
         "The algorithm that derives the key for stored passwords. If unset, "
         "PBKDF2WithHmacSHA512"},
        {"password.encoder.old.secret",
         T::password,
         {},
         "The previous password.encoder.secret. Stored passwords are re-encrypted at "
         "startup"},
        {"password.encoder.secret",
         T::password,
         {},
         "The secret for encrypting passwords that are stored in the coordinators"},
    });
}

}  // namespace

std::vector<Setting> tls_settings() {
    std::vector<Setting> all = without_effect(
        "TLS is spoken by OpenSSL, not by classes of Java",
        {
            {"ssl.engine.factory.class",
             T::class_name,
             {},
             "A Java class that creates TLS engines",
             for_one_broker},
            {"ssl.keymanager.algorithm", T::text, "SunX509", "The algorithm of Java's key manager",
             for_one_broker},
            {"ssl.provider", T::text, {}, "The Java security provider for TLS", for_one_broker},
            {"ssl.secure.random.implementation",
             T::text,
             {},
             "Java's random number generator for TLS",
             for_one_broker},
            {"ssl.trustmanager.algorithm", T::text, "PKIX", "The algorithm of Java's trust manager",
             for_one_broker},
        });
    append(all, without_effect("ssl.enabled.protocols says which versions are spoken",
                               {{"ssl.protocol", T::text, "TLSv1.3",
                                 "The protocol of Java's TLS context", for_one_broker}}));
    append(all, store_settings());
    append(all, own_tls_settings());
    append(all, encoder_settings());
    return all;
}

}  // namespace millrace::broker::settings
