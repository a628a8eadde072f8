// Reads and rolls a log in tests.
#pragma once

#include "broker/log/partition/log_parts.h"
#include "broker/log/partition/partition_log.h"

namespace millrace::broker::log::testing {

// Does the work of a read thread at once, with a view of the whole log.
class Reader {
 public:
    explicit Reader(PartitionLog& log) : x_log(log) {}

    auto read(const ReadRequest& request) { return with_view(&LogView::read, request); }
    auto read_verified(const ReadRequest& request) {
        return with_view(&LogView::read_verified, request);
    }
    auto aborted_transactions(std::int64_t first_offset, std::int64_t end_offset) {
        return with_view(&LogView::aborted_transactions, first_offset, end_offset);
    }
    auto offset_for_timestamp(std::int64_t timestamp, std::int64_t upper_bound) {
        return with_view(&LogView::offset_for_timestamp, timestamp, upper_bound);
    }
    auto offset_of_max_timestamp() { return with_view(&LogView::offset_of_max_timestamp); }

 private:
    template <class Call, class... Arguments,
              class Found = std::invoke_result_t<Call, LogView&, Arguments...>>
    Found with_view(Call call, const Arguments&... arguments) {
        Found found;
        const auto work = [&](LogView& view) -> Status {
            found = TRY((view.*call)(arguments...));
            return {};
        };
        LookUp look_up(x_log.parts(), {}, work, [&](const Status& status) {
            if (!status) {
                found = fail(status.error());
            }
        });
        if (look_up.begin()) {
            look_up.run();
        }
        look_up.end();
        return found;
    }

    PartitionLog& x_log;
};

// Begins a segment at the end of the log, unless the active one is empty.
inline Status roll(PartitionLog& log) {
    return log.parts().segments().active().size() == 0 ? Status{} : log.parts().roller().roll();
}

}  // namespace millrace::broker::log::testing
