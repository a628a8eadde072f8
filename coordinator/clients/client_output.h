// What a client's connection has handed to its stream: how much may wait, and whether the client reads.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "lib/runtime/network.h"

namespace millrace::coordinator::server {

class ClientOutput {
 public:
    // Sets the limits of the stream, which outlives this.
    ClientOutput(runtime::Stream& stream, const runtime::StreamLimits& limits)
        : x_stream(stream), x_limits(limits) {
        stream.set_limits(limits);
    }

    // The limit is for clients that do not read. The answers of one turn may be larger, so the
    // largest such burst is allowed on top of it.
    void write(Bytes bytes) {
        if (bytes.size() > std::max(x_burst_bytes, x_limits.output_bytes_high)) {
            x_limits.output_bytes_max += bytes.size() - x_burst_bytes;
            x_burst_bytes = bytes.size();
            x_stream.set_limits(x_limits);
        }
        x_written += static_cast<std::int64_t>(bytes.size());
        x_stream.write(std::move(bytes));
    }

    // Whether bytes have left since the last call.
    bool has_advanced() {
        const std::int64_t sent = x_written - static_cast<std::int64_t>(x_stream.queued_bytes());
        return std::exchange(x_sent, sent) < sent;
    }

 private:
    runtime::Stream& x_stream;
    runtime::StreamLimits x_limits;
    std::size_t x_burst_bytes = 0;
    std::int64_t x_written = 0;
    std::int64_t x_sent = 0;
};

}  // namespace millrace::coordinator::server
