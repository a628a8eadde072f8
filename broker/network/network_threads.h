// The broker's use of network threads (docs/decisions/0001-one-state-loop.md).
#pragma once

namespace millrace::broker::server {

// How many threads serve sockets beside the state loop. wanted: num.network.threads; is_set: by somebody, not by default.
unsigned network_thread_count(unsigned wanted, bool is_set, unsigned processors);

}  // namespace millrace::broker::server
