// The state that a new ensemble, or a new standalone server, starts from in place of an empty tree.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "coordinator/tree/node_tree.h"

namespace millrace::coordinator::server {

class Origin {
 public:
    virtual ~Origin() = default;

    // Calls then with the zxid of the state once that has been read, however many attempts it
    // takes, and never before this returns. Another call replaces the callback.
    virtual void read(std::function<void(std::int64_t zxid)> then) = 0;
    // Hands over the state that read() has announced.
    virtual std::unique_ptr<tree::NodeTree> take() = 0;
    // Another server keeps the ensemble from starting with this state. The reason is shown until forget().
    virtual void show_obstacle(std::string why) = 0;
    // This server has data now. What was read is dropped, and no further attempt is made.
    virtual void forget() = 0;
};

}  // namespace millrace::coordinator::server
