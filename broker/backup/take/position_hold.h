// This broker's part in a cut: it holds its high watermarks, and remembers where they stood.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/backup/format/image_rules.h"

namespace millrace::broker::backup {

class PositionHold {
 public:
    explicit PositionHold(BackupContext& context) : x_context(context) {}
    ~PositionHold() { x_context.loop().cancel(x_timer); }
    PositionHold(const PositionHold&) = delete;
    PositionHold& operator=(const PositionHold&) = delete;

    void hold(const kafka::HoldOrder& order);
    // Errors: timed_out (the hold has ended by itself).
    Status release(const kafka::HoldOrder& order);
    // Errors: conflict (another round has begun).
    Result<kafka::PositionReport> report(const kafka::HoldOrder& order);
    void end();

 private:
    BackupContext& x_context;
    std::int64_t x_round = 0;
    Instant x_began{};
    runtime::TimerId x_timer = runtime::TimerId::none;
    std::vector<archive::Position> x_positions;
};

}  // namespace millrace::broker::backup
