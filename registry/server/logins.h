// Lets the brokers check a caller's password and say what that user may do. The registry logs in
// with the caller's credentials, so it keeps no list of users and needs no right to read ACLs.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "lib/jobs/signal.h"
#include "registry/api/rights.h"
#include "registry/server/options.h"

namespace millrace::registry {

// A changed password or ACL takes effect after at most this time.
inline constexpr Duration kSessionTime = 30s;
inline constexpr std::size_t kSessionsMax = 256;
inline constexpr std::size_t kLoginsAtOnceMax = 32;
// A session that knows more topics is not used for further requests.
inline constexpr std::size_t kSessionTopicsMax = 4096;

class Logins {
 public:
    struct Session {
        std::string user;
        Instant expiry;
        std::unique_ptr<kafka::ClusterClient> cluster;  // null for Options::admin_login
        TopicOperations operations;
    };
    using SessionPtr = std::shared_ptr<Session>;

    Logins(runtime::Loop& loop, runtime::Network& network, const Options& options);

    // Takes the header Authorization. Errors: invalid_argument (no valid credentials), busy, and
    // those of a cluster that does not answer.
    jobs::Job<SessionPtr> log_in(std::string header, Instant deadline);
    // Adds these topics to the operations of the session. Errors: as above.
    jobs::Job<> learn(Session& session, const std::set<std::string>& topics);

 private:
    Result<SessionPtr> open(const std::string& header) const;
    jobs::Job<> ask_operations(Session& session, std::vector<std::string> topics);
    void drop_expired();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    const Options& x_options;
    std::string x_secret;  // keys are hashes, so that a look-up's time says nothing of a password
    std::map<std::string, SessionPtr> x_sessions;
    std::set<std::string> x_logging_in;
    jobs::Signal x_login_ended;
    runtime::Life x_life;
};

}  // namespace millrace::registry
