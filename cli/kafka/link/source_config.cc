#include "cli/kafka/link/source_config.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "cli/kafka/admin/admin_tool.h"
#include "cli/kafka/connection/client_properties.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/kafka/client/ssl_properties.h"
#include "lib/runtime/posix/posix_file_system.h"
#include "lib/tls/key_store.h"
#include "lib/tls/trust_store.h"

namespace millrace::cli {
namespace {

// The keys that go to the link as they are: always, with SASL, and with TLS.
constexpr std::array<std::string_view, 3> kPlainKeys{"bootstrap.servers", "client.id",
                                                     "request.timeout.ms"};
constexpr std::array<std::string_view, 6> kSaslKeys{"sasl.mechanism",
                                                    "sasl.jaas.config",
                                                    "sasl.kerberos.service.name",
                                                    "sasl.login.callback.handler.class",
                                                    "sasl.oauthbearer.token.endpoint.url",
                                                    "sasl.oauthbearer.header.urlencode"};
constexpr std::array<std::string_view, 3> kTlsKeys{"ssl.endpoint.identification.algorithm",
                                                   "ssl.enabled.protocols", "ssl.cipher.suites"};

// Whether reading the file or its stores has used up the key.
bool is_consumed(std::string_view key, bool has_tls) {
    const bool is_of_store = key.starts_with("ssl.keystore.") ||
                             key.starts_with("ssl.truststore.") || key == "ssl.key.password";
    return key.starts_with("config.providers") || (has_tls && is_of_store);
}

// After a forgotten backslash, a line of a private key or of a password is read as a key.
bool looks_like_setting(std::string_view key) {
    return key == "acks" || key == "retries" ||
           (key.contains('.') && key.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") ==
                                     std::string_view::npos);
}

std::optional<std::string> left_out_note(const Config& file, const LinkSettings& taken,
                                         bool has_tls) {
    std::vector<std::string> names;
    for (const auto& [key, value] : file.values()) {
        if (!taken.contains(key) && !is_consumed(key, has_tls)) {
            names.push_back(looks_like_setting(key) ? key : "the entry at " + value.origin);
        }
    }
    if (names.empty()) {
        return std::nullopt;
    }
    return fmt::format("The link does not use these settings, so they are left out: {}",
                       fmt::join(names, ", "));
}

Status add_stores(const Config& file, SourceConfig& source) {
    const tls::Settings stores = TRY(kafka::read_ssl_properties([&file](std::string_view key) {
        return file.has(key) ? std::optional(file.text(key)) : std::nullopt;
    }));
    const auto files = runtime::make_posix_file_system();
    if (!stores.trust_store.empty()) {
        source.settings["ssl.truststore.type"] = "PEM";
        source.settings["ssl.truststore.certificates"] =
            TRY(tls::read_trusted_as_pem(*files, stores.trust_store));
    }
    if (!stores.key_store.empty()) {
        tls::PemKey pem = TRY(tls::read_key_as_pem(*files, stores.key_store, stores.key_password));
        source.settings["ssl.keystore.type"] = "PEM";
        source.settings["ssl.keystore.key"] = std::move(pem.key);
        source.settings["ssl.keystore.certificate.chain"] = std::move(pem.chain);
        if (pem.key_count > 1) {
            source.notes.push_back(
                fmt::format("The key store has {} keys. The link uses the first, that of {}",
                            pem.key_count, pem.subject));
        }
    }
    return {};
}

Result<SourceConfig> source_config_of(const Config& file) {
    SourceConfig source{.notes = file.warnings()};
    const auto take = [&](std::span<const std::string_view> keys) {
        for (const std::string_view key : keys) {
            if (file.has(key)) {
                source.settings.emplace(key, file.text(key));
            }
        }
    };
    take(kPlainKeys);
    std::string protocol = "PLAINTEXT";
    if (file.has("security.protocol")) {
        protocol = upper_case(file.text("security.protocol"));
        source.settings["security.protocol"] = protocol;
    }
    const bool has_tls = protocol == "SSL" || protocol == "SASL_SSL";
    const bool has_sasl = protocol == "SASL_PLAINTEXT" || protocol == "SASL_SSL";
    if (!has_tls && !has_sasl && protocol != "PLAINTEXT") {
        const ConfigValue& value = file.values().at("security.protocol");
        return invalid(
            "security.protocol is '{}'; allowed are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL",
            value.is_secret ? "[hidden]" : unicode::excerpt(value.text));
    }
    if (has_sasl) {
        if (!file.has("sasl.jaas.config") || file.text("sasl.jaas.config").empty()) {
            return invalid(
                "{} needs sasl.jaas.config in this file, because the brokers log in to the source. "
                "A JAAS file, sasl.username and sasl.password are not read",
                protocol);
        }
        take(kSaslKeys);
    }
    if (has_tls) {
        take(kTlsKeys);
        TRY(add_stores(file, source));
    }
    if (auto note = left_out_note(file, source.settings, has_tls)) {
        source.notes.push_back(std::move(*note));
    }
    return source;
}

}  // namespace

Result<SourceConfig> read_source_config(const std::string& path) {
    return with_context(path, source_config_of(TRY(unchecked_properties(path))));
}

}  // namespace millrace::cli
