// Clients that delete records, move replicas between disks and switch features. The removal checks
// and the checks of the brokers judge the effect.
#include <fmt/format.h>

#include "lib/kafka/configs.h"
#include "lib/kafka/features.h"
#include "lib/kafka/log_dirs.h"
#include "lib/kafka/topic_name.h"
#include "lib/kafka/topics.h"
#include "tests/sim/kafka_workload.h"

namespace millrace::sim {

namespace {

// Sends a request now and then, without waiting for the answer to the one before.
class AdminProgram : public Program {
 public:
    using Send = std::function<void(kafka::ClusterClient&, Random&)>;

    AdminProgram(const runtime::Runtime& runtime, KafkaWorkload& workload, Send send)
        : x_loop(runtime.loop),
          x_workload(workload),
          x_cluster(runtime.loop, runtime.network, workload.bootstrap, cluster_options("admin")),
          x_send(std::move(send)) {}

    Status start() override {
        plan();
        return {};
    }

 private:
    void plan() {
        x_loop.run_after(std::chrono::milliseconds(x_loop.random().between(100, 2'000)), [this] {
            if (x_workload.prepared && x_workload.issuing) {
                x_send(x_cluster, x_loop.random());
            }
            plan();
        });
    }

    runtime::Loop& x_loop;
    KafkaWorkload& x_workload;
    kafka::ClusterClient x_cluster;
    Send x_send;
};

MakeProgram admin_program(KafkaWorkload& workload, AdminProgram::Send send) {
    return [&workload, send = std::move(send)](const runtime::Runtime& runtime,
                                               const std::function<void(std::string)>&) {
        return std::make_unique<AdminProgram>(runtime, workload, send);
    };
}

}  // namespace

MakeProgram kafka_record_deleter(World& world, KafkaWorkload& workload) {
    return admin_program(workload, [&](kafka::ClusterClient& cluster, Random& random) {
        const auto partition = static_cast<std::int32_t>(random.below(kPartitions));
        const std::int64_t offset = random.between(0, workload.history.acknowledged_end(partition));
        workload.allow_deletion(partition, offset);
        world.note("admin", "delete-records", fmt::format("{} below {}", partition, offset));
        kafka::DeleteRecordsRequest request;
        request.timeout_ms = 5'000;
        request.topics.push_back({std::string(kTopic), {{partition, offset}}});
        cluster.call<kafka::DeleteRecordsRequest>(
            kafka::LeaderOf{{std::string(kTopic), kafka::PartitionId(partition)}},
            std::move(request), [](const Result<kafka::DeleteRecordsResponse>&) {});
    });
}

MakeProgram kafka_disk_mover(World& world, KafkaWorkload& workload,
                             std::vector<std::string> directories) {
    return admin_program(workload, [&world, &workload, directories = std::move(directories)](
                                       kafka::ClusterClient& cluster, Random& random) {
        // The topic of the groups is the one in which compaction leaves gaps.
        const bool is_internal = random.chance(0.4);
        const std::string topic(is_internal ? kafka::kGroupTopic : kTopic);
        const auto partition =
            static_cast<std::int32_t>(random.below(is_internal ? 2 : kPartitions));
        const std::string& directory = directories[random.below(directories.size())];
        const auto broker = static_cast<std::int32_t>(1 + random.below(workload.bootstrap.size()));
        world.note("admin", "move-replica",
                   fmt::format("{}-{} of broker {} to {}", topic, partition, broker, directory));
        kafka::AlterReplicaLogDirsRequest request;
        request.dirs.push_back({directory, {{topic, {partition}}}});
        cluster.call<kafka::AlterReplicaLogDirsRequest>(
            kafka::BrokerId(broker), std::move(request),
            [](const Result<kafka::AlterReplicaLogDirsResponse>&) {});
    });
}

// Only a completed lowering counts as progress.
MakeProgram kafka_feature_switcher(World& world, const std::string& name, KafkaWorkload& workload) {
    workload.outstanding[name] = 0;
    return admin_program(
        workload, [&world, name, &workload](kafka::ClusterClient& cluster, Random& random) {
            const bool raises = random.chance(0.5);
            kafka::UpdateFeaturesRequest request{.timeout_ms = 3'000};
            for (const kafka::FeatureInfo& info : kafka::kFeatures) {
                request.feature_updates.push_back(
                    {.feature = std::string(info.name),
                     .max_version_level = raises ? info.max_level : std::int16_t{0},
                     .upgrade_type = static_cast<std::int8_t>(raises ? 1 : 2)});
            }
            const auto take = [&world, name, &workload, raises, begun = world.now()](
                                  const Result<kafka::UpdateFeaturesResponse>& response) {
                const bool is_done = response && response->error_code == 0;
                world.note(name, raises ? "raise" : "lower",
                           !response ? "no answer" : response->error_message.value_or("done"));
                workload.counts[raises ? "raisings" : "lowerings"] += is_done ? 1 : 0;
                if (is_done && !raises) {
                    workload.answered(name, begun);
                }
            };
            cluster.call<kafka::UpdateFeaturesRequest>(kafka::TheController{}, std::move(request),
                                                       take, {.versions = {2, 2}});
        });
}

}  // namespace millrace::sim
