// Drops from the metadata cache the topics that the coordinators no longer have.
//
// UpdateMetadata names the topics that exist and those that are being deleted, never those that
// are gone. A broker misses deletions while it is not registered, and when their controller dies
// before it has told every broker. Kafka's brokers list such topics until they are restarted.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>

#include "broker/metadata/metadata_cache.h"
#include "broker/server/zk_session.h"

namespace millrace::broker::server {

class DeletedTopics {
 public:
    using OnDropped = std::function<void(const std::map<std::string, kafka::Uuid>&)>;

    // All references outlive this object.
    DeletedTopics(runtime::Loop& loop, ZkSession& session, controller::MetadataCache& metadata,
                  OnDropped on_dropped)
        : x_loop(loop),
          x_session(session),
          x_metadata(metadata),
          x_on_dropped(std::move(on_dropped)) {}

    void check();
    // A check that has failed is no longer repeated.
    void stop() { x_stopping = true; }

 private:
    runtime::Loop& x_loop;
    ZkSession& x_session;
    controller::MetadataCache& x_metadata;
    OnDropped x_on_dropped;
    bool x_stopping = false;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
