// Reads and searches the remote part of one log, on any of its replicas.
#pragma once

#include "broker/tier/service/read_ahead.h"

namespace millrace::broker::tier {

class RemoteReader {
 public:
    explicit RemoteReader(Catalog& catalog) : x_catalog(catalog), x_ahead(catalog) {}

    // See log::RemotePart.
    Job<log::RemoteRecords> read(log::RemoteRead request);
    Job<log::RemoteSearch> search(std::optional<std::int64_t> timestamp);

 private:
    using Aborted = std::vector<log::AbortedTransaction>;
    using Found = std::optional<log::TimestampAndOffset>;
    // A record is wanted if it has at least this time and lies between these offsets.
    struct Wanted {
        std::int64_t timestamp = 0;
        std::int64_t first_offset = 0;
        std::int64_t end_offset = 0;
    };

    template <class T, class Attempt>
    Job<T> with_current_head(Attempt attempt);
    Job<log::RemoteRecords> try_read(log::RemoteRead request);
    Job<log::RemoteRecords> read_segment(bucket::RemoteSegment segment, log::RemoteRead request);
    Job<Aborted> find_aborted(LogInBucket log, std::int64_t first_offset, std::int64_t end_offset);
    Job<Aborted> find_local_aborted(std::int64_t marker_offset, std::int64_t end_offset);
    Job<log::RemoteSearch> try_search(std::optional<std::int64_t> timestamp);
    Job<Found> search_segment(bucket::RemoteSegment segment, Wanted wanted);
    static Result<Found> search_block(BytesView batches, const Wanted& wanted);

    Catalog& x_catalog;
    ReadAhead x_ahead;
};

}  // namespace millrace::broker::tier
