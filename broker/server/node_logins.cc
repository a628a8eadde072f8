// The broker's side of SASL: whom its listeners let in, and how it logs in at other brokers.
#include "broker/server/node.h"
#include "broker/server/sasl_setup.h"
#include "broker/server/token_link.h"

namespace millrace::broker::server {

Status Node::prepare_logins() {
    const auto accounts = [this](const sasl::ScramKind& kind, const std::string& name,
                                 bool is_token) -> std::optional<sasl::ScramAccount> {
        if (is_token) {
            return x_tokens == nullptr ? std::nullopt : x_tokens->account_of(kind, name);
        }
        const auto& stored = x_configs.of(quota::Entity{.user = quota::sanitize(name)}.path());
        const auto text = stored.find(std::string(kind.name));
        auto credential =
            text == stored.end() ? std::nullopt : sasl::ScramCredential::parse(text->second);
        if (!credential) {
            return std::nullopt;
        }
        return sasl::ScramAccount{std::move(*credential), {.name = name, .expiry = std::nullopt}};
    };
    for (const ListenerAddress& listener : x_listeners.all) {
        if (!listener.has_sasl()) {
            continue;
        }
        x_acceptor.require_login(
            listener.name, TRY(make_listener_logins(x_runtime, config(), listener.name, accounts)));
        if (listener.name == x_listeners.inter_broker) {
            x_peer_client.login = TRY(make_inter_broker_login(x_runtime, config(), listener.name));
        }
    }
    return {};
}

void Node::load_tokens(std::function<void()> then) {
    if (x_tokens == nullptr) {
        then();
        return;
    }
    x_tokens->attach(*x_client, std::move(then));
}

}  // namespace millrace::broker::server
