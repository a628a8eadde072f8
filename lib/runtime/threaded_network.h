// A network whose sockets are read and written by network threads, each with a loop of its own. Streams and their handlers
// stay on the owner's loop. What one loop has for another is posted once, at the end of its turn.
#pragma once

#include <functional>
#include <memory>

#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

// Under ThreadSanitizer, the light loads of tests have to reach the threads too.
inline constexpr std::size_t kLoopBytesMax = __has_feature(thread_sanitizer) ? 4 << 10 : 4 << 20;

// `threads` is asked on the owner's loop for each new connection: how many threads take them. With
// 0, the connection stays on that loop. Outgoing connections stay there, too, unless they are passed
// to move_to_thread. A connection begins on the owner's loop. Whenever those that are there have
// carried loop_bytes_max within 100 ms, the one that passed this limit moves to a thread for good.
//
// The handler of a stream calls expect_frames, and is shown one frame at a time, which it consumes
// unless it pauses. A network thread reads about 512 KiB and one frame ahead of a paused handler.
//
// loop and network are those of a PosixRuntime and outlive the result, which outlives its
// listeners. A stream that outlives the result may only be destroyed.
std::unique_ptr<Network> make_threaded_network(Loop& loop, Network& network,
                                               std::function<unsigned()> threads,
                                               std::size_t loop_bytes_max = kLoopBytesMax);

// Makes a stream that lies over another one, such as TLS.
using MakeLayer = std::function<std::unique_ptr<Stream>(Loop&, std::unique_ptr<Stream>)>;
// Puts a layer over a stream that has just been accepted or connected, by any network, and has no handler yet. make runs where the socket is
// served: on its network thread, later, or else at once on this loop. A layer cannot move, so the socket gets its thread now.
std::unique_ptr<Stream> add_layer(Loop& loop, std::unique_ptr<Stream> stream, MakeLayer make);

}  // namespace millrace::runtime
