#include "lib/kafka/client/ssl_properties.h"

#include <fmt/format.h>

#include <utility>

#include "lib/base/java_values.h"
#include "lib/sasl/jvm_flags.h"

namespace millrace::kafka {

Result<tls::Settings> read_ssl_properties(const FindProperty& find) {
    const auto text = [&find](std::string_view key) { return find(key).value_or(""); };
    for (const std::string_view key : {"ssl.keystore.type", "ssl.truststore.type"}) {
        TRY(with_context(key, tls::check_store_type(text(key))));
    }
    const std::string key = text("ssl.keystore.key");
    const std::string chain = text("ssl.keystore.certificate.chain");
    if (key.empty() != chain.empty()) {
        return fail(Errc::invalid_argument,
                    "ssl.keystore.key and ssl.keystore.certificate.chain go together; set both");
    }
    // Otherwise a listener with a file of its own would silently use the text that is set for all listeners.
    for (const auto& [file, inline_pem] :
         {std::pair{"ssl.keystore.location", "ssl.keystore.key"},
          std::pair{"ssl.truststore.location", "ssl.truststore.certificates"}}) {
        if (!text(file).empty() && !text(inline_pem).empty()) {
            return fail(Errc::invalid_argument,
                        fmt::format("{} and {} are both set; remove one, or set it to nothing",
                                    file, inline_pem));
        }
    }
    const std::string check = find("ssl.endpoint.identification.algorithm").value_or("https");
    if (!check.empty() && !java::equals_ignoring_case(check, "https")) {
        return fail(Errc::invalid_argument,
                    fmt::format("ssl.endpoint.identification.algorithm: '{}'; allowed: https, or "
                                "nothing to leave host names unchecked",
                                check));
    }
    const tls::Store trusted{text("ssl.truststore.location"), text("ssl.truststore.certificates"),
                             find("ssl.truststore.password")};
    return tls::Settings{
        .key_store = {text("ssl.keystore.location"), key + chain, find("ssl.keystore.password")},
        .key_password = find("ssl.key.password"),
        .trust_store = trusted.empty() ? sasl::jvm_trust_store(sasl::kafka_jvm_flags()) : trusted,
        .crl_paths = java::list_elements(text("millrace.ssl.crl.location")),
        .protocols = java::list_elements(text("ssl.enabled.protocols")),
        .cipher_suites = java::list_elements(text("ssl.cipher.suites")),
        .verify_server_name = !check.empty()};
}

}  // namespace millrace::kafka
