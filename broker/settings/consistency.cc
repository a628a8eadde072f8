#include "broker/settings/consistency.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "broker/settings/listener_limits.h"
#include "broker/settings/table.h"
#include "lib/base/ip_address.h"
#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/runtime/address.h"
#include "lib/runtime/network.h"

namespace millrace::broker::settings {
namespace {

// What is wrong with a configuration, if anything.
using Conflict = std::optional<std::string>;
using ConsistencyRule = Conflict (*)(const Config&);

constexpr std::string_view kPerAddress = "max.connections.per.ip";
constexpr std::string_view kAddressOverrides = "max.connections.per.ip.overrides";
constexpr std::string_view kCleanerThreads = "log.cleaner.threads";
constexpr std::string_view kCleanerBuffer = "log.cleaner.dedupe.buffer.size";
constexpr auto kThreadCounts = std::to_array<std::string_view>(
    {"background.threads", kCleanerThreads, "num.io.threads", "num.network.threads",
     "num.recovery.threads.per.data.dir", "num.replica.fetchers"});

// The value of a setting under any of its names, in the unit of `key`.
std::int64_t number_in_force(const Config& config, std::string_view key) {
    const auto setting = std::ranges::find(all_settings(), key, &Setting::name);
    return java::parse_int64(value_in_force(*setting, config).value_or("")).value_or(0);
}

std::string_view text_if_set(const Config& config, std::string_view key) {
    return config.is_set(key) ? java::trim(config.text(key)) : std::string_view();
}

// Names the key and the place where it is set.
std::string conflict_of(const Config& config, std::string_view key, std::string_view why) {
    const std::string_view origin =
        config.is_set(key) ? std::string_view(config.values().find(key)->second.origin) : "default";
    return fmt::format("{}: {}: {}", origin, key, why);
}

Conflict at_most(const Config& config, std::string_view key, std::string_view limit_key) {
    const std::int64_t value = number_in_force(config, key);
    const std::int64_t limit = number_in_force(config, limit_key);
    if (value <= limit) {
        return std::nullopt;
    }
    return conflict_of(config, key,
                       fmt::format("{} is above {}={}; lower the first or raise the second", value,
                                   limit_key, limit));
}

Conflict broker_id_rule(const Config& config) {
    const std::int64_t id = number_in_force(config, "broker.id");
    if (config.is_set("node.id") && config.int32("node.id") != id) {
        return conflict_of(config, "node.id",
                           fmt::format("it differs from broker.id={}; remove one of them", id));
    }
    if (!config.boolean("broker.id.generation.enable")) {
        return id >= 0 ? Conflict()
                       : conflict_of(config, "broker.id",
                                     "it must be 0 or more with broker.id.generation.enable=false");
    }
    return at_most(config, "broker.id", "reserved.broker.max.id").transform([](const auto& text) {
        return text + ", or set broker.id.generation.enable=false";
    });
}

Conflict cleaner_rule(const Config& config) {
    constexpr std::int64_t kBytesOfThread = 1 << 20;
    const std::int64_t threads = number_in_force(config, kCleanerThreads);
    if (threads < 1) {
        return conflict_of(config, kCleanerThreads,
                           "it must be at least 1; log.cleaner.enable=false stops compaction");
    }
    if (number_in_force(config, kCleanerBuffer) / threads > kBytesOfThread) {
        return std::nullopt;
    }
    return conflict_of(
        config, kCleanerBuffer,
        fmt::format("it must be more than 1 MiB for each of the {} {}", threads, kCleanerThreads));
}

Conflict fetch_wait_rule(const Config& config) {
    constexpr std::string_view kWait = "replica.fetch.wait.max.ms";
    return at_most(config, kWait, "replica.socket.timeout.ms").or_else([&] {
        return at_most(config, kWait, "replica.lag.time.max.ms");
    });
}

Conflict request_size_rule(const Config& config) {
    constexpr std::string_view kQueued = "queued.max.request.bytes";
    return number_in_force(config, kQueued) <= 0
               ? Conflict()
               : at_most(config, "socket.request.max.bytes", kQueued);
}

Conflict address_limit_rule(const Config& config) {
    if (!refuses_every_address(config)) {
        return std::nullopt;
    }
    return conflict_of(config, kPerAddress,
                       fmt::format("it can be set to zero only if {} is set; otherwise nobody "
                                   "could connect",
                                   kAddressOverrides));
}

Conflict authentication_delay_rule(const Config& config) {
    constexpr std::string_view kDelay = "connection.failed.authentication.delay.ms";
    const std::int64_t idle = number_in_force(config, "connections.max.idle.ms");
    if (idle < 0 || number_in_force(config, kDelay) < idle) {
        return std::nullopt;
    }
    return conflict_of(config, kDelay,
                       fmt::format("it must be less than connections.max.idle.ms={}", idle));
}

Conflict inter_broker_rule(const Config& config) {
    constexpr std::string_view kProtocol = "security.inter.broker.protocol";
    if (!config.is_set("inter.broker.listener.name") || !config.is_set(kProtocol)) {
        return std::nullopt;
    }
    return conflict_of(config, kProtocol,
                       "it cannot be set together with inter.broker.listener.name, which decides "
                       "the protocol; remove it");
}

Conflict control_plane_rule(const Config& config) {
    constexpr std::string_view kKey = "control.plane.listener.name";
    const std::string name = upper_case(text_if_set(config, kKey));
    if (name.empty()) {
        return std::nullopt;
    }
    const char* const list =
        text_if_set(config, "advertised.listeners").empty() ? "listeners" : "advertised.listeners";
    if (std::ranges::none_of(config.list(list), [&name](const std::string& listener) {
            return upper_case(listener).starts_with(name + "://");
        })) {
        return conflict_of(config, kKey, fmt::format("there is no listener {} in {}", name, list));
    }
    const char* const inter_broker = config.is_set("inter.broker.listener.name")
                                         ? "inter.broker.listener.name"
                                         : "security.inter.broker.protocol";
    return name == upper_case(java::trim(config.text(inter_broker)))
               ? conflict_of(config, kKey, "it must differ from the inter-broker listener")
               : Conflict();
}

bool are_of_both_families(const std::string& one, const std::string& other) {
    return runtime::canonical_address(one) && runtime::canonical_address(other) &&
           one.contains(':') != other.contains(':');
}

// A listener that cannot be parsed is skipped here and reported when the listeners are read.
Conflict listener_port_rule(const Config& config) {
    std::vector<runtime::Endpoint> earlier;
    for (const std::string& listener : config.list("listeners")) {
        const std::size_t mark = listener.find("://");
        const auto at = runtime::Endpoint::parse(
            with_brackets(mark == std::string::npos ? "" : listener.substr(mark + 3)));
        if (!at || at->port == 0) {
            continue;
        }
        if (std::ranges::any_of(earlier, [&at](const runtime::Endpoint& other) {
                return other.port == at->port && !are_of_both_families(other.host, at->host);
            })) {
            return conflict_of(config, "listeners",
                               fmt::format("port {} is used twice; each listener needs a port of "
                                           "its own, unless one has an IPv4 address and the other "
                                           "an IPv6 address",
                                           at->port));
        }
        earlier.push_back(*at);
    }
    return std::nullopt;
}

Conflict compaction_lag_rule(const Config& config) {
    return at_most(config, "log.cleaner.min.compaction.lag.ms",
                   "log.cleaner.max.compaction.lag.ms");
}

// The local retention is -1 for no limit, and -2 for the same as the whole retention.
Conflict local_within(const Config& config, std::string_view local_key, std::string_view key) {
    if (number_in_force(config, key) < 0) {
        return std::nullopt;
    }
    return number_in_force(config, local_key) == -1
               ? conflict_of(config, local_key, fmt::format("it cannot be -1 with a {}", key))
               : at_most(config, local_key, key);
}

Conflict local_retention_rule(const Config& config) {
    return local_within(config, "log.local.retention.ms", "log.retention.ms").or_else([&] {
        return local_within(config, "log.local.retention.bytes", "log.retention.bytes");
    });
}

// A file that was written for Apache Kafka names a plug-in, whose objects this broker cannot read.
Conflict bucket_rule(const Config& config) {
    constexpr std::string_view kSwitch = "remote.log.storage.system.enable";
    if (!config.boolean(kSwitch) || !text_if_set(config, "millrace.bucket.url").empty()) {
        return std::nullopt;
    }
    return conflict_of(config, kSwitch,
                       "tiered storage needs millrace.bucket.url. Records that a plug-in of Apache "
                       "Kafka has uploaded cannot be read here; set the URL, or remove this key");
}

Conflict backup_rule(const Config& config) {
    constexpr std::size_t kSecretLengthMin = 16;
    for (const std::string_view key : {"millrace.backup.enable", "millrace.restore.expected"}) {
        const bool has_source = key == "millrace.restore.expected" &&
                                !text_if_set(config, "millrace.restore.bucket.url").empty();
        if (config.boolean(key) && !has_source &&
            text_if_set(config, "millrace.bucket.url").empty()) {
            return conflict_of(config, key, "it needs millrace.bucket.url");
        }
        if (config.boolean(key) &&
            text_if_set(config, "millrace.backup.secret").size() < kSecretLengthMin) {
            return conflict_of(config, key,
                               "it needs millrace.backup.secret, with at least 16 characters. Keep "
                               "a copy of the secret outside this cluster and its bucket");
        }
    }
    return std::nullopt;
}

constexpr auto kRulesAtAnyTime = std::to_array<ConsistencyRule>(
    {broker_id_rule, cleaner_rule, fetch_wait_rule, request_size_rule, address_limit_rule,
     authentication_delay_rule, inter_broker_rule, control_plane_rule, listener_port_rule});

Conflict new_conflict(ConsistencyRule rule, const Config& present, const Config& next) {
    return rule(present) ? Conflict() : rule(next);
}

// A thread count may at most be halved or doubled. Unlike in Kafka, a return to the file's value is
// always allowed, so that an override can be removed after the file has changed.
Conflict thread_step(const Config& present, const Config& next, std::string_view key) {
    const std::int64_t from = number_in_force(present, key);
    const std::int64_t to = number_in_force(next, key);
    if (from == to || !next.is_set(key) || !is_dynamic(next.values().find(key)->second)) {
        return std::nullopt;
    }
    const std::int64_t least = std::max<std::int64_t>(from / 2, 1);
    const std::int64_t most = std::max<std::int64_t>(from * 2, 1);
    if (to >= least && to <= most) {
        return std::nullopt;
    }
    return fmt::format(
        "Dynamic thread count update validation failed for {}={}: the current value is {}, and one "
        "change can set it to {} to {}",
        key, to, from, least, most);
}

Conflict closed_listener(const Config& present, const Config& next) {
    for (const auto& [key, value] : next.values()) {
        if (is_listener_limit(key) && java::parse_int32(value.text) == 0 &&
            text_if_set(present, key) != value.text) {
            return conflict_of(next, key, "a change at run time must leave it at 1 or more");
        }
    }
    return std::nullopt;
}

Status refusal_for(const Conflict& conflict) {
    return conflict ? Status(fail(Errc::invalid_argument, *conflict)) : Status();
}

}  // namespace

Status check_consistency(const Config& config) {
    for (const ConsistencyRule rule : kRulesAtAnyTime) {
        TRY(refusal_for(rule(config)));
    }
    TRY(refusal_for(bucket_rule(config)));
    TRY(refusal_for(backup_rule(config)));
    return refusal_for(compaction_lag_rule(config));
}

Status check_change(const BrokerConfig& config, const ConfigMap& for_all, const ConfigMap& own) {
    const Config present = config.layered(config.for_all(), config.own());
    const Config next = config.layered(for_all, own);
    for (const ConsistencyRule rule : kRulesAtAnyTime) {
        TRY(refusal_for(new_conflict(rule, present, next)));
    }
    TRY(refusal_for(new_conflict(local_retention_rule, present, next)));
    for (const std::string_view key : kThreadCounts) {
        TRY(refusal_for(thread_step(present, next, key)));
    }
    return refusal_for(closed_listener(present, next));
}

bool refuses_every_address(const Config& config) {
    return config.int32(kPerAddress) == 0 &&
           trim_text(config.text(kAddressOverrides), " \t,").empty();
}

bool is_checked_with_others(std::string_view key) {
    constexpr auto kPrefixes = std::to_array<std::string_view>(
        {"broker.id", "node.id", "reserved.broker.max.id", kCleanerBuffer, kPerAddress,
         "replica.fetch.wait.max.ms", "replica.socket.timeout.ms", "replica.lag.time.max.ms",
         "socket.request.max.bytes", "connection.failed.authentication.delay.ms",
         "connections.max.idle.ms", "log.local.retention."});
    return std::ranges::count(kThreadCounts, key) > 0 ||
           std::ranges::any_of(kPrefixes, [key](auto prefix) { return key.starts_with(prefix); });
}

}  // namespace millrace::broker::settings
