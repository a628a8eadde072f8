// What the tiered partitions of one broker share.
#pragma once

#include <map>
#include <string>

#include "broker/api/call/backups.h"
#include "broker/api/call/services.h"
#include "broker/tier/service/head_store.h"
#include "broker/tier/service/object_cache.h"
#include "broker/tier/service/writers.h"

namespace millrace::broker::tier {

struct TierContext {
    static constexpr std::size_t kErrandsAtOnce = 16;
    static constexpr std::int32_t kCopiesUsual = 2;

    runtime::Runtime runtime;
    api::Services& services;
    HeadStore& heads;
    StoreAccess store;
    Writers::FollowBucket follow_bucket;
    Writers writers{services, heads, store, follow_bucket};
    const settings::TierSettings& settings = services.config.values().tier;
    ObjectCache cache{runtime.loop, store, settings};
    jobs::Turns errands{runtime.loop, kErrandsAtOnce};     // small requests of leaders
    jobs::Turns sweeps{runtime.loop, kErrandsAtOnce / 2};  // these errands may take long
    jobs::Turns removals{runtime.loop, kErrandsAtOnce / 4};
    jobs::Turns checks{runtime.loop, kErrandsAtOnce / 2};  // each holds a few blocks
    jobs::Turns copies{runtime.loop, static_cast<std::size_t>(
                                         settings.copiers > 0 ? settings.copiers : kCopiesUsual)};
    jobs::Turns long_checks{runtime.loop,
                            static_cast<std::size_t>(std::max(settings.copiers, kCopiesUsual))};
    jobs::Pace copy_pace{runtime.loop};
    std::int64_t stamp_number = 0;  // the highest one that this broker has used or seen
    // When the read-ahead of each reader was last used, by a number of its own.
    std::map<std::uint64_t, Instant> readers = {};
    std::uint64_t reader_number = 0;
    // Segments that come back are written in order, on one lane for each log directory.
    std::map<runtime::ThreadGroup, runtime::DiskLane> lanes = {};
    // Their leaders here find no object, and their heads name another URL.
    std::set<kafka::TopicPartition> misplaced = {};
    runtime::Life life = {};

    Instant now() const { return runtime.loop.now(); }
    // Without the level, a broker that cannot read the bucket might become the leader.
    bool may_tier() const { return services.features.has(kafka::Feature::tier); }
    // Errors: those of Writers::may_write.
    Status may_upload() const {
        if (services.backups != nullptr && services.backups->has_conflict() && !writers.is_copy()) {
            return fail(
                Errc::already_exists,
                "another cluster writes to this prefix of the bucket; see millrace backup status");
        }
        return writers.may_write();
    }
    // A cut may need what no manifest does any more, so the collector of the backup deletes it.
    bool leaves_deletions_to_backup() const {
        return services.backups != nullptr && services.backups->has_cuts();
    }
};

}  // namespace millrace::broker::tier
