#include "lib/tls/admin_tls.h"

#include "lib/base/log.h"
#include "lib/tls/openssl_context.h"
#include "lib/tls/stream.h"

namespace millrace::tls {
namespace {

constexpr Duration kLookPause = 1s;

// The network of an admin server. Its thread has no disk pool and may block, so it looks at the stores itself when a client comes.
class AdminNetwork final : public runtime::Network {
 public:
    AdminNetwork(runtime::Loop& loop, runtime::Network& plain, runtime::FileSystem& files,
                 AdminOptions options)
        : x_loop(loop),
          x_plain(plain),
          x_files(files),
          x_options(std::move(options)),
          x_seen(OpensslContext::of(*x_options.context).fingerprint()) {}

    Result<std::unique_ptr<runtime::Listener>> bind(const runtime::Endpoint& at,
                                                    const runtime::ListenOptions& options,
                                                    AcceptCallback on_accept) override {
        return x_plain.bind(
            at, options,
            [this, on_accept = std::move(on_accept)](std::unique_ptr<runtime::Stream> accepted) {
                reload();
                ServerOptions server;
                server.allow_plaintext = x_options.allows_plaintext;
                on_accept(make_server_stream(x_loop, std::move(accepted), x_options.context,
                                             std::move(server)));
            });
    }

    void connect(const runtime::Endpoint& to, Duration timeout, ConnectCallback then) override {
        x_plain.connect(to, timeout, std::move(then));
    }

 private:
    void reload() {
        if (!x_options.reloads || x_loop.now() < x_next_look) {
            return;
        }
        x_next_look = x_loop.now() + kLookPause;
        const Settings settings = x_options.context->settings();
        const Result<StoreFiles> files = StoreFiles::read(x_files, settings);
        const std::string now = files ? files->fingerprint() : files.error().message;
        if (std::exchange(x_seen, now) == now) {
            return;
        }
        if (auto next = files ? OpensslContext::make(settings, *files) : fail(files.error())) {
            x_options.context = std::move(*next);
        } else {
            log_warning("tls",
                        "admin port: the changed stores are not used, the earlier ones stay: {}",
                        next.error().message);
        }
    }

    runtime::Loop& x_loop;
    runtime::Network& x_plain;
    runtime::FileSystem& x_files;
    AdminOptions x_options;
    std::string
        x_seen;  // the fingerprint of the files at the last look, or why they were unreadable
    Instant x_next_look{};
};

}  // namespace

runtime::AdminTls make_admin_tls(runtime::FileSystem& files, AdminOptions options) {
    if (!options.context) {
        return {};
    }
    return {.make_network =
                [&files, options](runtime::Loop& loop, runtime::Network& plain) {
                    return std::make_unique<AdminNetwork>(loop, plain, files, options);
                },
            .subject_of = [](const runtime::Stream& stream) -> std::optional<std::string> {
                const Session* session = session_of(stream);
                return session != nullptr && session->peer ? std::optional(session->peer->subject)
                                                           : std::nullopt;
            },
            .needs_certificate = options.context->settings().client_auth == ClientAuth::requested};
}

}  // namespace millrace::tls
