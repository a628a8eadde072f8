// Checks the remote parts of tiered partitions, and that they fit the directories.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "broker/tier/format/store_access.h"
#include "cli/frame/event_runner.h"
#include "cli/verify/verify_partition.h"
#include "lib/object_store/configuration.h"
#include "lib/runtime/posix/thread_disk_pool.h"

namespace millrace::cli {

// Where the objects of a partition are. After a restore, some have the prefix of another cluster.
struct RemotePlace {
    std::string cluster_id;
    kafka::Uuid topic_id;
    std::int32_t partition = 0;

    std::string prefix_in(std::string_view cluster) const {
        return broker::bucket::partition_prefix(cluster, topic_id, partition);
    }
};

class BucketVerifier {
 public:
    struct Choices {
        std::optional<std::string> cluster_id;  // in place of that in meta.properties
        bool reads_records = false;
    };

    BucketVerifier(runtime::FileSystem& files, Choices choices)
        : x_files(files), x_choices(std::move(choices)) {}

    // It comes first. Errors: invalid_argument.
    Status open(const object_store::Configuration& configuration);
    // It gives up when the store is down or refuses access.
    void verify(std::span<const LocalPart> parts, VerifyReport& report);

 private:
    Result<RemotePlace> place_of(const LocalPart& part) const;

    runtime::FileSystem& x_files;
    Choices x_choices;
    EventRunner x_runner;
    runtime::ThreadDiskPool x_threads{x_runner.loop(), 1};
    std::optional<broker::bucket::StoreAccess> x_store;
};

// For a run without the settings of the bucket.
void note_unchecked_bucket(std::span<const LocalPart> parts, VerifyReport& report);

}  // namespace millrace::cli
