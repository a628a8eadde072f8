#include "broker/cluster/feature_watch.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/events/event.h"
#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"
#include "lib/base/log.h"
#include "lib/jobs/in_parallel.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::server {

namespace paths = controller::paths;

namespace {

constexpr events::Kind kFeatureLevels{"feature_levels", "features"};

std::vector<std::int32_t> led_partitions_of(replica::ReplicaSet& replicas, std::string_view topic) {
    std::vector<std::int32_t> led;
    for (const replica::Partition* partition : replicas.of_topic(std::string(topic))) {
        if (partition->leads()) {
            led.push_back(partition->id().partition.value());
        }
    }
    return led;
}

}  // namespace

void FeatureWatch::attach() {
    x_has_read_levels = false;
    x_when_known = nullptr;
    x_znodes.follow(std::string(paths::kFeature), [this](const Znodes::Node& node) {
        const auto record = controller::decode_feature(data_of(node));
        x_kafka_epoch = node && record && record->enabled ? node->stat.version : -1;
        publish();
    });
    x_znodes.follow(std::string(paths::kLevels), std::bind_front(&FeatureWatch::levels_read, this));
}

void FeatureWatch::when_known(std::function<void()> then) {
    if (x_knows_levels) {
        then();
    } else {
        x_when_known = std::move(then);
    }
}

void FeatureWatch::levels_read(const Znodes::Node& node) {
    if (!take_levels(node)) {
        return;
    }
    if (std::exchange(x_has_read_levels, true)) {
        x_hooks.on_change();
        return;
    }
    x_znodes.follow(std::string(paths::kSurvey), [this](const Znodes::Node& question) {
        if (const std::int64_t survey = controller::decode_survey(data_of(question));
            question && survey != 0) {
            x_jobs.start(report(survey), [](const Status& /*the controller asks again*/) {});
        }
    });
    if (const auto then = std::exchange(x_when_known, nullptr)) {
        then();
    }
}

bool FeatureWatch::take_levels(const Znodes::Node& node) {
    if (!node && x_record.required().is_any_raised()) {
        log_error("features",
                  "{} was deleted; the levels stay as they are until this broker restarts; raise "
                  "all of them again with kafka-features.sh",
                  paths::kLevels);
        return true;
    }
    const Result<controller::LevelsRecord> record =
        node ? controller::decode_levels(node->data) : controller::LevelsRecord();
    if (!record) {
        log_error("features", "{}: {}; {}; {}", paths::kLevels, record.error().message,
                  x_knows_levels ? "the levels stay as they are" : "the broker cannot start",
                  record.error().code == Errc::unsupported
                      ? "run the release that raised the levels, or lower them with it"
                      : "fix this znode");
        if (!x_knows_levels) {
            x_hooks.on_fatal();
        }
        return x_knows_levels;
    }
    x_knows_levels = true;
    const controller::LevelsRecord before = std::exchange(x_record, *record);
    if (before == x_record) {
        return true;
    }
    x_replicas.surroundings().events.emit(
        {kFeatureLevels, events::of_broker(x_broker_id),
         fmt::format("finalized levels: {}; still being lowered: {}", x_record.levels.to_string(),
                     x_record.lowered_from.to_string())});
    publish();
    using enum kafka::Feature;
    if (before.levels.has(transaction) && !x_record.levels.has(transaction)) {
        x_hooks.on_producers_outdated();
    }
    if (x_record.lowered_from.is_any_raised() && !x_record.levels.has(group) &&
        !x_record.levels.has(share)) {
        x_jobs.start(remove_group_notices(), [](const Status& /*harmless*/) {});
    }
    return true;
}

// A client keeps the levels of the highest epoch that it has seen, also from a broker of Kafka 3.9.
void FeatureWatch::publish() {
    x_features.set(x_record.levels, x_record.lowered_from,
                   x_record.epoch == 0 ? x_kafka_epoch
                                       : std::max<std::int64_t>(x_kafka_epoch, 0) + x_record.epoch);
}

// The levels are read after the question, so that a report is never about older levels.
jobs::Job<> FeatureWatch::report(std::int64_t survey) {
    take_levels(CO_TRY(co_await x_znodes.get(std::string(paths::kLevels))));
    controller::FeatureReport report{
        .survey = survey,
        .group_partitions = led_partitions_of(x_replicas, kafka::kGroupTopic),
        .transaction_partitions = led_partitions_of(x_replicas, kafka::kTransactionTopic)};
    for (std::size_t i = 0; i < kafka::kFeatures.size(); ++i) {
        report.dependents.at(i) = x_features.survey(kafka::kFeatures.at(i).feature);
    }
    const std::string path = paths::feature_report(x_broker_id);
    const Bytes data = controller::encode(report);
    const Status written = co_await x_znodes.write(Znodes::Ops(1, zk::SetDataOp{path, data}));
    if (zk_code_of(written) != zk::ErrorCode::no_node) {
        co_return written;
    }
    const Znodes::Ops create{zk::CreateOp{path, data, zk::open_acl(), zk::CreateMode::ephemeral}};
    co_return co_await x_znodes.write(create);
}

// Kafka 3.9 logs an error for each notice about the settings of a group. The settings stay.
jobs::Job<> FeatureWatch::remove_group_notices() {
    const auto names = CO_TRY(co_await x_znodes.children(std::string(paths::kConfigChanges)));
    co_return co_await jobs::in_parallel(
        names.size(), CoordinatorReads::kUnderWayMax, [&](std::size_t i) {
            return remove_if_of_group(fmt::format("{}/{}", paths::kConfigChanges, names[i]));
        });
}

jobs::Job<> FeatureWatch::remove_if_of_group(std::string notice) {
    const Znodes::Node node = CO_TRY(co_await x_znodes.get(notice));
    if (controller::decode_config_change(data_of(node)).value_or("").starts_with("groups/")) {
        co_return co_await x_znodes.remove(notice);
    }
    co_return {};
}

}  // namespace millrace::broker::server
