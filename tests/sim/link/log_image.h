// What a consumer has read of a partition, and the comparisons of such images. Each check returns
// the first difference as an error.
#pragma once

#include <map>
#include <vector>

#include "lib/kafka/links.h"
#include "lib/kafka/produce_fetch.h"
#include "lib/kafka/record.h"
#include "tests/sim/link/site.h"

namespace millrace::sim::link {

struct LogImage {
    Place place;
    std::int64_t start = 0;
    std::int64_t stable_end = 0;  // it was read up to here
    std::int64_t end = 0;
    std::map<std::int64_t, Bytes> batches = {};    // by base offset
    std::map<std::int64_t, Entry> committed = {};  // by offset

    // Takes a response to a fetch with read_committed, and returns the next offset to fetch.
    Result<std::int64_t> add(const kafka::FetchResponseTopicPartition& fetched, std::int64_t from);
    bool is_compacted() const { return place.topic == kTable; }
    // Whether compaction may have removed a record with this offset and key.
    bool supersedes(std::int64_t offset, const std::string& key) const;
};

using CutOver = kafka::DescribeLinksResponse::Link::Topic::Partition;

kafka::BatchView view_of(const Bytes& batch);
Entry entry_of(const kafka::Record& record);

// Below `end` both have the same batches, or the same last value of each key if they are compacted.
// The copy has aborted the transactions in `aborted`, whatever has become of them in the source.
Status check_same_below(const LogImage& source, const LogImage& copy, std::int64_t end,
                        const std::vector<kafka::AbortedByLink>& aborted = {});
// The records that were acknowledged for this partition are there, unless they were aborted.
Status check_acknowledged(const LogImage& log, const std::vector<AcknowledgedEntry>& acknowledged);
// The cut-over aborts the open transactions, and writes nothing else. All that follows it has a new
// leader epoch, and no later value occurs twice.
Status check_cut_over(const LogImage& log, const CutOver& cut);

}  // namespace millrace::sim::link
