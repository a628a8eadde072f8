// The base of an object that a shared_ptr owns, and whose parts hand callbacks to the loop.
#pragma once

#include <memory>
#include <utility>

namespace millrace::broker::log {

class SharedOwner : public std::enable_shared_from_this<SharedOwner> {
 public:
    // The result does nothing once the owner is gone. While it runs, the owner stays alive, even
    // if the work makes the last user drop it.
    template <class Work>
    auto while_alive(Work work) {
        return [weak = weak_from_this(), work = std::move(work)](auto&&... arguments) mutable {
            if (const auto alive = weak.lock()) {
                work(std::forward<decltype(arguments)>(arguments)...);
            }
        };
    }
    // A pointer to a part, which expires with the owner.
    template <class Part>
    std::weak_ptr<Part> watch(Part& part) {
        return std::shared_ptr<Part>(shared_from_this(), &part);
    }
};

}  // namespace millrace::broker::log
