#include "tests/sim/link/site_admin.h"

#include <fmt/format.h>

#include "lib/kafka/admin/link_admin.h"
#include "lib/kafka/configs.h"
#include "lib/kafka/groups.h"
#include "lib/kafka/record.h"
#include "lib/kafka/topics.h"
#include "lib/kafka/transactions.h"

namespace millrace::sim::link {

namespace {

using kafka::ErrorCode;

constexpr std::int32_t kAdminTimeoutMillis = 5'000;
constexpr std::int8_t kTopicResource = 2;

struct AdminProgram : Program {
    AdminProgram(const runtime::Runtime& runtime, const Site& site, const std::string& name)
        : cluster(runtime.loop, runtime.network, site.bootstrap(), cluster_options(name)) {}
    Status start() override { return {}; }

    kafka::ClusterClient cluster;
};

// The first error at any depth of a response.
template <class Part>
ErrorCode nested_error(const Part& part) {
    ErrorCode error = kafka::top_error(part);
    const auto search = [&](const auto& children) {
        for (const auto& child : children) {
            error = error == ErrorCode::none ? nested_error(child) : error;
        }
    };
    if constexpr (requires { part.topics; }) {
        search(part.topics);
    } else if constexpr (requires { part.partitions; }) {
        search(part.partitions);
    } else if constexpr (requires { part.responses; }) {
        search(part.responses);
    } else if constexpr (requires { part.results; }) {
        search(part.results);
    } else if constexpr (requires { part.replica_election_results; }) {
        search(part.replica_election_results);
    } else if constexpr (requires { part.partition_result; }) {
        search(part.partition_result);
    }
    return error;
}

// The client retries only the errors after which it has to look for another broker.
template <class Response>
ErrorCode routing_error(const Response& response) {
    using enum ErrorCode;
    const ErrorCode error = nested_error(response);
    const bool is_misrouted = error == not_controller || error == not_leader_or_follower ||
                              error == not_coordinator ||
                              (error == unknown_topic_or_partition &&
                               !std::is_same_v<Response, kafka::DeleteTopicsResponse>);
    return is_misrouted && !std::is_same_v<Response, kafka::MetadataResponse> ? error : none;
}

template <class T>
Status without_value(const Result<T>& result) {
    return result ? Status{} : fail(result.error());
}

}  // namespace

SiteAdmin::SiteAdmin(World& world, Site& site)
    : x_world(world), x_site(site), x_name(site.name() + "-admin") {
    world.add_machine(
        x_name, {},
        [this](const runtime::Runtime& runtime, const std::function<void(std::string)>&) {
            auto program = std::make_unique<AdminProgram>(runtime, x_site, x_name);
            x_loop = &runtime.loop;
            x_cluster = &program->cluster;
            return program;
        });
    world.start(x_name);
}

template <class T>
Result<T> SiteAdmin::await(const std::function<void(std::function<void(Result<T>)>)>& begin) {
    std::optional<Result<T>> answer;
    x_loop->post([&] { begin([&answer](Result<T> result) { answer = std::move(result); }); });
    const bool is_answered = x_world.run_until([&] { return answer.has_value(); }, 300s);
    CHECK(is_answered, "every call of the client ends");
    return std::move(*answer);
}

template <class Request>
Result<kafka::ResponseOf<Request>> SiteAdmin::ask(const kafka::Target& target,
                                                  const Request& request, std::int16_t version,
                                                  ErrorCode tolerated) {
    using Response = kafka::ResponseOf<Request>;
    const std::string call =
        fmt::format("{} at {}", kafka::name_of(kafka::ApiKey{Request::kApiKey}), x_site.name());
    Response response =
        TRY(with_context(call, await<Response>([&](auto then) {
                             x_cluster->call<Request>(target, request, std::move(then),
                                                      {.versions = {version, version},
                                                       .error_of = routing_error<Response>});
                         })));
    const ErrorCode error = nested_error(response);
    x_world.note(x_name, call, kafka::name_of(error));
    if (error != ErrorCode::none && error != tolerated) {
        return fail(Errc::invalid_argument, fmt::format("{}: {}", call, kafka::name_of(error)));
    }
    return response;
}

// The brokers' own limit for timestamps refuses every record, so a promoted topic can be written
// only if the link has copied this setting.
Status SiteAdmin::create_topic(const std::string& topic, std::int32_t partitions) {
    kafka::CreateTopicsRequest request{.timeout_ms = kAdminTimeoutMillis};
    request.topics.push_back(
        {.name = topic,
         .num_partitions = partitions,
         .replication_factor = x_site.broker_count(),
         .assignments = {},
         .configs = {{"message.timestamp.before.max.ms", std::to_string(INT64_MAX)},
                     {"cleanup.policy", topic == kTable ? "compact" : "delete"}}});
    if (topic == kTable) {
        request.topics[0].configs.push_back({"segment.bytes", "1000"});
        request.topics[0].configs.push_back({"min.cleanable.dirty.ratio", "0"});
    }
    return without_value(ask(kafka::TheController{}, request, 5, ErrorCode::topic_already_exists));
}

Status SiteAdmin::delete_topic(const std::string& topic) {
    const kafka::DeleteTopicsRequest request{.topic_names = {topic},
                                             .timeout_ms = kAdminTimeoutMillis};
    return without_value(
        ask(kafka::TheController{}, request, 5, ErrorCode::unknown_topic_or_partition));
}

Status SiteAdmin::add_partitions(const std::string& topic, std::int32_t total) {
    kafka::CreatePartitionsRequest request{.timeout_ms = kAdminTimeoutMillis};
    request.topics.push_back({.name = topic, .count = total, .assignments = std::nullopt});
    return without_value(ask(kafka::TheController{}, request, 3, ErrorCode::invalid_partitions));
}

Status SiteAdmin::set_topic_setting(const std::string& topic, std::string name, std::string value) {
    kafka::IncrementalAlterConfigsRequest request;
    request.resources.push_back({kTopicResource, topic, {{std::move(name), 0, std::move(value)}}});
    return without_value(ask(kafka::TheController{}, request, 1));
}

Result<std::string> SiteAdmin::topic_setting(const std::string& topic, const std::string& name) {
    kafka::DescribeConfigsRequest request;
    request.resources.push_back({kTopicResource, topic, std::vector{name}});
    return TRY(ask(Place{topic, 0}.leader(), request, 4)).results.at(0).configs.at(0).value.value();
}

Status SiteAdmin::delete_records(const Place& place, std::int64_t below) {
    kafka::DeleteRecordsRequest request{.timeout_ms = kAdminTimeoutMillis};
    request.topics.push_back({place.topic, {{place.partition, below}}});
    return without_value(ask(place.leader(), request, 2));
}

Status SiteAdmin::elect_uncleanly(const Place& place) {
    kafka::ElectLeadersRequest request{.election_type = 1, .timeout_ms = kAdminTimeoutMillis};
    request.topic_partitions.emplace().push_back({place.topic, {place.partition}});
    return without_value(ask(kafka::TheController{}, request, 2, ErrorCode::election_not_needed));
}

Status SiteAdmin::commit(const std::string& group, const Place& place, std::int64_t offset) {
    kafka::OffsetCommitRequest request{.group_id = group};
    request.topics.push_back(
        {.name = place.topic,
         .partitions = {{.partition_index = place.partition, .committed_offset = offset}}});
    return without_value(
        ask(kafka::CoordinatorOf{kafka::CoordinatorType::group, group}, request, 8));
}

Result<std::int64_t> SiteAdmin::write(const Place& place, const Entry& entry) {
    kafka::Record record{.timestamp = x_loop->wall_now().millis, .key = as_bytes(entry.key)};
    if (entry.value) {
        record.value = as_bytes(*entry.value);
    }
    kafka::RecordBatchBuilder builder({});
    builder.add(record);
    const Bytes batch = builder.build();
    kafka::ProduceRequest request{.acks = -1, .timeout_ms = kAdminTimeoutMillis};
    request.topics.push_back(
        {.name = place.topic, .partitions = {{place.partition, kafka::Records{.bytes = batch}}}});
    return TRY(ask(place.leader(), request, 9)).topics.at(0).partitions.at(0).base_offset;
}

Status SiteAdmin::alter_link(const kafka::AlterLinkRequest& request) {
    const auto change = await<kafka::LinkChange>(
        [&](const auto& then) { kafka::alter_link(*x_cluster, request, then); });
    x_world.note(x_name, fmt::format("AlterLink {}", request.action),
                 change ? "done" : change.error().message);
    return without_value(change);
}

Result<LinkStatus> SiteAdmin::link_status() {
    std::vector<LinkStatus> links = TRY(await<std::vector<LinkStatus>>([&](const auto& then) {
        kafka::describe_links(*x_cluster, {.with_partitions = true}, then);
    }));
    if (links.size() != 1) {
        return fail(Errc::not_found, fmt::format("{} has {} links", x_site.name(), links.size()));
    }
    return std::move(links[0]);
}

std::string SiteAdmin::describe_link() {
    const Result<LinkStatus> status = link_status();
    if (!status) {
        return "no status: " + status.error().message;
    }
    std::string text = fmt::format("the link of {} is {}", x_site.name(), status->state);
    for (const auto& problem : status->problems) {
        text += fmt::format("; {}: {}", problem.kind, problem.message);
    }
    for (const auto& topic : status->topics) {
        text += fmt::format("; {} is {} with lag {} {}", topic.name, topic.state, topic.lag_records,
                            topic.waiting_for);
        for (const auto& partition : topic.partitions) {
            if (!partition.problem.empty()) {
                text += fmt::format(" ({}: {})", partition.index, partition.problem);
            }
        }
    }
    return text;
}

Result<kafka::MetadataResponse> SiteAdmin::metadata() {
    const kafka::MetadataRequest request{.topics = std::nullopt,
                                         .allow_auto_topic_creation = false};
    return ask(kafka::TheController{}, request, 9);
}

Result<std::map<Place, PartitionState>> SiteAdmin::partitions(bool needs_health) {
    const kafka::MetadataResponse response = TRY(metadata());
    bool is_healthy = std::cmp_equal(response.brokers.size(), x_site.broker_count());
    std::map<Place, PartitionState> states;
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            is_healthy = is_healthy && partition.isr_nodes.size() == partition.replica_nodes.size();
            if (!topic.is_internal) {
                states[{topic.name.value(), partition.partition_index}] = {
                    partition.leader_id, partition.leader_epoch, partition.isr_nodes.size()};
            }
        }
    }
    if (needs_health && !is_healthy) {
        return fail(Errc::busy, x_site.name() + " lacks a broker or has replicas out of sync");
    }
    return states;
}

