#include "broker/log/directory/empty_copies.h"

#include <map>
#include <utility>

#include "lib/base/log.h"

namespace millrace::broker::log {

namespace {

// A suspect log may be empty because it has lost its records, and then the other copy may be stale.
bool is_dispensable(const PartitionLog& log, const PartitionLog& other) {
    return log.log_end_offset() == 0 && log.size_bytes() == 0 && !log.is_suspect() &&
           (!log.topic_id() || log.topic_id() == other.topic_id());
}

Status remove_empty(LogDirectory& directory, const PartitionLog& other) {
    log_warning("log", "{} holds no record and is removed, because {} has the replica",
                directory.find(other.partition())->directory(), other.directory());
    return directory.remove(other.partition());
}

}  // namespace

Status remove_empty_copies(std::span<const std::unique_ptr<LogDirectory>> directories) {
    std::map<TopicPartition, LogDirectory*> holders;
    for (const auto& directory : directories) {
        for (const PartitionLog* log : directory->all()) {
            const TopicPartition partition = log->partition();
            LogDirectory*& kept = holders.try_emplace(partition, directory.get()).first->second;
            LogDirectory* empty = directory.get();
            if (kept == empty) {
                continue;
            }
            if (is_dispensable(*kept->find(partition), *log)) {
                std::swap(kept, empty);
            } else if (!is_dispensable(*log, *kept->find(partition))) {
                continue;
            }
            TRY(remove_empty(*empty, *kept->find(partition)));
        }
    }
    // After a crash between the two renames of a move, the future log is the only one with the
    // records. Beside an empty current log it would pass for an outdated copy, and be cleared.
    for (const auto& directory : directories) {
        for (const PartitionLog* future : directory->futures()) {
            const auto holder = holders.find(future->partition());
            if (holder != holders.end() && future->size_bytes() > 0 &&
                is_dispensable(*holder->second->find(holder->first), *future)) {
                TRY(remove_empty(*holder->second, *future));
                holders.erase(holder);
            }
        }
    }
    return {};
}

}  // namespace millrace::broker::log
