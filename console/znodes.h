// Reads the znode tree. The session is opened by the first request, and again after it has expired.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "console/call.h"
#include "console/ensemble.h"
#include "lib/zk/client.h"

namespace millrace::console {

class Znodes {
 public:
    // ZooKeeper returns all names at once, so a longer list would take too much memory.
    static constexpr std::int32_t kChildrenMax = 250'000;

    Znodes(runtime::Loop& loop, runtime::Network& network, zk::ClientOptions options);

    void show_children(const CallPtr& call);
    void show_znode(const CallPtr& call);

 private:
    struct Details;
    using Found = std::function<void(const std::string& path, const zk::Stat&)>;

    // Calls `then` for the znode that the parameter `path` names, or fails the call.
    void find(const CallPtr& call, Found then);
    void with_session(const CallPtr& call, std::function<void()> then);
    void release_waiting();
    void page_children(const CallPtr& call, const std::string& path,
                       std::vector<std::string>& names);
    void find_owner(const std::string& path, const std::shared_ptr<Details>& details,
                    const std::function<void()>& done);
    Trouble trouble_of(zk::ErrorCode error, const std::string& path) const;

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    zk::ClientOptions x_options;
    EnsemblePoll x_connections;
    std::unique_ptr<zk::Client> x_client;
    std::vector<std::function<void()>> x_waiting;  // for a connection
    runtime::Life x_life;
};

}  // namespace millrace::console
