// While the hold is on, no leader on this broker raises its high watermark or answers a producer.
// Appends, syncs and replication go on. A backup holds all brokers to find one instant.
#pragma once

#include <functional>
#include <utility>
#include <vector>

namespace millrace::broker::replica {

class Hold {
 public:
    bool is_on() const { return x_is_on; }
    void begin() { x_is_on = true; }
    // Each partition defers one decision at most.
    void defer(std::function<void()> decision) { x_deferred.push_back(std::move(decision)); }
    void release() {
        x_is_on = false;
        for (const auto& decision : std::exchange(x_deferred, {})) {
            decision();
        }
    }

    // While it is sealed, leaders refuse appends, so that the last cut before a stop has everything.
    bool is_sealed() const { return x_is_sealed; }
    void set_sealed(bool is_sealed) { x_is_sealed = is_sealed; }

 private:
    bool x_is_sealed = false;
    bool x_is_on = false;
    std::vector<std::function<void()>> x_deferred;
};

}  // namespace millrace::broker::replica
