#include "broker/link/copy/topic_copy.h"

#include <fmt/format.h>

#include <set>

#include "lib/jobs/in_parallel.h"
#include "lib/kafka/admin/link_admin.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kCreatedPerRoundMax = 2'000;

// What an earlier round has created may not be in the metadata yet, and then gives `expected`.
api::TopicOutcomes reporting_to(std::function<void(Status)> then, kafka::ErrorCode expected) {
    return [expected, then = std::move(then)](const std::vector<api::TopicOutcome>& outcomes) {
        std::vector<std::string> failures;
        for (const api::TopicOutcome& outcome : outcomes) {
            if (outcome.error != kafka::ErrorCode::none && outcome.error != expected) {
                failures.push_back(
                    fmt::format("cannot create {}: {}", outcome.topic, outcome.message));
            }
        }
        then(failures.empty() ? Status() : fail(Errc::conflict, summary_of(failures)));
    };
}

}  // namespace

Job<SourceLinks> ask_source_links(mirror::SourceClient& source, bool are_needed) {
    const Result<SourceLinks> links = co_await Future<SourceLinks>([&](const auto& done) {
        kafka::describe_links(source.cluster(), {.with_partitions = are_needed}, done);
    });
    co_return links || are_needed ? with_context("cannot read the links of the source", links)
                                  : SourceLinks();
}

Job<> TopicCopy::read_metadata() {
    x_link.metadata = CO_TRY(co_await Future<mirror::SourceMetadata>(
        [&](const auto& done) { x_link.source->ask_metadata(std::nullopt, done); }));
    x_link.metadata_at = x_link.controls.runtime.loop.now();
    co_return {};
}

TopicChoice TopicCopy::choose(const SourceLinks& source_links) const {
    const api::Services& services = x_link.controls.services;
    if (x_link.record.is_closed() || !x_link.metadata) {
        return {};
    }
    return choose_topics(x_link.name, x_link.settings, *x_link.metadata, source_links,
                         {services.cluster_id, services.metadata, x_link.controls.records});
}

std::string TopicCopy::missing() const {
    if (!x_link.metadata) {
        return "the topics of the source";
    }
    const TopicChoice choice = choose(x_source_links);
    if (!choice.created.empty() || !choice.reversed.empty()) {
        return "the topic " +
               (choice.created.empty() ? choice.reversed.front().name : choice.created.front());
    }
    for (const MirrorTopic& topic : x_link.topics()) {
        const auto* theirs = topic.record->fetches() ? x_link.at_source(topic) : nullptr;
        if (theirs != nullptr &&
            theirs->partitions.size() >
                x_link.controls.services.metadata.partition_count(topic.name)) {
            return "the new partitions of " + topic.name;
        }
    }
    return {};
}

std::string TopicCopy::refused() const {
    const std::vector<std::string> refusals = choose(x_source_links).refusals;
    return refusals.empty() ? "" : "a topic that is not copied: " + summary_of(refusals);
}

Job<> TopicCopy::run() {
    x_has_changed = false;
    Future<> adding = add_partitions();
    const Status taken = co_await take_topics();
    CO_TRY(co_await adding);
    co_return taken;
}

// The floor of the topic's epochs holds for its new partitions too.
Future<> TopicCopy::add_partitions() {
    api::Services& services = x_link.controls.services;
    std::vector<controller::MorePartitions> wanted;
    for (const MirrorTopic& topic : x_link.topics()) {
        const auto* theirs = topic.record->fetches() ? x_link.at_source(topic) : nullptr;
        if (theirs != nullptr &&
            theirs->partitions.size() > services.metadata.partition_count(topic.name)) {
            wanted.push_back(
                {topic.name, static_cast<std::int32_t>(theirs->partitions.size()), std::nullopt});
        }
    }
    x_has_changed |= !wanted.empty();
    return Future<>([&](const auto& done) {
        wanted.empty() ? done({})
                       : services.cluster.add_partitions(
                             std::move(wanted), {.timeout_ms = 0, .by = x_link.asker()},
                             reporting_to(done, kafka::ErrorCode::invalid_partitions));
    });
}

mirror::MirrorRecord TopicCopy::fresh_record(const mirror::SourceMetadata::Topic& theirs) const {
    // The revisions of an earlier topic of this name are not used again.
    return {.link = x_link.name,
            .source_topic_id = theirs.id,
            .revision = x_link.controls.services.loop.wall_now().millis,
            .epoch_floor = std::min(theirs.highest_epoch(), kSourceEpochMax) + mirror::kEpochLead};
}

