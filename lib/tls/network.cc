#include "lib/tls/network.h"

#include <algorithm>

namespace millrace::tls {
namespace {

using runtime::Endpoint;
using runtime::Stream;

class TlsNetwork final : public runtime::Network {
 public:
    TlsNetwork(runtime::Loop& loop, runtime::Network& plain,
               std::shared_ptr<const ReloadingContext> context, ServerOptions options)
        : x_loop(loop),
          x_plain(plain),
          x_context(std::move(context)),
          x_options(std::move(options)) {}

    Result<std::unique_ptr<runtime::Listener>> bind(const Endpoint& at,
                                                    const runtime::ListenOptions& options,
                                                    AcceptCallback on_accept) override {
        return x_plain.bind(at, options,
                            [&loop = x_loop, context = x_context, server = x_options,
                             on_accept = std::move(on_accept)](std::unique_ptr<Stream> accepted) {
                                on_accept(make_server_stream(loop, std::move(accepted),
                                                             context->current(), server));
                            });
    }

    void connect(const Endpoint& to, Duration timeout, ConnectCallback on_connected) override {
        x_plain.connect(
            to, timeout,
            [&loop = x_loop, context = x_context, to, deadline = x_loop.now() + timeout,
             done = std::move(on_connected)](Result<std::unique_ptr<Stream>> stream) mutable {
                if (!stream) {
                    done(std::move(stream));
                    return;
                }
                connect_stream(loop, std::move(*stream), context->current(), to,
                               std::max(deadline - loop.now(), Duration{}), std::move(done));
            });
    }

    void avoid(const Endpoint& name, const Endpoint& address) override {
        x_plain.avoid(name, address);
    }

 private:
    runtime::Loop& x_loop;
    runtime::Network& x_plain;
    std::shared_ptr<const ReloadingContext> x_context;
    ServerOptions x_options;
};

}  // namespace

std::unique_ptr<runtime::Network> make_network(runtime::Loop& loop, runtime::Network& plain,
                                               std::shared_ptr<const ReloadingContext> context,
                                               ServerOptions options) {
    return std::make_unique<TlsNetwork>(loop, plain, std::move(context), std::move(options));
}

}  // namespace millrace::tls
