// The standard output of a consumer. It gathers the text of records and writes it in large pieces.
#pragma once

#include <sys/select.h>

#include <string>

#include "lib/base/result.h"

namespace millrace::cli {

class RecordOutput {
 public:
    // From now on, text stays in a backlog once a turn of the loop has waited 500 ms for the
    // reader. A member of a group needs its loop for heartbeats.
    void limit_waiting();

    std::string& text() { return x_text; }
    // Both fail with io_error.
    Status write_if_large();
    Status end_turn();
    bool has_backlog() const { return x_has_backlog; }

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
