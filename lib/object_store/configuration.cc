#include "lib/object_store/configuration.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "lib/base/base64.h"
#include "lib/base/collections.h"
#include "lib/base/ip_address.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"
#include "lib/object_store/credentials_file.h"
#include "lib/object_store/keys.h"

namespace millrace::object_store {
namespace {

struct SettingRow {
    std::string_view name;
    std::string_view preset = {};
    std::string_view credentials = {};  // the kinds that use the setting, unless all do
};

constexpr std::string_view kSigningKinds = "static, file, web-identity, container, instance";
constexpr std::string_view kS3Kinds = "static, file, web-identity, container, instance, google";
constexpr std::string_view kAzureKinds = "azure-key, azure-identity";

constexpr std::array kSettingRows{
    SettingRow{"url"},
    SettingRow{"endpoint"},
    SettingRow{"region", "us-east-1", kSigningKinds},
    SettingRow{"path.style", "true", kS3Kinds},
    SettingRow{"checksum", "crc32c", kS3Kinds},
    SettingRow{"ssl.ca.location"},
    SettingRow{"credentials", "static"},
    SettingRow{"access.key.id", "", "static"},
    SettingRow{"secret.access.key", "", "static"},
    SettingRow{"session.token", "", "static"},
    SettingRow{"credentials.file", "", "file"},
    SettingRow{"credentials.profile", "default", "file"},
    SettingRow{"role.arn", "", "web-identity"},
    SettingRow{"web.identity.token.file", "", "web-identity"},
    SettingRow{"sts.endpoint", "", "web-identity"},
    SettingRow{"credentials.endpoint", "", "container, instance, google, azure-identity"},
    SettingRow{"credentials.token.file", "", "container, azure-identity"},
    SettingRow{"azure.account", "", kAzureKinds},
    SettingRow{"azure.account.key", "", "azure-key"},
    SettingRow{"azure.account.key.file", "", "azure-key"},
    SettingRow{"azure.tenant.id", "", "azure-identity"},
    SettingRow{"azure.client.id", "", "azure-identity"},
    SettingRow{"kms.key.id", "", kS3Kinds},
    SettingRow{"proxy"},
    SettingRow{"proxy.credentials.file"},
};

// The value of every setting, by its name without the prefix.
using Values = std::map<std::string_view, std::string>;

std::unexpected<Error> fail_setting(std::string_view name, std::string_view why) {
    return fail(Errc::invalid_argument, fmt::format("{}{} {}", kSettingPrefix, name, why));
}

bool is_name_of(std::string_view text, std::string_view signs) {
    return !text.empty() && std::ranges::all_of(text, [signs](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               signs.contains(c);
    });
}

// Returns what follows the scheme, without slashes at its end.
std::optional<std::string_view> after_scheme(std::string_view url, std::string_view scheme) {
    if (lower_case(url.substr(0, scheme.size())) != scheme) {
        return std::nullopt;
    }
    url.remove_prefix(scheme.size());
    return url.substr(0, url.find_last_not_of('/') + 1);
}

Result<std::string> required(const Values& values, std::string_view name, std::string_view by) {
    if (values.at(name).empty()) {
        return fail_setting(name, fmt::format("is not set, but {} needs it", by));
    }
    return values.at(name);
}

bool is_one_of(const std::string& value, std::string_view choices) {
    return std::ranges::count(words_of(choices, ", "), value) > 0;
}

Result<std::string> choice(const Values& values, std::string_view name, std::string_view choices) {
    std::string value = lower_case(values.at(name));
    if (!is_one_of(value, choices)) {
        return fail_setting(name, fmt::format("is '{}', but must be one of {}",
                                              unicode::excerpt(values.at(name)), choices));
    }
    return value;
}

// A URL is not quoted, because it may have a password in it. It may have a path if `path` is given.
Result<runtime::ServerUrl> read_server(const Values& values, std::string_view name,
                                       std::string_view by, std::string* path = nullptr) {
    std::string url = TRY(required(values, name, by));
    const std::size_t slash = url.find('/', std::string_view("https://").size());
    if (path != nullptr && slash != std::string::npos && !url.contains(' ')) {
        *path = url.substr(slash);
        url.resize(slash);
    }
    const auto secure = after_scheme(url, "https://");
    const std::string host(secure.value_or(after_scheme(url, "http://").value_or("")));
    const bool has_port = host.contains(':') && !host.ends_with(']');
    const auto address =
        runtime::Endpoint::parse(has_port ? host : host + (secure ? ":443" : ":80"));
    if (!address || address->port == 0 || !is_name_of(address->host, "-._:")) {
        return fail_setting(
            name, fmt::format("must be http://HOST[:PORT] or https://HOST[:PORT], without a user{}",
                              path != nullptr ? "" : ", a bucket or a path"));
    }
    return runtime::ServerUrl{{lower_case(address->host), address->port}, secure.has_value()};
}

// Anybody who reads a token can use it. The SDKs of AWS and Azure have the same rule.
Status check_fit_for_tokens(const runtime::ServerUrl& server, const char* name) {
    constexpr std::string_view kContainerAgents = "169.254.170.2, 169.254.170.23, fd00:ec2::23";
    const std::string& host = server.address.host;
    if (server.has_tls || is_loopback_host(host) || is_one_of(host, kContainerAgents)) {
        return {};
    }
    return fail_setting(name, "must begin with https://, because a token is sent to it");
}

Result<TokenService> read_token_service(const Values& values, const std::string& kind,
                                        const std::string& by) {
    using enum TokenService::Kind;
    TokenService service;
    if (kind == "web-identity") {
        service.identity = TRY(required(values, "role.arn", by));
        service.token.path = TRY(required(values, "web.identity.token.file", by));
        service.token.setting = "millrace.bucket.web.identity.token.file";
        service.server = TRY(read_server(values, "sts.endpoint", by));
        return service;
    }
    const std::map<std::string, TokenService::Kind> kinds{{"container", container},
                                                          {"instance", instance},
                                                          {"google", google},
                                                          {"azure-identity", azure}};
    service.kind = kinds.at(kind);
    service.token = {values.at("credentials.token.file"), "millrace.bucket.credentials.token.file"};
    service.server = TRY(read_server(values, "credentials.endpoint", by,
                                     service.kind == container ? &service.path : nullptr));
    if (service.kind == container || service.kind == azure) {
        TRY(check_fit_for_tokens(service.server, "credentials.endpoint"));
    }
    if (service.kind == azure) {
        TRY(required(values, "credentials.token.file", by));
        service.identity = TRY(required(values, "azure.client.id", by));
        const std::string tenant = TRY(required(values, "azure.tenant.id", by));
        if (!is_name_of(tenant, "-.")) {
            return fail_setting("azure.tenant.id", "may have only letters, digits, '-' and '.'");
        }
        service.path = "/" + tenant;
    }
    return service;
}

Result<CredentialOrigin> read_account_key(const Values& values) {
    const std::string& key = values.at("azure.account.key");
    const std::string& path = values.at("azure.account.key.file");
    if (key.empty() == path.empty()) {
        return fail_setting("azure.account.key",
                            "or millrace.bucket.azure.account.key.file must be set, but not both");
    }
    if (key.empty()) {
        return SecretFile{path, "millrace.bucket.azure.account.key.file", true};
    }
    if (!from_base64(key)) {
        return fail_setting("azure.account.key",
                            "must be the key in base64, and not a connection string");
    }
    return Credentials{.secret_access_key = key};
}

Result<CredentialOrigin> read_credentials(const Values& values, const std::string& kind) {
    const std::string by = fmt::format("{}credentials={}", kSettingPrefix, kind);
    for (const SettingRow& row : kSettingRows) {
        if (!row.credentials.empty() && !is_one_of(kind, row.credentials) &&
            values.at(row.name) != row.preset) {
            return fail_setting(
                row.name,
                fmt::format("does not fit {}; remove it, or set {}credentials{}{}", by,
                            kSettingPrefix, row.credentials.contains(',') ? " to one of " : "=",
                            row.credentials));
        }
    }
    if (kind == "file") {
        std::string path = TRY(required(values, "credentials.file", by));
        return CredentialsFile{std::move(path), values.at("credentials.profile")};
    }
    if (kind == "azure-key") {
        return read_account_key(values);
    }
    if (kind != "static") {
        return TRY(read_token_service(values, kind, by));
    }
    Credentials keys{.session_token = values.at("session.token")};
    keys.access_key_id = TRY(required(values, "access.key.id", by));
    keys.secret_access_key = TRY(required(values, "secret.access.key", by));
    return keys;
}

Status read_s3(const Values& values, HttpConfiguration& s3) {
    s3.server = TRY(read_server(values, "endpoint", "a URL with s3://"));
    s3.is_path_style = TRY(choice(values, "path.style", "true, false")) == "true";
    if (!s3.is_path_style) {
        if (parse_ip_address(s3.server.address.host)) {
            return fail_setting("path.style", "must be true if the endpoint is an IP address");
        }
        s3.server.address.host.insert(0, s3.bucket + ".");
    }
    s3.region = values.at("region");
    if (!is_name_of(s3.region, "-._")) {
        return fail_setting("region", fmt::format("is '{}', but must be a name such as us-east-1",
                                                  unicode::excerpt(s3.region)));
    }
    const std::string kind = TRY(choice(values, "credentials", kS3Kinds));
    s3.service = kind == "google" ? Service::google : Service::s3;
    const bool is_md5 = TRY(choice(values, "checksum", "crc32c, md5")) == "md5" || kind == "google";
    s3.checksum = is_md5 ? Checksum::md5 : Checksum::crc32c;
    s3.kms_key = values.at("kms.key.id");
    s3.credentials = TRY(read_credentials(values, kind));
    return {};
}

Status read_azure(const Values& values, HttpConfiguration& azure) {
    constexpr std::string_view kBy = "a URL with az://";
    azure.service = Service::azure;
    if (azure.prefix.contains('\\') || azure.prefix.contains("./")) {
        return fail_setting("url",
                            "has a backslash, or a part that ends with '.', which Azure changes");
    }
    azure.account = TRY(required(values, "azure.account", kBy));
    if (!is_name_of(azure.account, "")) {
        return fail_setting("azure.account", "must be the account's name of letters and digits");
    }
    azure.server = TRY(read_server(values, "endpoint", kBy, &azure.root));
    azure.root.resize(azure.root.find_last_not_of('/') + 1);
    if (!azure.root.empty() && azure.root != "/" + azure.account) {
        return fail_setting("endpoint",
                            "may have no path but the account's name; the container goes into "
                            "millrace.bucket.url");
    }
    const std::string kind = TRY(choice(values, "credentials", kAzureKinds));
    azure.credentials = TRY(read_credentials(values, kind));
    return kind == "azure-key" ? Status() : check_fit_for_tokens(azure.server, "endpoint");
}

Status read_proxy(const Values& values, HttpConfiguration& http) {
    http.proxy_login = {values.at("proxy.credentials.file"),
                        "millrace.bucket.proxy.credentials.file"};
    if (values.at("proxy").empty() && http.proxy_login.path.empty()) {
        return {};
    }
    const auto proxy = read_server(values, "proxy", "");
    if (!proxy || proxy->has_tls) {
        return fail_setting("proxy",
                            "must be http://HOST[:PORT]; a user and a password go into the file of "
                            "millrace.bucket.proxy.credentials.file");
    }
    http.proxy = proxy->address;
    return {};
}

Result<Configuration> read_service(const Values& values, std::string_view scheme,
                                   std::string_view location) {
    HttpConfiguration http;
    const std::vector<std::string_view> parts = split_text(location, '/', 2);
    if (!is_name_of(parts[0], "-._") || parts[0].starts_with('.')) {
        return fail_setting(
            "url", fmt::format("must be {}BUCKET[/PREFIX], where the bucket has only letters, "
                               "digits, '-', '.' and '_'; the server goes into "
                               "millrace.bucket.endpoint",
                               scheme));
    }
    http.url = fmt::format("{}{}", scheme, location);
    http.bucket = parts[0];
    http.prefix = parts.size() > 1 ? fmt::format("{}/", parts[1]) : "";
    TRY(with_context("millrace.bucket.url has an unusable prefix", check_prefix(http.prefix)));
    TRY(scheme == "az://" ? read_azure(values, http) : read_s3(values, http));
    TRY(read_proxy(values, http));
    http.ca_path = values.at("ssl.ca.location");
    if (!http.ca_path.empty() && !http.uses_tls()) {
        return fail_setting("ssl.ca.location",
                            "does not fit an endpoint with http://; remove it, or use https://");
    }
    return Configuration(std::move(http));
}

Result<Configuration> read_directory(const Values& values, std::string_view path) {
    if (!path.starts_with('/')) {
        return fail_setting("url",
                            "must name an absolute directory below the root, with three slashes, "
                            "as in file:///mnt/tier");
    }
    for (const SettingRow& row : kSettingRows) {
        if (row.name != "url" && values.at(row.name) != row.preset) {
            return fail_setting(row.name,
                                "does not fit a URL with file://; remove it, or use s3://");
        }
    }
    return Configuration(DirectoryConfiguration{std::string(path)});
}

Result<Values> read_values(const SettingSource& source, std::string_view prefix) {
    Values values;
    for (const SettingRow& row : kSettingRows) {
        const std::string given = source(fmt::format("{}{}", prefix, row.name)).value_or("");
        const std::string_view value = trim_value(given);
        if (!runtime::is_header_value(value)) {
            return fail_setting(row.name, "has a line break or a control character inside it");
        }
        values[row.name] = value.empty() ? row.preset : value;
    }
    return values;
}

}  // namespace

bool HttpConfiguration::uses_tls() const {
    const auto* const tokens = std::get_if<TokenService>(&credentials);
    return server.has_tls || (tokens != nullptr && tokens->server.has_tls);
}

std::vector<std::string_view> setting_names() {
    return to_vector<std::string_view>(kSettingRows, &SettingRow::name);
}

Result<HttpConfiguration> read_identity(const SettingSource& source, std::string_view prefix) {
    const Values values = TRY(read_values(source, prefix));
    const std::string kind = TRY(choice(values, "credentials", kSigningKinds));
    HttpConfiguration http{.ca_path = values.at("ssl.ca.location")};
    http.credentials = TRY(read_credentials(values, kind));
    TRY(read_proxy(values, http));
    return http;
}

Error named_below(std::string_view prefix, Error error) {
    for (std::size_t at = error.message.find(kSettingPrefix); at != std::string::npos;
         at = error.message.find(kSettingPrefix, at + prefix.size())) {
        error.message.replace(at, kSettingPrefix.size(), prefix);
    }
    return error;
}

Result<Configuration> read_configuration(const SettingSource& source) {
    Values values = TRY(read_values(source, kSettingPrefix));
    for (const std::string_view scheme : {"s3://", "az://"}) {
        if (const auto location = after_scheme(values["url"], scheme)) {
            return read_service(values, scheme, *location);
        }
    }
    if (const auto path = after_scheme(values["url"], "file://")) {
        return read_directory(values, *path);
    }
    return fail_setting(
        "url", "must be s3://BUCKET[/PREFIX], az://CONTAINER[/PREFIX] or file:///DIRECTORY");
}

}  // namespace millrace::object_store
