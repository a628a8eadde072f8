#include "broker/controller/feature_requests.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "lib/kafka/topic_name.h"

namespace millrace::broker::controller {
namespace {

constexpr std::int8_t kUpgrade = 1;
constexpr std::int8_t kUnsafeDowngrade = 3;
constexpr std::size_t kFeatureNameShown = 100;
// Features of Kafka 4 that are always at level 0 here.
constexpr std::array<std::string_view, 3> kAbsentFeatures{"eligible.leader.replicas.version",
                                                          "kraft.version", "streams.version"};

std::unexpected<Error> invalid_update(std::string_view feature, std::int16_t level,
                                      std::string_view why) {
    return fail(Errc::invalid_argument,
                fmt::format("Invalid update version {} for feature {}. {}", level,
                            feature.substr(0, kFeatureNameShown), why));
}

std::string why_unsupported(std::string_view name) {
    return fmt::format(
        "The feature is not supported. {}The features and their highest levels are {}.",
        name == "metadata.version"
            ? "In ZooKeeper mode, inter.broker.protocol.version takes the place of "
              "metadata.version. "
            : "",
        kafka::FeatureLevels::highest().to_string());
}

}  // namespace

Result<std::vector<FeatureChange>> read_feature_changes(
    const kafka::UpdateFeaturesRequest& request) {
    std::vector<FeatureChange> changes;
    for (const auto& update : request.feature_updates) {
        const std::int16_t level = update.max_version_level;
        const auto feature = kafka::feature_named(update.feature);
        std::string why;
        if (update.upgrade_type < kUpgrade || update.upgrade_type > kUnsafeDowngrade) {
            why = "The controller does not support the given upgrade type.";
        } else if (level < 0) {
            why = "A feature version cannot be less than 0.";
        } else if (!feature) {
            if (level == 0 && std::ranges::count(kAbsentFeatures, update.feature) > 0) {
                continue;
            }
            why = why_unsupported(update.feature);
        } else if (const auto highest = kafka::info_of(*feature).max_level; level > highest) {
            why = fmt::format("The controller only supports versions 0-{}.", highest);
        } else if (std::ranges::count(changes, *feature, &FeatureChange::feature) > 0) {
            why = "The request names the feature more than once.";
        }
        if (!why.empty()) {
            return invalid_update(update.feature, level, why);
        }
        changes.push_back(
            {.feature = *feature,
             .level = level,
             .is_downgrade = update.allow_downgrade || update.upgrade_type != kUpgrade,
             .may_lose_state = update.upgrade_type == kUnsafeDowngrade});
    }
    return changes;
}

Result<LevelsRecord> with_changes(const LevelsRecord& record,
                                  const std::vector<FeatureChange>& changes) {
    LevelsRecord next = record;
    for (const FeatureChange& change : changes) {
        const std::int16_t present = record.levels.of(change.feature);
        if (change.level != present && change.is_downgrade != (change.level < present)) {
            return invalid_update(kafka::info_of(change.feature).name, change.level,
                                  change.is_downgrade
                                      ? "Can't downgrade to a newer version."
                                      : "Can't downgrade the version of this feature without "
                                        "setting the upgrade type to either safe or unsafe "
                                        "downgrade.");
        }
        const std::int16_t highest = record.required().of(change.feature);
        next.levels.set(change.feature, change.level);
        next.lowered_from.set(change.feature, highest > change.level ? highest : std::int16_t{0});
    }
    next.epoch += next.levels == record.levels ? 0 : 1;
    return next;
}

kafka::Dependents::List brokers_against(
    const kafka::FeatureLevels& levels, const std::map<std::int32_t, LiveBroker>& registered,
    const ClusterState& state, const std::function<bool(const std::string&)>& is_being_deleted) {
    kafka::Dependents::List against;
    for (const auto& [id, broker] : registered) {
        if (!broker.supports(levels)) {
            against.add(fmt::format("broker {} runs {}", id, broker.software()));
        }
    }
    for (const auto& [id, partitions] : state.partitions_by_broker()) {
        const auto held = std::ranges::find_if_not(
            partitions, [&](const auto& at) { return is_being_deleted(at.topic); });
        if (held != partitions.end() && !registered.contains(id)) {
            against.add(
                fmt::format("broker {} is down and holds a replica of {}", id, held->to_string()));
        }
    }
    return against;
}

kafka::Dependents sum_of_reports(kafka::Feature feature,
                                 const std::map<std::int32_t, FeatureReport>& reports,
                                 const ClusterState& state) {
    const bool is_transaction = feature == kafka::Feature::transaction;
    kafka::Dependents sum;
    std::set<std::int32_t> covered;
    for (const auto& [id, report] : reports) {
        const kafka::Dependents& part = report.dependents.at(static_cast<std::size_t>(feature));
        sum.clients.add(part.clients);
        sum.state.add(part.state);
        sum.unknown.add(part.unknown);
        sum.leftovers.add(part.leftovers);
        const auto& led = is_transaction ? report.transaction_partitions : report.group_partitions;
        covered.insert(led.begin(), led.end());
    }
    const std::string_view name = is_transaction ? kafka::kTransactionTopic : kafka::kGroupTopic;
    if (const TopicInfo* topic = state.topic(name)) {
        for (const auto& [number, partition] : topic->partitions) {
            if (!covered.contains(number)) {
                sum.unknown.add(fmt::format("{}-{} has no leader", name, number));
            }
        }
    }
    return sum;
}

}  // namespace millrace::broker::controller
