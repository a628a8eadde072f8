#include "broker/log/directory/folder_changes.h"

#include <utility>

namespace millrace::broker::log {

FolderChanges::Ticket FolderChanges::begin(const TopicPartition& partition) {
    x_running[partition].numbers.insert(++x_begun);
    return {partition, x_begun};
}

void FolderChanges::end(const Ticket& ticket) {
    Running& running = x_running.at(ticket.partition);
    running.numbers.erase(ticket.number);
    std::vector<runtime::Task> due;
    while (!running.waiting.empty() &&
           (running.numbers.empty() || running.waiting.begin()->first < *running.numbers.begin())) {
        due.push_back(std::move(running.waiting.extract(running.waiting.begin()).mapped()));
    }
    if (running.numbers.empty()) {
        x_running.erase(ticket.partition);
    }
    for (runtime::Task& then : due) {
        then();
    }
    if (x_running.empty() && x_on_idle) {
        std::exchange(x_on_idle, nullptr)();
    }
}

void FolderChanges::after(const TopicPartition& partition, runtime::Task then) {
    const auto found = x_running.find(partition);
    if (found == x_running.end()) {
        then();
    } else {
        found->second.waiting.emplace(x_begun, std::move(then));
    }
}

void FolderChanges::when_idle(runtime::Task then) {
    if (x_running.empty()) {
        then();
    } else {
        x_on_idle = std::move(then);
    }
}

}  // namespace millrace::broker::log
