#include "cli/kafka/connection/client_properties.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "cli/frame/profiles.h"
#include "cli/frame/server_process.h"
#include "cli/kafka/connection/client_login.h"
#include "lib/base/java_encoding.h"
#include "lib/base/java_values.h"
#include "lib/base/properties.h"
#include "lib/java/config_providers.h"
#include "lib/kafka/client/assignors.h"
#include "lib/runtime/program.h"
#include "registry/client/client_settings.h"

namespace millrace::cli {
namespace {

// So long is for ever; more would not fit a Duration.
constexpr std::int64_t kMillisMax = 1'000LL * 60 * 60 * 24 * 365;

// Settings that the Java clients have and that change nothing which the user of a tool could see.
struct UnseenKey {
    std::string_view name;
    std::string_view reason;
};
constexpr std::array kUnseenKeys{
    UnseenKey{"auto.include.jmx.reporter", "there is no JMX"},
    UnseenKey{"bootstrap.servers", "the command line overrides it, as in the Java tools"},
    UnseenKey{"check.crcs", "checksums are always checked"},
    UnseenKey{"client.dns.lookup", "every address of a name is tried"},
    UnseenKey{"client.rack", "any replica gives the same messages"},
    UnseenKey{"compression.gzip.level", "batches differ in size only"},
    UnseenKey{"compression.lz4.level", "batches differ in size only"},
    UnseenKey{"compression.zstd.level", "batches differ in size only"},
    UnseenKey{"config.providers", "config providers are resolved when the file is read"},
    UnseenKey{"connections.max.idle.ms", "a tool uses its connections until it ends"},
    UnseenKey{"enable.metrics.push", "brokers in ZooKeeper mode do not request client metrics"},
    UnseenKey{"internal.leave.group.on.close", "a tool always leaves its group"},
    UnseenKey{"internal.throw.on.fetch.stable.offset.unsupported", "for Kafka Streams"},
    UnseenKey{"key.deserializer", "the tool prints bytes; see --key-deserializer"},
    UnseenKey{"key.serializer", "the tool sends what it reads"},
    UnseenKey{"max.in.flight.requests.per.connection", "messages stay in order with any value"},
    UnseenKey{"max.poll.records", "messages are printed as they come"},
    UnseenKey{"metadata.max.age.ms",
              "metadata is refreshed when a response reports a leader change"},
    UnseenKey{"metadata.max.idle.ms", "a tool has one topic"},
    UnseenKey{"metadata.recovery.strategy", "the servers of the command line are tried again"},
    UnseenKey{"metric.reporters", "a tool measures nothing"},
    UnseenKey{"metrics.num.samples", "a tool measures nothing"},
    UnseenKey{"metrics.recording.level", "a tool measures nothing"},
    UnseenKey{"metrics.sample.window.ms", "a tool measures nothing"},
    UnseenKey{"partitioner.adaptive.partitioning.enable",
              "messages without a key may go to any partition"},
    UnseenKey{"partitioner.availability.timeout.ms",
              "messages without a key may go to any partition"},
    UnseenKey{"receive.buffer.bytes", "the system chooses"},
    UnseenKey{"reconnect.backoff.max.ms", "retry.backoff.max.ms counts"},
    UnseenKey{"reconnect.backoff.ms", "retry.backoff.ms counts"},
    UnseenKey{"retries", "default.api.timeout.ms counts"},
    UnseenKey{"security.providers", "for TLS and SASL"},
    UnseenKey{"send.buffer.bytes", "the system chooses"},
    UnseenKey{"share.acknowledgement.mode",
              "the tool acknowledges each message itself, as Java's does"},
    UnseenKey{"socket.connection.setup.timeout.max.ms",
              "every connection attempt has the same timeout"},
    UnseenKey{"transaction.timeout.ms", "for transactions"},
    UnseenKey{"value.deserializer", "the tool prints bytes; see --value-deserializer"},
    UnseenKey{"value.serializer", "the tool sends what it reads"},
};
// Settings of classic consumers that other kinds of groups do not have, each with what to do instead.
struct GroupKey {
    std::string_view name;
    std::string_view with_share_group;
    std::string_view with_consumer_protocol = {};  // empty: the setting works
};
constexpr std::array kGroupKeys{
    GroupKey{"session.timeout.ms",
             "set share.session.timeout.ms on the group with kafka-configs.sh",
             "set consumer.session.timeout.ms on the group with kafka-configs.sh"},
    GroupKey{"heartbeat.interval.ms",
             "set share.heartbeat.interval.ms on the group with kafka-configs.sh",
             "set consumer.heartbeat.interval.ms on the group with kafka-configs.sh"},
    GroupKey{"partition.assignment.strategy", "the broker assigns the partitions",
             "use group.remote.assignor"},
    GroupKey{"auto.offset.reset", "set share.auto.offset.reset on the group with kafka-configs.sh"},
    GroupKey{"isolation.level", "set share.isolation.level on the group with kafka-configs.sh"},
    GroupKey{"enable.auto.commit", "records are acknowledged instead"},
    GroupKey{"group.instance.id", "it has no static members"},
    GroupKey{"group.protocol", "it has a protocol of its own"},
    GroupKey{"group.remote.assignor", "it has only one assignor"},
};
// Read only when security.protocol needs them, as in the Java clients.
constexpr std::array<std::string_view, 3> kUnseenFamilies{"sasl.", "ssl.", "millrace.ssl."};
// Frameworks keep the settings of their clients under these prefixes. Java's tools ignore them too.
constexpr std::array<std::string_view, 11> kFrameworkPrefixes{
    "spring.", "quarkus.",       "mp.messaging.",     "kafka.",           "producer.", "consumer.",
    "admin.",  "main.consumer.", "restore.consumer.", "global.consumer.", "topic."};

ConfigKey int_key(std::string_view name, std::optional<std::string_view> otherwise,
                  std::string_view doc, double least = 0) {
    return {
        .name = name, .type = KeyType::int32, .default_value = otherwise, .doc = doc, .min = least};
}

ConfigKey long_key(std::string_view name, std::string_view otherwise, std::string_view doc) {
    return {.name = name, .type = KeyType::int64, .default_value = otherwise, .doc = doc, .min = 0};
}

ConfigKey boolean_key(std::string_view name, std::optional<std::string_view> otherwise,
                      std::string_view doc) {
    return {.name = name, .type = KeyType::boolean, .default_value = otherwise, .doc = doc};
}

std::vector<ConfigKey> shared_keys() {
    return {
        {.name = "client.id", .doc = "Name of the client in requests."},
        {.name = "security.protocol",
         .default_value = "PLAINTEXT",
         .doc = "How brokers are spoken to; PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL."},
        int_key("request.timeout.ms", "30000", "How long one request may take."),
        int_key("default.api.timeout.ms", "60000", "How long a call may take with its retries."),
        long_key("socket.connection.setup.timeout.ms", "10000", "How long connecting may take."),
        long_key("retry.backoff.ms", "100", "The backoff before the first retry."),
        long_key("retry.backoff.max.ms", "1000", "Longest pause before a retry."),
        {.name = "interceptor.classes",
         .default_value = "",
         .doc = "",
         .effect = KeyEffect::no_effect,
         .note = "classes cannot be loaded, so messages pass unchanged"},
    };
}

std::vector<ConfigKey> producer_keys() {
    return {
        {.name = "acks",
         .default_value = "all",
         .doc = "Who must have a message before it counts.",
         .allowed = {"all", "-1", "0", "1"}},
        {.name = "compression.type",
         .default_value = "none",
         .doc = "Codec of batches.",
         .allowed = {"none", "gzip", "snappy", "lz4", "zstd"}},
        long_key("linger.ms", "0", "How long a batch waits for company."),
        int_key("batch.size", std::nullopt, "Bytes of a batch."),
        int_key("max.request.size", "1048576", "Bytes of the largest batch."),
        long_key("buffer.memory", "33554432", "Bytes that may wait."),
        int_key("retries", std::nullopt,
                "How often a batch is sent again; without it until delivery.timeout.ms."),
        int_key("delivery.timeout.ms", "120000", "After so long a message counts as lost."),
        long_key("max.block.ms", "60000", "How long a topic may stay unknown."),
        boolean_key("enable.idempotence", std::nullopt,
                    "Brokers drop repeated batches; default: with acks=all."),
        int_key("transaction.timeout.ms", "60000",
                "After so long the brokers abort a transaction."),
        {.name = "partitioner.class", .default_value = "", .doc = "One of Kafka's partitioners."},
        boolean_key("partitioner.ignore.keys", "false", "The key does not choose the partition."),
        {.name = "transactional.id", .default_value = "", .doc = "Not offered."},
    };
}

// A setting of a share group, which is easily mistaken for one of its consumers.
ConfigKey key_of_group(std::string_view name) {
    return {.name = name,
            .doc = "",
            .effect = KeyEffect::no_effect,
            .note = "it is a setting of the group; set it with kafka-configs.sh --alter --group"};
}

std::vector<ConfigKey> consumer_keys() {
    return {
        {.name = "group.id", .doc = "Consumer group."},
        {.name = "group.instance.id", .doc = "Name of a static member of the group."},
        {.name = "auto.offset.reset",
         .doc = "Where to start without a committed offset.",
         .allowed = {"earliest", "latest", "none"}},
        {.name = "isolation.level",
         .default_value = "read_uncommitted",
         .doc = "What of transactions is seen.",
         .allowed = {"read_uncommitted", "read_committed"}},
        boolean_key("enable.auto.commit", "true", "Offsets are committed in the background."),
        int_key("auto.commit.interval.ms", "5000", "How often."),
        int_key("session.timeout.ms", "45000", "A silent member loses its partitions then."),
        int_key("heartbeat.interval.ms", "3000", "How often a member says that it lives.", 1),
        int_key("max.poll.interval.ms", "300000", "How long a rebalance waits for a member.", 1),
        int_key("fetch.min.bytes", "1", "A broker waits for so much."),
        int_key("fetch.max.bytes", "52428800", "Bytes of an answer."),
        int_key("fetch.max.wait.ms", "500", "A broker waits no longer."),
        int_key("max.partition.fetch.bytes", "1048576", "Bytes of a partition in an answer."),
        long_key("metadata.max.age.ms", "10000", "How often new partitions are looked for."),
        boolean_key("allow.auto.create.topics", "true", "Reading may create the topic."),
        boolean_key("exclude.internal.topics", "true", "Of topics that match --include."),
        {.name = "group.protocol", .default_value = "classic", .doc = "classic or consumer."},
        {.name = "group.remote.assignor",
         .doc = "With group.protocol=consumer: an assignor of the broker."},
        int_key("max.poll.records", "500", "How many records a share consumer acquires at a time.",
                1),
        {.name = "share.acquire.mode",
         .default_value = "batch_optimized",
         .doc = "Whether max.poll.records is rounded up to a whole batch.",
         .allowed = {"batch_optimized", "record_limit"}},
        key_of_group("share.auto.offset.reset"),
        key_of_group("share.isolation.level"),
        key_of_group("share.record.lock.duration.ms"),
        {.name = "partition.assignment.strategy",
         .type = KeyType::list,
         .default_value = "range,cooperative-sticky",
         .doc = "Kafka's assignors, by class or by protocol name."},
    };
}

std::vector<ConfigKey> admin_keys() {
    return {{.name = "bootstrap.controllers",
             .default_value = "",
             .effect = KeyEffect::refused,
             .note = "brokers in ZooKeeper mode have no KRaft quorum"},
            {.name = "auto.offset.reset", .doc = "For kafka-streams-application-reset.sh."},
            {.name = "isolation.level", .doc = "For kafka-streams-application-reset.sh."}};
}

std::vector<ConfigKey> keys_of(ClientKind kind) {
    std::vector<ConfigKey> keys = kind == ClientKind::admin      ? admin_keys()
                                  : kind == ClientKind::producer ? producer_keys()
                                                                 : consumer_keys();
    for (ConfigKey& key : shared_keys()) {
        keys.push_back(std::move(key));
    }
    for (const UnseenKey& key : kUnseenKeys) {
        if (std::ranges::find(keys, key.name, &ConfigKey::name) == keys.end()) {
            keys.push_back({.name = key.name, .doc = key.reason});
        }
    }
    return keys;
}

// Whether some source names a key that is there only to say that it is not offered.
bool asks_for_refused(const ConfigSchema& schema, std::span<const ConfigSource> layers) {
    return std::ranges::any_of(layers, [&schema](const ConfigSource& layer) {
        return std::ranges::any_of(layer.entries, [&schema](const Property& entry) {
            const auto key = std::ranges::find(schema.keys, entry.key, &ConfigKey::name);
            return key != schema.keys.end() && key->effect == KeyEffect::refused;
        });
    });
}

Status check_security_protocol(const Config& config) {
    constexpr std::array<std::string_view, 4> kProtocols{"PLAINTEXT", "SSL", "SASL_PLAINTEXT",
                                                         "SASL_SSL"};
    const std::string& protocol = config.text("security.protocol");
    if (std::ranges::none_of(kProtocols, [&protocol](std::string_view name) {
            return java::equals_ignoring_case(protocol, name);
        })) {
        return fail(Errc::invalid_argument, fmt::format("security.protocol={}: allowed: {}",
                                                        protocol, fmt::join(kProtocols, ", ")));
    }
    return {};
}

struct NotOffered {
    std::string key;
    std::string why;
    bool is_assignor = false;  // one element of a list, whose others may be usable
};

// The keys whose values ask for something that the tools do not have.
std::vector<NotOffered> settings_not_offered(ClientKind kind, const Config& config) {
    std::vector<NotOffered> found;
    const std::string protocol =
        config.has("group.protocol") ? config.text("group.protocol") : "classic";
    const bool is_consumer = java::equals_ignoring_case(protocol, "consumer");
    if (!is_consumer && !java::equals_ignoring_case(protocol, "classic")) {
        found.emplace_back("group.protocol",
                           fmt::format("'{}' is not offered, only classic and consumer", protocol));
    }
    const bool shares = kind == ClientKind::share_consumer;
    for (const GroupKey& key : kGroupKeys) {
        const std::string_view why = shares        ? key.with_share_group
                                     : is_consumer ? key.with_consumer_protocol
                                                   : "";
        if (!why.empty() && config.is_set(key.name)) {
            found.emplace_back(
                std::string(key.name),
                fmt::format("cannot be set {}; {}",
                            shares ? "in a share group" : "with group.protocol=consumer", why));
        }
    }
    if (config.has("transactional.id") && !config.text("transactional.id").empty()) {
        found.emplace_back("transactional.id",
                           "only kafka-producer-perf-test.sh sends in transactions, with "
                           "--transactional-id and --transaction-duration-ms");
    }
    if (config.has("partition.assignment.strategy")) {
        for (const std::string& name : config.list("partition.assignment.strategy")) {
            if (!kafka::find_assignor(name)) {
                found.emplace_back("partition.assignment.strategy",
                                   fmt::format("{} is not one of Kafka's four assignors, and "
                                               "classes cannot be loaded",
                                               name),
                                   true);
            }
        }
    }
    return found;
}

// A shaded copy of RangeAssignor counts, because range is also what the tools fall back to.
bool has_usable_assignor(const Config& config) {
    return std::ranges::any_of(
        config.list("partition.assignment.strategy"), [](std::string_view name) {
            return kafka::find_assignor(name) || name.ends_with(".RangeAssignor");
        });
}

bool takes_foreign_keys(const PropertySources& sources) {
    return sources.is_everyday || is_profile_file(sources.file);
}

Result<std::vector<ConfigSource>> everyday_layers(const PropertySources& sources) {
    std::vector<ConfigSource> layers = sources.layers;
    if (!sources.file.empty()) {
        layers.push_back({.name = sources.file, .entries = TRY(read_client_file(sources.file))});
    }
    layers.push_back(
        {.entries = TRY(read_client_pairs(sources.pairs)), .origin = sources.pairs_option});
    TRY(kafka::resolve_variables(layers, {read_text_file, runtime::read_environment()}));
    layers.push_back(TRY(implied_security(layers)));
    return layers;
}

Result<std::vector<ConfigSource>> layers_of(const PropertySources& sources) {
    if (takes_foreign_keys(sources)) {
        return everyday_layers(sources);
    }
    std::vector<ConfigSource> layers;
    if (!sources.file.empty()) {
        auto entries = TRY(parse_input_file(sources.file, [&sources](const std::string& bytes) {
            for (const std::string& warning : encoding_warnings(sources.file, bytes)) {
                fmt::print(stderr, "WARNING: {}\n", warning);
            }
            return parse_properties(bytes);
        }));
        layers.push_back({.name = sources.file, .entries = std::move(entries), .origin = ""});
    }
    ConfigSource pairs{.name = "", .entries = {}, .origin = sources.pairs_option};
    for (const std::string& pair : sources.pairs) {
        auto [key, value] = split_pair(pair);
        if (key.empty() || key.size() == pair.size()) {
            return fail(Errc::invalid_argument, fmt::format("{}: '{}' is not of the form key=value",
                                                            sources.pairs_option, pair));
        }
        pairs.entries.push_back({std::move(key), std::move(value), 0});
    }
    layers.push_back(std::move(pairs));
    TRY(kafka::resolve_variables(layers, {read_text_file, runtime::read_environment()}));
    return layers;
}

// The keys that the layers have for other readers. Their names point into the layers.
void add_foreign_keys(std::vector<ConfigKey>& keys, std::span<const ConfigSource> layers) {
    for (const ConfigSource& layer : layers) {
        for (const Property& entry : layer.entries) {
            if (entry.key == "tls.enabled") {
                keys.push_back(boolean_key(entry.key, std::nullopt, ""));
            } else if (registry::is_client_setting(entry.key)) {
                keys.push_back({.name = entry.key, .type = KeyType::password});
            }
        }
    }
}

}  // namespace

Result<PropertySources> cluster_properties(const Options& options) {
    TRY(read_client_pairs(options.all("config-opt")));
    return PropertySources{options.text_or("command-config", options.text_or("admin.config", "")),
                           options.all("config-opt"), "-X", options.is_everyday()};
}

bool is_typed(const Config& properties, const PropertySources& sources, const std::string& key) {
    return properties.is_set(key) && properties.values().at(key).origin == sources.pairs_option;
}

Duration millis_of(const Config& properties, std::string_view key) {
    return std::chrono::milliseconds(std::min(properties.int64(key), kMillisMax));
}

Result<Config> unchecked_properties(const std::string& file) {
    constexpr std::array kAnyKey{ConfigFamily{.prefix = "", .doc = ""}};
    return Config::build({.keys = {}, .families = kAnyKey}, TRY(layers_of({.file = file})));
}

Result<Config> client_properties(ClientKind kind, const PropertySources& sources) {
    const std::vector<ConfigSource> layers = TRY(layers_of(sources));
    std::vector<ConfigKey> keys = keys_of(kind);
    if (takes_foreign_keys(sources)) {
        add_foreign_keys(keys, layers);
    }
    std::vector<ConfigFamily> families;
    for (const std::string_view prefix : kUnseenFamilies) {
        families.push_back({.prefix = prefix, .doc = "Not looked at with PLAINTEXT."});
    }
    for (const std::string_view prefix : kFrameworkPrefixes) {
        families.push_back({.prefix = prefix,
                            .doc = "",
                            .effect = KeyEffect::no_effect,
                            .note = "the tools read client settings only without a prefix"});
    }
    families.push_back({.prefix = "config.providers.", .doc = "Classes of config.providers."});
    const ConfigSchema schema{.keys = keys, .families = families, .keep_unknown = false};
    auto config = Config::build(schema, layers);
    if (!config) {
        return fail(asks_for_refused(schema, layers) ? Errc::unsupported : config.error().code,
                    config.error().message);
    }
    const Status is_known = check_security_protocol(*config);
    TRY(takes_foreign_keys(sources)
            ? with_context(config->values().at("security.protocol").origin, is_known)
            : is_known);
    for (const auto& [key, why, is_assignor] : settings_not_offered(kind, *config)) {
        const std::string& origin = config->values().at(key).origin;
        if (is_typed(*config, sources, key) && !(is_assignor && has_usable_assignor(*config))) {
            return fail(Errc::unsupported, fmt::format("{}: {}", key, why));
        }
        config->add_warning(fmt::format("{}: {}: {}; going on without it", origin, key, why));
    }
    for (const std::string& warning : config->warnings()) {
        fmt::print(stderr, "WARNING: {}\n", warning);
    }
    return std::move(*config);
}

}  // namespace millrace::cli
