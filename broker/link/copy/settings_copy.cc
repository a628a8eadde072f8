#include "broker/link/copy/settings_copy.h"

#include <fmt/format.h>

#include <ranges>

#include "broker/metadata/zk_paths.h"
#include "lib/base/collections.h"
#include "lib/jobs/in_parallel.h"
#include "lib/kafka/admin/cluster.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kTopicsPerRequest = 100;
constexpr std::size_t kTopicsPerRound = 1024;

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

}  // namespace

// Clients keep to one broker, which may not have heard of a new topic yet.
Job<SettingsCopy::Reading> SettingsCopy::read(std::vector<std::string> topics) {
    Reading reading;
    topics = CO_TRY(co_await ask(kafka::AnyBroker{}, topics, reading));
    topics = CO_TRY(co_await ask(x_link.source->informed(), topics, reading));
    if (!topics.empty()) {
        reading.status = worse_of(
            reading.status,
            fail(Errc::busy,
                 fmt::format("the source does not know the settings of {:.249}", topics.front())));
    }
    co_return reading;
}

Job<std::vector<std::string>> SettingsCopy::ask(kafka::Target broker,
                                                const std::vector<std::string>& topics,
                                                Reading& reading) {
    std::vector<Future<admin::Configs>> calls;
    std::vector<admin::ConfigQuery> queries;
    for (const std::string& topic : topics) {
        queries.push_back({{.name = topic}});
        if (queries.size() == kTopicsPerRequest || &topic == &topics.back()) {
            calls.push_back(
                x_link.ask_source(admin::describe_configs(std::exchange(queries, {})).to(broker)));
        }
    }
    std::vector<std::string> unknown;
    for (Future<admin::Configs>& call : calls) {
        const Result<admin::Configs> described = co_await call;
        if (!described) {
            reading.status = worse_of(reading.status, as_passing(described.error()));
            continue;
        }
        const auto defaults = api::topic_config_entries(x_link.controls.services.config, {},
                                                        kafka::FeatureLevels::highest());
        for (const auto& [topic, entries] : *described | std::views::take(kTopicsPerRequest)) {
            if (entries) {
                reading.found[topic.name] = mirror_settings(*entries, defaults);
            } else if (admin::refusal_of(entries) == kafka::ErrorCode::unknown_topic_or_partition) {
                unknown.push_back(topic.name);
            } else {
                const Error refusal = worded(entries.error()).error();
                reading.status = worse_of(
                    reading.status,
                    fail(refusal.code,
                         fmt::format("the source does not describe the settings of {:.249}: {}; "
                                     "the link's user needs DescribeConfigs on it",
                                     topic.name, refusal.message)));
            }
        }
    }
    co_return unknown;
}

Job<> SettingsCopy::copy(std::vector<std::string> topics) {
    Status status;
    for (auto next = topics.begin(); next != topics.end();) {
        const auto first =
            std::exchange(next, std::ranges::next(next, kTopicsPerRound, topics.end()));
        const Reading reading = CO_TRY(co_await read(std::vector(first, next)));
        const Status applied = co_await apply(reading.found);
        status = worse_of(status, worse_of(reading.status, applied));
    }
    co_return status;
}

Job<> SettingsCopy::run() {
    std::erase_if(x_link.differences, [this](const auto& one) {
        const auto record =
            value_or(x_link.controls.records, one.first.substr(one.first.find(' ') + 1), {});
        return one.first.starts_with("topic ") && (!record || !record->fetches());
    });
    std::vector<std::string> names;
    for (const MirrorTopic& topic : x_link.topics()) {
        if (topic.name > x_last_read && names.size() < kTopicsPerRound && topic.record->fetches() &&
            x_link.at_source(topic) != nullptr) {
            names.push_back(topic.name);
        }
    }
    x_last_read = names.size() < kTopicsPerRound ? "" : names.back();
    return copy(std::move(names));
}

Job<> SettingsCopy::apply(const ByTopic& found) {
    api::Cluster& cluster = x_link.controls.services.cluster;
    std::map<std::string, api::ConfigChanges> changed;
    for (const auto& [topic, copied] : found) {
        const auto& own = cluster.config_of(controller::paths::topic_entity(topic));
        SettingsPlan plan =
            plan_settings(copied.values, own, x_link.controls.services.config.values().topics,
                          !x_link.settings.follows_log_start);
        x_link.differences["topic " + topic] = std::move(plan.differences);
        if (!plan.changes.empty()) {
            changed.emplace(topic, std::move(plan.changes));
        }
    }
    if (changed.empty()) {
        co_return {};
    }
    // Settings are asked for by name, which may have passed to another topic by then.
    const auto now = co_await Future<mirror::SourceMetadata>(
        [&](const auto& done) { x_link.source->ask_metadata(key_vector(changed), done); });
    if (!now) {
        co_return as_passing(now.error());
    }
    Status status;
    std::vector<Future<>> writes;
    for (const MirrorTopic& topic : x_link.topics()) {
        if (!changed.contains(topic.name) || !topic.record->fetches()) {
            continue;
        }
        if (now->topic(topic.name, topic.record->source_topic_id) != nullptr) {
            writes.push_back(x_link.alter_config(controller::paths::topic_entity(topic.name),
                                                 changed.at(topic.name)));
        } else if (status) {
            status = fail(Errc::busy, "the source does not show the topic " + topic.name);
        }
    }
    co_return worse_of(status, co_await jobs::all_of(std::move(writes)));
}

}  // namespace millrace::broker::link
