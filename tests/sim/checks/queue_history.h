// Checks what the consumers of a share group saw (KIP-932).
//
// Rules: a delivered record is in the final log, at that offset. No record is delivered to a fetch
// that was sent after its acceptance was confirmed. In the end every record was accepted by a
// request that may have had its effect, or has come close to the delivery limit. With a dead-letter
// topic, each record that nobody has processed ends up there, and none that has never failed.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "lib/base/time.h"
#include "tests/sim/kafka_history.h"

namespace millrace::sim {

class QueueHistory {
 public:
    static constexpr std::int16_t kDeliveryLimit = 10;
    static constexpr const char* kDeadLetterTopic = "dlq.workers";
    using Place = std::pair<std::int32_t, std::int64_t>;  // partition and offset

    explicit QueueHistory(KafkaHistory::Report report) : x_report(std::move(report)) {}

    void delivered(const Place& place, const std::string& value, std::int16_t count,
                   Instant fetch_sent);

    // A rejection counts as an acceptance: both finish the record.
    void acceptance_sent(const Place& place) { ++x_records[place].acceptances; }
    void acceptance_refused(const Place& place) { --x_records[place].acceptances; }
    void acceptance_confirmed(const Place& place, Instant now);

    // A consumer has made up its mind, whatever becomes of its acknowledgement.
    void processed(const Place& place) { x_records[place].was_processed = true; }
    void rejected(const Place& place) { x_records[place].was_rejected = true; }
    void letter_read(const Place& place, const std::string& value);
    // A record that needs a dead letter, if none has been read for it.
    std::optional<Place> missing_letter() const;

    void check_final(const std::map<std::int32_t, KafkaHistory::Log>& logs);

    std::size_t accepted() const { return x_accepted; }

 private:
    static constexpr std::int16_t kUnseenDeliveriesMax = 3;  // in a row, whose responses were lost

    struct Record {
        std::string value;
        std::int16_t deliveries = 0;  // the highest count that a consumer has seen
        int acceptances = 0;          // sent, and not known to be refused
        std::optional<Instant> confirmed_at;
        bool was_processed = false;
        bool was_rejected = false;
        bool has_letter = false;
    };

    KafkaHistory::Report x_report;
    std::map<Place, Record> x_records;
    std::size_t x_accepted = 0;
};

}  // namespace millrace::sim
