// The TLS side of the listeners that have one: their stores, how those are renewed, and who a client with a certificate is.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "broker/network/listeners.h"
#include "lib/kafka/principal.h"
#include "lib/runtime/life.h"
#include "lib/runtime/runtime.h"
#include "lib/tls/loaded_stores.h"

namespace millrace::broker::server {

class ListenerTls {
 public:
    // Judges the settings and reads the stores, for a check of the configuration. With password.encoder.secret the stores are left
    // unread: their passwords may be in the coordinators. Errors: invalid_argument, naming listener and store.
    static Status check(runtime::FileSystem& files, const Config& config,
                        const Listeners& listeners);

    // What a listener with millrace.ssl.await.certificate waits for; empty if none waits. It also
    // waits for a store that cannot be read, because the file may be half written.
    static std::string awaited_certificate(runtime::FileSystem& files, const Config& config,
                                           const Listeners& listeners);

    explicit ListenerTls(runtime::Runtime runtime);
    ~ListenerTls();

    // Makes a place for each listener with TLS that has none, and drops those of other listeners; load() fills them.
    void prepare(const Listeners& listeners);
    // Reads the stores of the new places, once the settings in the coordinators are known, and watches their files. Errors:
    // invalid_argument.
    Status load(const Config& config);

    // Whether these settings and listeners may follow the present ones. The stores of a new listener must load. For one that stays
    // Kafka's rules hold: the same subject, no alternative name less, and among brokers old and new stores that trust each other.
    // Errors: invalid_argument.
    Status check_change(const Config& next, const Listeners& listeners) const;
    // Reads the rules for users' names, and the stores of the listeners that have, or had, settings at run time. What fails is logged
    // and not used.
    void reconfigure(const Config& config);

    // Null for a listener without TLS. Connections to other brokers use that of the inter-broker listener.
    std::shared_ptr<const tls::ReloadingContext> context_of(const std::string& listener) const;
    // Whether nobody gets in by the listener without a certificate.
    bool demands_certificate(const std::string& listener) const;

    // Puts TLS over a stream that the listener has accepted, on the thread that serves its socket. Returns who the client is, which
    // is settled before the first bytes are shown. Null, with the stream as it was, for a listener without TLS.
    std::shared_ptr<const kafka::Principal> secure(const std::string& listener,
                                                   std::unique_ptr<runtime::Stream>& stream);

    std::uint64_t failed_handshakes() const { return x_failed; }
    // Connections whose sending the kernel has taken over.
    std::uint64_t kernel_connections() const { return x_in_kernel; }
    // When the first certificate of each listener expires.
    std::map<std::string, WallTime> expiries() const;
    // None before load().
    std::optional<tls::LoadedStores> loaded_stores() const;
    // By the path of a key store, the alternative names that all of its listeners serve now.
    std::map<std::string, std::set<std::string>> served_names() const;

 private:
    struct Secured;
    void note_failure(const std::string& listener, const runtime::Endpoint& peer, const Error& why);

    runtime::Runtime x_runtime;
    std::map<std::string, std::shared_ptr<Secured>> x_listeners;
    bool x_is_loaded = false;
    std::uint64_t x_failed = 0;
    std::uint64_t x_in_kernel = 0;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
