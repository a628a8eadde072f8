// Lets the brokers check a caller's password or token and say what that user may do, by logging in
// with it. That is not possible with a caller's certificate, so the ACLs of such a user are read.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "lib/jobs/signal.h"
#include "lib/kafka/admin/users.h"
#include "lib/runtime/worker_threads.h"
#include "registry/api/rights.h"
#include "registry/server/options.h"

namespace millrace::registry {

// A changed password or ACL takes effect after at most this time.
inline constexpr Duration kSessionTime = 30s;
inline constexpr std::size_t kSessionsMax = 256;
inline constexpr std::size_t kLoginsAtOnceMax = 32;
// A session that knows more topics is not used for further requests.
inline constexpr std::size_t kSessionTopicsMax = 4096;

// What a user's ACLs allow on a topic. A caller may come through a proxy, so an entry for certain
// hosts counts only if it denies.
kafka::AclOperations operations_by(const kafka::admin::Acls& acls, const std::string& topic);

class Logins {
 public:
    struct Session {
        std::string user;
        Instant expiry;
        std::unique_ptr<kafka::ClusterClient> cluster;  // with a password or a token
        std::optional<kafka::admin::Acls> acls;         // without either member, all is allowed
        TopicOperations operations;
    };
    using SessionPtr = std::shared_ptr<Session>;

    Logins(runtime::Loop& loop, runtime::Network& network, const Options& options);

    // Leaves those headers that name the caller to the writer. Errors: invalid_argument (no valid
    // credentials), busy, and those of a cluster that does not answer.
    jobs::Job<SessionPtr> log_in(runtime::HttpHeaders& headers, Certified peer, Instant deadline);
    // Adds these topics to the operations of the session. Errors: as above.
    jobs::Job<> learn(Session& session, const std::set<std::string>& topics);

 private:
    bool is_super_user(const std::string& name) const;
    Status open(Session& session, const std::string& header);
    jobs::Job<> read_acls(Session& session);
    jobs::Job<> ask_operations(Session& session, std::vector<std::string> topics);
    void drop_expired();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    const Options& x_options;
    kafka::ClusterClient x_cluster;
    std::string x_secret;  // keys are hashes, so that a look-up's time says nothing of a password
    std::map<std::string, SessionPtr> x_sessions;
    std::set<std::string> x_logging_in;
    jobs::Signal x_login_ended;
    runtime::Life x_life;
    runtime::WorkerThreads x_key_thread{1, 2 * kSessionsMax};
};

}  // namespace millrace::registry
