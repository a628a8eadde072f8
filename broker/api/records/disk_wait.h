// How long a Fetch or a ShareFetch waits for partitions whose records are being read. Pure.
#pragma once

#include <cstdint>

#include "lib/base/time.h"

namespace millrace::broker::api {

// What a request could tell at once, apart from the partitions that are being read.
enum class ReadyNews : std::uint8_t {
    none,
    for_consumer,
    for_queue,        // also for a partition whose queue is being loaded
    for_replication,  // fresh records for a follower, for which producers wait
};

struct DiskWait {
    Instant deadline;  // the end of the request's own wait for more records
    Instant reading_since;
    ReadyNews news = ReadyNews::none;

    // When the response leaves without those partitions. Their reads go on for the next request.
    Instant end() const {
        switch (news) {
            case ReadyNews::for_consumer:
                return reading_since + 250ms;
            case ReadyNews::for_queue:
                return reading_since + 100ms;
            case ReadyNews::for_replication:
                return reading_since + 2ms;
            case ReadyNews::none:
                break;
        }
        return deadline + 10s;  // a read may begin at the deadline
    }
};

}  // namespace millrace::broker::api
