// The ranges of one segment that were verified a moment ago, so that consumers that catch up
// together need one check between them. Pure.
#pragma once

#include <cstdint>
#include <vector>

namespace millrace::broker::log {

class VerifiedRanges {
 public:
    static constexpr std::int64_t kTrustMillis = 5000;

    // When a check was made, and the generation of the log's segments at that time.
    struct Moment {
        std::int64_t millis = 0;
        std::uint64_t generation = 0;
    };
    // The place between two batches.
    struct Boundary {
        std::uint64_t position = 0;
        std::int64_t offset = 0;
    };

    // Notes that the batches from the position up to the end are intact.
    void add(std::uint64_t position, const Boundary& end, const Moment& now);
    // Where the trusted batches end that follow the start without a gap. The search stops once it
    // has passed the limit.
    Boundary trusted_end(Boundary start, std::uint64_t limit, const Moment& now) const;

 private:
    struct Range {
        std::uint64_t position = 0;
        Boundary end;
        Moment checked;  // of its first batch
    };

    std::vector<Range> x_ranges;  // the oldest comes first
};

}  // namespace millrace::broker::log
