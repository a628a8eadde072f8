// The controller's side of a copy: it keeps the brokers at work, and adds up how far they are.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/format/cut_check.h"
#include "broker/backup/restore/restore_plan.h"

namespace millrace::broker::backup {

// The bytes of a partition's tiered segments that have to be downloaded.
using TieredBytes = std::map<archive::PartitionId, std::uint64_t>;

std::string no_room_text(std::int32_t broker);

class CopyWatch {
 public:
    // The references outlive this object. It keeps the last two current.
    CopyWatch(ControlContext& context, const RestoredTopics& topics, const TieredBytes& tiered,
              kafka::CopyOrders orders, archive::Progress& progress, std::string& problem);

    // Ends when every partition is committed. An error of check, which runs in each round, ends it too.
    Job<> run(std::function<Job<>()> check);

    // Where a broker has last reported a problem. The id is that in the cut, or zero if the broker
    // could not begin at all.
    struct Stall {
        archive::PartitionId id;
        std::int64_t offset = 0;
    };
    std::optional<Stall> take_stall() { return std::exchange(x_stall, std::nullopt); }

 private:
    struct Pending {
        archive::PartitionId source;
        Shared<archive::Image> image;
        std::uint64_t tiered_bytes = 0;
        std::int64_t end_offset = 0;
        std::int64_t bytes_left() const;
    };

    Job<> ask(std::int32_t broker, const Bytes& body, std::string& problem);
    std::string why_waiting() const;
    Job<> name_full_disks(std::string& problem);

    ControlContext& x_context;
    kafka::CopyOrders x_orders;
    archive::Progress& x_progress;
    std::string& x_problem;
    std::map<archive::PartitionId, Pending> x_pending;  // by the id of the new topic
    std::map<kafka::Uuid, std::string> x_names;
    std::optional<Stall> x_stall;
};

}  // namespace millrace::broker::backup
