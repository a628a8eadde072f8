#include "console/kafka_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <set>

#include "lib/base/text.h"
#include "lib/kafka/admin/link_admin.h"
#include "lib/kafka/admin/topics.h"
#include "lib/kafka/client/metadata_request.h"
#include "lib/kafka/topic_name.h"
#include "lib/runtime/count_down.h"

namespace millrace::console {
namespace {

constexpr std::string_view kLacks = "The login lacks";

// A broker can return these errors after it has appended a record or stored a change.
constexpr std::array kErrorsAfterActing{kafka::ErrorCode::unknown_server_error,
                                        kafka::ErrorCode::not_leader_or_follower,
                                        kafka::ErrorCode::request_timed_out,
                                        kafka::ErrorCode::network_exception,
                                        kafka::ErrorCode::coordinator_not_available,
                                        kafka::ErrorCode::not_coordinator,
                                        kafka::ErrorCode::not_enough_replicas_after_append,
                                        kafka::ErrorCode::not_controller,
                                        kafka::ErrorCode::kafka_storage_error};

// A person waits for the answers, so the timeouts of a client's properties are capped.
kafka::ClusterClientOptions impatient(kafka::ClusterClientOptions options) {
    const auto cap = [](Duration& time, Duration most) { time = std::min(time, most); };
    cap(options.connection.connect_timeout, 3s);
    cap(options.connection.request_timeout, 10s);
    cap(options.call_timeout, 12s);
    cap(options.retry_delay_most, 200ms);
    return options;
}

std::string list_of(const std::vector<runtime::Endpoint>& endpoints) {
    std::string text;
    for (const runtime::Endpoint& endpoint : endpoints) {
        text += (text.empty() ? "" : ",") + endpoint.to_string();
    }
    return text;
}

Trouble topic_trouble(const kafka::MetadataResponse& metadata, const std::string& topic) {
    if (metadata.topics.size() != 1) {
        return {Trouble::failed, "The broker has not described the topic."};
    }
    Trouble trouble = kafka_trouble(metadata.topics[0].error_code);
    if (trouble && trouble.kind == Trouble::not_found) {
        trouble.message = fmt::format("There is no topic {}.", topic);
    }
    return needing("Describe on the topic " + topic, trouble);
}

std::vector<Extent> extents_of(const kafka::MetadataResponse::Topic& topic, std::int64_t wanted) {
    std::vector<Extent> extents(topic.partitions.size());
    for (const auto& partition : topic.partitions) {
        if (const auto index = static_cast<std::size_t>(partition.partition_index);
            index < extents.size()) {
            extents[index].leader = partition.leader_id;
        }
    }
    std::int32_t number = 0;
    for (Extent& extent : extents) {
        extent.partition = number++;
        if (extent.leader < 0) {
            extent.trouble = {Trouble::unreachable, "It has no leader."};
        }
    }
    std::erase_if(extents,
                  [wanted](const Extent& one) { return wanted >= 0 && one.partition != wanted; });
    return extents;
}

// Marks the partitions whose offsets are missing. A time after the last record stands for the end.
void check_offsets(std::vector<Extent>& extents) {
    for (Extent& extent : extents) {
        if (!extent.trouble && (extent.start < 0 || extent.end < extent.start)) {
            extent.trouble = {Trouble::failed, "Its leader has not reported its offsets."};
        }
        extent.at_time = extent.at_time < 0 ? extent.end : extent.at_time;
    }
}

}  // namespace

Trouble kafka_trouble(std::int16_t code, const std::optional<std::string>& message) {
    if (code == 0) {
        return {};
    }
    const kafka::ErrorCode error = kafka::error_from_wire(code);
    const std::string_view name = kafka::name_of(error);
    const std::string_view text =
        trim_text(message && !message->empty() ? *message : kafka::message_of(error), ". ");
    if (name.ends_with("AUTHORIZATION_FAILED")) {
        return {.kind = Trouble::denied,
                .message = fmt::format("{} a right on the {}.", kLacks,
                                       lower_case(name.substr(0, name.find('_')))),
                .lacks_right = true};
    }
    if (error == kafka::ErrorCode::security_disabled) {
        return {
            Trouble::not_configured,
            "The brokers have no authorizer, so there are no ACLs and every client may do everything. The setting authorizer.class.name turns it on."};
    }
    const bool is_missing = name.starts_with("UNKNOWN_TOPIC") || name.ends_with("NOT_FOUND");
    const bool is_invalid = name.starts_with("INVALID") || name.ends_with("EXISTS");
    return {is_missing   ? Trouble::not_found
            : is_invalid ? Trouble::invalid
                         : Trouble::failed,
            fmt::format("{}.", text),
            std::ranges::find(kErrorsAfterActing, error) != kErrorsAfterActing.end()};
}

Trouble of_change(Trouble trouble) {
    if (trouble.may_have_acted) {
        trouble.kind = Trouble::unconfirmed;
        trouble.message +=
            " The change may have been made nevertheless. Check before you repeat it.";
    }
    return trouble;
}

Trouble needing(std::string_view right, Trouble trouble) {
    if (trouble.lacks_right) {
        trouble.message = fmt::format("{} the right {}.", kLacks, right);
    }
    return trouble;
}

KafkaClient::KafkaClient(runtime::Loop& loop, runtime::Network& network,
                         std::vector<runtime::Endpoint> bootstrap,
                         kafka::ClusterClientOptions options)
    : x_bootstrap(list_of(bootstrap)),
      x_cluster(loop, network, std::move(bootstrap), impatient(std::move(options))) {}

std::string KafkaClient::name_of(const kafka::Target& target) const {
    const auto* const broker = std::get_if<kafka::BrokerId>(&target);
    return broker != nullptr ? fmt::format("Broker {}", broker->value())
                             : "Kafka at " + x_bootstrap;
}

Trouble KafkaClient::trouble_of(const Error& error, const std::string& peer) {
    const std::string_view cause = trim_text(error.message, ". ");
    if (error.code == Errc::invalid_argument) {
        return {Trouble::denied,
                fmt::format("{} has refused the client: {}. Check --command-config.", peer, cause)};
    }
    if (kafka::Client::worth_retrying(error.code) || error.code == Errc::not_found) {
        // The broker may have come back at another address.
        if (!std::exchange(x_is_refreshing, true)) {
            x_cluster.refresh(std::vector<std::string>(),
                              [this](const Status&) { x_is_refreshing = false; });
        }
        return {Trouble::unreachable, fmt::format("{} does not answer: {}.", peer, cause), true};
    }
    return {Trouble::failed, fmt::format("{} has not given a usable answer: {}.", peer, cause),
            error.code != Errc::unsupported};
}

void KafkaClient::describe_links(
    std::function<void(std::vector<kafka::DescribeLinksResponse::Link>, const Trouble&)> then) {
    kafka::describe_links(x_cluster, {}, [this, then = std::move(then)](auto links) {
        if (links) {
            then(std::move(*links), {});
        } else if (links.error().code == Errc::unsupported) {
            x_lacks_links = true;
            then({}, {});
        } else {
            then({}, trouble_of(links.error(), "The controller"));
        }
    });
}

bool KafkaClient::offers(std::int32_t broker, kafka::ApiKey key, std::int16_t version) {
    const kafka::Client* const client = x_cluster.connection(kafka::BrokerId(broker));
    const auto offered = client != nullptr ? client->offered(key) : std::nullopt;
    return offered && offered->greatest >= version;
}

void KafkaClient::list_offsets(const std::string& topic, std::int64_t timestamp,
                               std::int64_t Extent::* field,
                               const std::shared_ptr<std::vector<Extent>>& extents,
                               std::int32_t leader, const std::function<void()>& done) {
    admin::Partitions led;
    for (const Extent& extent : *extents) {
        if (extent.leader == leader) {
            led.push_back({topic, kafka::PartitionId(extent.partition)});
        }
    }
    ask(admin::list_offsets(kafka::BrokerId(leader), std::move(led),
                            {.timestamp = timestamp, .is_committed = field == &Extent::stable}),
        [=](const admin::FoundOffsets* offsets, const Trouble& trouble) {
            for (Extent& extent : *extents) {
                if (trouble && extent.leader == leader) {
                    extent.trouble = trouble;
                }
            }
            if (offsets != nullptr) {
                for (const auto& [at, found] : *offsets) {
                    const auto extent = std::ranges::lower_bound(*extents, at.partition.value(), {},
                                                                 &Extent::partition);
                    if (extent != extents->end() && !extent->trouble) {
                        (*extent).*field = found ? found->offset : kUnknown;
                        extent->trouble = kafka_trouble(found);
                    }
                }
            }
            done();
        });
}

void KafkaClient::locate(const CallPtr& call, const std::string& topic, std::int64_t partition,
                         std::int64_t time, Located then) {
    if (const Status name = kafka::check_topic_name(topic); !name) {
        return call->fail(Trouble::invalid, name.error().message + ".");
    }
    ask(kafka::AnyBroker{}, kafka::metadata_request(std::vector{topic}), kafka::kWithoutCreation,
        [=, this, then = std::move(then)](const kafka::MetadataResponse* metadata,
                                          const Trouble& trouble) {
            if (const Trouble why = trouble ? trouble : topic_trouble(*metadata, topic)) {
                return call->fail(why);
            }
            const auto extents =
                std::make_shared<std::vector<Extent>>(extents_of(metadata->topics[0], partition));
            if (extents->empty()) {
                return call->fail(
                    Trouble::not_found,
                    fmt::format("The topic {} has no partition {}.", topic, partition));
            }
            std::set<std::int32_t> leaders{-1};
            runtime::CountDown open;
            for (const Extent& extent : *extents) {
                if (!extent.trouble && leaders.insert(extent.leader).second) {
                    list_offsets(topic, admin::kEarliestTimestamp, &Extent::start, extents,
                                 extent.leader, open.add());
                    if (time >= 0) {
                        list_offsets(topic, time, &Extent::at_time, extents, extent.leader,
                                     open.add());
                    }
                    list_offsets(topic, admin::kLatestTimestamp, &Extent::stable, extents,
                                 extent.leader, open.add());
                    list_offsets(topic, admin::kLatestTimestamp, &Extent::end, extents,
                                 extent.leader, open.add());
                }
            }
            std::move(open).wait([extents, then] {
                check_offsets(*extents);
                then(*extents);
            });
        });
}

}  // namespace millrace::console
