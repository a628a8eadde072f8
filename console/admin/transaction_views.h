// The answer about open transactions, and the partitions that they hold up. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "console/cluster_state.h"

namespace millrace::console {

struct OpenTransaction {
    std::int32_t coordinator = -1;
    kafka::admin::Transaction described;
};

struct OpenTransactions {
    std::map<std::string, OpenTransaction> by_id;
    bool is_complete = true;  // every coordinator has described all that it has listed
};

// The oldest transaction comes first.
void show_transactions(Call& call, const ClusterState& state, const OpenTransactions& open,
                       WallTime now);

}  // namespace millrace::console
