#include "registry/server/logins.h"

#include <algorithm>

#include "lib/base/base64.h"
#include "lib/base/text.h"
#include "lib/kafka/client/metadata_request.h"
#include "lib/sasl/crypto.h"
#include "lib/sasl/plain.h"
#include "lib/sasl/scram.h"
#include "registry/server/kafka_calls.h"

namespace millrace::registry {

Logins::Logins(runtime::Loop& loop, runtime::Network& network, const Options& options)
    : x_loop(loop),
      x_network(network),
      x_options(options),
      x_secret(sasl::random_bytes(32)),
      x_login_ended(loop) {}

Result<Logins::SessionPtr> Logins::open(const std::string& header) const {
    constexpr std::string_view kScheme = "basic ";
    const auto pair = lower_case(header).starts_with(kScheme)
                          ? from_base64(trim_text(std::string_view(header).substr(kScheme.size())))
                          : std::nullopt;
    const auto parts = split_text(pair ? std::string_view(*pair) : "", ':', 2);
    if (!pair || pair->contains('\0') || parts.size() != 2 || parts[0].empty() ||
        parts[1].empty()) {
        return fail(Errc::invalid_argument, "it has no user and password");
    }
    const std::string user(parts[0]);
    auto session = std::make_shared<Session>();
    session->user = user;
    session->expiry = x_loop.now() + kSessionTime;
    if (sasl::is_same_secret(*pair, x_options.admin_login)) {
        return session;
    }
    const bool has_own_listener = !x_options.login_bootstrap.empty();
    kafka::ClusterClientOptions options =
        brisk(has_own_listener ? x_options.login_kafka : x_options.kafka);
    const sasl::ScramKind* const scram = sasl::find_scram(x_options.login_mechanism);
    options.connection.login = scram != nullptr
                                   ? sasl::make_scram_login(*scram, {user, std::string(parts[1])})
                                   : sasl::make_plain_login(user, parts[1]);
    session->cluster = std::make_unique<kafka::ClusterClient>(
        x_loop, x_network, has_own_listener ? x_options.login_bootstrap : x_options.bootstrap,
        std::move(options));
    return session;
}

void Logins::drop_expired() {
    std::erase_if(x_sessions,
                  [this](const auto& entry) { return entry.second->expiry <= x_loop.now(); });
}

jobs::Job<Logins::SessionPtr> Logins::log_in(std::string header, Instant deadline) {
    const std::string key = sasl::hmac(sasl::Hash::sha256, x_secret, header);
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
    const SessionPtr session = CO_TRY(open(header));
    x_logging_in.insert(key);
    const Status accepted = co_await ask_operations(*session, {});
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
        constexpr std::int32_t kAllOperations = INT32_MAX;
        for (const std::string& topic : topics) {
            session.operations[topic] = kAllOperations;
        }
        co_return {};
    }
    auto request = kafka::metadata_request(to_vector<std::string>(topics));
    request.include_topic_authorized_operations = true;
    const auto response = co_await ask(*session.cluster, kafka::AnyBroker{}, std::move(request),
                                       {.versions = {8, 12}});
    // The session may end with this job, which therefore leaves the client's callback first.
    (void)co_await jobs::next_turn(x_loop);
    if (!response) {
        co_return fail(response.error());
    }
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
