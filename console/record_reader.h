// Fetches the records that a RecordScan wants. It joins no group and commits nothing.
#pragma once

#include <memory>

#include "console/call.h"
#include "console/kafka_link.h"

namespace millrace::console {

class RecordReader {
 public:
    static constexpr long kScansMax = 8;

    RecordReader(runtime::Loop& loop, KafkaLink& link) : x_loop(loop), x_link(link) {}

    // Answers with a page of records, or with the one that the parameter `offset` names.
    void read(const CallPtr& call, bool is_single);

 private:
    class Job;

    runtime::Loop& x_loop;
    KafkaLink& x_link;
    std::shared_ptr<bool> x_running = std::make_shared<bool>();  // every scan holds a copy
};

}  // namespace millrace::console
