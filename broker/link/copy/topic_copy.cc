#include "broker/link/copy/topic_copy.h"

#include <fmt/format.h>

#include <set>

#include "broker/link/copy/chore.h"
#include "lib/base/log.h"
#include "lib/kafka/admin/link_admin.h"

namespace millrace::broker::link {
namespace {

constexpr std::size_t kCreatedPerRoundMax = 2'000;

// What an earlier round has created may not be in the metadata yet, and then gives `expected`.
api::TopicOutcomes reporting_to(Done then, kafka::ErrorCode expected) {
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

void ask_source_links(mirror::SourceClient& source, bool are_needed,
                      const std::function<void(const Result<SourceLinks>&)>& then) {
    kafka::describe_links(
        source.cluster(), {.with_partitions = are_needed},
        [are_needed, then](const Result<SourceLinks>& links) {
            then(links || !are_needed ? Result<SourceLinks>(links.value_or(SourceLinks()))
                                      : with_context("cannot read the links of the source", links));
        });
}

void TopicCopy::read_metadata(const Done& then) {
    x_link.source->ask_metadata(std::nullopt,
                                [this, then](const Result<mirror::SourceMetadata>& metadata) {
                                    if (metadata) {
                                        x_link.metadata = *metadata;
                                        x_link.metadata_at = x_link.controls.runtime.loop.now();
                                    }
                                    then(metadata ? Status() : fail(metadata.error()));
                                });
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

void TopicCopy::run(const Done& then) {
    x_has_changed = false;
    Steps steps;
    add_partitions(steps.add());
    if (choose({}).empty()) {
        x_settings_wait = {};
    } else {
        ask_source_links(*x_link.source, x_link.settings.is_reverse,
                         [this, done = steps.add()](const Result<SourceLinks>& links) {
                             links ? take_topics(*links, done) : done(fail(links.error()));
                         });
    }
    std::move(steps).wait(then);
}

// The floor of the topic's epochs holds for its new partitions too.
void TopicCopy::add_partitions(const Done& then) {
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
    if (wanted.empty()) {
        then({});
        return;
    }
    x_has_changed = true;
    services.cluster.add_partitions(std::move(wanted), {.timeout_ms = 0},
                                    reporting_to(then, kafka::ErrorCode::invalid_partitions));
}

mirror::MirrorRecord TopicCopy::fresh_record(const mirror::SourceMetadata::Topic& theirs) const {
    // The revisions of an earlier topic of this name are not used again.
    return {.link = x_link.name,
            .source_topic_id = theirs.id,
            .revision = x_link.controls.services.loop.wall_now().millis,
            .epoch_floor = std::min(theirs.highest_epoch(), kSourceEpochMax) + mirror::kEpochLead};
}

void TopicCopy::take_topics(const SourceLinks& source_links, const Done& then) {
    x_source_links = source_links;
    TopicChoice choice = choose(x_source_links);
    x_has_changed |= !choice.created.empty() || !choice.reversed.empty();
    Steps steps;
    steps.note(choice.refusals.empty() ? Status()
                                       : fail(Errc::conflict, summary_of(choice.refusals)));
    for (const auto& [name, promoted] : choice.reversed) {
        const mirror::MirrorRecord fresh = fresh_record(x_link.metadata->topics.at(name));
        const auto before = x_link.controls.records.find(name);
        log_warning("link", "the topic {} becomes a mirror of the link {}", name, x_link.name);
        x_link.controls.writer.write(
            {name,
             before == x_link.controls.records.end() ? std::nullopt
                                                     : std::optional(before->second->revision),
             reversed(fresh, x_link.controls.reports.facts_of(name, fresh), *promoted)},
            steps.add());
    }
    choice.created.resize(std::min(choice.created.size(), kCreatedPerRoundMax));
    create_with_settings(choice.created, steps.add());
    std::move(steps).wait(then);
}

// A refusal of a topic's settings is the problem of their own kind of copying.
void TopicCopy::create_with_settings(const std::vector<std::string>& names, const Done& then) {
    x_settings.read(names, [this, names, then](const SettingsCopy::ByTopic& settings,
                                               const Status& read) {
        Steps steps;
        std::vector<std::string> ready = names;
        if (x_settings_wait.goes_on(read, x_link.controls.runtime.loop.now())) {
            std::erase_if(ready, [&](const std::string& name) { return !settings.contains(name); });
            steps.note(with_context("a new topic waits for its settings", read));
        }
        create(ready, settings, steps.add());
        std::move(steps).wait(then);
    });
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

void TopicCopy::create(const std::vector<std::string>& names, const SettingsCopy::ByTopic& settings,
                       const Done& then) {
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
    if (specs.empty()) {
        then({});
        return;
    }
    x_link.controls.services.cluster.create_topics(
        std::move(specs), {.timeout_ms = 0},
        reporting_to(then, kafka::ErrorCode::topic_already_exists));
}

}  // namespace millrace::broker::link
