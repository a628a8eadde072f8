// Changes the settings of topics, brokers and quota entities in the znodes below /config.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "broker/api/call/services.h"
#include "broker/metadata/topic_writes.h"
#include "lib/zk/client.h"

namespace millrace::broker::server {

class ConfigWriter {
 public:
    explicit ConfigWriter(runtime::Loop& loop) : x_loop(loop) {}

    // `client` is null while there is no session.
    void set_client(zk::Client* client) { x_client = client; }
    // Implements api::Cluster::alter_config.
    void alter(std::string entity, api::ConfigChanges changes, bool replace,
               std::function<void(kafka::ErrorCode, std::string)> then);

 private:
    struct ConfigChange {
        std::string entity;
        api::ConfigChanges changes;
        bool replace = false;
        Instant retry_until;
        std::function<void(kafka::ErrorCode, std::string)> then;
    };
    using ConfigChangePtr = std::shared_ptr<const ConfigChange>;
    // Reads the entity's znode and writes it back with the changes.
    void change_config(const ConfigChangePtr& change);
    void config_failed(const ConfigChangePtr& change, zk::ErrorCode error);
    // Writes the znode and its change notification.
    void write_config(const controller::ConfigWrite& write,
                      std::function<void(zk::ErrorCode)> then);
    void create_config_parents(const std::string& entity, std::function<void(zk::ErrorCode)> then);
    // Removes the znode and its parents if they are empty. A failure is harmless.
    void remove_empty_config(const std::string& entity);

    runtime::Loop& x_loop;
    zk::Client* x_client = nullptr;
};

}  // namespace millrace::broker::server
