// What a consumer with read_committed hides.
#pragma once

#include <map>
#include <set>

#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record.h"

namespace millrace::sim {

// Tells the batches of aborted transactions in one answer, which it is shown in their order (KIP-98).
class AbortFilter {
 public:
    explicit AbortFilter(const kafka::FetchResponseTopicPartition& partition) {
        if (partition.aborted_transactions) {
            for (const auto& aborted : *partition.aborted_transactions) {
                x_coming.emplace(aborted.first_offset, aborted.producer_id);
            }
        }
    }

    // Markers are hidden too.
    bool hides(const kafka::BatchView& batch) {
        while (!x_coming.empty() && x_coming.begin()->first <= batch.last_offset().value()) {
            x_aborting.insert(x_coming.extract(x_coming.begin()).mapped());
        }
        if (!batch.is_control()) {
            return x_aborting.contains(batch.producer_id().value());
        }
        if (const auto marker = kafka::read_end_transaction(batch); marker && !marker->commit) {
            x_aborting.erase(batch.producer_id().value());
        }
        return true;
    }

 private:
    std::multimap<std::int64_t, std::int64_t> x_coming;  // producer ids by first offset
    std::set<std::int64_t> x_aborting;
};

}  // namespace millrace::sim
