#include "broker/link/copy/settings_copy.h"

#include <fmt/format.h>

#include <ranges>

#include "broker/link/copy/chore.h"
#include "broker/metadata/zk_paths.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kTopicsPerRequest = 100;
constexpr std::size_t kTopicsPerRound = 1024;
constexpr kafka::VersionRange kDescribeConfigsVersions{1, 4};

// A failure that may pass counts before a refusal.
Status worse_of(const Status& first, const Status& second) {
    return first || (!second && second.error().code == Errc::busy &&
                     first.error().code != Errc::busy)
               ? second
               : first;
}

Status as_passing(const Error& error) {
    return fail(error.code == Errc::unsupported ? Errc::unsupported : Errc::busy, error.message);
}

Status check_passing(kafka::ErrorCode code, const std::optional<std::string>& message) {
    const Status status = check_code(std::to_underlying(code), message);
    return !status && kafka::is_retriable(code) ? as_passing(status.error()) : status;
}

}  // namespace

// Clients keep to one broker, which may not have heard of a new topic yet.
void SettingsCopy::read(const std::vector<std::string>& topics,
                        const std::function<void(const ByTopic&, const Status&)>& then) {
    const auto reading = std::make_shared<Reading>();
    const auto finish = [reading, then] {
        if (!reading->unknown.empty()) {
            reading->status = worse_of(
                reading->status,
                fail(Errc::busy, fmt::format("the source does not know the settings of {:.249}",
                                             reading->unknown.front())));
        }
        then(reading->found, reading->status);
    };
    ask(kafka::AnyBroker{}, topics, reading, [this, reading, finish] {
        ask(x_link.source->informed(), std::exchange(reading->unknown, {}), reading, finish);
    });
}

void SettingsCopy::ask(const kafka::Target& broker, const std::vector<std::string>& topics,
                       const std::shared_ptr<Reading>& reading, const std::function<void()>& then) {
    runtime::CountDown requests;
    for (std::size_t at = 0; at < topics.size(); at += kTopicsPerRequest) {
        kafka::DescribeConfigsRequest request;
        for (std::size_t i = at; i < std::min(topics.size(), at + kTopicsPerRequest); ++i) {
            request.resources.push_back({api::kTopicResource, topics[i], std::nullopt});
        }
        x_link.source->call(broker, std::move(request), kDescribeConfigsVersions,
                            [this, reading, done = requests.add()](
                                const Result<kafka::DescribeConfigsResponse>& response) {
                                take(response, *reading);
                                done();
                            });
    }
    std::move(requests).wait(then);
}

void SettingsCopy::take(const Result<kafka::DescribeConfigsResponse>& response,
                        Reading& reading) const {
    if (!response) {
        reading.status = worse_of(reading.status, as_passing(response.error()));
        return;
    }
    const auto defaults = api::topic_config_entries(x_link.controls.services.config, {},
                                                    kafka::FeatureLevels::highest());
    for (const auto& topic : response->results | std::views::take(kTopicsPerRequest)) {
        const kafka::ErrorCode code = kafka::error_from_wire(topic.error_code);
        if (code == kafka::ErrorCode::unknown_topic_or_partition) {
            reading.unknown.push_back(topic.resource_name);
        } else if (const Status described = check_passing(code, topic.error_message); described) {
            reading.found[topic.resource_name] = mirror_settings(topic.configs, defaults);
        } else {
            reading.status = worse_of(
                reading.status,
                fail(described.error().code,
                     fmt::format("the source does not describe the settings of {:.249}: {}; "
                                 "the link's user needs DescribeConfigs on it",
                                 topic.resource_name, described.error().message)));
        }
    }
}

void SettingsCopy::copy(std::vector<std::string> topics, const Done& then) {
    const auto end =
        topics.begin() + static_cast<std::ptrdiff_t>(std::min(topics.size(), kTopicsPerRound));
    const std::vector<std::string> rest(end, topics.end());
    topics.erase(end, topics.end());
    const Done go_on = x_life.guard([this, rest, then](const Status& first) {
        if (rest.empty()) {
            then(first);
        } else {
            copy(rest, [first, then](const Status& later) { then(worse_of(first, later)); });
        }
    });
    read(topics, [this, go_on](const ByTopic& found, const Status& status) {
        apply(found, status, go_on);
    });
}

void SettingsCopy::run(const Done& then) {
    std::vector<std::string> names;
    for (const MirrorTopic& topic : x_link.topics()) {
        if (topic.name > x_last_read && names.size() < kTopicsPerRound && topic.record->fetches() &&
            x_link.at_source(topic) != nullptr) {
            names.push_back(topic.name);
        }
    }
    x_last_read = names.size() < kTopicsPerRound ? "" : names.back();
    copy(std::move(names), then);
}

void SettingsCopy::apply(const ByTopic& found, const Status& read_status, const Done& then) {
    api::Cluster& cluster = x_link.controls.services.cluster;
    std::map<std::string, api::ConfigChanges> changed;
    std::vector<std::string> names;
    for (const auto& [topic, copied] : found) {
        const auto& own = cluster.config_of(controller::paths::topic_entity(topic));
        api::ConfigChanges changes = copied.values;
        std::erase_if(changes, [&](const auto& change) {
            const auto present = own.find(change.first);
            return change.second ==
                   (present == own.end() ? std::nullopt : std::optional(present->second));
        });
        if (!changes.empty()) {
            changed.emplace(topic, std::move(changes));
            names.push_back(topic);
        }
    }
    if (changed.empty()) {
        then(read_status);
        return;
    }
    // Settings are asked for by name, which may have passed to another topic by then.
    x_link.source->ask_metadata(names, [this, &cluster, changed, read_status,
                                        then](const Result<mirror::SourceMetadata>& now) {
        Steps writes;
        writes.note(now ? Status() : as_passing(now.error()));
        for (const MirrorTopic& topic : x_link.topics()) {
            const auto changes = changed.find(topic.name);
            if (!now || changes == changed.end() || !topic.record->fetches()) {
                continue;
            }
            if (now->topic(topic.name, topic.record->source_topic_id) == nullptr) {
                writes.note(fail(Errc::busy, "the source does not show the topic " + topic.name));
                continue;
            }
            cluster.alter_config(controller::paths::topic_entity(topic.name), changes->second,
                                 false,
                                 [done = writes.add()](kafka::ErrorCode error, std::string why) {
                                     done(check_passing(error, std::move(why)));
                                 });
        }
        std::move(writes).wait(
            [read_status, then](const Status& written) { then(worse_of(read_status, written)); });
    });
}

}  // namespace millrace::broker::link
