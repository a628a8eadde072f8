// The standard output of a consumer. It gathers the text of records and writes it in large pieces.
#pragma once

#include <sys/select.h>

#include <string>

#include "cli/kafka/records/consumer_run.h"

namespace millrace::cli {

class RecordOutput : public ConsumerListener {
 public:
    // From now on, text stays in a backlog once a turn of the loop has waited 500 ms for the
    // reader. A member of a group needs its loop for heartbeats.
    void on_assigned(const kafka::PartitionFetcher::Starts& starts) override;
    void on_committed(const kafka::PartitionFetcher::Positions& positions,
                      const Status& status) override;
    bool has_backlog() const override { return x_has_backlog; }

    std::string& text() { return x_text; }
    // Both fail with io_error.
    Status write_if_large();
    Status on_records_end() override;

 private:
    static constexpr timeval kWaitInTurnMax{.tv_sec = 0, .tv_usec = 500'000};

    Status write();
    bool wait_for_room();

    std::string x_text;
    bool x_is_waiting_limited = false;
    bool x_has_backlog = false;
    timeval x_wait_left = kWaitInTurnMax;
};

}  // namespace millrace::cli
