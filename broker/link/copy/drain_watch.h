// Decides when a planned cut-over may end the copying: the source has stood still for the quiet
// time, no transaction is open there, and everything is here. A pure core.
#pragma once

#include <optional>
#include <string>

#include "broker/link/copy/source_ends.h"

namespace millrace::broker::link {

class DrainWatch {
 public:
    // Of all partitions that are being promoted together.
    struct Look {
        Ends copied;  // before the groups' offsets were read; partitions that are not current lack
        std::uint64_t group_offsets = 0;  // their fingerprint
        Ends source;                      // after the groups' offsets were committed here
        Ends stable;                      // after that
    };

    // Returns what is still awaited, or nothing. `begun` is when the source was first asked.
    std::optional<std::string> see(const Look& look, Instant begun, Instant now,
                                   Duration quiet_time);
    // A look has failed, so the source may have moved unseen.
    void forget() { x_still_since.reset(); }

 private:
    Ends x_source;
    std::uint64_t x_group_offsets = 0;
    std::optional<Instant> x_still_since;
    std::string x_reason;  // of the last change
};

}  // namespace millrace::broker::link
