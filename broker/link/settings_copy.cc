#include "broker/link/settings_copy.h"

#include <fmt/format.h>

#include "broker/link/chore.h"
#include "broker/metadata/zk_paths.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kTopicsPerRequest = 100;
constexpr std::size_t kTopicsPerRound = 1024;
constexpr kafka::VersionRange kDescribeConfigsVersions{1, 4};

}  // namespace

void SettingsCopy::read(const std::vector<std::string>& topics,
                        const std::function<void(const ByTopic&, const Status&)>& then) {
    const auto found = std::make_shared<ByTopic>();
    Steps requests;
    for (std::size_t at = 0; at < topics.size(); at += kTopicsPerRequest) {
        kafka::DescribeConfigsRequest request;
        for (std::size_t i = at; i < std::min(topics.size(), at + kTopicsPerRequest); ++i) {
            request.resources.push_back({api::kTopicResource, topics[i], std::nullopt});
        }
        x_link.source->call(
            kafka::AnyBroker{}, std::move(request), kDescribeConfigsVersions,
            [this, found, done = requests.add()](
                const Result<kafka::DescribeConfigsResponse>& got) { done(take(got, *found)); });
    }
    std::move(requests).wait([found, then](const Status& status) { then(*found, status); });
}

Status SettingsCopy::take(const Result<kafka::DescribeConfigsResponse>& response,
                          ByTopic& found) const {
    if (!response) {
        return fail(response.error());
    }
    const auto defaults = api::topic_config_entries(x_link.controls.services.config, {});
    Status status;
    for (const auto& topic : response->results) {
        const Status described = check_code(topic.error_code, topic.error_message);
        if (described) {
            found[topic.resource_name] = mirror_settings(topic.configs, defaults);
        } else if (status) {
            status = fail(Errc::conflict,
                          fmt::format("the source does not describe the settings of {:.249}: {}; "
                                      "the link's user needs DescribeConfigs on it",
                                      topic.resource_name, described.error().message));
        }
    }
    return status;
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
    read(names,
         [this, then](const ByTopic& found, const Status& status) { apply(found, status, then); });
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
        writes.note(now ? read_status : fail(now.error()));
        for (const MirrorTopic& topic : x_link.topics()) {
            const auto changes = changed.find(topic.name);
            if (!now || changes == changed.end() || !topic.record->fetches() ||
                now->topic(topic.name, topic.record->source_topic_id) == nullptr) {
                continue;
            }
            cluster.alter_config(controller::paths::topic_entity(topic.name), changes->second,
                                 false,
                                 [done = writes.add()](kafka::ErrorCode error, std::string why) {
                                     done(check_code(std::to_underlying(error), std::move(why)));
                                 });
        }
        std::move(writes).wait(then);
    });
}

}  // namespace millrace::broker::link
