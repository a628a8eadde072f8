// All partitions of one broker over its log directories.
#pragma once

#include <map>
#include <memory>
#include <span>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/log/directory/log_directory.h"
#include "broker/log/directory/mover.h"
#include "broker/replica/partition.h"

namespace millrace::broker::replica {

class ReplicaSet {
 public:
    // The directories outlive the set. Partitions found in them are known at once, without a leader.
    ReplicaSet(std::vector<log::LogDirectory*> directories, Surroundings around);
    ReplicaSet(const ReplicaSet&) = delete;
    ReplicaSet& operator=(const ReplicaSet&) = delete;
    ~ReplicaSet();

    // nullptr: this broker does not hold it.
    Partition* find(std::string_view topic, std::int32_t partition);
    Partition* find(const kafka::TopicPartition& id) {
        return find(id.topic, id.partition.value());
    }
    // Sorted by topic and partition.
    std::vector<Partition*> all();
    std::vector<Partition*> of_topic(const std::string& topic);
    std::size_t size() const { return x_partitions.size(); }

    // Returns the partition, and creates it if it is not here: in its preferred directory, or else in
    // the one with the fewest partitions. One that is not new is not created while a directory is
    // offline, because its records may be there. Errors: invalid_argument (not a topic name),
    // conflict (another topic of the same name is here), io_error.
    Result<Partition*> obtain(const kafka::TopicPartition& id, const kafka::Uuid& topic_id,
                              bool is_new);
    // Stops serving and, when asked to, deletes the files. Nothing happens when it is not here. Errors: io_error, also when the files
    // lie, or may lie, in a directory that is offline; busy (a move has to end first; call again soon).
    // With a reason, the files are not deleted but set aside (LogDirectory::remove).
    Status stop(const kafka::TopicPartition& id, bool delete_files,
                std::optional<std::string> stray_reason = std::nullopt);
    // obtain and stop only queue their changes to the files. This calls then, which may be at once,
    // when those of the partitions have been made or have failed.
    void after_changes(std::span<const kafka::TopicPartition> partitions, runtime::Task then);
    bool is_changing(const kafka::TopicPartition& id) const;
    // Whether the replica's directory has failed before it was created. obtain then tries another.
    bool is_uncreated(const kafka::TopicPartition& id) const;

    // Moves a replica to a directory. One that is not here will be made there. Errors: not_found (it is not here), io_error (either
    // directory is offline), busy (an earlier move is being completed).
    Status move(const kafka::TopicPartition& id, log::LogDirectory& destination);
    void set_bucket_gate(std::function<bool(const Partition&)> awaits) {
        x_around.awaits_bucket = std::move(awaits);
    }
    // HungDisks decides which directories hang. Without it, none does.
    void set_hang_check(std::function<bool(const log::LogDirectory&)> check) {
        x_hang_check = std::move(check);
    }
    bool hangs(const log::LogDirectory& directory) const {
        return x_hang_check && x_hang_check(directory);
    }
    const Surroundings& surroundings() const { return x_around; }
    Hold& hold() const { return *x_around.hold; }
    log::Mover& mover() { return x_mover; }

    const Statistics& statistics() const { return *x_around.statistics; }
    void count_repair() { ++x_around.statistics->repaired_segments; }
    std::size_t count_led() const;
    const std::vector<log::LogDirectory*>& directories() const { return x_directories; }
    // Whether the partition is not here, and cannot lie in a directory that is offline either.
    bool lacks(const kafka::TopicPartition& id) const;

 private:
    struct Name {
        std::string_view topic;
        std::int32_t partition = 0;

        bool operator==(const Name&) const = default;
    };
    struct NameHash {
        std::size_t operator()(const Name& name) const;
    };

    Partition* add(log::PartitionLog& log);
    void remove(const kafka::TopicPartition& id);
    bool drop_uncreated(const kafka::TopicPartition& id);
    bool some_offline() const;
    // Of those online; nullptr: none is.
    log::LogDirectory* directory_for(const kafka::TopicPartition& id);

    std::vector<log::LogDirectory*> x_directories;
    Surroundings x_around;
    log::Mover x_mover;
    std::function<bool(const log::LogDirectory&)> x_hang_check;
    std::map<kafka::TopicPartition, log::LogDirectory*> x_preferred;  // at most kPreferredMax
    std::map<kafka::TopicPartition, std::unique_ptr<Partition>> x_partitions;
    // Every request looks its partitions up. The names point into the keys of x_partitions.
    std::unordered_map<Name, Partition*, NameHash> x_by_name;
};

}  // namespace millrace::broker::replica
