// The znode with the restores and the conflict, which every broker follows.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/cluster/znodes.h"

namespace millrace::broker::backup {

class RecordWatch {
 public:
    using Edit = std::function<Status(kafka::BackupRecord&)>;

    explicit RecordWatch(std::function<void()> on_change) : x_on_change(std::move(on_change)) {}

    // The reference stays valid until detach. What is known stays without a session.
    void attach(server::CoordinatorReads& reads);
    void detach() { x_reads = nullptr; }
    bool is_attached() const { return x_reads != nullptr; }

    bool is_known() const { return x_is_known; }
    const kafka::BackupRecord& record() const { return x_record; }
    // Null if there is no such restore.
    const kafka::RestoreOrder* find(std::int64_t id) const;

    // The last restore of the whole cluster; null if there is none.
    const kafka::RestoreOrder* last_whole() const;

    // record() shows the result afterwards.
    Job<> change(Znodes& znodes, Edit edit);
    Job<> change_order(Znodes& znodes, std::int64_t id,
                       std::function<void(kafka::RestoreOrder&)> edit);

 private:
    void watch();
    void take(BytesView data);

    std::function<void()> x_on_change;
    server::CoordinatorReads* x_reads = nullptr;
    bool x_is_known = false;
    kafka::BackupRecord x_record;
    runtime::Life x_life;
};

inline bool is_whole(const kafka::RestoreOrder& order) {
    return order.source_topic_id.is_zero();
}
// Whether the controller has work to do for it.
bool is_running(const kafka::RestoreOrder& order);
archive::CutName cut_of(const kafka::RestoreOrder& order);
archive::Pin pin_of(const kafka::RestoreOrder& order, const std::string& own_cluster_id,
                    bool is_for_tiered);

}  // namespace millrace::broker::backup
