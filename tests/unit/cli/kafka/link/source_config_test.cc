#include "cli/kafka/link/source_config.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/unit/lib/tls/fixture.h"

namespace millrace::cli::source_config_test {
namespace {

using Catch::Contains;

Result<SourceConfig> config_from(const std::string& text) {
    const tls::Pki& pki = tls::Pki::get();
    REQUIRE(pki.files->replace_file(pki.path("client.properties"), as_bytes(text)));
    return read_source_config(pki.path("client.properties"));
}

TEST_CASE("An application's file gives a link its login, and one note for the rest") {
    const tls::Pki& pki = tls::Pki::get();
    pki.run("echo 'jaas=Module required;' >secrets");
    const SourceConfig config =
        config_from(
            "\xef\xbb\xbf"
            "bootstrap.servers = a:1 \r\nsecurity.protocol=sasl_plaintext\r\ngroup.id=g\r\n"
            "sasl.mechanism: PLAIN\r\nssl.truststore.location=/absent\r\nMIIEvQsecret\r\n"
            "config.providers=file\r\nconfig.providers.file.class="
            "org.apache.kafka.common.config.provider.FileConfigProvider\r\n"
            "sasl.jaas.config=${file:" +
            pki.path("secrets") + ":jaas}\r\n")
            .value();
    REQUIRE(config.settings == LinkSettings{{"bootstrap.servers", "a:1"},
                                            {"security.protocol", "SASL_PLAINTEXT"},
                                            {"sasl.mechanism", "PLAIN"},
                                            {"sasl.jaas.config", "Module required;"}});
    REQUIRE(config.notes.size() == 1);
    REQUIRE_THAT(
        config.notes[0],
        Contains("client.properties:6, group.id, ssl.truststore.location") && !Contains("MIIE"));
}

TEST_CASE("Stores in files reach a link as PEM text") {
    const tls::Pki& pki = tls::Pki::get();
    pki.run(
        "openssl pkcs12 -export -in alice.pem -certfile ca.crt -out alice.p12 -passout pass:pw");
    const std::string lines = fmt::format(
        "security.protocol=SSL\nssl.endpoint.identification.algorithm=\nssl.keystore.type=PKCS12\n"
        "ssl.truststore.location={}\nssl.keystore.location={}\nssl.keystore.password=",
        pki.path("ca.crt"), pki.path("alice.p12"));
    const SourceConfig config = config_from(lines + "pw\n").value();
    REQUIRE(config.notes.empty());
    REQUIRE(config.settings == LinkSettings{{"security.protocol", "SSL"},
                                            {"ssl.endpoint.identification.algorithm", ""},
                                            {"ssl.truststore.type", "PEM"},
                                            {"ssl.truststore.certificates", pki.text("ca.crt")},
                                            {"ssl.keystore.type", "PEM"},
                                            {"ssl.keystore.key", pki.text("alice.key")},
                                            {"ssl.keystore.certificate.chain",
                                             pki.text("alice.crt") + pki.text("ca.crt")}});
    REQUIRE_THAT(tls::error_of(config_from(lines + "other\n")),
                 Contains("client.properties: key store") && Contains("password is wrong"));
}

TEST_CASE("A source's file without a usable login is refused") {
    REQUIRE_THAT(tls::error_of(config_from("security.protocol=SASL_SSL\nsasl.username=u\n")),
                 Contains("needs sasl.jaas.config"));
    REQUIRE_THAT(tls::error_of(config_from("security.protocol=TLS\n")),
                 Contains("is 'TLS'; allowed are"));
    REQUIRE_THAT(tls::error_of(read_source_config("/absent")), Contains("/absent"));
}

}  // namespace
}  // namespace millrace::cli::source_config_test
