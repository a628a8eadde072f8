#include "lib/kafka/admin/topics.h"

#include <algorithm>

#include "lib/kafka/admin/make_call.h"

namespace millrace::kafka::admin {
namespace {

Each<std::string> deleted_topics(DeleteTopicsResponse& response) {
    return each_row(response.responses, [](const auto& row) { return row.name.value_or(""); });
}

// The absent list of a request stands for all partitions.
void choose_partitions(auto& topics, const std::optional<Partitions>& partitions) {
    topics.reset();
    if (partitions) {
        topics.emplace();
        for (const TopicPartition& at : *partitions) {
            partitions_for(*topics, at).push_back(at.partition.value());
        }
    }
}

LogDirectory directory_in(DescribeLogDirsResponse::LogDir&& row) {
    LogDirectory directory{
        row.total_bytes, row.usable_bytes, row.reserve_bytes, {}, row.is_cordoned};
    for (auto& [at, log] : each_partition<LogDirectory::Log>(row.topics)) {
        directory.logs.emplace_back(std::move(at), *std::move(log));  // a log has no error code
    }
    return directory;
}

// Version 0 has other fields, and version 2 brought isolation. The timestamps -3 to -6 came later.
std::int16_t least_version(const OffsetQuery& query) {
    if (query.timestamp >= kEarliestTimestamp) {
        return query.is_committed ? 2 : 1;
    }
    return static_cast<std::int16_t>(query.timestamp <= -6 ? 11 : 4 - query.timestamp);
}

}  // namespace

Call<Each<std::string, CreatedTopic>> create_topics(std::vector<NewTopic> topics,
                                                    std::int32_t timeout_ms, bool is_dry_run) {
    auto names = to_vector<std::string>(topics, &NewTopic::name);
    return make_each<CreatedTopic>(
        TheController{}, CreateTopicsRequest{std::move(topics), timeout_ms, is_dry_run},
        std::move(names),
        [](auto& got) { return each_row<CreatedTopic>(got.topics, &CreatedTopic::name); });
}

Call<Each<std::string>> create_partitions(std::vector<MorePartitions> topics,
                                          std::int32_t timeout_ms) {
    auto names = to_vector<std::string>(topics, &MorePartitions::name);
    return make_each(
        TheController{}, CreatePartitionsRequest{std::move(topics), timeout_ms}, std::move(names),
        [](auto& got) { return each_row(got.results, &CreatePartitionsResponse::Topic::name); });
}

// Version 6 names topics in another field, and only that has their IDs.
Call<Each<std::string>> delete_topics(const std::vector<std::string>& names,
                                      std::int32_t timeout_ms) {
    DeleteTopicsRequest request{.topic_names = names, .timeout_ms = timeout_ms};
    return make_each(TheController{}, std::move(request), names, deleted_topics).versions({0, 5});
}

Call<Each<std::string>> delete_topic(const std::string& name, Uuid id, std::int32_t timeout_ms) {
    const DeleteTopicsRequest request{.topics = {{.topic_id = id}}, .timeout_ms = timeout_ms};
    return id.is_zero()
               ? delete_topics({name}, timeout_ms)
               : make_each(TheController{}, request, std::vector{name}, deleted_topics).since(6);
}

Call<Reassignments> list_reassignments() {
    const auto read = [](ListPartitionReassignmentsResponse&& got) {
        Reassignments found;
        for (auto& [at, row] : each_partition<Reassignments::mapped_type>(got.topics)) {
            found[at] = *std::move(row);  // a row has no error code
        }
        return found;
    };
    return make_call<Reassignments>(TheController{}, ListPartitionReassignmentsRequest{}, read);
}

Call<Each<TopicPartition>> reassign(const NewReplicas& wanted, std::int32_t timeout_ms,
                                    bool may_change_factor) {
    AlterPartitionReassignmentsRequest request{timeout_ms, may_change_factor, {}};
    for (const auto& [at, replicas] : wanted) {
        partitions_for(request.topics, at).push_back({at.partition.value(), replicas});
    }
    const auto read = [](auto& got) { return each_partition(got.responses); };
    return make_each(TheController{}, std::move(request), key_vector(wanted), read)
        .versions({static_cast<std::int16_t>(may_change_factor ? 0 : 1), 1});
}

Call<Each<TopicPartition>> elect_leaders(const std::optional<Partitions>& partitions,
                                         std::int32_t timeout_ms, bool is_unclean) {
    ElectLeadersRequest request{static_cast<std::int8_t>(is_unclean), {}, timeout_ms};
    choose_partitions(request.topic_partitions, partitions);
    const auto read = [](const ElectLeadersResponse& got) {
        Each<TopicPartition> items;
        for (const auto& topic : got.replica_election_results) {
            for (const auto& row : topic.partition_result) {
                items.push_back({{topic.topic, PartitionId(row.partition_id)}, check_row(row)});
            }
        }
        return items;
    };
    return make_each(TheController{}, std::move(request), partitions.value_or(Partitions()), read)
        .since(1);
}

Call<LogDirectories> describe_log_dirs(BrokerId broker, const std::optional<Partitions>& partitions,
                                       bool with_bucket) {
    DescribeLogDirsRequest request{.with_bucket = with_bucket};
    choose_partitions(request.topics, partitions);
    const auto read = [](DescribeLogDirsResponse&& got) -> Result<LogDirectories> {
        // Before version 3, a broker refuses by reporting no directory.
        if (got.results.empty()) {
            TRY(check_code(to_wire(ErrorCode::cluster_authorization_failed)));
        }
        return each_row<LogDirectory>(got.results, &DescribeLogDirsResponse::LogDir::log_dir,
                                      directory_in);
    };
    return make_call<LogDirectories>(broker, std::move(request), read)
        .versions({0, with_bucket ? DescribeLogDirsRequest::kMaxVersion
                                  : kDefaultMaxVersion<DescribeLogDirsRequest>});
}

// The request names no topics, so the answer lists no logs.
Call<BrokerLoad> describe_load(BrokerId broker) {
    return make_call<BrokerLoad>(broker, DescribeLogDirsRequest{.with_load = true},
                                 &DescribeLogDirsResponse::load);
}

Call<Each<TopicPartition>> move_logs(BrokerId broker,
                                     const std::map<TopicPartition, std::string>& paths) {
    using Directory = AlterReplicaLogDirsRequest::LogDir;
    AlterReplicaLogDirsRequest request;
    for (const auto& [at, path] : paths) {
        auto found = std::ranges::lower_bound(request.dirs, path, {}, &Directory::path);
        if (found == request.dirs.end() || found->path != path) {
            found = request.dirs.insert(found, Directory{.path = path});
        }
        partitions_for(found->topics, at).push_back(at.partition.value());
    }
    return make_each(broker, std::move(request), key_vector(paths),
                     [](auto& got) { return each_partition(got.results); });
}

Call<FoundOffsets> list_offsets(Target leader, Partitions partitions, const OffsetQuery& query) {
    ListOffsetsRequest request{.replica_id = -1,
                               .isolation_level = static_cast<std::int8_t>(query.is_committed)};
    for (const TopicPartition& at : partitions) {
        partitions_for(request.topics, at)
            .push_back({at.partition.value(), value_or(query.epochs, at, -1), query.timestamp});
    }
    const std::int16_t least = least_version(query);
    const auto read = [](auto& got) { return each_partition<FoundOffset>(got.topics); };
    return make_each<FoundOffset>(std::move(leader), std::move(request), std::move(partitions),
                                  read)
        .versions({least, std::max(least, kDefaultMaxVersion<ListOffsetsRequest>)});
}

Call<FoundOffsets> list_offset(const TopicPartition& at, const OffsetQuery& query) {
    return list_offsets(LeaderOf{at}, {at}, query).repeating(Repeat::items);
}

}  // namespace millrace::kafka::admin
