// kafka-features.sh: shows and changes the feature levels of a cluster.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>

#include "cli/kafka/admin/admin_tool.h"
#include "lib/base/java_values.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/features.h"
#include "lib/kafka/handshake.h"

namespace millrace::cli {
namespace {

constexpr std::array kFeaturesOptions{
    Option{"bootstrap-server", "host:port,...", "The brokers to connect to."},
    Option{"command-config", "file", "Client properties."},
    Option{"metadata", "version", "With upgrade and downgrade: a metadata.version, as 3.3-IV3."},
    Option{"release-version", "version",
           "With upgrade and downgrade: set all features as in this release of Kafka. Share groups "
           "begin with 4.2 and their dead-letter topics with 4.4. Up to 3.9 all are off."},
    Option{"node-id", "id", "With describe: the broker to ask."},
    Option{"feature", "name=level", "The feature to change; with disable, only its name.", true},
    Option{"unsafe", "", "With downgrade and disable: also if stored share groups are lost."},
    Option{"dry-run", "", "Check the change, but do not make it."},
    Option{.name = "bootstrap-controller",
           .value = "host:port,...",
           .doc = "",
           .refusal = "brokers in ZooKeeper mode have no KRaft quorum; use --bootstrap-server"},
};
constexpr Usage kFeaturesUsage{
    .program = "kafka-features.sh",
    .summary = "Shows and changes the feature levels that switch on the protocols of Kafka 4.",
    .options = kFeaturesOptions,
    .operands = "describe|upgrade|downgrade|disable",
    .examples =
        "  kafka-features.sh --bootstrap-server localhost:9092 describe\n"
        "  kafka-features.sh --bootstrap-server localhost:9092 upgrade --feature group.version=1\n"
        "  kafka-features.sh --bootstrap-server localhost:9092 upgrade --release-version 4.4\n"
        "  kafka-features.sh --bootstrap-server localhost:9092 downgrade --release-version 3.9\n",
    .misuse = exit_failed,
};

constexpr std::string_view kMetadataVersion = "metadata.version";
// The names of the levels of metadata.version, from level 1.
constexpr std::array<std::string_view, 23> kMetadataLevels{
    "3.0-IV1", "3.1-IV0", "3.2-IV0", "3.3-IV0", "3.3-IV1", "3.3-IV2", "3.3-IV3", "3.4-IV0",
    "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1",
    "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1"};
constexpr std::size_t kFirstSupportedLevel = 4;
constexpr std::size_t kLastReleasedLevel = 21;
constexpr std::int16_t kFirstWithFeatures = 3;
// The default of request.timeout.ms. The controller answers within it.
constexpr std::int32_t kUpdateTimeoutMs = 30'000;

// FeatureUpdate.UpgradeType.
constexpr std::int8_t kUpgrade = 1;
constexpr std::int8_t kSafeDowngrade = 2;
constexpr std::int8_t kUnsafeDowngrade = 3;

using Levels = std::map<std::string, std::int16_t>;

std::string level_text(std::string_view feature, std::int16_t level) {
    if (feature != kMetadataVersion) {
        return std::to_string(level);
    }
    const auto index = static_cast<std::size_t>(level - 1);
    return index < kMetadataLevels.size() ? std::string(kMetadataLevels[index])
                                          : fmt::format("UNKNOWN {}", level);
}

// "3.7" and "3.7.1" mean the last level of that release.
Result<std::int16_t> metadata_level(const std::string& version) {
    const std::string release = version.substr(0, version.find('.', version.find('.') + 1));
    for (std::size_t level = kMetadataLevels.size(); level > 0; --level) {
        const std::string_view name = kMetadataLevels[level - 1];
        if (name == version || (level <= kLastReleasedLevel && name.starts_with(release + "-"))) {
            return static_cast<std::int16_t>(level);
        }
    }
    const auto supported =
        std::span(kMetadataLevels).first(kLastReleasedLevel).subspan(kFirstSupportedLevel - 1);
    return invalid("Unsupported metadata.version {}. Supported metadata.version are {}", version,
                   fmt::join(supported, ", "));
}

Result<std::pair<std::string, std::int16_t>> parse_feature(const std::string& text) {
    const auto wrong = [&text](std::string_view why) {
        return invalid("Can't parse feature=level string {}: {}", text, why);
    };
    if (!text.contains('=')) {
        return wrong("equals sign not found.");
    }
    const auto [name, value] = split_pair(text);
    const auto level = java::parse_int32(value);
    if (!level || *level != static_cast<std::int16_t>(*level)) {
        return wrong(fmt::format("unable to parse {} as a short.", java::trim(value)));
    }
    return std::pair(std::string(java::trim(name)), static_cast<std::int16_t>(*level));
}

Result<kafka::ApiVersionsResponse> ask_features(AdminSession& session,
                                                const kafka::Target& broker) {
    return session.ask(admin::api_versions(broker).since(kFirstWithFeatures));
}

Result<bool> is_raised(AdminSession& session, std::string_view name) {
    return std::ranges::any_of(
        TRY(ask_features(session, kafka::TheController{})).finalized_features,
        [name](const auto& row) { return row.name == name && row.max_version_level > 0; });
}

// Earlier releases of Millrace have the protocols of Kafka 4.4, but no dead-letter topics.
Result<std::int16_t> newest_level(AdminSession& session, const kafka::FeatureInfo& info) {
    const auto has_it = [&info](const auto& row) {
        return row.name == info.name && row.max_version >= info.max_level;
    };
    const auto versions = TRY(ask_features(session, kafka::TheController{}));
    return std::ranges::any_of(versions.supported_features, has_it) ? info.max_level
                                                                    : info.protocol_level;
}

// The levels that are the default in a release such as "4.2", "4.2.1" or "4.2-IV1". Millrace's own
// features are raised by their first use, and lowered on the way back to Kafka 3.
Result<Levels> release_levels(AdminSession& session, std::string_view version,
                              std::string_view action) {
    const std::string_view rest =
        version.contains('.') ? version.substr(version.find('.') + 1) : "";
    const auto major = java::parse_int32(version.substr(0, version.find('.')));
    const auto minor = java::parse_int32(rest.substr(0, rest.find_first_of(".-")));
    const std::pair release(major.value_or(0), minor.value_or(-1));
    if (release < std::pair(3, 0) || release.second < 0 || release > std::pair(4, 4)) {
        return invalid("Unknown release version '{}'. Give a release from 3.0 to 4.4.", version);
    }
    Levels levels;
    for (const kafka::FeatureInfo& info : kafka::kFeatures) {
        const bool is_on = release >= std::pair(4, info.feature == kafka::Feature::share ? 2 : 0);
        if (kafka::is_own_feature(info.feature)) {
            if (!is_on && action != "upgrade" && TRY(is_raised(session, info.name))) {
                levels.emplace(info.name, 0);
            }
        } else if (release >= std::pair(4, 4) && info.max_level > info.protocol_level) {
            levels.emplace(info.name, TRY(newest_level(session, info)));
        } else if (is_on || action != "upgrade") {
            levels.emplace(info.name, is_on ? info.protocol_level : 0);
        }
    }
    if (levels.empty()) {
        return invalid("Kafka {} has none of the features. They begin with 4.0.", version);
    }
    return levels;
}

Result<Levels> wanted_levels(AdminSession& session, const Options& options,
                             std::string_view action) {
    if (const auto version = options.text("release-version")) {
        if (options.has("metadata") || options.has("feature")) {
            return invalid("Can not specify `release-version` with other feature flags.");
        }
        return release_levels(session, *version, action);
    }
    Levels levels;
    if (const auto version = options.text("metadata")) {
        levels.emplace(kMetadataVersion, TRY(metadata_level(*version)));
    }
    for (const std::string& text : options.all("feature")) {
        const auto [name, level] =
            action == "disable" ? std::pair(text, std::int16_t{0}) : TRY(parse_feature(text));
        if (level == 0 && action == "upgrade") {
            return invalid(
                "The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the "
                "provided maxVersionLevel:0 is < 1.");
        }
        if (level < 0) {
            return invalid("Cannot specify a negative version level.");
        }
        if (java::trim(name).empty()) {
            return invalid("Provided feature can not be empty.");
        }
        if (!levels.emplace(name, level).second) {
            return invalid("Feature {} was specified more than once.", name);
        }
    }
    if (levels.empty()) {
        return invalid("You must specify at least one feature to {}", action);
    }
    return levels;
}

Status describe_features(AdminSession& session, const Options& options) {
    const auto node = TRY(options.number("node-id", 0, INT32_MAX));
    const kafka::Target broker =
        node ? kafka::Target(kafka::BrokerId(static_cast<std::int32_t>(*node)))
             : kafka::Target(kafka::AnyBroker{});
    auto response = TRY(ask_features(session, broker));
    Levels finalized;
    for (const auto& feature : response.finalized_features) {
        finalized[feature.name] = feature.max_version_level;
    }
    std::ranges::sort(response.supported_features, {}, [](const auto& row) { return row.name; });
    const std::int64_t epoch = response.finalized_features_epoch;
    for (const auto& feature : response.supported_features) {
        fmt::print(
            "Feature: {}\tSupportedMinVersion: {}\tSupportedMaxVersion: {}\t"
            "FinalizedVersionLevel: {}\tEpoch: {}\n",
            feature.name, level_text(feature.name, feature.min_version),
            level_text(feature.name, feature.max_version),
            level_text(feature.name, finalized[feature.name]),
            epoch < 0 ? "-" : std::to_string(epoch));
    }
    return {};
}

Status run_feature_action(AdminSession& session, const Options& options) {
    const std::string action = sole_operand(options);
    if (action == "describe") {
        return describe_features(session, options);
    }
    const Levels levels = TRY(wanted_levels(session, options, action));
    const bool is_dry_run = options.has("dry-run");
    std::vector<admin::FeatureUpdate> updates;
    for (const auto& [name, level] : levels) {
        auto& row = updates.emplace_back();
        row.feature = name;
        row.max_version_level = level;
        row.upgrade_type = action == "upgrade"     ? kUpgrade
                           : options.has("unsafe") ? kUnsafeDowngrade
                                                   : kSafeDowngrade;
    }
    const auto response =
        session.ask(admin::update_features(updates, kUpdateTimeoutMs, is_dry_run));
    std::size_t failures = 0;
    for (const auto& [name, level] : levels) {
        const std::string to = action == "disable" ? "" : fmt::format(" to {}", level);
        if (const Status updated = admin::result_for(name, response); !updated) {
            fmt::print("{} not {} {}{}. {}\n", is_dry_run ? "Can" : "Could", action, name, to,
                       updated.error().message);
            ++failures;
        } else {
            fmt::print("{} {} {}d{}.\n", name, is_dry_run ? "can be" : "was", action, to);
        }
    }
    return failures == 0 ? Status{}
                         : invalid("{} out of {} operation(s) failed.", failures, levels.size());
}

std::optional<std::string> features_misuse(const Options& options) {
    // Each command with the options that it does not take.
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kCommands{
        {{"describe", "metadata,release-version,feature,unsafe,dry-run"},
         {"upgrade", "unsafe,node-id"},
         {"downgrade", "node-id"},
         {"disable", "metadata,release-version,node-id"}}};
    const std::string action = sole_operand(options);
    const auto* const found =
        std::ranges::find_if(kCommands, [&](const auto& row) { return row.first == action; });
    if (found == kCommands.end()) {
        return "Exactly one command is required: describe, upgrade, downgrade or disable.";
    }
    if (const auto given = given_options(options, java::parse_list(found->second));
        !given.empty()) {
        return fmt::format("--{} cannot be used with {}.", given.front(), action);
    }
    if (!options.has("bootstrap-server")) {
        return "--bootstrap-server is required.";
    }
    return std::nullopt;
}

}  // namespace

int kafka_features(const Invocation& invocation) {
    return run_admin_tool(
        invocation,
        {.usage = kFeaturesUsage, .misuse = features_misuse, .run = run_feature_action});
}

}  // namespace millrace::cli
