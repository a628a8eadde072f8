// Whenever the status of a backup has been green for one period of its check, a restore succeeds. The
// bucket of such a moment is copied, so that no later repair helps the restore.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "tests/sim/backup/restores.h"

namespace millrace::sim::backup {

inline constexpr std::string_view kMistypedSecret = "the secret of the simulated bakcup";

class GreenStatus {
 public:
    void note_right_key(std::string fingerprint) { x_right_fingerprint = std::move(fingerprint); }
    // The period begins anew, because no status can know of an accident at once.
    void note_accident(Instant now);
    // Asks for the status. Succeeds if it has been green for the period, or names a complete check
    // since the accident. Errors: busy if it is green, and others if it is not.
    Status look(Cluster& cluster);
    // As of the last look that succeeded, the backup has all that was committed before this time.
    Instant whole_at() const { return x_promises.back().whole_at; }

    // Restores from the bucket of each look that succeeded. All clusters have to be destroyed.
    Status restore_all(Restores& restores);

 private:
    struct Promise {
        const Cluster* cluster = nullptr;
        kafka::DescribeBackupResponse status;
        Instant whole_at;
        std::map<std::string, std::string> objects;
    };

    // A time of -1 asks for the latest state.
    Status restore(Restores& restores, const Promise& promise, std::int64_t time_ms) const;

    Instant x_accident_at = {};
    Instant x_green_since = kNever;
    std::string x_right_fingerprint;
    std::vector<Promise> x_promises;
};

}  // namespace millrace::sim::backup
