#include "broker/link/model/link_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/java_values.h"
#include "lib/kafka/link_terms.h"
#include "lib/kafka/topic_name.h"
#include "lib/sasl/jaas.h"

namespace millrace::broker::link {
namespace {

namespace names = kafka::link_setting;

constexpr std::size_t kLinkNameMax = 64;
constexpr std::size_t kSettingBytesMax = 30'000;
constexpr std::size_t kSourceAddressesMax = 100;
constexpr std::string_view kRequestTimeout = "request.timeout.ms";
constexpr auto kKnownSettings =
    std::to_array<std::string_view>({names::kSource,
                                     names::kTopics,
                                     names::kGroups,
                                     names::kAcls,
                                     names::kQuotas,
                                     names::kRate,
                                     names::kConnections,
                                     names::kReplicationFactor,
                                     names::kFollowLogStart,
                                     names::kReverse,
                                     names::kExcludedTopics,
                                     names::kSchemas,
                                     names::kSkipLost,
                                     names::kQuietTime,
                                     kRequestTimeout,
                                     "client.id",
                                     "security.protocol",
                                     "sasl.mechanism",
                                     "sasl.jaas.config",
                                     "sasl.kerberos.service.name",
                                     "sasl.login.callback.handler.class",
                                     "sasl.oauthbearer.token.endpoint.url",
                                     "sasl.oauthbearer.header.urlencode",
                                     "ssl.truststore.certificates",
                                     "ssl.truststore.type",
                                     "ssl.keystore.key",
                                     "ssl.keystore.certificate.chain",
                                     "ssl.keystore.type",
                                     "ssl.key.password",
                                     "ssl.endpoint.identification.algorithm",
                                     "ssl.enabled.protocols",
                                     "ssl.cipher.suites"});

std::unexpected<Error> bad_setting(std::string_view name, std::string_view why) {
    return fail(Errc::invalid_argument, fmt::format("{:.100}: {}", name, why));
}

std::string_view text_of(const SettingMap& settings, std::string_view name) {
    const auto found = settings.find(name);
    return found == settings.end() ? std::string_view() : java::trim(found->second);
}

Result<bool> flag_of(const SettingMap& settings, std::string_view name, bool fallback) {
    const std::string_view text = text_of(settings, name);
    const auto flag = text.empty() ? fallback : java::parse_boolean(text);
    return flag ? Result<bool>(*flag) : bad_setting(name, "must be true or false");
}

Result<std::int64_t> number_in(const SettingMap& settings, std::string_view name,
                               std::int64_t fallback, std::int64_t least, std::int64_t most) {
    const std::string_view text = text_of(settings, name);
    if (text.empty()) {
        return fallback;
    }
    const auto number = java::parse_int64(text);
    if (!number || *number < least || *number > most) {
        return bad_setting(name, fmt::format("must be a whole number from {} to {}", least, most));
    }
    return *number;
}

Status check_names(const SettingMap& settings) {
    for (const auto& [name, value] : settings) {
        if (name.ends_with(".location")) {
            return bad_setting(name,
                               "a link cannot read the broker's files; give the PEM text in "
                               "ssl.truststore.certificates, ssl.keystore.key and "
                               "ssl.keystore.certificate.chain");
        }
        if (std::ranges::count(kKnownSettings, name) == 0) {
            return bad_setting(name, "a link has no such setting");
        }
        if (value.size() > kSettingBytesMax && !is_secret(name) && !name.contains("certificate")) {
            return bad_setting(name, fmt::format("is longer than {} bytes", kSettingBytesMax));
        }
    }
    return {};
}

Result<std::vector<runtime::Endpoint>> addresses_of(std::string_view list) {
    std::vector<runtime::Endpoint> addresses;
    for (std::string_view address : java::parse_list(list)) {
        if (const std::size_t scheme = address.find("://"); scheme != std::string_view::npos) {
            address.remove_prefix(scheme + 3);
        }
        if (!address.empty()) {
            addresses.push_back(
                TRY(with_context(names::kSource, runtime::Endpoint::parse(address))));
        }
    }
    if (addresses.empty() || addresses.size() > kSourceAddressesMax) {
        return bad_setting(names::kSource, fmt::format("must name 1 to {} brokers of the source as "
                                                       "host:port",
                                                       kSourceAddressesMax));
    }
    return addresses;
}

Status check_keytab(const sasl::JaasEntry& entry, const std::string& directory) {
    const std::string keytab = entry.option("keyTab").value_or("");
    const std::string prefix = directory.ends_with('/') ? directory : directory + "/";
    if (directory.empty() || !entry.is_set("useKeyTab") || !keytab.starts_with(prefix) ||
        keytab.find('/', prefix.size()) != std::string::npos) {
        return bad_setting(
            "sasl.jaas.config",
            "a link logs in with Kerberos only by useKeyTab=true and a keyTab that "
            "lies in the directory of the brokers' setting millrace.link.keytab.dir");
    }
    return {};
}

}  // namespace

bool LinkSettings::takes_topic(std::string_view name) const {
    // Each site's registry has such a topic of its own.
    if (kafka::is_internal_topic(name) || name.starts_with("__millrace-registry-") ||
        !kafka::check_topic_name(name) || kafka::is_left_out_by_default(name, topics_text) ||
        (excluded_topics && excluded_topics->matches(name).value_or(false))) {
        return false;
    }
    return name == kafka::kSchemasTopic ? copies_schemas : topics.matches(name).value_or(false);
}

bool LinkSettings::takes_schemas(std::string_view name) const {
    return name == kafka::kSchemasTopic && takes_topic(name);
}

bool LinkSettings::implies_topic(std::string_view name) const {
    return takes_schemas(name) && !topics.matches(name).value_or(false);
}

bool LinkSettings::takes_group(std::string_view id) const {
    return groups && groups->matches(id).value_or(false);
}

Result<bool> follows_log_start(const SettingMap& settings) {
    return flag_of(settings, names::kFollowLogStart, true);
}

Result<LinkSettings> read_link_settings(const SettingMap& settings) {
    TRY(check_names(settings));
    if (text_of(settings, names::kTopics).empty()) {
        return bad_setting(names::kTopics, "a link needs a pattern of topics; .* takes all");
    }
    const auto pattern = [&](std::string_view name) {
        return with_context(name, kafka::topic_filter(text_of(settings, name)));
    };
    auto source = TRY(addresses_of(text_of(settings, names::kSource)));
    LinkSettings link{.source = std::move(source), .topics = TRY(pattern(names::kTopics))};
    if (!text_of(settings, names::kGroups).empty()) {
        link.groups = TRY(pattern(names::kGroups));
    }
    link.topics_text = text_of(settings, names::kTopics);
    if (!text_of(settings, names::kExcludedTopics).empty()) {
        link.excluded_topics = TRY(pattern(names::kExcludedTopics));
    }
    link.copies_schemas = TRY(flag_of(settings, names::kSchemas, true));
    link.copies_acls = TRY(flag_of(settings, names::kAcls, false));
    link.copies_quotas = TRY(flag_of(settings, names::kQuotas, false));
    link.follows_log_start = TRY(follows_log_start(settings));
    link.skips_lost = TRY(flag_of(settings, names::kSkipLost, false));
    if (link.skips_lost && !link.follows_log_start) {
        return bad_setting(names::kSkipLost,
                           "it would drop the records that --keep-log-start keeps");
    }
    link.is_reverse = TRY(flag_of(settings, names::kReverse, false));
    link.bytes_per_second = TRY(number_in(settings, names::kRate, 0, 0, INT64_MAX / 1024));
    link.connections = static_cast<std::int32_t>(
        TRY(number_in(settings, names::kConnections, link.connections, 1, 64)));
    link.replication_factor = static_cast<std::int16_t>(
        TRY(number_in(settings, names::kReplicationFactor, -1, 1, INT16_MAX)));
    link.quiet_time = std::chrono::milliseconds(
        TRY(number_in(settings, names::kQuietTime, to_millis(link.quiet_time), 0, 3'600'000)));
    link.request_timeout = std::chrono::milliseconds(
        TRY(number_in(settings, kRequestTimeout, to_millis(link.request_timeout), 1000, 600'000)));
    return link;
}

bool is_secret(std::string_view name) {
    return name == "sasl.jaas.config" || name == "ssl.keystore.key" || name == "ssl.key.password";
}

Status check_reaches_no_file(const SettingMap& settings, const std::string& keytab_directory) {
    constexpr std::string_view kTokenEndpoint = "sasl.oauthbearer.token.endpoint.url";
    const std::string_view url = text_of(settings, kTokenEndpoint);
    if (!url.empty() && !url.starts_with("https://") && !url.starts_with("http://")) {
        return bad_setting(kTokenEndpoint,
                           "a link cannot read the broker's files; give an https or http URL");
    }
    const std::string_view jaas = text_of(settings, "sasl.jaas.config");
    if (jaas.empty()) {
        return {};
    }
    const auto entry = sasl::parse_jaas_entry(jaas);
    if (!entry) {
        return bad_setting("sasl.jaas.config", entry.error().message);
    }
    for (const auto& [option, value] : entry->options) {
        if (option.ends_with(".location")) {
            return bad_setting("sasl.jaas.config",
                               fmt::format("a link cannot read the broker's files; remove the "
                                           "option {:.100}",
                                           option));
        }
    }
    return entry->short_name() == "Krb5LoginModule" ? check_keytab(*entry, keytab_directory)
                                                    : Status();
}

Status check_link_name(std::string_view name) {
    if (name.size() > kLinkNameMax || !kafka::check_topic_name(name)) {
        return fail(Errc::invalid_argument,
                    fmt::format("the name of a link has 1 to {} letters, digits, '.', '_' and '-'",
                                kLinkNameMax));
    }
    return {};
}

}  // namespace millrace::broker::link
