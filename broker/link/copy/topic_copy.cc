#include "broker/link/copy/topic_copy.h"

#include <fmt/format.h>

#include <set>

#include "broker/link/copy/offset_copy.h"
#include "lib/base/collections.h"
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

std::string with_ways_on(const std::string& link, const std::string& topic,
                         const std::string& why) {
    return fmt::format(
        "{0}; to make it a mirror run `millrace link attach {1} --topics {2}`, and to leave it "
        "out run `millrace link detach {1} --topics {2}`",
        why, link, topic);
}

}  // namespace

Job<SourceLinks> ask_source_links(mirror::SourceClient& source, bool with_partitions) {
    const Result<SourceLinks> links = co_await Future<SourceLinks>([&](const auto& done) {
        kafka::describe_links(source.cluster(), {.with_partitions = with_partitions}, done);
    });
    const bool is_hidden =
        !links && (links.error().code == Errc::unsupported ||
                   admin::refusal_of(links) == kafka::ErrorCode::cluster_authorization_failed);
    co_return links || (with_partitions && !is_hidden)
        ? with_context("cannot read the links of the source", links)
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
                         {services.cluster_id, services.metadata, x_link.controls.records,
                          x_link.record.detached, services.loop.wall_now().millis});
}

std::string TopicCopy::missing(bool is_whole) const {
    if (!x_link.metadata) {
        return "the topics of the source";
    }
    const TopicChoice choice = choose(x_source_links);
    for (const std::string& name : choice.created) {
        if (name == kafka::kSchemasTopic ? x_schemas_read.has_value() : is_whole) {
            return "the topic " + name;
        }
    }
    for (const MirrorTopic& topic : x_link.topics()) {
        const auto* theirs = topic.record->fetches() ? x_link.at_source(topic) : nullptr;
        if (is_whole && theirs != nullptr &&
            theirs->partitions.size() >
                x_link.controls.services.metadata.partition_count(topic.name)) {
            return "the new partitions of " + topic.name;
        }
    }
    return {};
}

std::string TopicCopy::refused(bool is_whole) const {
    const TopicChoice choice = is_whole ? choose(x_source_links) : TopicChoice();
    std::vector<std::string> refusals;
    if (!x_link.settings.implies_topic(kafka::kSchemasTopic)) {
        refusals.push_back(schemas_problem());
        std::erase(refusals, "");
    }
    for (const auto& [name, why] : choice.refusals) {
        if (name != kafka::kSchemasTopic) {
            refusals.push_back(with_ways_on(x_link.name, name, why));
        }
    }
    return refusals.empty() ? "" : "a topic that is not copied: " + summary_of(refusals);
}

