#include "tests/sim/checks/queue_history.h"

#include <fmt/format.h>

#include <algorithm>

namespace millrace::sim {

void QueueHistory::delivered(const Place& place, const std::string& value, std::int16_t count,
                             Instant fetch_sent) {
    Record& record = x_records[place];
    if (record.confirmed_at && *record.confirmed_at < fetch_sent) {
        x_report(fmt::format(
            "offset {} of partition {} was delivered after its acceptance was confirmed",
            place.second, place.first));
    }
    if (!record.value.empty() && record.value != value) {
        x_report(fmt::format("offset {} of partition {} was delivered as {} and as {}",
                             place.second, place.first, record.value, value));
    }
    if (count < 1 || count > kDeliveryLimit) {
        x_report(fmt::format("{} was delivered with the count {}", value, count));
    }
    record.value = value;
    record.deliveries = std::max(record.deliveries, count);
}

void QueueHistory::acceptance_confirmed(const Place& place, Instant now) {
    if (Record& record = x_records[place]; !record.confirmed_at) {
        record.confirmed_at = now;
        ++x_accepted;
    }
}

void QueueHistory::letter_read(const Place& place, const std::string& value) {
    Record& record = x_records[place];
    record.has_letter = true;
    if (record.value != value) {
        x_report(fmt::format("the dead letter of {} has the value '{}'", record.value, value));
    }
    if (!record.was_rejected && record.deliveries < kDeliveryLimit - kUnseenDeliveriesMax) {
        x_report(
            fmt::format("{} has a dead letter, and was neither rejected nor exhausted", value));
    }
}

std::optional<QueueHistory::Place> QueueHistory::missing_letter() const {
    for (const auto& [place, record] : x_records) {
        if (!record.was_processed && !record.has_letter) {
            return place;
        }
    }
    return std::nullopt;
}

void QueueHistory::check_final(const std::map<std::int32_t, KafkaHistory::Log>& logs) {
    for (const auto& [partition, log] : logs) {
        for (const auto& [offset, value] : log) {
            const auto node = x_records.extract({partition, offset});
            const Record record = node.empty() ? Record{.value = value} : node.mapped();
            if (record.value != value) {
                x_report(fmt::format("offset {} of partition {} is {}, and was delivered as {}",
                                     offset, partition, value, record.value));
            }
            if (record.acceptances == 0 &&
                record.deliveries < kDeliveryLimit - kUnseenDeliveriesMax) {
                x_report(fmt::format(
                    "lost: offset {} of partition {} has left the queue unaccepted after {} deliveries",
                    offset, partition, record.deliveries));
            }
        }
    }
    for (const auto& [place, record] : x_records) {
        x_report(fmt::format("{} was delivered, and is not committed at offset {} of partition {}",
                             record.value, place.second, place.first));
    }
}

}  // namespace millrace::sim
