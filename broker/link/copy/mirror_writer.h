// Replaces the mirror records of topics in the coordinators, by compare-and-set.
#pragma once

#include <optional>
#include <set>

#include "broker/api/call/services.h"
#include "broker/link/model/link_store.h"
#include "broker/link/partition/mirror_record.h"
#include "lib/jobs/turns.h"

namespace millrace::broker::link {

class MirrorWriter {
 public:
    struct Change {
        std::string topic;
        std::optional<std::int64_t> revision;  // that is replaced; nothing if there is no record
        std::optional<mirror::MirrorRecord> next;  // nothing removes the record
        // A later revision is replaced too while it mirrors under this floor, which each cut raises.
        std::optional<std::int32_t> or_floor = std::nullopt;
    };

    // The references outlive this object.
    MirrorWriter(const Znodes& znodes, api::Services& services)
        : x_znodes(znodes), x_services(services) {}

    // Raises the revision, even if nobody awaits the result. This broker then has it in force.
    // Errors: conflict (the record has changed); those of Znodes.
    Future<> write(Change change);
    // For an order, which the client repeats after the error busy. That takes the place of conflict.
    Job<> write_all(std::vector<Change> changes);
    bool is_writing(const std::string& topic) const { return x_topics.contains(topic); }

 private:
    static constexpr std::size_t kRunningWritesMax = 200;

    Job<> replace(Change change);

    const Znodes& x_znodes;
    api::Services& x_services;
    jobs::Turns x_turns{x_services.loop, kRunningWritesMax};
    std::multiset<std::string> x_topics;  // of the writes that wait or run
    jobs::Jobs x_writes;
};

}  // namespace millrace::broker::link
