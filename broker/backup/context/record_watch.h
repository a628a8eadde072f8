// The znode with the restores and the conflict, which every broker follows.
#pragma once

#include "broker/backup/context/backup_context.h"
#include "broker/cluster/watched_node.h"
#include "lib/kafka/backup_terms.h"

namespace millrace::broker::backup {

using kafka::RestoreState;
using server::data_of;
using server::version_of;
using server::Znodes;

class RecordWatch : public server::WatchedNode<kafka::BackupRecord> {
 public:
    RecordWatch(const Znodes& znodes, std::function<void()> on_change);

    // Null if there is no such restore.
    const kafka::RestoreOrder* find(std::int64_t id) const;

    // The last restore of the whole cluster; null if there is none.
    const kafka::RestoreOrder* last_whole() const;

    Job<> change_order(Znodes& znodes, std::int64_t id,
                       std::function<void(kafka::RestoreOrder&)> edit);
};

// The order keeps the word for a state that this release does not know.
inline RestoreState state_of(const kafka::RestoreOrder& order) {
    return kafka::restore_state_of(order.state);
}
inline bool is_whole(const kafka::RestoreOrder& order) {
    return order.source_topic_id.is_zero();
}
// Whether the controller has work to do for it.
bool is_running(const kafka::RestoreOrder& order);
archive::CutName cut_of(const kafka::RestoreOrder& order);
archive::Pin pin_of(const kafka::RestoreOrder& order, const std::string& own_cluster_id,
                    bool is_for_tiered);

}  // namespace millrace::broker::backup
