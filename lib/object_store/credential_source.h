// The credentials that requests are signed with. Those of a file or of STS are fetched again when
// they are used after some time, and after a refusal.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "lib/http/connection_pool.h"
#include "lib/object_store/configuration.h"

namespace millrace::object_store {

class CredentialSource {
 public:
    // Errors: invalid_argument if somebody must act, and otherwise one that may pass.
    using Done = Store::Done<Credentials>;

    // `secure` is the network for an STS with TLS. Files are read in `group`.
    CredentialSource(runtime::Runtime runtime, runtime::Network& secure, runtime::ThreadGroup group,
                     const S3Configuration& configuration);

    // `done` may run at once, and must not destroy this object. Callers bound their calls.
    void get(Done done);
    // Like get, but fetches them first, unless that was done within the last second.
    void renew(Done done);

 private:
    void fetch();
    void read_text(const std::string& path, std::string_view setting,
                   Store::Done<std::string> then);
    void assume_role(const WebIdentity& identity, const std::string& token);
    void succeed(const Credentials& credentials, Duration renew_after, Duration valid_for);
    void give_up(const Error& error);
    Result<Credentials> present() const;
    void end_fetch();
    void answer_waiting();

    const runtime::Runtime x_runtime;
    const runtime::ThreadGroup x_group;
    const decltype(S3Configuration::credentials) x_origin;
    std::unique_ptr<runtime::ConnectionPool> x_sts;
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
