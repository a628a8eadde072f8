// The delegation tokens of a cluster and their znodes. Every token is watched, so the notices of
// changes are written for Java brokers but not read. Without a session the known tokens stay valid.
#pragma once

#include <memory>
#include <optional>

#include "broker/api/call/delegation_tokens.h"
#include "broker/cluster/znodes.h"
#include "broker/events/event.h"
#include "lib/base/config.h"
#include "lib/runtime/life.h"
#include "lib/sasl/scram.h"

namespace millrace::broker::server {

class TokenStore final : public api::DelegationTokens {
 public:
    // The names of all tokens must fit one answer of the coordinators.
    static constexpr std::size_t kTokensMax = 100'000;
    static constexpr std::size_t kNodeBytesMax = 64 << 10;
    // For the znodes of the tokens that one user has requested: about 4,000 ordinary ones.
    static constexpr std::size_t kUserBytesMax = 1 << 20;
    // Creations and renewals of one user's tokens in a window. Each leaves a notice in the coordinators.
    static constexpr std::size_t kUserChangesMax = 1000;
    static constexpr std::chrono::minutes kWindow{10};

    // Null if the settings have no secret key. The controller removes expired tokens.
    static std::unique_ptr<TokenStore> make(runtime::Loop& loop, const Znodes& znodes,
                                            const Config& config,
                                            std::function<bool()> is_controller, events::Sink sink);
    TokenStore(runtime::Loop& loop, Znodes znodes, std::string secret_key, Duration check_interval,
               std::function<bool()> is_controller, events::Sink sink);

    // Reads all tokens and watches them; the client stays valid until detach. on_loaded runs when
    // they are read, and is dropped with the session.
    void attach(zk::Client& client, std::function<void()> on_loaded);
    void detach();

    // What a SCRAM login with the token is checked against.
    std::optional<sasl::ScramAccount> account_of(const sasl::ScramKind& kind,
                                                 const std::string& id);

    const std::map<std::string, api::DelegationToken>& all() const override { return x_tokens; }
    const api::DelegationToken* find_by_hmac(std::string_view hmac) const override;
    std::string hmac_of(std::string_view id) const override;
    void create(const api::DelegationToken& token, Then then) override;
    void update(const api::DelegationToken& token, Then then) override;
    void remove(const std::string& id, Then then) override;

 private:
    void load();
    jobs::Job<> make_folders();
    void list();
    void read(const std::string& id);
    void finish_read();
    void keep(api::DelegationToken token);
    void forget(const std::string& id);
    // Counts a creation or renewal of the requester's tokens; false if it is one too many.
    bool admit_change(const kafka::Principal& requester);
    void warn_once(const kafka::Principal& requester, std::string_view why);
    void begin_window();
    void release_bytes(const std::string& id);
    // `token` is the state after the operation; nullopt if it is gone then.
    void write(zk::MultiOp operation, const std::string& id,
               std::optional<api::DelegationToken> token, Then then);
    void check_expiry();
    jobs::Job<> remove_expired(Znodes controller);

    runtime::Loop& x_loop;
    Znodes x_znodes;
    std::string x_secret_key;
    Duration x_check_interval;
    std::function<bool()> x_is_controller;
    events::Sink x_sink;
    std::map<std::string, api::DelegationToken> x_tokens;
    // By the digest of the HMAC, so that the time of a search tells nothing about the secret.
    std::map<std::string, std::string> x_ids;
    // By id and mechanism. They are costly, and made for the first login that needs them.
    std::map<std::string, std::map<std::int8_t, sasl::ScramCredential>> x_credentials;
    std::map<kafka::Principal, std::size_t> x_bytes;  // of x_tokens, by requester
    struct Activity {
        std::size_t changes = 0;
        bool is_logged = false;
    };
    std::map<kafka::Principal, Activity> x_window;  // by requester

    // What belongs to one session.
    struct Session {
        Session(runtime::Loop& loop, zk::Client& of) : reads(loop, of) {}

        CoordinatorReads reads;
        std::set<std::string> watched;  // ids
        std::size_t open_reads = 0;
        std::function<void()> on_loaded;
        jobs::Jobs loads;
        jobs::Jobs expiry;
    };
    std::optional<Session> x_session;
    jobs::Jobs x_writes;
    runtime::Life x_life;
};

}  // namespace millrace::broker::server
