// A network whose accepted sockets are read and written by network threads, each with a loop of its own. Streams and their handlers
// stay on the owner's loop. What one loop has for another is posted once, at the end of its turn.
#pragma once

#include <functional>
#include <memory>

#include "lib/runtime/loop.h"
#include "lib/runtime/network.h"

namespace millrace::runtime {

struct ThreadedNetworkOptions {
    // How many threads take new connections; 0 leaves them on the owner's loop. Asked there for each one. A connection stays on its
    // thread for life.
    std::function<unsigned()> threads;
    // How many of the leading bytes a handler can act on: its whole frames. The rest stays with the network thread until more has
    // come. Called on the network threads.
    std::function<std::size_t(BytesView)> whole_frames;
};

// loop and network are those of a PosixRuntime and outlive the result, which outlives its listeners and streams. A network thread
// reads up to 256 KiB and one frame ahead of a paused handler. Outgoing connections stay on the owner's loop.
std::unique_ptr<Network> make_threaded_network(Loop& loop, Network& network,
                                               ThreadedNetworkOptions options);

// Makes a stream that lies over another one, such as TLS.
using MakeLayer = std::function<std::unique_ptr<Stream>(Loop&, std::unique_ptr<Stream>)>;
// Puts a layer over a stream that has just been accepted, by any network, and has no handler yet. make runs where the socket is
// served: on its network thread, later, or else at once on this loop.
std::unique_ptr<Stream> add_layer(Loop& loop, std::unique_ptr<Stream> accepted, MakeLayer make);

}  // namespace millrace::runtime
