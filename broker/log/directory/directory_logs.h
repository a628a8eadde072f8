// The logs and future logs of one log directory, and the order in which their directories are
// created, renamed and removed. LogDirectory describes the calls that have the same names there.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>

#include "broker/log/directory/directory_home.h"
#include "broker/log/directory/folder_changes.h"

namespace millrace::broker::log {

using LogMap = std::map<TopicPartition, std::unique_ptr<PartitionLog>>;

class DirectoryLogs {
 public:
    enum class Kind : std::uint8_t { current, future };
    using Done = std::function<void(const Status&)>;

    explicit DirectoryLogs(DirectoryHome& home) : x_home(home) {}

    DirectoryHome& home() const { return x_home; }
    const LogMap& of(Kind kind) const { return kind == Kind::future ? x_futures : x_current; }
    PartitionLog* find(Kind kind, const TopicPartition& partition) const;
    std::vector<PartitionLog*> list(Kind kind) const;
    std::vector<PartitionLog*> all() const;
    FolderChanges& changes() { return x_changes; }
    bool is_uncreated(const TopicPartition& partition) const;
    // Whether the removal of a future log is not durable yet.
    bool is_future_leaving(const TopicPartition& partition) const {
        return x_leaving_futures.contains(partition);
    }

    // These two change no file.
    void add(Kind kind, std::unique_ptr<PartitionLog> log);
    std::unique_ptr<PartitionLog> take(Kind kind, const TopicPartition& partition);
    // These three queue their changes to the files.
    Result<PartitionLog*> create(Kind kind, const TopicPartition& partition,
                                 std::optional<kafka::Uuid> topic_id);
    Status remove(Kind kind, const TopicPartition& partition,
                  std::optional<std::string> stray_reason);
    void rename_durably(PartitionLog& log, const std::string& path, Done then);

 private:
    LogMap& map_of(Kind kind) { return kind == Kind::future ? x_futures : x_current; }
    // Calls then when the log's queued changes have been made, or have taken the directory offline.
    // Until then they count in changes.
    void track(PartitionLog& log, Done then);

    DirectoryHome& x_home;
    LogMap x_current;
    LogMap x_futures;
    FolderChanges x_changes;
    std::set<TopicPartition> x_uncreated;  // logs whose creation has not been completed
    std::multiset<TopicPartition> x_leaving_futures;
};

// See LogDirectory::replace_with_future. It is in future_logs.cc.
void replace_with_future(const TopicPartition& partition, DirectoryLogs& source,
                         DirectoryLogs& destination, DirectoryLogs::Done then);

}  // namespace millrace::broker::log
