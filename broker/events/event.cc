#include "broker/events/event.h"

#include "broker/events/recorder.h"

namespace millrace::broker::events {

Subject of_cluster(std::string label) {
    return {Scope::cluster, std::move(label)};
}

Subject of_broker(std::int32_t id) {
    return of_cluster(fmt::format("broker {}", id));
}

Subject of_topic(std::string topic) {
    return {Scope::topic, "", std::move(topic)};
}

Subject of_partition(const kafka::TopicPartition& partition) {
    return {Scope::topic, "", partition.topic, partition.partition.value()};
}

Subject of_group(std::string id, std::string topic, std::int32_t partition) {
    return {Scope::group, std::move(id), std::move(topic), partition};
}

Subject of_transaction(std::string transactional_id) {
    return {Scope::transaction, std::move(transactional_id)};
}

std::string to_string(const Event& event) {
    return short_line(summary_of(event));
}

void Sink::emit(Event event) const {
    if (x_recorder == nullptr) {
        emit_at_once(std::move(event));
    } else {
        x_recorder->record(summary_of(std::move(event)));
    }
}

void Sink::emit_at_once(Event event) const {
    Summary summary = summary_of(std::move(event));
    write_to_log(summary);
    if (x_recorder != nullptr) {
        x_recorder->keep_logged(std::move(summary));
    }
}

}  // namespace millrace::broker::events
