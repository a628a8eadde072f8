// Fetches the records that a RecordScan wants. It joins no group and commits nothing.
#pragma once

#include <memory>
#include <optional>

#include "console/call.h"
#include "console/kafka_client.h"
#include "console/schemas/schema_source.h"

namespace millrace::console {

class RecordReader {
 public:
    static constexpr long kScansMax = 8;

    RecordReader(runtime::Loop& loop, runtime::Network& network, KafkaClient& link,
                 const std::optional<registry::ClientSettings>& registry);

    // Answers with a page of records, or with the one that the parameter `offset` names.
    void read(const CallPtr& call, bool is_single);

 private:
    class Job;

    runtime::Loop& x_loop;
    KafkaClient& x_link;
    std::optional<SchemaSource> x_schemas;
    std::shared_ptr<bool> x_running = std::make_shared<bool>();  // every scan holds a copy
};

}  // namespace millrace::console
