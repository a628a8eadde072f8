#include "tests/sim/estate/consumers.h"

#include <fmt/format.h>

#include "lib/kafka/admin/groups.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/share.h"

namespace millrace::sim::estate {

namespace {

constexpr const char* kWorker = "worker";  // the queue's only member

using Jobs = std::map<std::int64_t, std::string>;  // by offset; a marker has no value

template <class T>
Result<T> send_call(Location& site, kafka::admin::Call<T> call) {
    return site->caller.await<T>([&](const auto& then) {
        std::move(call).repeating(kafka::admin::Repeat::items).send(site->caller.cluster(), then);
    });
}

template <class Part>
Status succeeded(std::string_view api, const Part& part) {
    if (part.error_code == 0) {
        return {};
    }
    return fail(Errc::busy, fmt::format("{}: {}", api, kafka::name_of(kafka::top_error(part))));
}

Result<Jobs> jobs_in(const Result<kafka::ShareFetchResponse>& response) {
    TRY(succeeded("ShareFetch", TRY(response)));
    Jobs jobs;
    if (response->responses.empty() || response->responses[0].partitions.empty()) {
        return jobs;
    }
    const auto& partition = response->responses[0].partitions[0];
    TRY(succeeded("ShareFetch", partition));
    Jobs sent;
    for (kafka::BatchReader batches(partition.records.bytes); batches.next();) {
        kafka::RecordReader records = TRY(kafka::RecordReader::open(batches.batch(), 1 << 20));
        while (!batches.batch().is_control() && records.next()) {
            sent[records.record().offset] = link::entry_of(records.record()).value.value();
        }
    }
    for (const auto& range : partition.acquired_records) {
        for (std::int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
            jobs[offset] = sent[offset];
        }
    }
    return jobs;
}

Status send_heartbeat(Location& site, std::int32_t epoch) {
    const kafka::ShareGroupHeartbeatRequest request{
        .group_id = kWorkers,
        .member_id = kWorker,
        .member_epoch = epoch,
        .subscribed_topic_names = std::vector<std::string>{link::kEvents, link::kLedger}};
    const kafka::CoordinatorOf coordinator{kafka::CoordinatorType::group, kWorkers};
    return succeeded("ShareGroupHeartbeat", TRY(site->caller.ask(coordinator, request, 1)));
}

}  // namespace

Result<Positions> positions_of(Location& site, const std::string& group) {
    if (group == kReaders) {
        return site->admin.offsets_of(group);
    }
    const auto offsets =
        TRY(kafka::admin::only(send_call(site, kafka::admin::fetch_share_offsets({group}))));
    Positions positions;
    for (const auto& [at, start] : offsets) {
        positions[{at.topic, at.partition.value()}] = TRY(start).offset;
    }
    return positions;
}

Status reset_position(Location& site, const std::string& group, const Place& place,
                      std::int64_t offset) {
    if (group == kReaders) {
        return site->admin.commit(group, place, offset);
    }
    const kafka::TopicPartition at{place.topic, kafka::PartitionId(place.partition)};
    return kafka::admin::only(
        send_call(site, kafka::admin::alter_share_offsets(group, {{at, {.offset = offset}}})));
}

Status Consumers::configure() {
    constexpr std::int8_t kGroupResource = 32;
    kafka::IncrementalAlterConfigsRequest request;
    request.resources.push_back({kGroupResource,
                                 kWorkers,
                                 {{"share.auto.offset.reset", 0, "earliest"},
                                  {"share.isolation.level", 0, "read_committed"}}});
    return x_estate.eventually("the queue has its settings", [&]() -> Status {
        const auto response = TRY(x_estate.primary()->caller.ask(kafka::AnyBroker{}, request, 1));
        return succeeded("IncrementalAlterConfigs", response.responses.at(0));
    });
}

void Consumers::work() {
    for (const Place& place : x_estate.places()) {
        if (place.topic != link::kTable && x_estate.random.chance(0.7)) {
            const Result<LogImage> log = x_estate.primary()->admin.read(place);
            if (!log || !read(*log, x_estate.random.chance(0.6))) {
                return;
            }
        }
    }
    (void)take_jobs(x_estate.random.chance(0.6));
}

Status Consumers::read(const LogImage& log, bool reads_all) {
    Positions positions = TRY(positions_of(x_estate.primary(), kReaders));
    const std::int64_t from = std::max(positions[log.place], log.start);
    if (from >= log.stable_end) {
        return {};
    }
    const std::int64_t end =
        reads_all ? log.stable_end : x_estate.random.between(from, log.stable_end);
    for (auto at = log.committed.lower_bound(from); at != log.committed.lower_bound(end); ++at) {
        x_processed[kReaders].insert(at->second.value.value());
    }
    x_estate.world.note(kReaders, "commit", fmt::format("{} {}", log.place.to_string(), end));
    return reset_position(x_estate.primary(), kReaders, log.place, end);
}

// Sometimes the member dies instead of leaving.
Status Consumers::take_jobs(bool takes_all) {
    Location& site = x_estate.primary();
    TRY(send_heartbeat(site, 0));
    const kafka::MetadataRequest request{.topics = std::nullopt,
                                         .allow_auto_topic_creation = false};
    const auto metadata = TRY(site->caller.ask(kafka::TheController{}, request, 12));
    for (const auto& topic : metadata.topics) {
        for (const auto& partition : topic.partitions) {
            if (!topic.is_internal && topic.name != link::kTable && partition.leader_id >= 0) {
                TRY(take_jobs_of(kafka::BrokerId(partition.leader_id), topic.topic_id,
                                 partition.partition_index, takes_all));
            }
        }
    }
    return x_estate.random.chance(0.2) ? Status{} : send_heartbeat(site, -1);
}

// A job that is put back leaves finished ones behind the start offset.
Status Consumers::take_jobs_of(kafka::BrokerId leader, const kafka::Uuid& topic,
                               std::int32_t partition, bool takes_all) {
    constexpr std::int8_t kAccept = 1;
    constexpr std::int8_t kRelease = 2;
    tier::Caller& caller = x_estate.primary()->caller;
    kafka::ShareRequestTopic asked{.topic_id = topic,
                                   .partitions = {{.partition_index = partition}}};
    const kafka::ShareFetchRequest fetch{.group_id = kWorkers,
                                         .member_id = kWorker,
                                         .max_wait_ms = 50,
                                         .min_bytes = 1,
                                         .max_records = takes_all ? 500 : 8,
                                         .batch_size = 500,
                                         .topics = {asked}};
    const Jobs jobs = TRY(caller.await<Jobs>([&](const auto& then) {
        caller.call(leader, fetch, 2, [then](const auto& response) { then(jobs_in(response)); });
    }));
    for (const auto& [offset, value] : jobs) {
        const bool is_done = takes_all || x_estate.random.chance(0.9);
        if (is_done) {
            x_processed[kWorkers].insert(value);
        }
        x_estate.world.note(kWorkers, is_done ? "accept" : "release",
                            fmt::format("{} {:.20}", offset, value));
        asked.partitions[0].acknowledgement_batches.push_back(
            {offset, offset, {is_done ? kAccept : kRelease}});
    }
    const kafka::ShareAcknowledgeRequest last{
        .group_id = kWorkers, .member_id = kWorker, .share_session_epoch = -1, .topics = {asked}};
    return succeeded("ShareAcknowledge", TRY(caller.ask(leader, last, 2)));
}

Status Consumers::check_processed(const std::string& group, const LogImage& log,
                                  std::int64_t below) {
    for (auto at = log.committed.begin(); at != log.committed.lower_bound(below); ++at) {
        const std::string& value = at->second.value.value();
        if (!x_processed[group].contains(value) && !x_estate.deleted.contains(value)) {
            return fail(Errc::conflict,
                        fmt::format("skipped: the {} lack {:.20} at offset {} of {}, below {}",
                                    group, value, at->first, log.place.to_string(), below));
        }
    }
    return {};
}

Status Consumers::finish() {
    return x_estate.eventually("all records are processed", [this]() -> Status {
        // A fetch ends with its segment.
        for (std::size_t known = SIZE_MAX; known != x_processed[kWorkers].size();) {
            known = x_processed[kWorkers].size();
            TRY(take_jobs(true));
        }
        for (const auto& [place, log] : x_estate.primary().logs) {
            if (!log.is_compacted()) {
                TRY(check_processed(kWorkers, log, log.end));
                TRY(read(log, true));
                TRY(check_processed(kReaders, log, log.end));
            }
        }
        return {};
    });
}

Status Consumers::check_nothing_skipped() {
    for (const std::string group : {kReaders, kWorkers}) {
        Positions positions;
        TRY(x_estate.eventually("the positions are read", [&]() -> Status {
            positions = TRY(positions_of(x_estate.primary(), group));
            return {};
        }));
        for (const auto& [place, position] : positions) {
            const LogImage& log = x_estate.primary().logs.at(place);
            if (position > log.end) {
                return fail(Errc::conflict,
                            fmt::format("skipped: the {} are at offset {} of {}, which ends at {}",
                                        group, position, place.to_string(), log.end));
            }
            TRY(check_processed(group, log, position));
        }
    }
    return {};
}

Status Consumers::check_nothing_repeated(const std::string& topic) {
    for (const std::string group : {kReaders, kWorkers}) {
        Positions copied = TRY(positions_of(x_estate.standby(), group));
        for (const auto& [place, position] : TRY(positions_of(x_estate.primary(), group))) {
            if (place.topic == topic && copied[place] < position) {
                return fail(Errc::conflict,
                            fmt::format("the {} are at offset {} of {}, and at {} in the copy",
                                        group, position, place.to_string(), copied[place]));
            }
        }
    }
    return {};
}

}  // namespace millrace::sim::estate
