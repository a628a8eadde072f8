#include "lib/sasl/gssapi.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"
#include "lib/runtime/life.h"
#include "lib/runtime/worker_threads.h"
#include "lib/sasl/crypto.h"
#include "lib/sasl/gss_library.h"

namespace millrace::sasl {
namespace {

using gss::Buffer;
using gss::Code;
using gss::Library;
// A name or a credential of the library.
using Handle = std::shared_ptr<void>;

// 1.2.840.113554.1.2.2 is the mechanism; with .1 behind it, the form of its names (RFC 1964).
constexpr gss::Oid kKerberos{9, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"};
constexpr gss::Oid kPrincipalName{10, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01"};
constexpr int kToInitiate = 1;
constexpr int kToAccept = 2;
// Mutual authentication, sequence checks and integrity, as RFC 4752 asks.
constexpr Code kContextFlags = 2 | 8 | 32;
// The offer and the choice of RFC 4752: no security layer, and so no buffer size.
constexpr std::string_view kNoLayer{"\x01\0\0\0", 4};
constexpr std::size_t kKerberosLoginsWaitingMax = 1024;

Buffer buffer_of(std::string_view bytes) {
    return {bytes.size(), bytes.data()};
}

Handle own(void* object, Library::Release release) {
    return {object, [release](void* ended) {
                Code minor = 0;
                release(&minor, &ended);
            }};
}

Result<Handle> import_name(const Library& library, std::string_view principal) {
    Code minor = 0;
    void* name = nullptr;
    const Buffer text = buffer_of(principal);
    if (const Code major = library.import_name(&minor, &text, &kPrincipalName, &name)) {
        return library.failure(fmt::format("Kerberos principal {}", principal), major, minor);
    }
    return own(name, library.release_name);
}

// The text of a name, which is freed.
std::string take_name(const Library& library, void* name) {
    const Handle owned = own(name, library.release_name);
    Code minor = 0;
    Buffer text;
    library.display_name(&minor, name, &text, nullptr);
    return library.take(text);
}

// Where credentials come from, as the library's credential store has it.
struct Source {
    std::string principal;  // empty: any that is there
    std::map<std::string, std::string> store;
};

Result<Handle> acquire(const Library& library, const Source& source, int usage) {
    const Handle name =
        source.principal.empty() ? Handle() : TRY(import_name(library, source.principal));
    std::vector<gss::StoreElement> elements;
    for (const auto& [key, value] : source.store) {
        elements.push_back({key.c_str(), value.c_str()});
    }
    const gss::Store store{static_cast<std::uint32_t>(elements.size()), elements.data()};
    const gss::OidSet mechanisms{1, &kKerberos};
    Code minor = 0;
    void* credential = nullptr;
    if (const Code major = library.acquire_cred_from(&minor, name.get(), 0, &mechanisms, usage,
                                                     elements.empty() ? nullptr : &store,
                                                     &credential, nullptr, nullptr)) {
        return library.failure(fmt::format("no Kerberos credentials for '{}'", source.principal),
                               major, minor);
    }
    return own(credential, library.release_cred);
}

// A security context, with what both sides do once it is established.
class Context {
 public:
    explicit Context(const Library& library) : x_library(library) {}
    ~Context() {
        Code minor = 0;
        x_library.delete_sec_context(&minor, &x_handle, nullptr);
    }
    Context(const Context&) = delete;
    Context& operator=(const Context&) = delete;

    void** handle() { return &x_handle; }

    Result<Bytes> wrap(std::string_view message) {
        Code minor = 0;
        const Buffer input = buffer_of(message);
        Buffer output;
        if (const Code major = x_library.wrap(&minor, x_handle, 0, 0, &input, nullptr, &output)) {
            return x_library.failure("signing a GSSAPI message", major, minor);
        }
        return to_bytes(x_library.take(output));
    }

    // Unwraps the peer's message about security layers, which must allow for none.
    Status check_layers(BytesView token) {
        Code minor = 0;
        const Buffer input = buffer_of(as_text(token));
        Buffer output;
        const Code major = x_library.unwrap(&minor, x_handle, &input, &output, nullptr, nullptr);
        const std::string message = x_library.take(output);
        if (major != gss::kComplete) {
            return x_library.failure("checking a GSSAPI message", major, minor);
        }
        if (message.size() < kNoLayer.size() || (message[0] & kNoLayer[0]) == 0) {
            return fail(Errc::unsupported, "the peer wants a GSSAPI security layer; use TLS");
        }
        return {};
    }

 private:
    const Library& x_library;
    void* x_handle = nullptr;
};

class GssapiClient final : public ClientExchange {
 public:
    explicit GssapiClient(const Library& library) : x_library(library), x_context(library) {}

    // Makes the first token. It blocks while the KDC is asked; later steps do not.
    Status prepare(const Source& source, std::string server) {
        x_server = std::move(server);
        x_credential = TRY(acquire(x_library, source, kToInitiate));
        x_target = TRY(import_name(x_library, x_server));
        Code minor = 0;
        void* name = nullptr;
        x_library.inquire_cred(&minor, x_credential.get(), &name, nullptr, nullptr, nullptr);
        x_principal = take_name(x_library, name);
        x_first = TRY(initiate({}));
        return {};
    }

    Result<std::optional<Bytes>> step(BytesView challenge) override {
        if (x_first) {
            return std::exchange(x_first, std::nullopt);
        }
        if (!x_is_established) {
            return TRY(initiate(challenge));
        }
        TRY(x_context.check_layers(challenge));
        x_is_complete = true;
        // ZooKeeper's server wants the authorization id spelled out.
        return TRY(x_context.wrap(std::string(kNoLayer) + x_principal));
    }
    bool is_complete() const override { return x_is_complete; }

 private:
    Result<Bytes> initiate(BytesView token) {
        Code minor = 0;
        const Buffer input = buffer_of(as_text(token));
        Buffer output;
        const Code major = x_library.init_sec_context(
            &minor, x_credential.get(), x_context.handle(), x_target.get(), &kKerberos,
            kContextFlags, 0, nullptr, &input, nullptr, &output, nullptr, nullptr);
        Bytes next = to_bytes(x_library.take(output));
        if (major != gss::kComplete && major != gss::kContinueNeeded) {
            return x_library.failure(fmt::format("Kerberos login to {}", x_server), major, minor);
        }
        x_is_established = major == gss::kComplete;
        return next;
    }

    const Library& x_library;
    Context x_context;
    Handle x_credential;
    Handle x_target;
    std::string x_server;
    std::string x_principal;
    std::optional<Bytes> x_first;
    bool x_is_established = false;
    bool x_is_complete = false;
};

class GssapiLogin final : public Login {
 public:
    GssapiLogin(runtime::Loop& loop, const Library& library, Source source,
                GssapiClientOptions options)
        : x_loop(loop),
          x_library(library),
          x_source(std::move(source)),
          x_options(std::move(options)) {}

    std::string_view mechanism() const override { return "GSSAPI"; }

    void begin(const std::string& host, Callback then) override {
        auto callback = std::make_shared<Callback>(std::move(then));
        auto deliver = x_life.guard([callback](Result<std::unique_ptr<ClientExchange>> exchange) {
            (*callback)(std::move(exchange));
        });
        const bool is_queued = x_thread.submit([this, host, deliver]() mutable {
            x_loop.post([deliver = std::move(deliver), exchange = prepare(host)]() mutable {
                deliver(std::move(exchange));
            });
        });
        if (!is_queued) {
            deliver(fail(Errc::busy, "too many Kerberos logins wait for the KDC"));
        }
    }

 private:
    // Runs on the thread. The host is taken as it is given: no name is looked up.
    Result<std::unique_ptr<ClientExchange>> prepare(std::string host) const {
        host = lower_case(host);
        auto client = std::make_unique<GssapiClient>(x_library);
        TRY(client->prepare(x_source, !x_options.server_principal.empty()
                                          ? x_options.server_principal
                                          : fmt::format("{}/{}@{}", x_options.service, host,
                                                        x_library.realm_of(host))));
        return client;
    }

    runtime::Loop& x_loop;
    const Library& x_library;
    const Source x_source;
    const GssapiClientOptions x_options;
    runtime::Life x_life;
    runtime::WorkerThreads x_thread{1, kKerberosLoginsWaitingMax};  // last: it is joined first
};

class GssapiExchange final : public ServerExchange {
 public:
    GssapiExchange(const Library& library, Handle credential)
        : x_library(library), x_context(library), x_credential(std::move(credential)) {}

    Result<Bytes> step(BytesView response) override {
        switch (std::exchange(x_state, State::over)) {
            case State::accepting:
                return accept(response);
            case State::established:
                return offer_layers();
            case State::offered:
                return finish(response);
            case State::over:
                break;
        }
        return fail(Errc::malformed, "a message after the end of the exchange");
    }

 private:
    enum class State { accepting, established, offered, over };

    Result<Bytes> accept(BytesView token) {
        Code minor = 0;
        const Buffer input = buffer_of(as_text(token));
        Buffer output;
        void* client = nullptr;
        const Code major = x_library.accept_sec_context(
            &minor, x_context.handle(), x_credential.get(), &input, nullptr, &client, nullptr,
            &output, nullptr, nullptr, nullptr);
        Bytes answer = to_bytes(x_library.take(output));
        if (major == gss::kContinueNeeded) {
            x_state = State::accepting;
            return answer;
        }
        if (major != gss::kComplete) {
            return x_library.failure("the client's Kerberos ticket", major, minor);
        }
        x_client = take_name(x_library, client);
        if (answer.empty()) {
            return offer_layers();
        }
        x_state = State::established;
        return answer;
    }

    Result<Bytes> offer_layers() {
        Bytes offer = TRY(x_context.wrap(kNoLayer));
        x_state = State::offered;
        return offer;
    }

    // The user is the ticket's. Kafka and ZooKeeper ignore the authorization id behind the choice,
    // and clients rely on that: kafka-python sends the name of the service there.
    Result<Bytes> finish(BytesView choice) {
        TRY(x_context.check_layers(choice));
        x_identity.emplace().name = x_client;
        return Bytes{};
    }

    const Library& x_library;
    Context x_context;
    Handle x_credential;
    std::string x_client;
    State x_state = State::accepting;
};

}  // namespace

Result<std::unique_ptr<Login>> make_gssapi_login(runtime::Loop& loop, const JaasEntry& entry,
                                                 GssapiClientOptions options) {
    const Library* library = TRY(gss::load(options.jvm_flags));
    Source source{.principal = entry.option("principal").value_or(""), .store = {}};
    if (entry.is_set("useKeyTab")) {
        // The library takes new tickets with the keytab whenever those in this cache run out.
        source.store["client_keytab"] = entry.option("keyTab").value_or("/etc/krb5.keytab");
        source.store["ccache"] = "MEMORY:" + to_hex(as_bytes(random_bytes(8)));
    } else if (!entry.is_set("useTicketCache")) {
        return fail(Errc::invalid_argument,
                    "the JAAS entry for Kerberos needs useKeyTab=true with keyTab and principal, "
                    "or useTicketCache=true");
    } else if (const auto cache = entry.option("ticketCache")) {
        source.store["ccache"] = *cache;
    }
    return std::make_unique<GssapiLogin>(loop, *library, std::move(source), std::move(options));
}

Result<std::unique_ptr<ServerMechanism>> make_gssapi_server(const JaasEntry& entry,
                                                            std::string_view jvm_flags) {
    const Library* library = TRY(gss::load(jvm_flags));
    const auto principal = entry.option("principal");
    if (!principal) {
        return fail(Errc::invalid_argument,
                    "a server's JAAS entry for Kerberos needs principal and keyTab");
    }
    Source source{.principal = *principal == "*" ? "" : *principal, .store = {}};
    if (const auto keytab = entry.option("keyTab")) {
        source.store["keytab"] = *keytab;
    }
    const Handle credential = TRY(acquire(*library, source, kToAccept));
    return std::make_unique<ServerMechanism>(
        [=](WallTime) { return std::make_unique<GssapiExchange>(*library, credential); });
}

std::string default_kerberos_realm(std::string_view jvm_flags) {
    const Result<const Library*> library = gss::load(jvm_flags);
    return library ? (*library)->realm_of("") : "";
}

}  // namespace millrace::sasl
