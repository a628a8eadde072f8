#include "lib/object_store/configuration.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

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
    std::string_view credentials = {};  // the only kind that uses the setting
};

constexpr std::array kSettingRows{
    SettingRow{"url"},
    SettingRow{"endpoint"},
    SettingRow{"region", "us-east-1"},
    SettingRow{"path.style", "true"},
    SettingRow{"checksum", "crc32c"},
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

Result<std::string> choice(const Values& values, std::string_view name, std::string_view choices) {
    std::string value = lower_case(values.at(name));
    const std::vector<std::string> allowed = words_of(choices, ", ");
    if (std::ranges::find(allowed, value) == allowed.end()) {
        return fail_setting(name, fmt::format("is '{}', but must be one of {}",
                                              unicode::excerpt(values.at(name)), choices));
    }
    return value;
}

// A URL is not quoted, because it may have a password in it.
Result<runtime::ServerUrl> read_server(const Values& values, std::string_view name,
                                       std::string_view by) {
    const std::string url = TRY(required(values, name, by));
    const auto secure = after_scheme(url, "https://");
    const std::string host(secure.value_or(after_scheme(url, "http://").value_or("")));
    const bool has_port = host.contains(':') && !host.ends_with(']');
    const auto address =
        runtime::Endpoint::parse(has_port ? host : host + (secure ? ":443" : ":80"));
    if (!address || address->port == 0 || !is_name_of(address->host, "-._:")) {
        return fail_setting(name,
                            "must be http://HOST[:PORT] or https://HOST[:PORT], without a user, "
                            "a bucket or a path");
    }
    return runtime::ServerUrl{{lower_case(address->host), address->port}, secure.has_value()};
}

Status read_credentials(const Values& values, S3Configuration& s3) {
    const std::string kind = TRY(choice(values, "credentials", "static, file, web-identity"));
    const std::string by = fmt::format("{}credentials={}", kSettingPrefix, kind);
    for (const SettingRow& row : kSettingRows) {
        if (!row.credentials.empty() && row.credentials != kind &&
            values.at(row.name) != row.preset) {
            return fail_setting(
                row.name, fmt::format("does not fit {}; remove it, or set {}credentials={}", by,
                                      kSettingPrefix, row.credentials));
        }
    }
    if (kind == "file") {
        std::string path = TRY(required(values, "credentials.file", by));
        s3.credentials = CredentialsFile{std::move(path), values.at("credentials.profile")};
    } else if (kind == "web-identity") {
        WebIdentity identity;
        identity.role_arn = TRY(required(values, "role.arn", by));
        identity.token_path = TRY(required(values, "web.identity.token.file", by));
        identity.sts = TRY(read_server(values, "sts.endpoint", by));
        s3.credentials = std::move(identity);
    } else {
        Credentials keys{.session_token = values.at("session.token")};
        keys.access_key_id = TRY(required(values, "access.key.id", by));
        keys.secret_access_key = TRY(required(values, "secret.access.key", by));
        s3.credentials = std::move(keys);
    }
    return {};
}

Result<Configuration> read_s3(const Values& values, std::string_view location) {
    S3Configuration s3;
    const std::vector<std::string_view> parts = split_text(location, '/', 2);
    if (!is_name_of(parts[0], "-._") || parts[0].starts_with('.')) {
        return fail_setting("url",
                            "must be s3://BUCKET[/PREFIX], where the bucket has only letters, "
                            "digits, '-', '.' and '_'; the server goes into "
                            "millrace.bucket.endpoint");
    }
    s3.url = fmt::format("s3://{}", location);
    s3.bucket = parts[0];
    s3.prefix = parts.size() > 1 ? fmt::format("{}/", parts[1]) : "";
    TRY(with_context("millrace.bucket.url has an unusable prefix", check_prefix(s3.prefix)));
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
    const bool is_md5 = TRY(choice(values, "checksum", "crc32c, md5")) == "md5";
    s3.checksum = is_md5 ? Checksum::md5 : Checksum::crc32c;
    TRY(read_credentials(values, s3));
    s3.ca_path = values.at("ssl.ca.location");
    const auto* const identity = std::get_if<WebIdentity>(&s3.credentials);
    if (!s3.ca_path.empty() && !s3.server.has_tls && !(identity && identity->sts.has_tls)) {
        return fail_setting("ssl.ca.location",
                            "does not fit an endpoint with http://; remove it, or use https://");
    }
    return Configuration(std::move(s3));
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

}  // namespace

std::vector<std::string_view> setting_names() {
    std::vector<std::string_view> names;
    names.reserve(kSettingRows.size());
    for (const SettingRow& row : kSettingRows) {
        names.push_back(row.name);
    }
    return names;
}

Result<Configuration> read_configuration(const SettingSource& source) {
    Values values;
    for (const SettingRow& row : kSettingRows) {
        const std::string given =
            source(fmt::format("{}{}", kSettingPrefix, row.name)).value_or("");
        const std::string_view value = trim_value(given);
        if (!runtime::is_header_value(value)) {
            return fail_setting(row.name, "has a line break or a control character inside it");
        }
        values[row.name] = value.empty() ? row.preset : value;
    }
    if (const auto location = after_scheme(values["url"], "s3://")) {
        return read_s3(values, *location);
    }
    if (const auto path = after_scheme(values["url"], "file://")) {
        return read_directory(values, *path);
    }
    return fail_setting("url", "must be s3://BUCKET[/PREFIX] or file:///DIRECTORY");
}

}  // namespace millrace::object_store
