// The credentials that requests are signed with. Those of a file or a service are fetched again
// when they are used after some time, and after a refusal.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "lib/http/connection_pool.h"
#include "lib/object_store/token_exchange.h"
#include "lib/runtime/runtime.h"

namespace millrace::object_store {

class CredentialSource {
 public:
    // Errors: invalid_argument if somebody must act, and otherwise one that may pass.
    using Done = std::move_only_function<void(Result<Credentials>)>;

    // A service is reached over `network`. Files are read in `group`.
    CredentialSource(runtime::Runtime runtime, runtime::Network& network,
                     runtime::ThreadGroup group, CredentialOrigin origin);

    // `done` may run at once, and must not destroy this object. Callers bound their calls.
    void get(Done done);
    // Like get, but fetches them first, unless that was done within the last second.
    void renew(Done done);

 private:
    using WithText = std::move_only_function<void(const std::string&)>;

    void fetch();
    // These two end the fetch if they fail.
    void read_text(const std::string& path, std::string_view setting, WithText then);
    void read_secret(const SecretFile& file, WithText then);
    void ask_service(const std::shared_ptr<TokenExchange>& exchange);
    void succeed(const Credentials& credentials, Duration renew_after, Duration valid_for);
    void give_up(const Error& error);
    Result<Credentials> present() const;
    void end_fetch();
    void answer_waiting();

    const runtime::Runtime x_runtime;
    const runtime::ThreadGroup x_group;
    const CredentialOrigin x_origin;
    std::unique_ptr<runtime::ConnectionPool> x_service;
    Credentials x_credentials;
    Error x_error;  // of the last fetch
    Instant x_valid_until;
    Instant x_renew_at;
    Instant x_resting_until;  // no fetch starts before
    bool x_is_fetching = false;
    std::vector<Done> x_waiting;
    runtime::TimerId x_patience = runtime::TimerId::none;  // of those that wait
    runtime::Life x_life;
};

}  // namespace millrace::object_store
