#include "broker/cluster/token_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "broker/cluster/token_nodes.h"
#include "broker/events/event.h"
#include "broker/quota/entity.h"
#include "broker/settings/broker_settings.h"
#include "lib/base/base64.h"
#include "lib/base/log.h"
#include "lib/jobs/signal.h"

namespace millrace::broker::server {
namespace {

constexpr events::Kind kTokenExpired{"token_expired", "token", LogLevel::info,
                                     events::Weight::audit};

constexpr std::array kFolders{kTokenRoot, kTokenFolder, kTokenNotices};
constexpr Duration kTokenFolderRetry = 1s;
// As in Kafka: every broker has seen a notice by then.
constexpr std::int64_t kTokenNoticeAgeMaxMs = 15LL * 60 * 1000;

std::string path_of(std::string_view id) {
    return fmt::format("{}/{}", kTokenFolder, id);
}

std::string search_key(std::string_view hmac) {
    return sasl::digest(sasl::Hash::sha256, hmac);
}

Znodes::Ops with_token_notice(zk::MultiOp operation, const std::string& id) {
    return {std::move(operation),
            zk::CreateOp{fmt::format("{}/token_change_", kTokenNotices), to_bytes(id),
                         zk::open_acl(), zk::CreateMode::persistent_sequential}};
}

}  // namespace

std::unique_ptr<TokenStore> TokenStore::make(runtime::Loop& loop, const Znodes& znodes,
                                             const Config& config,
                                             std::function<bool()> is_controller,
                                             events::Sink sink) {
    const std::chrono::milliseconds interval(
        std::min(config.int64("delegation.token.expiry.check.interval.ms"), settings::kCenturyMs));
    for (const char* key : {"delegation.token.secret.key", "delegation.token.master.key"}) {
        if (config.has(key) && !config.text(key).empty()) {
            return std::make_unique<TokenStore>(loop, znodes, config.text(key), interval,
                                                std::move(is_controller), sink);
        }
    }
    return nullptr;
}

TokenStore::TokenStore(runtime::Loop& loop, Znodes znodes, std::string secret_key,
                       Duration check_interval, std::function<bool()> is_controller,
                       events::Sink sink)
    : x_loop(loop),
      x_znodes(std::move(znodes)),
      x_secret_key(std::move(secret_key)),
      x_check_interval(check_interval),
      x_is_controller(std::move(is_controller)),
      x_sink(sink) {
    x_loop.run_after(x_check_interval, x_life.guard([this] { check_expiry(); }));
    begin_window();
}

void TokenStore::attach(zk::Client& client, std::function<void()> on_loaded) {
    x_session.emplace(x_loop, client).on_loaded = std::move(on_loaded);
    load();
}

void TokenStore::detach() {
    x_session.reset();
}

void TokenStore::load() {
    x_session->loads.start(make_folders(), [this](const Status& /*always_ok*/) { list(); });
}

jobs::Job<> TokenStore::make_folders() {
    for (std::size_t at = 0; at < kFolders.size();) {
        const Status created = co_await x_znodes.create(std::string(kFolders.at(at)));
        at = created ? at + 1 : 0;
        if (!created) {
            log_warning("token", "cannot create {}; trying again", created.error().message);
            CO_TRY(co_await jobs::after(x_loop, kTokenFolderRetry));
        }
    }
    co_return {};
}

void TokenStore::list() {
    ++x_session->open_reads;
    const auto take = [this](const zk::Answer<zk::NodeChildren>& answer) {
        const std::set<std::string> present(answer.value.names.begin(), answer.value.names.end());
        for (auto token = x_tokens.begin(); token != x_tokens.end();) {
            if (const std::string id = (token++)->first; !present.contains(id)) {
                forget(id);
            }
        }
        for (const std::string& id : present) {
            if (x_session->watched.insert(id).second) {
                read(id);
            }
        }
        if (!answer.ok()) {
            load();  // somebody has deleted them, and the watch with them
        }
        finish_read();
    };
    x_session->reads.get_children(std::string(kTokenFolder), [this] { list(); }, take);
}

void TokenStore::read(const std::string& id) {
    ++x_session->open_reads;
    const auto take = [this, id](const zk::Answer<zk::NodeData>& answer) {
        Result<api::DelegationToken> token = decode_token(answer.value.data);
        if (!answer.ok()) {
            x_session->watched.erase(id);
            forget(id);
        } else if (token && token->id == id) {
            keep(std::move(*token));
        } else {
            log_error("token", "{} is no delegation token and is left out: {}", path_of(id),
                      token ? "it holds another id" : token.error().message);
            forget(id);
        }
        finish_read();
    };
    x_session->reads.get_data(path_of(id), [this, id] { read(id); }, take);
}

void TokenStore::finish_read() {
    if (--x_session->open_reads == 0 && x_session->on_loaded) {
        std::exchange(x_session->on_loaded, nullptr)();
    }
}

void TokenStore::keep(api::DelegationToken token) {
    const std::string id = token.id;
    token.hmac = hmac_of(id);
    x_ids[search_key(token.hmac)] = id;
    release_bytes(id);
    x_bytes[token.requester] += encode_token(token).size();
    x_tokens[id] = std::move(token);
}

void TokenStore::release_bytes(const std::string& id) {
    const auto known = x_tokens.find(id);
    if (known == x_tokens.end()) {
        return;
    }
    const api::DelegationToken& token = known->second;
    std::size_t& held = x_bytes[token.requester];
    held -= encode_token(token).size();
    if (held == 0) {
        x_bytes.erase(token.requester);
    }
}

void TokenStore::forget(const std::string& id) {
    x_ids.erase(search_key(hmac_of(id)));
    x_credentials.erase(id);
    release_bytes(id);
    x_tokens.erase(id);
}

std::optional<sasl::ScramAccount> TokenStore::account_of(const sasl::ScramKind& kind,
                                                         const std::string& id) {
    const auto found = x_tokens.find(id);
    if (found == x_tokens.end()) {
        return std::nullopt;
    }
    const api::DelegationToken& token = found->second;
    const auto [credential, is_new] = x_credentials[id].try_emplace(kind.number);
    if (is_new) {
        credential->second = sasl::ScramCredential::of_password(kind.hash, to_base64(token.hmac),
                                                                sasl::kScramIterationsMin);
    }
    return sasl::ScramAccount{credential->second,
                              {.name = token.owner.name,
                               .expiry = std::min(token.expiry, token.max),
                               .by_delegation_token = true}};
}

const api::DelegationToken* TokenStore::find_by_hmac(std::string_view hmac) const {
    const auto found = x_ids.find(search_key(hmac));
    return found == x_ids.end() ? nullptr : &x_tokens.at(found->second);
}

std::string TokenStore::hmac_of(std::string_view id) const {
    return sasl::hmac(sasl::Hash::sha512, x_secret_key, id);
}

void TokenStore::create(const api::DelegationToken& token, Then then) {
    Bytes data = encode_token(token);
    const auto held = x_bytes.find(token.requester);
    if (data.size() > kNodeBytesMax) {
        warn_once(token.requester,
                  fmt::format("one has {} bytes, allowed are {}; name fewer renewers", data.size(),
                              kNodeBytesMax));
        then(kafka::ErrorCode::invalid_request);
    } else if (x_tokens.size() >= kTokensMax) {
        warn_once(token.requester,
                  fmt::format("the cluster has {} tokens; expire some", x_tokens.size()));
        then(kafka::ErrorCode::policy_violation);
    } else if (held != x_bytes.end() && held->second + data.size() > kUserBytesMax) {
        warn_once(token.requester,
                  fmt::format("this user's tokens take {} of {} bytes; expire some", held->second,
                              kUserBytesMax));
        then(kafka::ErrorCode::policy_violation);
    } else if (!admit_change(token.requester)) {
        then(kafka::ErrorCode::throttling_quota_exceeded);
    } else {
        write(zk::CreateOp{path_of(token.id), std::move(data), zk::open_acl()}, token.id, token,
              std::move(then));
    }
}

void TokenStore::update(const api::DelegationToken& token, Then then) {
    if (!admit_change(token.requester)) {
        then(kafka::ErrorCode::throttling_quota_exceeded);
        return;
    }
    write(zk::SetDataOp{path_of(token.id), encode_token(token)}, token.id, token, std::move(then));
}

bool TokenStore::admit_change(const kafka::Principal& requester) {
    if (++x_window[requester].changes <= kUserChangesMax) {
        return true;
    }
    warn_once(requester,
              fmt::format("more than {} creations and renewals in {} minutes; try again later",
                          kUserChangesMax, kWindow.count()));
    return false;
}

void TokenStore::warn_once(const kafka::Principal& requester, std::string_view why) {
    if (!std::exchange(x_window[requester].is_logged, true)) {
        log_warning("token", "delegation tokens of {} are refused: {}",
                    quota::sanitize(requester.name), why);
    }
}

void TokenStore::begin_window() {
    x_window.clear();
    x_loop.run_after(kWindow, x_life.guard([this] { begin_window(); }));
}

void TokenStore::remove(const std::string& id, Then then) {
    write(zk::DeleteOp{path_of(id)}, id, std::nullopt, std::move(then));
}

void TokenStore::write(zk::MultiOp operation, const std::string& id,
                       std::optional<api::DelegationToken> token, Then then) {
    auto finish = [this, id, token = std::move(token),
                   then = std::move(then)](const Status& written) {
        if (zk_code_of(written) == zk::ErrorCode::no_node) {
            then(kafka::ErrorCode::delegation_token_not_found);
            return;
        }
        if (!written) {
            log_warning("token", "cannot write {}", written.error().message);
        } else if (token) {
            keep(*token);
        } else {
            forget(id);
        }
        then(written ? kafka::ErrorCode::none : kafka::ErrorCode::unknown_server_error);
    };
    x_writes.start(x_znodes.write(with_token_notice(std::move(operation), id)), std::move(finish));
}

void TokenStore::check_expiry() {
    x_loop.run_after(x_check_interval, x_life.guard([this] { check_expiry(); }));
    if (x_session && x_is_controller() && x_session->expiry.size() == 0) {
        x_session->expiry.start(remove_expired(x_znodes.as_controller()), [](const Status& done) {
            if (!done) {
                log_warning("token", "expired tokens stay until the next check: {}",
                            done.error().message);
            }
        });
    }
}

// Removes one token or notice at a time, so that the session stays free for others.
jobs::Job<> TokenStore::remove_expired(Znodes controller) {
    std::string id;
    for (auto at = x_tokens.begin(); at != x_tokens.end(); at = x_tokens.upper_bound(id)) {
        id = at->first;
        if (const auto now = x_loop.expiry_now(); now && at->second.has_expired(*now)) {
            CO_TRY(co_await controller.write(with_token_notice(zk::DeleteOp{path_of(id)}, id)));
            forget(id);
            x_sink.emit(
                {kTokenExpired, {events::Scope::token, id}, "it has expired and is removed"});
        }
    }
    const auto names = CO_TRY(co_await controller.children(std::string(kTokenNotices)));
    for (const std::string& name : names) {
        const std::string path = fmt::format("{}/{}", kTokenNotices, name);
        const Znodes::Node notice = CO_TRY(co_await controller.get(path));
        if (notice && x_loop.wall_now().millis - notice->stat.ctime > kTokenNoticeAgeMaxMs) {
            CO_TRY(co_await controller.remove(path));
        }
    }
    co_return {};
}

}  // namespace millrace::broker::server
