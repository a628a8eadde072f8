#include "broker/link/control/link_room.h"

#include <algorithm>

#include "lib/base/collections.h"
#include "lib/kafka/admin/disk_survey.h"

namespace millrace::broker::link {
namespace {

constexpr Duration kRoomSurveyTime = 2s;

// Asks a broker for its directories, and gives up after kRoomSurveyTime.
Future<admin::LogDirectories> ask_directories(runtime::Loop& loop, auto& client,
                                              std::int32_t broker,
                                              const admin::Partitions& partitions) {
    return Future<admin::LogDirectories>([&](const auto& done) {
        const runtime::TimerId timer = loop.run_after(kRoomSurveyTime, [done] {
            done(fail(Errc::timed_out, "the broker has not answered"));
        });
        admin::describe_log_dirs(kafka::BrokerId(broker), partitions, true)
            .retries(1)
            .send(client, [&loop, timer, done](Result<admin::LogDirectories> directories) {
                loop.cancel(timer);
                done(std::move(directories));
            });
    });
}

using DirectoryCalls = std::map<std::int32_t, Future<admin::LogDirectories>>;

Job<kafka::DiskSurvey> survey_of(DirectoryCalls calls) {
    kafka::DiskSurvey survey;
    for (auto& [broker, call] : calls) {
        if (const auto directories = co_await call) {
            survey.take(broker, *directories);
        }
    }
    co_return survey;
}

}  // namespace

Job<> check_link_room(const LinkContext& link, const std::vector<std::string>& topics) {
    const Controls& controls = link.controls;
    std::map<kafka::TopicPartition, std::size_t> replicas;  // at least so many are made here
    std::map<std::int32_t, std::vector<kafka::TopicPartition>> by_leader;
    for (const std::string& name : topics) {
        const auto& topic = link.metadata->topics.at(name);
        for (const auto& [index, partition] : topic.partitions) {
            const auto& id =
                by_leader[partition.leader].emplace_back(name, kafka::PartitionId(index));
            replicas[id] = link.settings.replication_factor > 0
                               ? static_cast<std::size_t>(link.settings.replication_factor)
                               : topic.replicas;
        }
    }
    by_leader.erase(-1);
    // A cluster with tiered storage can keep the copies in its bucket.
    if (by_leader.empty() || controls.services.config.values().topics.log.has_bucket) {
        co_return {};
    }
    DirectoryCalls to_source;
    for (const auto& [leader, partitions] : by_leader) {
        to_source.emplace(leader, ask_directories(controls.runtime.loop, link.source->cluster(),
                                                  leader, partitions));
    }
    DirectoryCalls to_own;
    const std::vector<std::int32_t> brokers = key_vector(controls.services.metadata.all_brokers());
    for (const std::int32_t id : brokers) {
        if (kafka::Client* own = controls.brokers.find(id)) {
            to_own.emplace(id, ask_directories(controls.runtime.loop, *own, id, {}));
        }
    }
    const kafka::DiskSurvey theirs = CO_TRY(co_await survey_of(std::move(to_source)));
    const kafka::DiskSurvey ours = CO_TRY(co_await survey_of(std::move(to_own)));
    std::int64_t copy_bytes = 0;
    std::int64_t total_bytes = 0;
    for (const auto& [partition, count] : replicas) {
        const std::int64_t bytes = theirs.size_of(partition);
        copy_bytes = kafka::add_reported_bytes(copy_bytes, bytes);
        for (std::size_t i = 0; i < std::min(count, brokers.size()); ++i) {
            total_bytes = kafka::add_reported_bytes(total_bytes, bytes);
        }
    }
    co_return ours.check_spread(brokers, copy_bytes, total_bytes);
}

}  // namespace millrace::broker::link
