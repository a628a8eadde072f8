// What a restore creates from a cut, and what it tells the administrator before and after. Pure.
#pragma once

#include "broker/backup/format/cut.h"
#include "broker/backup/restore/endings.h"
#include "broker/metadata/topic_creation.h"

namespace millrace::broker::backup {

// The topics of the cut that an order restores, by their ids there.
using RestoredTopics = std::map<kafka::Uuid, archive::Shared<archive::Topic>>;

// A default of the brokers that differs between the cut and this cluster.
struct ChangedDefault {
    std::string name;
    std::string was;
    std::string is;

    // Whether this cluster would delete records that the original kept.
    bool deletes_more() const;
};
std::vector<ChangedDefault> changed_defaults(const std::vector<kafka::CutSetting>& were,
                                             const std::vector<kafka::CutSetting>& are);

// Where a default deletes more, the topics that relied on it get the original's value as their own.
RestoredTopics topics_to_restore(const kafka::RestoreOrder& order, const archive::Cut& cut,
                                 const std::vector<ChangedDefault>& defaults);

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
    std::vector<std::string> locked_links = {};
    std::vector<ChangedDefault> defaults = {};
    std::size_t group_count = 0;    // of those whose offsets one topic has got
    std::size_t purged_count = 0;   // of the cut's topics
    bool lacks_authorizer = false;  // the backup has ACLs
};

// The instant, and all in which the result will differ from the original.
std::vector<std::string> plan_sentences(const kafka::RestoreOrder& order, const archive::Cut& cut,
                                        const RestoredTopics& topics, const RestoreFacts& facts);
// Such as "offsets 5 to 9 of orders-0".
std::string lost_text(const archive::Cut& cut, const kafka::LostRange& range);

// It includes the plan, which the order has as its report so far.
std::vector<std::string> restore_report(const kafka::RestoreOrder& order,
                                        const archive::CutName& cut, const RestoredTopics& topics,
                                        const OpenTransactions& transactions,
                                        const RestoreFacts& facts);

}  // namespace millrace::broker::backup
