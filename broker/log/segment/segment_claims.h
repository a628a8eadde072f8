// Long work on the closed segments of a log claims them, so that other work leaves them alone.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <utility>

#include "broker/log/format/compaction_watch.h"
#include "lib/base/check.h"

namespace millrace::broker::log {

class SegmentClaims {
 public:
    enum class Purpose : std::uint8_t { compaction, repair, move };
    // The claim lasts until its owner drops it, on the loop.
    using Claim = std::shared_ptr<const Purpose>;

    // A log has at most one claim for each purpose.
    Claim take(Purpose purpose) {
        CHECK(!has(purpose));
        Claim claim = std::make_shared<const Purpose>(purpose);
        x_claims.at(std::to_underlying(purpose)) = claim;
        return claim;
    }
    bool has(Purpose purpose) const { return !x_claims.at(std::to_underlying(purpose)).expired(); }
    // Segments are being replaced, so nothing but a truncation may drop or replace one.
    bool is_rewriting() const { return has(Purpose::compaction) || has(Purpose::repair); }

    auto& compactions(this auto& self) { return self.x_compactions; }

 private:
    CompactionWatch x_compactions;
    std::array<std::weak_ptr<const Purpose>, 3> x_claims;
};

}  // namespace millrace::broker::log
