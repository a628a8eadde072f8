#include "registry/client/client_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "lib/base/base64.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/kafka/client/ssl_properties.h"
#include "lib/runtime/network.h"
#include "lib/sasl/jaas.h"
#include "lib/tls/https.h"
#include "lib/tls/key_store.h"
#include "lib/tls/trust_store.h"

namespace millrace::registry {
namespace {

constexpr std::string_view kSettingPrefix = "schema.registry.";
constexpr std::string_view kSettingNames[] = {"basic.auth.credentials.source",
                                              "basic.auth.user.info",
                                              "bearer.auth.credentials.source",
                                              "bearer.auth.token",
                                              "bearer.auth.logical.cluster",
                                              "bearer.auth.identity.pool.id",
                                              "http.connect.timeout.ms",
                                              "http.read.timeout.ms",
                                              "sasl.jaas.config",
                                              "max.retries",
                                              "retries.wait.ms"};
constexpr std::string_view kTlsPrefixes[] = {"ssl.keystore.", "ssl.truststore.", "ssl.key.password",
                                             "ssl.endpoint.identification.algorithm"};

// The value with or without the prefix. It is empty if neither is set.
std::string setting(const FindSetting& find, std::string_view name) {
    const auto prefixed = find(fmt::format("{}{}", kSettingPrefix, name));
    return std::string(java::trim(prefixed ? *prefixed : find(name).value_or("")));
}

std::optional<RegistryAddress> read_address(std::string_view url) {
    const std::string scheme = lower_case(url.substr(0, url.find("://")));
    if ((scheme != "http" && scheme != "https") || scheme.size() == url.size()) {
        return std::nullopt;
    }
    url.remove_prefix(scheme.size() + 3);
    std::string authorization;
    // The last @ counts, because API secrets are pasted with slashes in them.
    if (const std::size_t at = url.rfind('@'); at != std::string_view::npos) {
        const std::string login(url.substr(0, at));
        if (!login.contains(':')) {
            return std::nullopt;
        }
        authorization = "Basic " + to_base64(runtime::percent_decode(login).value_or(login));
        url.remove_prefix(at + 1);
    }
    url = url.substr(0, url.find_last_not_of('/') + 1);
    const std::string host(url.substr(0, url.find('/')));
    if (host.empty() || host.starts_with(':') ||
        url.find_first_of("?# \t") != std::string_view::npos || !runtime::is_header_value(url) ||
        !runtime::ServerUrl::parse("http://" + host)) {
        return std::nullopt;
    }
    return RegistryAddress{.origin = scheme + "://" + host,
                           .path = std::string(url.substr(host.size())),
                           .authorization = authorization};
}

Status read_basic(const FindSetting& find, runtime::HttpHeaders& headers) {
    std::string user_info = setting(find, "basic.auth.user.info");
    const std::string source = upper_case(setting(find, "basic.auth.credentials.source"));
    if (source == "SASL_INHERIT") {
        const auto entry = sasl::parse_jaas_entry(setting(find, "sasl.jaas.config"));
        if (!entry || !entry->option("username") || !entry->option("password")) {
            return fail(
                Errc::invalid_argument,
                "SASL_INHERIT needs the property sasl.jaas.config with a username and a password");
        }
        user_info = *entry->option("username") + ":" + *entry->option("password");
    } else if (!source.empty() && source != "URL" && source != "USER_INFO") {
        return fail(Errc::unsupported,
                    "basic.auth.credentials.source must be URL, USER_INFO or SASL_INHERIT");
    }
    if (user_info.empty() && source != "USER_INFO") {
        return {};
    }
    if (!user_info.contains(':')) {
        return fail(Errc::invalid_argument,
                    "basic.auth.user.info must have the form user:password");
    }
    headers["authorization"] = "Basic " + to_base64(user_info);
    return {};
}

Status read_bearer(const FindSetting& find, runtime::HttpHeaders& headers) {
    const std::string source = upper_case(setting(find, "bearer.auth.credentials.source"));
    const std::string token = setting(find, "bearer.auth.token");
    if (!source.empty() && (source != "STATIC_TOKEN" || token.empty())) {
        return fail(
            Errc::unsupported,
            "bearer.auth.credentials.source must be STATIC_TOKEN, with the token in bearer.auth.token");
    }
    if (!token.empty() && !headers.emplace("authorization", "Bearer " + token).second) {
        return fail(
            Errc::invalid_argument,
            "both bearer.auth.token and a user are set for the schema registry; remove one");
    }
    for (const auto& [name, header] :
         {std::pair("bearer.auth.logical.cluster", "target-sr-cluster"),
          std::pair("bearer.auth.identity.pool.id", "confluent-identity-pool-id")}) {
        if (std::string value = setting(find, name); !value.empty()) {
            headers[header] = std::move(value);
        }
    }
    return {};
}

Status read_tls(const FindSetting& find, runtime::FileSystem& files,
                runtime::UrlClientOptions& http) {
    const auto find_prefixed = [&find](std::string_view name) {
        const std::string key = fmt::format("{}{}", kSettingPrefix, name);
        return is_client_setting(key) ? find(key) : std::nullopt;
    };
    const tls::Settings given = TRY(kafka::read_ssl_properties(find_prefixed));
    tls::Settings texts;
    if (!given.trust_store.empty()) {
        texts.trust_store.text = TRY(tls::read_trusted_as_pem(files, given.trust_store));
        // The system's authorities sign for anybody, so with them the name is always checked.
        texts.verify_server_name = given.verify_server_name;
    }
    if (!given.key_store.empty()) {
        const tls::PemKey key =
            TRY(tls::read_key_as_pem(files, given.key_store, given.key_password));
        texts.key_store.text = key.key + key.chain;
    }
    http.tls = tls::https_layer(std::move(texts));
    return {};
}

Result<Duration> read_timeout(const FindSetting& find, std::string_view name, Duration otherwise) {
    const std::string text = setting(find, name);
    const std::int32_t millis = java::parse_int32(text).value_or(0);
    if (!text.empty() && millis <= 0) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} must be a positive number of milliseconds", name));
    }
    return text.empty() ? otherwise : std::chrono::milliseconds(millis);
}

}  // namespace

