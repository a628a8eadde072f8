#include "broker/cluster/feature_watch.h"

#include <fmt/format.h>

#include <algorithm>

#include "broker/metadata/zk_paths.h"
#include "broker/metadata/zk_records.h"
#include "lib/base/log.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::server {

namespace paths = controller::paths;

namespace {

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

void FeatureWatch::attach(zk::Client& client, CoordinatorReads& reads) {
    x_client = &client;
    x_reads = &reads;
    read_kafka_epoch();
    watch(paths::kLevels, &FeatureWatch::levels_changed);
    read_levels([this] {
        read_survey();
        if (const auto then = std::exchange(x_when_known, nullptr)) {
            then();
        }
    });
}

void FeatureWatch::detach() {
    x_reads = nullptr;
    x_when_known = nullptr;
}

void FeatureWatch::when_known(std::function<void()> then) {
    if (x_knows_levels) {
        then();
    } else {
        x_when_known = std::move(then);
    }
}

// Only exists() leaves a watch on a znode that has yet to be created.
void FeatureWatch::watch(std::string_view path, void (FeatureWatch::*read)()) {
    x_reads->exists(
        std::string(path),
        [this, read] {
            if (x_reads != nullptr) {
                (this->*read)();
            }
        },
        [](const auto&) {});
}

void FeatureWatch::read_kafka_epoch() {
    watch(paths::kFeature, &FeatureWatch::read_kafka_epoch);
    x_reads->get_data(std::string(paths::kFeature), {}, [this](const auto& answer) {
        const auto record = controller::decode_feature(answer.value.data);
        x_kafka_epoch = answer.ok() && record && record->enabled ? answer.value.stat.version : -1;
        publish();
    });
}

void FeatureWatch::levels_changed() {
    watch(paths::kLevels, &FeatureWatch::levels_changed);
    read_levels(x_hooks.on_change);
}

void FeatureWatch::read_levels(std::function<void()> then) {
    x_reads->get_data(std::string(paths::kLevels), {},
                      [this, then = std::move(then)](const zk::Answer<zk::NodeData>& answer) {
                          if (x_reads != nullptr && take_levels(answer)) {
                              then();
                          }
                      });
}

bool FeatureWatch::take_levels(const zk::Answer<zk::NodeData>& answer) {
    if (!answer.ok() && x_record.required().is_any_raised()) {
        log_error("features",
                  "{} was deleted; the levels stay as they are until this broker restarts; raise "
                  "all of them again with kafka-features.sh",
                  paths::kLevels);
        return true;
    }
    const Result<controller::LevelsRecord> record =
        answer.ok() ? controller::decode_levels(answer.value.data) : controller::LevelsRecord();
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
    log_info("features", "finalized levels: {}; still being lowered: {}",
             x_record.levels.to_string(), x_record.lowered_from.to_string());
    publish();
    using enum kafka::Feature;
    if (before.levels.has(transaction) && !x_record.levels.has(transaction)) {
        x_hooks.on_producers_outdated();
    }
    if (x_record.lowered_from.is_any_raised() && !x_record.levels.has(group) &&
        !x_record.levels.has(share)) {
        remove_group_notices();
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
void FeatureWatch::read_survey() {
    watch(paths::kSurvey, &FeatureWatch::read_survey);
    x_reads->get_data(std::string(paths::kSurvey), {}, [this](const auto& answer) {
        const std::int64_t survey = controller::decode_survey(answer.value.data);
        if (x_reads != nullptr && answer.ok() && survey != 0) {
            read_levels([this, survey] { report(survey); });
        }
    });
}

// A write that fails is not repeated here: the controller asks again.
void FeatureWatch::report(std::int64_t survey) {
    controller::FeatureReport report{
        .survey = survey,
        .group_partitions = led_partitions_of(x_replicas, kafka::kGroupTopic),
        .transaction_partitions = led_partitions_of(x_replicas, kafka::kTransactionTopic)};
    for (std::size_t i = 0; i < kafka::kFeatures.size(); ++i) {
        report.dependents.at(i) = x_features.survey(kafka::kFeatures.at(i).feature);
    }
    const std::string path = paths::feature_report(x_broker_id);
    const Bytes data = controller::encode(report);
    x_client->set_data(path, data, zk::kAnyVersion, [this, path, data](const auto& answer) {
        if (answer.error == zk::ErrorCode::no_node && x_reads != nullptr) {
            x_client->create(path, data, zk::open_acl(), zk::CreateMode::ephemeral,
                             [](const auto&) {});
        }
    });
}

// Kafka 3.9 logs an error for each notice about the settings of a group. The settings stay.
void FeatureWatch::remove_group_notices() {
    const auto remove_if_of_group = [this](const std::string& path) {
        x_reads->get_data(path, {}, [this, path](const zk::Answer<zk::NodeData>& answer) {
            const auto entity = controller::decode_config_change(answer.value.data);
            if (x_reads != nullptr && entity && entity->starts_with("groups/")) {
                x_client->remove(path, zk::kAnyVersion, [](const auto&) {});
            }
        });
    };
    x_reads->get_children(
        std::string(paths::kConfigChanges), {},
        [this, remove_if_of_group](const zk::Answer<zk::NodeChildren>& answer) {
            for (const std::string& name : answer.value.names) {
                if (x_reads != nullptr) {
                    remove_if_of_group(fmt::format("{}/{}", paths::kConfigChanges, name));
                }
            }
        });
}

}  // namespace millrace::broker::server