Result<std::int32_t> SiteAdmin::controller() {
    const std::int32_t id = x_cluster->view().controller().value();
    if (id < 0) {
        return fail(Errc::not_found, "the controller is unknown");
    }
    return id;
}

Result<std::int64_t> SiteAdmin::list_offset(const Place& place, std::int64_t timestamp,
                                            std::int8_t isolation) {
    kafka::ListOffsetsRequest request{.replica_id = -1, .isolation_level = isolation};
    request.topics.push_back(
        {.name = place.topic,
         .partitions = {{.partition_index = place.partition, .timestamp = timestamp}}});
    return TRY(ask(place.leader(), request, 6)).topics.at(0).partitions.at(0).offset;
}

Result<LogImage> SiteAdmin::read(const Place& place) {
    LogImage log{.place = place};
    log.start = TRY(list_offset(place, -2, 0));
    log.stable_end = TRY(list_offset(place, -1, 1));
    log.end = TRY(list_offset(place, -1, 0));
    for (std::int64_t next = log.start; next < log.stable_end;) {
        kafka::FetchRequest request{.max_bytes = 1 << 20, .isolation_level = 1};
        request.topics.push_back({.topic = place.topic,
                                  .partitions = {{.partition = place.partition,
                                                  .fetch_offset = next,
                                                  .partition_max_bytes = 1 << 20}}});
        // The records are borrowed from the frame, so they are taken in the callback.
        const std::int64_t reached = TRY(await<std::int64_t>([&](const auto& then) {
            const auto take = [&log, next, then](const Result<kafka::FetchResponse>& response) {
                const bool is_served = response && nested_error(*response) == ErrorCode::none;
                then(is_served ? log.add(response->topics.at(0).partitions.at(0), next) : next);
            };
            x_cluster->call<kafka::FetchRequest>(
                place.leader(), request, take,
                {.versions = {12, 12}, .error_of = routing_error<kafka::FetchResponse>});
        }));
        if (reached <= std::exchange(next, reached)) {
            return fail(Errc::busy, fmt::format("{} of {} serves nothing at offset {}",
                                                place.to_string(), x_site.name(), next));
        }
    }
    return log;
}