std::string ClientSettings::shown_urls() const {
    std::string text;
    for (const RegistryAddress& address : addresses) {
        text += (text.empty() ? "" : ",") + address.origin + address.path;
    }
    return text;
}

Result<std::optional<ClientSettings>> read_client_settings(const FindSetting& find,
                                                           runtime::FileSystem& files) {
    ClientSettings settings;
    bool has_tls = false;
    for (const std::string& url : java::list_elements(find("schema.registry.url").value_or(""))) {
        auto address = read_address(url);
        if (!address) {
            return fail(
                Errc::invalid_argument,
                fmt::format(
                    "schema.registry.url: URL number {} must have the form http://host:port or https://host:port, with an optional user:password@ and path",
                    settings.addresses.size() + 1));
        }
        has_tls = has_tls || address->origin.starts_with("https");
        settings.addresses.push_back(std::move(*address));
    }
    if (settings.addresses.empty()) {
        return std::nullopt;
    }
    TRY(read_basic(find, settings.headers));
    TRY(read_bearer(find, settings.headers));
    if (has_tls) {
        TRY(with_context("schema.registry.ssl", read_tls(find, files, settings.http)));
    }
    settings.http.pool.connect_timeout = TRY(read_timeout(find, "http.connect.timeout.ms", 5s));
    settings.http.silence_max = TRY(read_timeout(find, "http.read.timeout.ms", 10s));
    settings.retry_wait = TRY(read_timeout(find, "retries.wait.ms", 1s));
    const auto retries = parse_integer<std::uint16_t>("0" + setting(find, "max.retries"));
    if (!retries) {
        return fail(Errc::invalid_argument, "max.retries must be a number from 0 to 65535");
    }
    settings.retries = *retries;
    return settings;
}

bool is_client_setting(std::string_view key) {
    if (key.starts_with(kSettingPrefix)) {
        key.remove_prefix(kSettingPrefix.size());
        if (key == "url" || std::ranges::any_of(kTlsPrefixes, [key](std::string_view start) {
                return key.starts_with(start);
            })) {
            return true;
        }
    }
    return std::ranges::count(kSettingNames, key) > 0;
}

}  // namespace millrace::registry
