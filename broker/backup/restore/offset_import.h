// Gives a restored topic the offsets that its groups had in the cut.
#pragma once

#include "broker/backup/context/control_context.h"
#include "broker/backup/restore/endings.h"
#include "lib/kafka/links.h"

namespace millrace::broker::backup {

class OffsetImport {
 public:
    explicit OffsetImport(ControlContext& context)
        : x_context(context), x_clients(context.broker.peers, "restore-offsets") {}

    // Returns the number of groups.
    Job<std::size_t> read(const archive::Backup& backup, const kafka::RestoreOrder& order,
                          const archive::Cut& cut, const OpenTransactions& transactions);
    // After an error, the next call goes on with the same group.
    Job<> commit();

 private:
    using Group = kafka::CommitLinkOffsetsRequest::Group;
    void take(const TopicOffsets& offsets, const archive::Topic& topic,
              const std::string& new_name);
    Job<kafka::Client*> coordinator_of(const std::string& group_id);
    Job<> commit_group(const Group& group);

    ControlContext& x_context;
    api::BrokerClients x_clients;
    std::vector<Group> x_groups;
};

}  // namespace millrace::broker::backup