std::string TopicCopy::schemas_problem() const {
    const std::string name(kafka::kSchemasTopic);
    if (x_link.record.is_closed()) {
        return "";
    }
    // A topic that is being promoted may follow the schemas, as after a crash in their cut-over.
    const auto stays = [](const MirrorTopic& topic) {
        return topic.record->phase < mirror::Phase::draining;
    };
    if (x_link.have_schemas_left() && std::ranges::any_of(x_link.topics(), stays)) {
        return with_ways_on(
            x_link.name, name,
            "the source's new schemas are not copied, because _schemas was cut over");
    }
    const TopicChoice choice = choose(x_source_links);
    const std::string* refusal = find_value(choice.refusals, name);
    if (refusal == nullptr && (x_schemas_read || std::ranges::count(choice.created, name) == 0)) {
        return "";
    }
    return "the source's schemas are not copied, so an id may mean another schema here: " +
           (x_schemas_read ? with_ways_on(x_link.name, name, *refusal)
                           : x_schemas_read.error().message);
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

Job<> TopicCopy::take_topics() {
    if (const TopicChoice all = choose({}); all.created.empty() && all.refusals.empty()) {
        x_settings_wait = {};
        x_schemas_read = {};
        co_return {};
    }
    x_source_links = CO_TRY(co_await ask_source_links(*x_link.source, x_link.settings.is_reverse));
    TopicChoice choice = choose(x_source_links);
    x_schemas_read = co_await try_schemas(choice);
    x_has_changed |= !choice.created.empty();
    choice.created.resize(std::min(choice.created.size(), kCreatedPerRoundMax));
    const Status created = co_await create_with_settings(choice.created);
    CO_TRY(co_await attach_unasked(std::move(choice.existing)));
    co_return created;
}

// A link whose owner has never asked for the schemas makes no mirror that it cannot fill.
Job<> TopicCopy::try_schemas(TopicChoice& choice) {
    const std::string name(kafka::kSchemasTopic);
    if (!x_link.settings.implies_topic(name) ||
        (!choice.refusals.contains(name) && std::ranges::count(choice.created, name) == 0)) {
        co_return {};
    }
    if (const Status read = co_await try_reading(x_link, name); !read) {
        std::erase(choice.created, name);
        std::erase_if(choice.existing, [&](const Attachment& topic) { return topic.name == name; });
        co_return with_context("the link needs Read on _schemas, or --no-schemas", read);
    }
    co_return {};
}

// An empty topic of schemas, and what the source of a reversed link promotes later. Nothing is cut.
Job<> TopicCopy::attach_unasked(std::vector<Attachment> topics) {
    const auto returns = [this](const Attachment& topic) {
        return x_link.settings.is_reverse && topic.is_reversal;
    };
    std::erase_if(topics, [&](const Attachment& topic) {
        // The live topics of a link that has promoted the schemas must be able to register more.
        const bool is_promoted = topic.before != nullptr && topic.before->link != x_link.name &&
                                 topic.before->link != mirror::kDeletedLink;
        return !returns(topic) && (topic.name != kafka::kSchemasTopic || is_promoted);
    });
    CO_TRY(co_await compare_topics(x_link, topics));
    std::erase_if(topics, [&](const Attachment& topic) {
        return !topic.failure.empty() || x_link.record.is_closed() ||
               (returns(topic) ? topic.needs_cut() : !topic.is_empty());
    });
    x_has_changed |= !topics.empty();
    co_return co_await attach_topics(x_link, topics, false);
}

// A refusal of a topic's settings is the problem of their own kind of copying.
Job<> TopicCopy::create_with_settings(std::vector<std::string> names) {
    const SettingsCopy::Reading read = CO_TRY(co_await x_settings.read(names));
    const bool waits = x_settings_wait.goes_on(read.status, x_link.controls.runtime.loop.now());
    std::erase_if(names, [&](const auto& name) { return waits && !read.found.contains(name); });
    CO_TRY(co_await drop_positions(names));
    const Status created = co_await create(names, read.found);
    co_return waits ? with_context("a new topic waits for its settings", read.status) : created;
}

// A coordinator that fails while a topic is deleted keeps its offsets, as in Kafka. A group would
// then skip the first records of a mirror that has the same name.
Job<> TopicCopy::drop_positions(const std::vector<std::string>& names) {
    std::vector<kafka::CommitLinkOffsetsRequest::Limit> limits;
    limits.reserve(names.size());
    for (const std::string& name : names) {
        limits.push_back({.topic = name, .partition = 0, .offset = -1});
    }
    const Status dropped = co_await lower_group_offsets(x_link.controls, limits);
    co_return with_context(
        fmt::format("{} is not created until old positions under its name can be dropped",
                    summary_of(names)),
        dropped);
}

// A broker that is down counts too, so that its absence does not leave a topic with too few replicas.
std::int16_t TopicCopy::replication_factor(const mirror::SourceMetadata::Topic& theirs) const {
    const api::Services& services = x_link.controls.services;
    if (x_link.settings.replication_factor > 0) {
        return x_link.settings.replication_factor;
    }
    std::set<std::int32_t> brokers = key_set(services.metadata.all_brokers());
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
        const MirrorSettings copied = value_or(settings, name, mirror_settings({}, {}));
        for (const auto& [key, value] : copied.values) {
            if (value) {
                spec.configs[key] = *value;
            }
        }
        spec.mirror = encode(fresh_record(x_link, *theirs));
    }
    return Future<>([&](const auto& done) {
        specs.empty() ? done({})
                      : x_link.controls.services.cluster.create_topics(
                            std::move(specs), {.timeout_ms = 0, .by = x_link.asker()},
                            reporting_to(done, kafka::ErrorCode::topic_already_exists));
    });
}

}  // namespace millrace::broker::link
