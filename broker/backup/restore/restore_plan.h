// What a restore creates from a cut, and what it tells the administrator at its end. Pure.
#pragma once

#include "broker/backup/format/cut.h"
#include "broker/backup/restore/endings.h"
#include "broker/metadata/topic_creation.h"

namespace millrace::broker::backup {

// The topics of the cut that an order restores, by their ids there.
using RestoredTopics = std::map<kafka::Uuid, archive::Shared<archive::Topic>>;
RestoredTopics topics_to_restore(const kafka::RestoreOrder& order, const archive::Cut& cut);

// A topic that has been promoted still has the record of a mirror.
bool is_mirror(const archive::Topic& topic);

// The topics are closed to clients, and are no mirrors yet. They are in the order of `topics`.
std::vector<controller::TopicPlan> plan_topics(const kafka::RestoreOrder& order,
                                               const RestoredTopics& topics,
                                               const kafka::BrokerRacks& brokers);

kafka::CopyOrders copy_orders(const kafka::RestoreOrder& order, const RestoredTopics& topics,
                              const OpenTransactions& transactions);

struct RestoreFacts {
    std::vector<std::string> paused_links = {};
    std::size_t purged_count = 0;   // of the cut's topics
    bool lacks_authorizer = false;  // the backup has ACLs
};

std::vector<std::string> restore_report(const kafka::RestoreOrder& order,
                                        const archive::CutName& cut, const RestoredTopics& topics,
                                        const OpenTransactions& transactions,
                                        const RestoreFacts& facts);

}  // namespace millrace::broker::backup
