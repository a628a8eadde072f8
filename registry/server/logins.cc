#include "registry/server/logins.h"

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/kafka/client/metadata_request.h"
#include "lib/sasl/crypto.h"
#include "lib/sasl/jwt.h"
#include "lib/sasl/oauth_bearer.h"
#include "lib/sasl/plain.h"
#include "lib/sasl/scram.h"
#include "registry/server/forwarder.h"
#include "registry/server/kafka_calls.h"

namespace millrace::registry {
namespace {

constexpr kafka::AclOperations kAllOperations = INT32_MAX;

}  // namespace

kafka::AclOperations operations_by(const admin::Acls& acls, const std::string& topic) {
    using enum kafka::AclOperation;
    const kafka::AclFilter covering{.type = kafka::ResourceType::topic,
                                    .pattern_type = kafka::PatternType::match,
                                    .name = topic};
    kafka::AclOperations allowed = 0;
    kafka::AclOperations denied = 0;
    for (const auto& [pattern, entry] : acls) {
        const bool denies = entry.permission != kafka::AclPermission::allow;
        if (covering.matches(pattern) && (denies || entry.host == kafka::kAclWildcard)) {
            (denies ? denied : allowed) |=
                entry.operation == all ? kAllOperations : bit_of(entry.operation);
        }
    }
    const auto describing = bit_of(read) | bit_of(write) | bit_of(remove) | bit_of(alter);
    return (allowed | ((allowed & describing) != 0 ? bit_of(describe) : 0)) & ~denied;
}

Logins::Logins(runtime::Loop& loop, runtime::Network& network, const Options& options)
    : x_loop(loop),
      x_network(network),
      x_options(options),
      x_cluster(loop, network, options.bootstrap, brisk(options.kafka)),
      x_secret(sasl::random_bytes(32)),
      x_login_ended(loop) {}

bool Logins::is_super_user(const std::string& name) const {
    return !name.empty() &&
           std::ranges::count(x_options.super_users, kafka::Principal{"User", name}) > 0;
}

Status Logins::open(Session& session, const std::string& header) {
    const auto words = split_text(header, ' ', 2);
    const std::string scheme = words.size() == 2 ? lower_case(words[0]) : "";
    const std::string_view secret = trim_text(words.back());
    const bool has_own_listener = !x_options.login_bootstrap.empty();
    kafka::ClusterClientOptions options =
        brisk(has_own_listener ? x_options.login_kafka : x_options.kafka);
    if (scheme == "bearer" && x_options.takes_tokens && runtime::is_header_value(secret)) {
        options.connection.login = std::make_unique<sasl::LocalLogin>(
            "OAUTHBEARER",
            [text = std::string(secret)] { return sasl::make_bearer_exchange(text, {}); });
        // The brokers judge the token. Its claims only name and shorten the session.
        const auto token = sasl::JwtEnvelope::parse(secret);
        if (const auto claims = token ? sasl::Jwt::open(*token) : fail(token.error())) {
            const std::int64_t now = x_loop.wall_now().millis;
            const std::int64_t end = claims->time("exp").value_or(WallTime()).millis;
            session.user = claims->text("sub");
            session.expiry =
                x_loop.now() + 1ms * (std::clamp(end, now, now + to_millis(kSessionTime)) - now);
        }
    } else {
        const std::string pair = scheme == "basic" ? from_base64(secret).value_or("") : "";
        const auto parts = split_text(pair, ':', 2);
        if (pair.contains('\0') || parts.size() != 2 || parts[0].empty() || parts[1].empty()) {
            return fail(Errc::invalid_argument, "it has no credentials that this registry takes");
        }
        session.user = parts[0];
        if (sasl::is_same_secret(pair, x_options.admin_login)) {
            return {};
        }
        if (x_options.login_mechanism.empty()) {
            return fail(Errc::invalid_argument, "this registry takes no passwords");
        }
        const sasl::ScramKind* const scram = sasl::find_scram(x_options.login_mechanism);
        options.connection.login =
            scram != nullptr ? sasl::make_scram_login(*scram, {session.user, std::string(parts[1])})
                             : sasl::make_plain_login(session.user, parts[1]);
        // SCRAM derives a key from any password, right or wrong. A step without room times out.
        options.connection.run_login_step = [this](runtime::Task step, runtime::Task then) {
            x_key_thread.submit([this, step = std::move(step), then = std::move(then)]() mutable {
                step();
                x_loop.post(std::move(then));
            });
        };
    }
    session.cluster = std::make_unique<kafka::ClusterClient>(
        x_loop, x_network, has_own_listener ? x_options.login_bootstrap : x_options.bootstrap,
        std::move(options));
    return {};
}

jobs::Job<> Logins::read_acls(Session& session) {
    admin::Acls acls;
    for (const std::string& name : {session.user, std::string(kafka::kAclWildcard)}) {
        auto call = admin::describe_acls({.principal = "User:" + name});
        const auto found = co_await ask(x_cluster, std::move(call));
        if (admin::refusal_of(found) == kafka::ErrorCode::security_disabled) {
            co_return {};
        }
        CO_TRY(with_context("the registry cannot describe the ACLs", found, Errc::io_error));
        acls.insert(acls.end(), found->begin(), found->end());
    }
    session.acls = std::move(acls);
    co_return {};
}

void Logins::drop_expired() {
    std::erase_if(x_sessions,
                  [this](const auto& entry) { return entry.second->expiry <= x_loop.now(); });
}

jobs::Job<Logins::SessionPtr> Logins::log_in(runtime::HttpHeaders& headers, Certified peer,
                                             Instant deadline) {
    const std::string header = value_or(headers, "authorization", "");
    std::string user = header.empty() ? peer.user : "";
    if (const auto named = headers.extract(kCallerHeader)) {
        if (!peer.is_replica && !is_super_user(peer.user)) {
            co_return fail(Errc::invalid_argument,
                           "it is forwarded, but not with our certificate or that of a super user");
        }
        user = runtime::percent_decode(named.mapped()).value_or("");
    }
    if (!user.empty()) {
        headers[kCallerHeader] = runtime::percent_encode(user);
    }
    const std::string key =
        sasl::hmac(sasl::Hash::sha256, x_secret, user.empty() ? "H" + header : "C" + user);
    for (;;) {
        const auto found = x_sessions.find(key);
        if (found != x_sessions.end() && x_loop.now() < found->second->expiry) {
            co_return found->second;
        }
        if (!x_logging_in.contains(key) && x_logging_in.size() < kLoginsAtOnceMax) {
            break;
        }
        if (x_loop.now() >= deadline) {
            co_return fail(Errc::busy, "too many logins are under way");
        }
        (void)co_await x_login_ended.wait(deadline - x_loop.now());
    }
    const auto session = std::make_shared<Session>(user, x_loop.now() + kSessionTime);
    CO_TRY(user.empty() ? open(*session, header) : Status());
    x_logging_in.insert(key);
    auto check =
        user.empty() || is_super_user(user) ? ask_operations(*session, {}) : read_acls(*session);
    const Status accepted = co_await std::move(check);
    x_logging_in.erase(key);
    x_login_ended.notify();
    CO_TRY(accepted);
    if (x_sessions.size() >= kSessionsMax) {
        x_sessions.erase(std::ranges::min_element(
            x_sessions, {}, [](const auto& entry) { return entry.second->expiry; }));
    }
    x_sessions[key] = session;
    x_loop.run_at(session->expiry, x_life.guard([this] { drop_expired(); }));
    co_return session;
}

jobs::Job<> Logins::ask_operations(Session& session, std::vector<std::string> topics) {
    if (!session.cluster) {
        for (const std::string& topic : topics) {
            session.operations[topic] =
                session.acls ? operations_by(*session.acls, topic) : kAllOperations;
        }
        co_return {};
    }
    auto request = kafka::metadata_request(to_vector<std::string>(topics));
    request.include_topic_authorized_operations = true;
    const auto response = co_await ask(*session.cluster, kafka::AnyBroker{}, std::move(request),
                                       {.versions = {8, 12}});
    // The session may end with this job, which therefore leaves the client's callback first.
    (void)co_await jobs::next_turn(x_loop);
    CO_TRY(response);
    for (const auto& topic : response->topics) {
        session.operations[topic.name.value_or("")] = topic.topic_authorized_operations;
    }
    for (std::string& topic : topics) {
        session.operations.try_emplace(std::move(topic), 0);
    }
    co_return {};
}

jobs::Job<> Logins::learn(Session& session, const std::set<std::string>& topics) {
    constexpr std::size_t kTopicsPerRequest = 1000;
    if (session.operations.size() + topics.size() > kSessionTopicsMax) {
        std::erase_if(x_sessions,
                      [&](const auto& entry) { return entry.second.get() == &session; });
    }
    for (auto at = topics.begin(); at != topics.end();) {
        std::vector<std::string> some;
        for (; at != topics.end() && some.size() < kTopicsPerRequest; ++at) {
            some.push_back(*at);
        }
        CO_TRY(co_await ask_operations(session, std::move(some)));
    }
    co_return {};
}

}  // namespace millrace::registry
