// Finds the backup, the cut and the topic that a command means.
#pragma once

#include "broker/backup/format/backup.h"

namespace millrace::broker::archive {

using Command = kafka::RunBackupCommandRequest;

// Without a source in the command, that is the cluster's own backup, or else the only one. A
// restore of the whole cluster never means its own. Errors: also not_found, invalid_argument.
Job<Backup> select_backup(bucket::StoreAccess& store, std::string own_cluster_id, Command command);

// Adds a sentence if select_backup has fallen back on the backup of another cluster.
void note_other_cluster(const Backup& backup, const std::string& own_cluster_id,
                        const Command& command, std::vector<std::string>& notes);

struct Selection {
    std::vector<CutName> cuts = {};  // all that are kept
    CutName cut = {};
    kafka::Uuid topic_id = {};  // zero if the command names no topic
    std::string topic = {};
    std::vector<std::string> notes = {};
    Shared<Cut> content = nullptr;  // if it had to be loaded; see needed_topics
};

// For a topic, that is the last cut which has all of it and the state of the transactions.
// It refuses to give another state than the one asked for. `own` is of the cluster that asks.
// Errors: also not_found.
Job<Selection> select_cut(Backup backup, Command command, Currency own = {});

// What the restore of the topic with this name or id reads. That of an empty name reads all.
TopicFilter needed_topics(std::string topic, bool brings_offsets);
// Lets others choose a cut by a time after the last one.
Job<> write_currency(Backup backup, Currency currency);

// Zero if the cut has no topic with this name or id.
kafka::Uuid topic_named(const Cut& cut, std::string_view topic);

}  // namespace millrace::broker::archive
