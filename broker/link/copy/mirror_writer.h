// Replaces the mirror records of topics in the coordinators, by compare-and-set.
#pragma once

#include <deque>
#include <optional>
#include <set>

#include "broker/api/call/services.h"
#include "broker/link/model/link_store.h"
#include "broker/link/partition/mirror_record.h"

namespace millrace::broker::link {

class MirrorWriter {
 public:
    struct Change {
        std::string topic;
        std::optional<std::int64_t> revision;  // that is replaced; nothing if there is no record
        std::optional<mirror::MirrorRecord> next;  // nothing removes the record
    };

    // The references outlive this object.
    MirrorWriter(const LinkStore& store, api::Cluster& cluster)
        : x_store(store), x_cluster(cluster) {}

    // Raises the revision. This broker has the result in force when `then` runs.
    // Errors: conflict (the record has changed); busy.
    void write(Change change, Done then);
    bool is_writing(const std::string& topic) const { return x_topics.contains(topic); }

 private:
    struct Write {
        Change change;
        Done then;
    };

    void start_next();
    void replace(const std::shared_ptr<Write>& write, const zk::Answer<zk::NodeData>& read);
    void finish(const std::shared_ptr<Write>& write, const Status& status);

    const LinkStore& x_store;
    api::Cluster& x_cluster;
    std::deque<std::shared_ptr<Write>> x_waiting;
    std::size_t x_running = 0;
    std::multiset<std::string> x_topics;  // of the writes that wait or run
    runtime::Life x_life;
};

}  // namespace millrace::broker::link
