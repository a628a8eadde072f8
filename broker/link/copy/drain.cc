#include "broker/link/copy/drain.h"

#include <algorithm>
#include <utility>

#include "lib/base/limited_log.h"

namespace millrace::broker::link {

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

template <class T>
bool Drain::goes_on(const Round& round, const Result<T>& step) {
    if (!step) {
        x_watch.forget();
        x_awaited = step.error().message;
        round.then({});
    }
    return step.has_value();
}

void Drain::run(const Done& then) {
    const bool has_settings = std::exchange(x_has_settings, false);
    if (!is_wanted()) {
        x_watch.forget();
        x_settings_wait = {};
        x_awaited.clear();
        then({});
        return;
    }
    const auto round =
        std::make_shared<Round>(draining(), x_link.record.phase == LinkPhase::promoting,
                                x_link.controls.services.loop.now(), then, has_settings);
    x_topics.read_metadata([this, round](const Status& read) {
        if (goes_on(*round, with_context("the source", read))) {
            copy_offsets(round);
        }
    });
}

void Drain::copy_offsets(const RoundPtr& round) {
    std::string missing = round->is_whole ? x_topics.missing() : "";
    if (round->is_whole && missing.empty()) {
        missing = x_topics.refused();
    }
    for (const MirrorTopic& topic : x_link.topics()) {
        const bool is_taken =
            std::ranges::binary_search(round->topics, topic.name, {}, &MirrorTopic::name);
        if (!is_taken && round->is_whole && topic.record->phase < mirror::Phase::stopping) {
            missing = "the topic " + topic.name;
        }
        if (!is_taken) {
            continue;
        }
        for (const PartitionFacts& partition : x_link.facts_of(topic).partitions) {
            const kafka::TopicPartition id{topic.name, kafka::PartitionId(partition.index)};
            if (partition.stop(*topic.record).cause != mirror::StopCause::none) {
                missing = "a remedy for " + id.to_string() + ", which is stopped";
            } else if (partition.report != nullptr && partition.report->is_done) {
                round->look.copied.emplace(id, partition.high_watermark);
            }
        }
    }
    if (!goes_on(*round, missing.empty() ? Status() : fail(Errc::busy, missing))) {
        return;
    }
    x_offsets.run(true, [this, round](const Result<OffsetCopy::Found>& found) {
        if (goes_on(*round, with_context("the offsets of the groups", found))) {
            round->look.group_offsets = found->fingerprint;
            read_ends(round);
        }
    });
}

void Drain::read_ends(const RoundPtr& round) {
    const auto take_stable = [this, round](const Result<Ends>& stable) {
        if (goes_on(*round, stable)) {
            round->look.stable = *stable;
            decide(round);
        }
    };
    ask_source_ends(x_link, round->topics, mirror::SourceOffset::high_watermark,
                    [this, round, take_stable](const Result<Ends>& ends) {
                        if (goes_on(*round, ends)) {
                            round->look.source = *ends;
                            ask_source_ends(x_link, round->topics,
                                            mirror::SourceOffset::last_stable, take_stable);
                        }
                    });
}

// A link that has ended follows no new topics, also after a crash in the cut-over.
void Drain::decide(const RoundPtr& round) {
    const auto awaited = x_watch.see(round->look, round->begun, x_link.controls.services.loop.now(),
                                     x_link.settings.quiet_time);
    x_awaited = awaited.value_or("");
    if (awaited) {
        round->then({});
        return;
    }
    if (!round->has_settings) {
        copy_settings(round);
        return;
    }
    if (!round->is_whole) {
        cut_over(round);
        return;
    }
    const auto close = [name = x_link.name](LinkRecords& links) -> Status {
        const auto link = links.find(name);
        if (link == links.end() || link->second.phase != LinkPhase::promoting) {
            return fail(Errc::conflict, "the promotion was called off");
        }
        link->second.phase = LinkPhase::promoted;
        return {};
    };
    x_link.controls.store.change(close, x_life.guard([this, round](const Status& closed) {
        if (goes_on(*round, closed)) {
            cut_over(round);
        }
    }));
}

// The settings that a topic has at its promotion stay. Copying them takes time, so the source is
// looked at once more afterwards.
void Drain::copy_settings(const RoundPtr& round) {
    std::vector<std::string> names;
    names.reserve(round->topics.size());
    for (const MirrorTopic& topic : round->topics) {
        names.push_back(topic.name);
    }
    x_awaited = "the settings of the topics";
    x_settings.copy(std::move(names), x_life.guard([this, round](const Status& copied) {
        x_has_settings = !x_settings_wait.goes_on(copied, x_link.controls.runtime.loop.now());
        if (!x_has_settings) {
            x_awaited += ": " + copied.error().message;
        } else if (!copied) {
            log_limited(
                LogLevel::warning, "link", x_link.controls.runtime.loop.now(),
                "the promotion of the link {} goes on without some settings; compare them with the source's: {}",
                x_link.name, copied.error().message);
        }
        round->then({});
    }));
}

// A record that has changed since the round began makes its write fail.
void Drain::cut_over(const RoundPtr& round) {
    Steps writes;
    for (const MirrorTopic& topic : round->topics) {
        if (x_link.controls.services.metadata.topic(topic.name) != nullptr) {
            x_link.controls.writer.write(
                {topic.name, topic.record->revision,
                 begin_cut_over(*topic.record, x_link.facts_of(topic), false)},
                writes.add());
        }
    }
    std::move(writes).wait(round->then);
}

}  // namespace millrace::broker::link
