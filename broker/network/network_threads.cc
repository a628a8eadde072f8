#include "broker/network/network_threads.h"

#include <algorithm>

namespace millrace::broker::server {

unsigned network_thread_count(unsigned wanted, bool is_set, unsigned processors) {
    // Two processors are taken by the state loop and the disk threads.
    const unsigned spare = processors <= 2 ? 0 : processors - 1;
    return std::min(wanted, is_set ? processors : spare);
}

}  // namespace millrace::broker::server
