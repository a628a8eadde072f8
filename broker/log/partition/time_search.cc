#include "broker/log/partition/time_search.h"

#include "broker/log/partition/log_parts.h"

namespace millrace::broker::log {
namespace {

void search_disk(LogParts& log, std::optional<std::int64_t> timestamp, std::int64_t bound,
                 const RemoteSearch& remote, const std::function<void(const TimeFound&)>& then) {
    const auto search = [=](LogView& view) -> TimeFound {
        const auto within_bound = [bound](const std::optional<TimestampAndOffset>& found) {
            return found && found->offset < bound ? found : std::nullopt;
        };
        if (remote.found && timestamp) {
            return within_bound(remote.found);
        }
        if (view.segments().has_remote_part() &&
            remote.end < view.segments().local_start_offset()) {
            return fail(Errc::conflict, "segments have left the disk meanwhile");
        }
        const auto local = TRY(timestamp ? view.offset_for_timestamp(*timestamp, bound)
                                         : view.offset_of_max_timestamp());
        const bool is_local =
            !remote.found || (local && local->timestamp > remote.found->timestamp);
        return within_bound(is_local ? local : remote.found);
    };
    look_up_value(log, {}, search, then);
}

}  // namespace

void search_by_time(PartitionLog& log, std::optional<std::int64_t> timestamp, std::int64_t bound,
                    const std::function<void(const TimeFound&)>& then) {
    if (!log.has_remote_part()) {
        search_disk(log.parts(), timestamp, bound, {}, then);
        return;
    }
    const auto remote = log.remote();
    if (remote == nullptr) {
        look_up_value(
            log.parts(), {.last_offset = 0},
            [](LogView&) -> TimeFound {
                return fail(Errc::not_found, "this broker has no bucket");
            },
            then);
        return;
    }
    remote->search(timestamp, [=, weak = log.parts().weak()](const Result<RemoteSearch>& searched) {
        if (const auto alive = weak.lock(); alive && searched) {
            search_disk(*alive, timestamp, bound, *searched, then);
        } else {
            then(searched ? fail(Errc::conflict, "the log was moved or removed")
                          : fail(searched.error()));
        }
    });
}

}  // namespace millrace::broker::log