Result<std::map<Place, std::int64_t>> SiteAdmin::offsets_of(const std::string& group) {
    const kafka::OffsetFetchRequest request{.group_id = group, .topics = std::nullopt};
    const kafka::OffsetFetchResponse response =
        TRY(ask(kafka::CoordinatorOf{kafka::CoordinatorType::group, group}, request, 7));
    std::map<Place, std::int64_t> offsets;
    for (const auto& topic : response.topics) {
        for (const auto& partition : topic.partitions) {
            offsets[{topic.name, partition.partition_index}] = partition.committed_offset;
        }
    }
    return offsets;
}

Result<std::int64_t> SiteAdmin::end_of_epoch(const Place& place, std::int32_t epoch) {
    kafka::OffsetForLeaderEpochRequest request{.replica_id = -1};
    request.topics.push_back(
        {place.topic, {{.partition = place.partition, .leader_epoch = epoch}}});
    return TRY(ask(place.leader(), request, 4)).topics.at(0).partitions.at(0).end_offset;
}

Result<std::int64_t> SiteAdmin::new_producer_id(std::int32_t broker) {
    const kafka::InitProducerIdRequest request{.transactional_id = std::nullopt};
    return TRY(ask(kafka::BrokerId(broker), request, 4)).producer_id;
}

}  // namespace millrace::sim::link