Job<> TopicCopy::take_topics() {
    if (choose({}).empty()) {
        x_settings_wait = {};
        co_return {};
    }
    x_source_links = CO_TRY(co_await ask_source_links(*x_link.source, x_link.settings.is_reverse));
    TopicChoice choice = choose(x_source_links);
    x_has_changed |= !choice.created.empty() || !choice.reversed.empty();
    std::vector<Future<>> reversals;
    for (const auto& [name, promoted] : choice.reversed) {
        const mirror::MirrorRecord fresh = fresh_record(x_link.metadata->topics.at(name));
        const auto before = x_link.controls.records.find(name);
        reversals.push_back(x_link.controls.writer.write(
            {name,
             before == x_link.controls.records.end() ? std::nullopt
                                                     : std::optional(before->second->revision),
             reversed(fresh, x_link.controls.reports.facts_of(name, fresh), *promoted)}));
    }
    choice.created.resize(std::min(choice.created.size(), kCreatedPerRoundMax));
    const Status created = co_await create_with_settings(choice.created);
    const Status written = co_await jobs::all_of(std::move(reversals));
    if (!choice.refusals.empty()) {
        co_return fail(Errc::conflict, summary_of(choice.refusals));
    }
    co_return written ? created : written;
}

// A refusal of a topic's settings is the problem of their own kind of copying.
Job<> TopicCopy::create_with_settings(std::vector<std::string> names) {
    const SettingsCopy::Reading read = CO_TRY(co_await x_settings.read(names));
    const bool waits = x_settings_wait.goes_on(read.status, x_link.controls.runtime.loop.now());
    std::erase_if(names, [&](const auto& name) { return waits && !read.found.contains(name); });
    const Status created = co_await create(names, read.found);
    co_return waits ? with_context("a new topic waits for its settings", read.status) : created;
}

// A broker that is down counts too, so that its absence does not leave a topic with too few replicas.
std::int16_t TopicCopy::replication_factor(const mirror::SourceMetadata::Topic& theirs) const {
    const api::Services& services = x_link.controls.services;
    if (x_link.settings.replication_factor > 0) {
        return x_link.settings.replication_factor;
    }
    std::set<std::int32_t> brokers;
    for (const auto& [id, broker] : services.metadata.all_brokers()) {
        brokers.insert(id);
    }
    for (const auto& [name, topic] : services.metadata.topics()) {
        if (brokers.size() >= theirs.replicas) {
            break;
        }
        for (const auto& [index, partition] : topic.partitions) {
            brokers.insert(partition.replicas.begin(), partition.replicas.end());
        }
    }
    return static_cast<std::int16_t>(std::max<std::int64_t>(
        services.config.values().replication_factor,
        static_cast<std::int64_t>(std::min(theirs.replicas, brokers.size()))));
}

Future<> TopicCopy::create(const std::vector<std::string>& names,
                           const SettingsCopy::ByTopic& settings) {
    std::vector<controller::TopicSpec> specs;
    std::map<std::size_t, std::int16_t> factors;  // by the source's
    for (const std::string& name : names) {
        const auto* theirs = x_link.metadata->topic(name, {});
        if (theirs == nullptr || x_link.record.is_closed()) {
            continue;
        }
        if (!factors.contains(theirs->replicas)) {
            factors[theirs->replicas] = replication_factor(*theirs);
        }
        controller::TopicSpec& spec = specs.emplace_back(
            name, static_cast<std::int32_t>(theirs->partitions.size()), factors[theirs->replicas]);
        const auto read = settings.find(name);
        const MirrorSettings copied =
            read == settings.end() ? mirror_settings({}, {}) : read->second;
        for (const auto& [key, value] : copied.values) {
            if (value) {
                spec.configs[key] = *value;
            }
        }
        spec.mirror = encode(fresh_record(*theirs));
    }
    return Future<>([&](const auto& done) {
        specs.empty() ? done({})
                      : x_link.controls.services.cluster.create_topics(
                            std::move(specs), {.timeout_ms = 0, .by = x_link.asker()},
                            reporting_to(done, kafka::ErrorCode::topic_already_exists));
    });
}

}  // namespace millrace::broker::link
