#include "broker/events/recorder.h"

#include <utility>

namespace millrace::broker::events {
namespace {

// Each event counts with all its texts, so a summary is well below RecentEvents::kBytesPerWeight.
constexpr std::size_t kQueueBytesMax = 2 << 20;

}  // namespace

Recorder::~Recorder() {
    x_loop.cancel(x_timer);
    flush_all(true);
}

void Recorder::record(Summary event) {
    const Subject subject = event.items.front().subject;
    const std::string text = fmt::format("{}\n{}\n{}\n{}\n{}", event.kind.name, event.what,
                                         event.why, event.by.principal, event.by.address);
    Queue& queue = x_queues[event.kind.component];
    const auto similar = queue.last_with_text.find(text);
    const auto earlier = queue.last_with_subject.find(subject);
    const bool is_change = event.kind.weight == Weight::change;
    // A queue can drop records of one partition in every turn.
    const bool may_repeat = !is_change && subject.scope == Scope::group;
    const bool joins =
        similar != queue.last_with_text.end() &&
        (earlier == queue.last_with_subject.end() || earlier->second < similar->second ||
         (may_repeat && earlier->second == similar->second));
    if (x_timer == runtime::TimerId::none) {
        x_period_end = x_loop.now() + RateLimit::kPeriod;
        x_timer = x_loop.run_after(kSummaryInterval, [this] { tick(); });
    }
    if (is_change && !x_limit.admit(event.kind, subject, !joins)) {
        return;
    }
    const bool may_wait =
        (is_change || may_repeat) &&
        !x_last_seen.insert_or_assign({text, is_change ? Subject() : subject}, x_loop.now()).second;
    const std::size_t index = joins ? similar->second : queue.summaries.size();
    queue.last_with_text[text] = queue.last_with_subject[subject] = index;
    queue.bytes += event.bytes();
    if (joins) {
        queue.summaries[index].items.push_back(std::move(event.items.front()));
    } else {
        queue.summaries.emplace_back(std::move(event)).time = x_loop.wall_now();
    }
    if (queue.bytes >= kQueueBytesMax) {
        flush(queue);
    } else if (!may_wait && !std::exchange(queue.is_due, true)) {
        x_loop.at_turn_end(x_life.guard([this, &queue] { flush(queue); }));
    }
}

void Recorder::keep_logged(Summary event) {
    x_loop.post(x_life.guard([this, event = std::move(event)]() mutable {
        event.time = x_loop.wall_now();
        x_recent.add(std::move(event));
    }));
}

void Recorder::publish(std::vector<Summary> summaries) {
    for (Summary& summary : summaries) {
        write_to_log(summary);
        x_recent.add(std::move(summary));
    }
}

void Recorder::flush(Queue& queue) {
    publish(std::exchange(queue, {}).summaries);
}

void Recorder::flush_all(bool ends_period) {
    for (auto& [component, queue] : x_queues) {
        flush(queue);
    }
    if (ends_period) {
        x_last_seen.clear();
        publish(x_limit.end_period(x_loop.wall_now()));
    }
}

// Runs for as long as a period of the limit lasts.
void Recorder::tick() {
    const Instant now = x_loop.now();
    flush_all(now >= x_period_end);
    std::erase_if(x_last_seen,
                  [&](const auto& seen) { return now - seen.second >= kSummaryInterval; });
    x_timer = now >= x_period_end ? runtime::TimerId::none
                                  : x_loop.run_after(kSummaryInterval, [this] { tick(); });
}

}  // namespace millrace::broker::events
