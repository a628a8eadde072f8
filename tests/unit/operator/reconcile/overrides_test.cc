#include "operator/reconcile/cluster/overrides.h"

#include "tests/unit/operator/reconcile/cluster.h"

namespace millrace::kube_operator::reconcile::overrides_test {
namespace {

using namespace cluster_fixture;

ClusterInput serving(std::map<std::string, std::string> config) {
    ClusterInput input = fresh(2);
    input.cluster.spec.config = std::move(config);
    input = settled(input, 0);
    input.cluster.status.used_ids = {0, 1};
    input.settings[0] = input.settings[1] = {
        {"log.retention.ms", {.type = SettingType::int64}},
        {"log.retention.hours", {.type = SettingType::int32, .fallback = "168"}},
        {"log.retention.bytes", {.type = SettingType::int64, .fallback = "-1"}},
        {"log.cleanup.policy", {.type = SettingType::list, .fallback = "delete"}},
        {"min.insync.replicas", {.type = SettingType::int32, .fallback = "1"}}};
    return input;
}

api::Condition ready_of(const ClusterInput& input) {
    return *api::find_condition(plan_cluster(input).status.conditions, "Ready");
}

}  // namespace

TEST_CASE("an override is compared with the spec under every name of its setting") {
    const auto [name, value, key, overridden, reason] =
        GENERATE(table<std::string, std::string, std::string, std::string, std::string>({
            {"log.retention.hours", "720", "log.retention.ms", "5000", "RetentionShortened"},
            {"log.retention.hours", "-1", "log.retention.ms", "5000", "RetentionShortened"},
            {"log.retention.minutes", "1", "log.retention.ms", "60000", "Serving"},
            {"log.retention.hours", "1", "log.retention.ms", "-1", "OverrideDiffers"},
            {"log.cleanup.policy", "compact", "log.cleanup.policy", "delete", "RetentionShortened"},
            {"min.insync.replicas", "2", "min.insync.replicas", "1", "OverrideDiffers"},
            {"min.insync.replicas", "2", "min.insync.replicas", "02", "Serving"},
            {"num.partitions", "3", "min.insync.replicas", "2", "Serving"},
            {"num.partitions", "3", "log.retention.ms", "-1", "Serving"},
            {"num.partitions", "3", "log.retention.ms", "5000", "RetentionShortened"},
            {"num.partitions", "3", "log.retention.bytes", "5000", "RetentionShortened"},
        }));
    CAPTURE(name, value, key, overridden);
    ClusterInput input = serving({{name, value}});
    SettingLayers& layers = input.settings[1].at(key);
    (GENERATE(true, false) ? layers.own : layers.for_all) = overridden;
    REQUIRE(ready_of(input).reason == reason);
    REQUIRE(plan_cluster(input).requests.settings.empty());
}

TEST_CASE("a foreign override has one Event, and is reported until its broker is without it") {
    ClusterInput input = serving({{"log.retention.hours", "720"}});
    input.settings[1]["log.retention.ms"].own = "5000";
    REQUIRE(std::ranges::count(reasons(plan_cluster(input)), "RetentionShortened") == 1);
    REQUIRE(ready_of(input).message.contains(
        "broker 1 is log.retention.ms=5000, but the spec has log.retention.hours=720"));
    input.cluster.status = plan_cluster(input).status;
    REQUIRE(std::ranges::count(reasons(plan_cluster(input)), "RetentionShortened") == 0);
    input.settings.erase(1);
    REQUIRE(ready_of(input).reason == "RetentionShortened");
    input.settings[1] = input.settings[0];
    REQUIRE(ready_of(input).reason == "Serving");
}

TEST_CASE("an override that only the claim records is the operator's, and is removed") {
    ClusterInput input = serving({});
    input.known.claims["demo-brokers-0-data"] = {
        .pool = "brokers", .marks = {{"millrace.dev/live-keys", "log.retention.ms"}}};
    const auto forgets_key = [&input] {
        return std::ranges::any_of(plan_cluster(input).actions, [](const Action& action) {
            const auto* patch = std::get_if<PatchMetadata>(&action);
            return patch != nullptr && patch->annotations.contains("millrace.dev/live-keys");
        });
    };
    input.settings[0]["log.retention.ms"].own = "5000";
    REQUIRE(plan_cluster(input).requests.settings.at(0) ==
            SettingsChange{{"log.retention.ms", {}}});
    REQUIRE(ready_of(input).reason == "Serving");
    REQUIRE_FALSE(forgets_key());
    input.answers.settings[0] = "";
    REQUIRE(forgets_key());
    input.settings.erase(0);
    REQUIRE_FALSE(forgets_key());
}

}  // namespace millrace::kube_operator::reconcile::overrides_test
