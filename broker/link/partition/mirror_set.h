// The mirror topics that this broker knows, and the partitions of them that it leads.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "broker/link/partition/link_feed.h"

namespace millrace::broker::mirror {

using MirrorRecords = std::map<std::string, std::shared_ptr<const MirrorRecord>, std::less<>>;

class MirrorSet {
 public:
    // The references outlive this object. partition_count gives that of a topic on all brokers.
    MirrorSet(const runtime::Runtime& runtime, replica::ReplicaSet& replicas,
              std::function<std::size_t(const std::string&)> partition_count);
    ~MirrorSet();
    MirrorSet(const MirrorSet&) = delete;
    MirrorSet& operator=(const MirrorSet&) = delete;

    const MirrorRecords& records() const { return x_records; }
    // Null makes it an ordinary topic. The logs get their new role before the next call of review.
    void set_record(const std::string& topic, std::shared_ptr<const MirrorRecord> record);
    void review(const std::string& topic);
    // Without a source nothing is fetched for the link, and the error says why.
    void set_source(const std::string& link, Result<Source> source);
    void remove_link(const std::string& link);
    void leader_changed(replica::Partition& partition);
    // The topic ids are left to the caller.
    kafka::ReportMirrorsResponse report();
    // Nothing is fetched or written any more.
    void stop();

 private:
    struct Link {
        Result<Source> source = fail(Errc::not_found, "the link is not known on this broker");
        std::int64_t copied_bytes = 0;
        std::unique_ptr<LinkFeed> feed = nullptr;  // null while it has nothing to fetch
    };

    void review(const kafka::TopicPartition& id);
    void feed(MirrorPartition& partition);
    void unfeed(const MirrorPartition& partition);
    std::size_t count_partitions(const std::string& link) const;

    runtime::Runtime x_runtime;
    replica::ReplicaSet& x_replicas;
    std::function<std::size_t(const std::string&)> x_partition_count;
    MirrorRecords x_records;
    std::map<kafka::TopicPartition, std::unique_ptr<MirrorPartition>> x_led;
    std::map<std::string, Link> x_links;  // their feeds point to the partitions
    bool x_is_stopped = false;
    runtime::Life x_life;
};

}  // namespace millrace::broker::mirror
