// Reads the dead-letter topic of the share group, which has one partition.
#include "lib/base/text.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record.h"
#include "tests/sim/clients/kafka_caller.h"

namespace millrace::sim {

namespace {

class LetterReaderProgram : public CallerProgram {
 public:
    using CallerProgram::CallerProgram;

 private:
    void begin() override {
        const std::string topic(QueueHistory::kDeadLetterTopic);
        kafka::FetchRequest request{.max_wait_ms = 300, .min_bytes = 1, .max_bytes = 1 << 20};
        request.topics.push_back(
            {.topic = topic,
             .partitions = {{.fetch_offset = x_next, .partition_max_bytes = 1 << 20}}});
        ask(kafka::LeaderOf{{topic, kafka::PartitionId(0)}}, request, 12,
            [this](kafka::ErrorCode error, const kafka::FetchResponse& response) {
                if (error == kafka::ErrorCode::none && !response.topics.empty()) {
                    take(response.topics[0].partitions.at(0).records.bytes);
                }
                after_up_to(20, [this] { begin(); });
            });
    }

    void take(BytesView bytes) {
        for (kafka::BatchReader batches(bytes); batches.next();) {
            auto records = kafka::RecordReader::open(batches.batch(), 1 << 20);
            while (records && records->next()) {
                const kafka::Record& letter = records->record();
                x_workload.queue.letter_read(
                    {parse_integer<std::int32_t>(as_text(*letter.headers.at(1).value)).value(),
                     parse_integer<std::int64_t>(as_text(*letter.headers.at(2).value)).value()},
                    to_text(letter.value.value_or(BytesView())));
                ++x_workload.counts["dead letters"];
            }
            x_next = batches.batch().next_offset().value();
        }
    }

    std::int64_t x_next = 0;
};

}  // namespace

MakeProgram kafka_letter_reader(World& world, KafkaWorkload& workload) {
    return [&world, &workload](const runtime::Runtime& runtime,
                               const std::function<void(std::string)>&) {
        return std::make_unique<LetterReaderProgram>(runtime, world, "letters", workload);
    };
}

}  // namespace millrace::sim
