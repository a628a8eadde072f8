#include "broker/link/copy/drain.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "broker/link/model/topic_status.h"
#include "lib/base/collections.h"
#include "lib/base/limited_log.h"

namespace millrace::broker::link {

std::vector<std::string> promotion_obstacles(const LinkContext& link,
                                             const std::vector<MirrorTopic>& topics) {
    std::vector<std::string> obstacles;
    if (link.record.is_paused && !link.record.is_closed()) {
        obstacles.push_back(fmt::format(
            "the link {0} is paused; run `millrace link resume {0}` first, or fail it over",
            link.name));
    }
    for (const MirrorTopic& topic : topics) {
        if (const auto stopped = link.facts_of(topic).first_stop(*topic.record)) {
            obstacles.push_back(fmt::format(
                "{}-{} is stopped, so records may be missing. {}", topic.name, stopped->first,
                describe_stop(topic.record->link, topic.name, stopped->second)));
        }
    }
    // Such a broker needs a closing record, which some clients show. A failover cannot wait.
    if (!topics.empty() && link.facts_of(topics.front()).has_old_broker) {
        obstacles.emplace_back("a broker here runs a release before 0.6; finish the upgrade first");
    }
    return obstacles;
}

std::vector<MirrorTopic> with_schemas(const LinkContext& link, std::vector<MirrorTopic> topics) {
    const std::string name(kafka::kSchemasTopic);
    const MirrorTopic schemas{name, value_or(link.controls.records, name, nullptr)};
    const auto place = std::ranges::lower_bound(topics, name, {}, &MirrorTopic::name);
    if (schemas.record == nullptr || schemas.record->phase >= mirror::Phase::stopping ||
        link.controls.services.metadata.topic(name) == nullptr ||
        (place != topics.end() && place->name == name)) {
        return topics;
    }
    // Another link may bring them, if the id of the topic shows that it has the same source.
    if (schemas.record->link == link.name ||
        (link.settings.implies_topic(name) && !link.record.detached.contains(name) &&
         !schemas.record->source_topic_id.is_zero() && link.at_source(schemas) != nullptr)) {
        topics.insert(place, schemas);
    }
    return topics;
}

std::vector<MirrorTopic> Drain::draining() const {
    std::vector<MirrorTopic> topics = x_link.topics();
    std::erase_if(topics, [](const MirrorTopic& topic) {
        return topic.record->phase != mirror::Phase::draining;
    });
    return topics;
}

bool Drain::is_wanted() const {
    return x_link.record.phase == LinkPhase::promoting || !draining().empty();
}

Job<> Drain::run() {
    const bool has_settings = std::exchange(x_has_settings, false);
    if (!is_wanted()) {
        x_watch.forget();
        x_settings_wait = {};
        x_awaited.clear();
    } else if (const Status looked = co_await look(has_settings); !looked) {
        x_watch.forget();
        x_awaited = looked.error().message;
    }
    co_return {};
}

Job<> Drain::look(bool has_settings) {
    runtime::Loop& loop = x_link.controls.services.loop;
    const Instant begun = loop.now();
    const std::vector<MirrorTopic> topics = draining();
    const bool is_whole = x_link.record.phase == LinkPhase::promoting;
    CO_TRY(with_context("the source", co_await x_topics.read_metadata()));
    const std::vector<MirrorTopic> watched = with_schemas(x_link, topics);
    DrainWatch::Look seen;
    seen.copied = CO_TRY(copied_ends(topics, is_whole));
    seen.group_offsets =
        CO_TRY(with_context("the offsets of the groups", co_await x_offsets.run(true))).fingerprint;
    seen.source = CO_TRY(co_await ask_source_ends(x_link, watched, SourceEnd::high_watermark));
    seen.stable = CO_TRY(co_await ask_source_ends(x_link, watched, SourceEnd::last_stable));
    const auto awaited = x_watch.see(seen, begun, loop.now(), x_link.settings.quiet_time);
    x_awaited = awaited.value_or("");
    if (awaited) {
        co_return {};
    }
    co_return co_await (has_settings ? cut_over(topics, is_whole) : copy_settings(topics));
}

Result<Ends> Drain::copied_ends(const std::vector<MirrorTopic>& topics, bool is_whole) const {
    Ends copied;
    std::string missing = x_topics.missing(is_whole);
    if (missing.empty()) {
        missing = x_topics.refused(is_whole);
    }
    std::vector<MirrorTopic> taken;
    for (const MirrorTopic& topic : x_link.topics()) {
        if (std::ranges::binary_search(topics, topic.name, {}, &MirrorTopic::name)) {
            taken.push_back(topic);
        } else if (is_whole && topic.record->phase < mirror::Phase::stopping) {
            missing = "the topic " + topic.name;
        }
    }
    taken = with_schemas(x_link, std::move(taken));
    if (const auto obstacles = promotion_obstacles(x_link, taken); !obstacles.empty()) {
        missing = "a remedy: " + obstacles.front();
    }
    for (const MirrorTopic& topic : taken) {
        for (const PartitionFacts& one : x_link.facts_of(topic).partitions) {
            if (one.report != nullptr && one.report->is_done) {
                copied[{topic.name, kafka::PartitionId(one.index)}] = one.high_watermark;
            }
        }
    }
    return missing.empty() ? Result<Ends>(std::move(copied)) : fail(Errc::busy, missing);
}

// The settings that a topic has at its promotion stay. Copying them takes time, so the source is
// looked at once more afterwards.
Job<> Drain::copy_settings(const std::vector<MirrorTopic>& topics) {
    x_awaited = "the settings of the topics";
    const Status copied =
        co_await x_settings.copy(to_vector<std::string>(topics, &MirrorTopic::name));
    x_has_settings = !x_settings_wait.goes_on(copied, x_link.controls.runtime.loop.now());
    if (!x_has_settings) {
        x_awaited += ": " + copied.error().message;
    } else if (!copied) {
        log_limited(
            LogLevel::warning, "link", x_link.controls.runtime.loop.now(),
            "the promotion of the link {} goes on without some settings; compare them with the source's: {}",
            x_link.name, copied.error().message);
    }
    co_return {};
}

// A link that has ended follows no new topics, also after a crash in the cut-over. A record that has
// changed since the look began makes its write fail, and the next look decides again.
Job<> Drain::cut_over(const std::vector<MirrorTopic>& topics, bool is_whole) {
    const auto close = [this](LinkRecords& links) -> Status {
        const auto link = links.find(x_link.name);
        if (link == links.end() || link->second.phase != LinkPhase::promoting) {
            return fail(Errc::conflict, "the promotion was called off");
        }
        link->second.phase = LinkPhase::promoted;
        return {};
    };
    if (is_whole) {
        CO_TRY(co_await x_link.controls.change_links(close));
    }
    std::vector<MirrorWriter::Change> writes;
    for (const MirrorTopic& topic : topics) {
        if (x_link.controls.services.metadata.topic(topic.name) != nullptr) {
            writes.push_back({topic.name, topic.record->revision,
                              begin_cut_over(*topic.record, x_link.facts_of(topic), false)});
        }
    }
    (void)co_await x_link.controls.writer.write_all(std::move(writes));
    co_return {};
}

}  // namespace millrace::broker::link
