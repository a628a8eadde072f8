#include "broker/link/copy/drain.h"

#include <algorithm>
#include <utility>

#include "lib/base/collections.h"
#include "lib/base/limited_log.h"
#include "lib/jobs/in_parallel.h"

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
    DrainWatch::Look seen;
    seen.copied = CO_TRY(copied_ends(topics, is_whole));
    seen.group_offsets =
        CO_TRY(with_context("the offsets of the groups", co_await x_offsets.run(true))).fingerprint;
    seen.source = CO_TRY(co_await ask_source_ends(x_link, topics, SourceEnd::high_watermark));
    seen.stable = CO_TRY(co_await ask_source_ends(x_link, topics, SourceEnd::last_stable));
    const auto awaited = x_watch.see(seen, begun, loop.now(), x_link.settings.quiet_time);
    x_awaited = awaited.value_or("");
    if (awaited) {
        co_return {};
    }
    co_return co_await (has_settings ? cut_over(topics, is_whole) : copy_settings(topics));
}

Result<Ends> Drain::copied_ends(const std::vector<MirrorTopic>& topics, bool is_whole) const {
    Ends copied;
    std::string missing = is_whole ? x_topics.missing() : "";
    if (is_whole && missing.empty()) {
        missing = x_topics.refused();
    }
    for (const MirrorTopic& topic : x_link.topics()) {
        const bool is_taken =
            std::ranges::binary_search(topics, topic.name, {}, &MirrorTopic::name);
        if (!is_taken && is_whole && topic.record->phase < mirror::Phase::stopping) {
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
                copied.emplace(id, partition.high_watermark);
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
    std::vector<Future<>> writes;
    for (const MirrorTopic& topic : topics) {
        if (x_link.controls.services.metadata.topic(topic.name) != nullptr) {
            writes.push_back(x_link.controls.writer.write(
                {topic.name, topic.record->revision,
                 begin_cut_over(*topic.record, x_link.facts_of(topic), false)}));
        }
    }
    (void)co_await jobs::all_of(std::move(writes));
    co_return {};
}

}  // namespace millrace::broker::link
