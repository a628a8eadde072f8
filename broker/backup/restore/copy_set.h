// The partitions that this broker is restoring. The controller's requests keep them going.
#pragma once

#include "broker/backup/restore/partition_copy.h"

namespace millrace::broker::backup {

class CopySet {
 public:
    explicit CopySet(BackupContext& context)
        : x_context(context),
          x_turns{{context.loop(), CopyTurns::kAll}, {context.loop(), CopyTurns::kLarge}} {}
    ~CopySet() { x_context.loop().cancel(x_timer); }
    CopySet(const CopySet&) = delete;
    CopySet& operator=(const CopySet&) = delete;

    // Begins the CopyOrders that are not under way, and reports. Errors: those of reading a cut.
    Result<kafka::CopyReport> follow(BytesView body, const kafka::RestoreOrder* last_whole);
    void clear();

 private:
    using Restore = kafka::CopyOrders::Restore;
    struct Source {
        std::optional<Result<Shared<archive::Cut>>> cut;  // nothing while it is being read
        Instant used_at{};
        jobs::Jobs load;
    };
    struct Copy {
        std::unique_ptr<PartitionCopy> copy;
        Instant used_at{};
    };

    Result<Shared<archive::Cut>> cut_of(const archive::Backup& backup, const Restore& restore);
    void follow_topic(const CopyPlan& common, const archive::Topic& topic,
                      const Restore::Topic& wanted, const LostRanges& lost,
                      const kafka::RestoreOrder* last_whole, kafka::CopyReport& report);
    void drop_unused();

    BackupContext& x_context;
    CopyTurns x_turns;
    std::map<std::string, Source> x_sources;  // by CutPart::key
    std::map<archive::PartitionId, Copy> x_copies;
    std::map<std::string, std::shared_ptr<archive::PieceBlocks>> x_blocks;  // by the source's id
    runtime::TimerId x_timer = runtime::TimerId::none;
};

}  // namespace millrace::broker::backup
