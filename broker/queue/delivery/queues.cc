#include "broker/queue/delivery/queues.h"

namespace millrace::broker::queue {

Queues::Queues(runtime::Loop& loop, replica::ReplicaSet& replicas,
               const group::GroupConfigs& configs, SubmitState submit)
    : x_context{.loop = loop,
                .replicas = replicas,
                .configs = configs,
                .submit = std::move(submit),
                .schedule = [this](std::shared_ptr<Queue> queue) { schedule(std::move(queue)); },
                .report = std::bind_front(&Queues::report, this)} {}

void Queues::report(const std::string& group, const kafka::TopicPartition& at, GivenUp& records) {
    if (!records.is_empty()) {
        x_unreported[{group, at}].absorb(records);
        if (!x_is_report_paused) {
            report_and_pause();
        }
    }
}

// No limit applies to losses, so those of a consumer that fails on every record are added up.
void Queues::report_and_pause() {
    constexpr Duration kReportPause = 1s;
    x_is_report_paused = !x_unreported.empty();
    if (x_is_report_paused) {
        emit_given_up();
        x_context.loop.run_after(kReportPause, x_life.guard([this] { report_and_pause(); }));
    }
}

void Queues::emit_given_up() {
    for (auto& [key, records] : std::exchange(x_unreported, {})) {
        for (events::Event& event : records.take(key.first, key.second)) {
            x_context.replicas.surroundings().events.emit(std::move(event));
        }
    }
}

// The member may also have locks in partitions that it has removed from its session.
void Queues::close(ShareSession& session) {
    if (const auto group = x_groups.find(*session.group); group != x_groups.end()) {
        for (const auto& [id, queue] : group->second) {
            queue->release_all(*session.member);
        }
    }
    x_sessions.erase(session);
}

std::function<void()> Queues::closer_of(const void* connection) {
    return x_life.guard([this, connection] {
        while (ShareSession* session = x_sessions.find_opened_on(connection)) {
            ++x_evictions;
            close(*session);
        }
    });
}

void Queues::close_all() {
    x_sessions.clear();
    for (const auto& [group, queues] : x_groups) {
        for (const auto& [id, queue] : queues) {
            queue->close({kafka::ErrorCode::unsupported_version, "Share groups are switched off."});
        }
    }
}

void Queues::set_levels(const kafka::FeatureLevels& levels) {
    x_context.has_dead_letter_topics = levels.has_dead_letter_topics();
    if (!levels.has(kafka::Feature::share)) {
        close_all();
    }
}

LetterCounts& Queues::letter_counts(const std::string& group) {
    const auto& configured = x_context.configs.by_group;
    if (x_letter_counts.size() > 2 * configured.size()) {
        std::erase_if(x_letter_counts,
                      [&](const auto& entry) { return !configured.contains(entry.first); });
    }
    return x_letter_counts[group];
}

Queue* Queues::find(const std::string& group, const PartitionId& id) const {
    const auto queues = x_groups.find(group);
    if (queues == x_groups.end()) {
        return nullptr;
    }
    const auto found = queues->second.find(id);
    return found == queues->second.end() ? nullptr : found->second.get();
}

// A closed queue that is replaced here stays alive until its last step.
std::shared_ptr<Queue> Queues::obtain(const ShareSession& session, const PartitionId& id,
                                      replica::Partition& partition) {
    std::shared_ptr<Queue>& queue = x_groups[*session.group][id];
    if (queue == nullptr || queue->partition() == nullptr) {
        queue = std::make_shared<Queue>(x_context, session.group, id, partition,
                                        x_fences.find(*session.group, id));
    }
    return queue;
}

void Queues::for_each(const std::function<void(const Queue&)>& visit) const {
    for (const auto& [group, queues] : x_groups) {
        for (const auto& [id, queue] : queues) {
            visit(*queue);
        }
    }
}

void Queues::request_step() {
    if (x_due.empty() && x_tasks.empty()) {
        x_context.loop.at_turn_end(x_life.guard([this] { step_due(); }));
    }
}

void Queues::schedule(std::shared_ptr<Queue> queue) {
    request_step();
    x_due.push_back(std::move(queue));
}

void Queues::run_later(std::function<void()> task) {
    request_step();
    x_tasks.push_back(std::move(task));
}

void Queues::step_due() {
    ++x_context.round;
    const auto due = std::exchange(x_due, {});
    for (const std::function<void()>& task : std::exchange(x_tasks, {})) {
        task();
    }
    for (const std::shared_ptr<Queue>& queue : due) {
        if (!queue->step() && find(queue->group(), queue->id()) == queue.get()) {
            drop(*queue);
        }
    }
}

void Queues::drop(const Queue& queue) {
    x_fences.keep(queue.group(), queue.id(), queue.fence());
    const auto group = x_groups.find(queue.group());
    group->second.erase(queue.id());
    if (group->second.empty()) {
        x_groups.erase(group);
    }
}

}  // namespace millrace::broker::queue
