#include "broker/backup/restore/restore_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "broker/link/partition/mirror_record.h"
#include "broker/settings/topic_values.h"
#include "lib/base/collections.h"
#include "lib/base/java_values.h"
#include "lib/kafka/features.h"
#include "lib/kafka/topic_name.h"

namespace millrace::broker::backup {
namespace {

using NameList = kafka::Dependents::List;

constexpr std::size_t kShownIdBytesMax = 100;

controller::ConfigMap settings_for(const kafka::RestoreOrder& order, const archive::Topic& topic) {
    controller::ConfigMap config;
    for (const kafka::CutSetting& setting : topic.settings) {
        config.emplace(as_text(setting.name), as_text(setting.value));
    }
    config.erase("leader.replication.throttled.replicas");
    config.erase("follower.replication.throttled.replicas");
    config.erase(std::string(settings::kMirrorSetting));
    config[std::string(settings::kRestoreSetting)] = std::to_string(order.epoch_floor);
    // No hold protects a single topic, and its records may be older than its retention.
    if (!order.source_topic_id.is_zero()) {
        config["retention.ms"] = config["retention.bytes"] = "-1";
        config.erase(std::string(settings::kLocalSettings));
    }
    return config;
}

void report_transactions(const kafka::RestoreOrder& order, const OpenTransactions& transactions,
                         std::vector<std::string>& report) {
    NameList committed;
    NameList aborted;
    for (const auto& [id, transaction] : transactions.all()) {
        if (order.topic.empty() || std::ranges::count(transaction.partitions, order.topic,
                                                      &kafka::TopicPartition::topic) > 0) {
            (transaction.state == txn::State::prepare_commit ? committed : aborted)
                .add(fmt::format("{:?}", std::string_view(id).substr(0, kShownIdBytesMax)));
        }
    }
    report.push_back(
        aborted.count == 0
            ? "No transaction had to be aborted."
            : fmt::format("Transactions that were open and are aborted: {}.", aborted.to_string()));
    if (committed.count > 0) {
        report.push_back(fmt::format("Transactions whose commit had begun and is completed: {}.",
                                     committed.to_string()));
    }
}

void report_shortfalls(const kafka::RestoreOrder& order, const RestoredTopics& topics,
                       std::vector<std::string>& report) {
    NameList missed;
    NameList narrowed;
    for (const auto& [id, topic] : topics) {
        for (std::size_t i = 0; i < topic->partitions.size(); ++i) {
            if (topic->partitions[i]->is_missed) {
                missed.add(fmt::format("{}-{} ends at offset {}", topic->name, i,
                                       archive::restored_end(*topic->partitions[i])));
            }
        }
        if (topic->replica_count > std::ssize(order.brokers)) {
            narrowed.add(topic->name);
        }
    }
    if (missed.count > 0) {
        report.push_back(
            fmt::format("The cut has missed partitions, which may lack records and parts of "
                        "transactions: {}.",
                        missed.to_string()));
    }
    if (narrowed.count > 0) {
        report.push_back(
            fmt::format("These topics have only {}, since there are no more brokers: {}.",
                        archive::counted(order.brokers.size(), "replica"), narrowed.to_string()));
    }
}

void report_differences(const kafka::RestoreOrder& order, const RestoreFacts& facts,
                        std::vector<std::string>& report) {
    NameList excluded;
    for (const std::string& name : order.terms.excluded) {
        excluded.add(name);
    }
    if (excluded.count > 0) {
        report.push_back(
            fmt::format("These topics are left out: {}. Groups lose their offsets in them.",
                        excluded.to_string()));
    }
    if (order.terms.skips_secrets) {
        report.emplace_back(
            "Users, ACLs, quotas, tokens, links, and the dynamic settings of groups and brokers are left out.");
    }
    if (order.terms.is_read_only) {
        report.emplace_back(
            "The backup is only read. Nothing pins the cut, so the restore fails if it leaves the window meanwhile.");
    }
    for (const ChangedDefault& changed : facts.defaults) {
        report.push_back(
            fmt::format("The original's brokers had {}={:.200}, and these have {:.200}.{}",
                        changed.name, changed.was, changed.is,
                        changed.deletes_more() && order.topic.empty()
                            ? " The topics that relied on it get the original's value as their own."
                            : ""));
    }
    if (!facts.locked_links.empty()) {
        report.push_back(fmt::format(
            "These links cannot log in until the brokers have the original's password.encoder.secret, or the links are updated: {}.",
            fmt::join(facts.locked_links, ", ")));
    }
    if (facts.purged_count > 0 && order.topic.empty()) {
        report.push_back(fmt::format("The cut lacks {} that a purge has erased.",
                                     archive::counted(facts.purged_count, "topic")));
    }
    if (facts.lacks_authorizer) {
        report.emplace_back(
            "The ACLs are restored, but nothing enforces them: the brokers have no "
            "authorizer.class.name.");
    }
}

void report_cluster(const kafka::RestoreOrder& order, const RestoreFacts& facts,
                    std::vector<std::string>& report) {
    if (!order.origins.empty()) {
        report.push_back(
            fmt::format("Tiered segments are read where they were written, below the cluster "
                        "id {}. Do not delete those objects while this cluster has a pin there.",
                        fmt::join(order.origins, " and ")));
    }
    if (!facts.paused_links.empty()) {
        report.push_back(
            fmt::format("These links are paused: {}.", fmt::join(facts.paused_links, ", ")));
    }
    report.emplace_back(
        "Restart all clients. Groups have their offsets and no members, and transactional "
        "producers get an error until they initialize again. Applications with local "
        "state, such as Kafka Streams, should delete it first.");
    report.emplace_back(
        "Retention, compaction, the expiry of offsets and the links wait until you run "
        "millrace backup confirm.");
}

}  // namespace

bool is_mirror(const archive::Topic& topic) {
    const auto stored = topic.setting(settings::kMirrorSetting);
    if (!stored) {
        return false;
    }
    const auto record = mirror::decode_mirror(std::string(*stored));
    return !record || record->role() != log::MirrorRole::none;
}

bool ChangedDefault::deletes_more() const {
    if (name != "log.retention.ms" && name != "log.retention.bytes" &&
        name != "log.cleaner.min.compaction.lag.ms" && name != "log.cleaner.delete.retention.ms") {
        return name == "log.cleanup.policy";
    }
    const std::int64_t before = java::parse_int64(was).value_or(0);
    const std::int64_t after = java::parse_int64(is).value_or(-1);
    return after >= 0 && (before < 0 || before > after);
}

std::vector<ChangedDefault> changed_defaults(const std::vector<kafka::CutSetting>& were,
                                             const std::vector<kafka::CutSetting>& are) {
    std::vector<ChangedDefault> changed;
    for (const kafka::CutSetting& is : are) {
        const kafka::CutSetting* was = find_by(were, is.name, &kafka::CutSetting::name);
        if (was != nullptr && was->value != is.value) {
            changed.push_back({std::string(as_text(is.name)), std::string(as_text(was->value)),
                               std::string(as_text(is.value))});
        }
    }
    return changed;
}

RestoredTopics topics_to_restore(const kafka::RestoreOrder& order, const archive::Cut& cut,
                                 const std::vector<ChangedDefault>& defaults) {
    RestoredTopics topics;
    for (const auto& [id, stored] : cut.topics) {
        if ((!order.source_topic_id.is_zero() && id != order.source_topic_id) ||
            std::ranges::count(order.terms.excluded, stored->name) > 0) {
            continue;
        }
        archive::Topic topic = *stored;
        for (const ChangedDefault& changed : defaults) {
            const std::string_view prefix =
                changed.name.starts_with("log.cleaner.") ? "log.cleaner." : "log.";
            const std::string name =
                changed.name.substr(std::min(prefix.size(), changed.name.size()));
            if (changed.deletes_more() && !topic.setting(name) &&
                !kafka::is_internal_topic(topic.name)) {
                topic.settings.push_back(
                    {to_bytes(name), to_bytes(changed.was.starts_with('-') ? "-1" : changed.was)});
            }
        }
        topics[id] = std::make_shared<const archive::Topic>(std::move(topic));
    }
    return topics;
}

std::vector<controller::TopicPlan> plan_topics(const kafka::RestoreOrder& order,
                                               const RestoredTopics& topics,
                                               const kafka::BrokerRacks& brokers) {
    std::vector<controller::TopicPlan> plans;
    const auto broker_count = static_cast<std::int32_t>(brokers.size());
    std::int64_t placed = order.id;
    for (const auto& [id, topic] : topics) {
        const bool is_renamed = !order.new_name.empty();
        controller::TopicPlan& plan = plans.emplace_back(is_renamed ? order.new_name : topic->name);
        plan.record.id = is_renamed ? order.new_topic_id : id;
        plan.configs = settings_for(order, *topic);
        const auto replicas = kafka::place_replicas(
            brokers, static_cast<std::int32_t>(topic->partitions.size()),
            {.replication_factor = static_cast<std::int16_t>(
                 std::min<std::int32_t>(topic->replica_count, broker_count)),
             .start = static_cast<std::int32_t>(placed % broker_count),
             .shift = static_cast<std::int32_t>(placed / broker_count % broker_count)});
        for (std::int32_t index = 0; const auto& own : replicas) {
            plan.record.partitions[index++].replicas = own;
        }
        placed += std::ssize(replicas);
    }
    return plans;
}

kafka::CopyOrders copy_orders(const kafka::RestoreOrder& order, const RestoredTopics& topics,
                              const OpenTransactions& transactions) {
    std::map<std::string, std::vector<kafka::PreparedCommit>> commits;
    for (const auto& [id, transaction] : transactions.all()) {
        if (transaction.state == txn::State::prepare_commit) {
            for (const kafka::TopicPartition& partition : transaction.partitions) {
                commits[partition.topic].push_back(
                    {partition.partition.value(), transaction.producer.id});
            }
        }
    }
    kafka::CopyOrders::Restore restore{
        order.source, order.cut, order.epoch_floor, order.adopts_tiered, {}};
    for (const auto& [id, topic] : topics) {
        restore.topics.push_back({order.new_name.empty() ? id : order.new_topic_id, id,
                                  std::move(commits[topic->name])});
    }
    return {{std::move(restore)}, order.terms.lost};
}

std::string lost_text(const archive::Cut& cut, const kafka::LostRange& range) {
    return fmt::format("offsets {} to {} of {}-{}", range.from, range.to - 1,
                       cut.topics.at(range.topic_id)->name, range.index);
}

std::vector<std::string> plan_sentences(const kafka::RestoreOrder& order, const archive::Cut& cut,
                                        const RestoredTopics& topics, const RestoreFacts& facts) {
    NameList names;
    for (const auto& [id, topic] : topics) {
        names.add(topic->name);
    }
    const std::string& cluster = cut.header.cluster_name;
    std::vector plan{fmt::format("The plan takes {} from {} of the cluster {}{}{}.",
                                 archive::counted(topics.size(), "topic"), cut.name.describe(),
                                 order.source,
                                 cluster.empty() ? "" : fmt::format(" ({:.200})", cluster),
                                 topics.empty() ? "" : ": " + names.to_string())};
    const auto is_empty = [](const auto& image) {
        return image->start_offset == image->end_offset;
    };
    if (!order.topic.empty() && std::ranges::all_of(topics.begin()->second->partitions, is_empty)) {
        plan.emplace_back(
            "The topic has no records in this cut. For deleted ones, pass an earlier --time.");
    }
    if (cut.header.is_unconfirmed) {
        plan.push_back(fmt::format(
            "That cluster may be a drill: it was restored from {:.200}, and not confirmed.",
            cut.header.origin));
    }
    if (cut.header.defaults.empty() && order.topic.empty()) {
        plan.emplace_back(
            "The cut does not have the defaults of the original's brokers. Compare log.retention.ms, log.retention.bytes and log.cleanup.policy before you confirm.");
    }
    report_shortfalls(order, topics, plan);
    report_differences(order, facts, plan);
    return plan;
}

std::vector<std::string> restore_report(const kafka::RestoreOrder& order,
                                        const archive::CutName& cut, const RestoredTopics& topics,
                                        const OpenTransactions& transactions,
                                        const RestoreFacts& facts) {
    std::size_t partitions = 0;
    for (const auto& [id, topic] : topics) {
        partitions += topic->partitions.size();
    }
    const std::string instant =
        fmt::format("at {}, from cut {} of the cluster {}", archive::exact_time(cut.time_ms),
                    cut.number, order.source);
    std::vector report{
        order.topic.empty()
            ? fmt::format("The cluster is as it was {}. It has {} with {}.", instant,
                          archive::counted(topics.size(), "topic"),
                          archive::counted(partitions, "partition"))
            : fmt::format("The topic {} is as {} was {}.", order.new_name, order.topic, instant)};
    report.insert(report.end(), order.report.begin(), order.report.end());
    report_transactions(order, transactions, report);
    if (order.topic.empty()) {
        report_cluster(order, facts, report);
        return report;
    }
    const archive::Topic& topic = *topics.begin()->second;
    report.push_back(fmt::format(
        "{}. It has retention.ms=-1 and retention.bytes=-1, so it keeps its "
        "records until you change those. The original had retention.ms={} and retention.bytes={}.",
        order.terms.brings_offsets
            ? "It has the offsets of " + archive::counted(facts.group_count, "group")
            : "No group has offsets in it, since that needs --with-offsets",
        topic.setting("retention.ms").value_or("(default)"),
        topic.setting("retention.bytes").value_or("(default)")));
    return report;
}

}  // namespace millrace::broker::backup
