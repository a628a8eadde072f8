#include "lib/kafka/client/cluster_client.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/kafka/client/metadata_request.h"

namespace millrace::kafka {

namespace {

// The first version of FindCoordinator that can ask for a transaction's coordinator.
constexpr std::int16_t kFindTyped = 1;
// Later versions take a batch of keys.
constexpr std::int16_t kFindOne = 3;

// Why no broker is known for a target although the metadata is fresh.
Error describe_missing(const ClusterView& view, const Target& target) {
    if (const auto* const broker = std::get_if<BrokerId>(&target)) {
        return {Errc::not_found, fmt::format("broker {} is not in the cluster", broker->value())};
    }
    if (const auto* const of = std::get_if<LeaderOf>(&target)) {
        const ClusterView::Topic* const topic = view.topic(of->partition.topic);
        const bool named = topic != nullptr && topic->error != ErrorCode::none;
        return peer_error(Errc::not_found, named ? topic->error : ErrorCode::none,
                          fmt::format("no leader for {}{}{}", of->partition.to_string(),
                                      named ? ": " : "", named ? name_of(topic->error) : ""));
    }
    return {Errc::not_found, "the cluster has no controller"};
}

}  // namespace

ClusterClient::ClusterClient(runtime::Loop& loop, runtime::Network& network,
                             std::vector<runtime::Endpoint> bootstrap, ClusterClientOptions options)
    : x_loop(loop),
      x_network(network),
      x_bootstrap(loop, std::move(bootstrap),
                  [this](const runtime::Endpoint& at) -> Client& { return client_to(at); }),
      x_options(std::move(options)),
      x_alive(std::make_shared<int>(0)) {}

ClusterClient::~ClusterClient() = default;

ClusterClient::Call::Call(ApiKey api, VersionRange allowed,
                          std::optional<std::int32_t> retries_most)
    : key(api), versions(allowed), retries_left(retries_most) {}

ClusterClient::Call::~Call() = default;

void ClusterClient::start(std::unique_ptr<Call> created, Target target) {
    CallPtr call = std::move(created);
    call->target = std::move(target);
    call->deadline = x_loop.now() + x_options.call_timeout;
    call->backoff = {x_options.retry_delay_least, x_options.retry_delay_most};
    x_loop.post([this, alive = std::weak_ptr(x_alive), call = std::move(call)] {
        if (!alive.expired()) {
            run(call);
        }
    });
}

void ClusterClient::run(const CallPtr& call) {
    if (Client* const client = resolve(call->target)) {
        try_on(call, *client);
    } else if (Client* const any = connected_client()) {
        ask_any(call, *any);
    } else {
        x_bootstrap.connect([this, call](const Result<Client*>& found) {
            found ? ask_any(call, **found) : take_failure(call, found.error());
        });
    }
}

void ClusterClient::try_on(const CallPtr& call, Client& client) {
    RawRequest raw;
    raw.key = call->key;
    raw.versions = call->versions;
    raw.encode = [call](wire::Writer& writer, std::int16_t version) {
        call->encode(writer, version);
    };
    raw.then = [this, alive = std::weak_ptr(x_alive), call, &client](Result<RawAnswer> answer) {
        if (!alive.expired()) {
            take_answer(call, client, std::move(answer));
        }
    };
    client.send_raw(std::move(raw));
}

// The caller's callback may destroy this object, so no member is used after it has run.
void ClusterClient::take_answer(const CallPtr& call, Client& from, Result<RawAnswer> answer) {
    if (!answer && !Client::worth_retrying(answer.error().code)) {
        call->give_up(std::move(answer).error());
        return;
    }
    if (!answer) {
        forget(call->target);
        retry(call, answer.error());
    } else if (const ErrorCode code = call->deliver(*answer, from); code != ErrorCode::none) {
        forget(call->target);
        if (std::holds_alternative<AnyBroker>(call->target)) {
            check_informed(from);
        }
        retry(call, peer_error(Errc::timed_out, code, std::string(name_of(code))));
    }
}

void ClusterClient::take_failure(const CallPtr& call, const Error& why) {
    if (Client::worth_retrying(why.code)) {
        retry(call, why);
    } else {
        call->give_up(why);
    }
}

void ClusterClient::retry(const CallPtr& call, const Error& why) {
    if (call->retries_left && (*call->retries_left)-- == 0) {
        call->give_up(why);
        return;
    }
    const Duration pause = call->backoff.failed();
    if (x_loop.now() + pause > call->deadline) {
        call->give_up(peer_error(Errc::timed_out, peer_code_of(why),
                                 fmt::format("gave up after {} ms: {}",
                                             to_millis(x_options.call_timeout), why.message)));
        return;
    }
    const Duration delay = with_jitter(pause, x_loop.random());
    x_loop.run_after(delay, [this, alive = std::weak_ptr(x_alive), call] {
        if (!alive.expired()) {
            run(call);
        }
    });
}

Client* ClusterClient::resolve(const Target& target) {
    struct Visitor {
        ClusterClient& self;

        Client* operator()(const AnyBroker&) const { return self.connected_client(); }
        Client* operator()(const TheController&) const {
            return self.connection(self.x_view.controller());
        }
        Client* operator()(const BrokerId& broker) const { return self.connection(broker); }
        Client* operator()(const LeaderOf& of) const {
            return self.connection(self.x_view.leader(of.partition));
        }
        Client* operator()(const CoordinatorOf& of) const {
            const auto found = self.x_coordinators.find(of);
            return found == self.x_coordinators.end() ? nullptr : &self.client_to(found->second);
        }
    };
    return std::visit(Visitor{*this}, target);
}

// Sends the request itself if any broker can answer it, and otherwise asks where it must go.
void ClusterClient::ask_any(const CallPtr& call, Client& any) {
    if (std::holds_alternative<AnyBroker>(call->target)) {
        try_on(call, any);
    } else if (const auto* const wanted = std::get_if<CoordinatorOf>(&call->target)) {
        ask_coordinator(call, *wanted, any);
    } else {
        ask_metadata(call, any);
    }
}

void ClusterClient::ask_metadata(const CallPtr& call, Client& any) {
    MetadataRequest request;
    request.allow_auto_topic_creation = false;
    request.topics.emplace();
    if (const auto* const of = std::get_if<LeaderOf>(&call->target)) {
        request.topics->emplace_back().name = of->partition.topic;
    }
    const auto take = [this, alive = std::weak_ptr(x_alive), call,
                       &any](const Result<MetadataResponse>& response) {
        if (alive.expired()) {
            return;
        }
        if (!response) {
            take_failure(call, response.error());
            return;
        }
        leave_if_uninformed(any, response);
        take_metadata(*response);
        drop_idle_clients();
        if (Client* const client = resolve(call->target)) {
            try_on(call, *client);
        } else {
            retry(call, describe_missing(x_view, call->target));
        }
    };
    any.send<MetadataRequest>(std::move(request), kWithoutCreation, take);
}

void ClusterClient::take_metadata(const MetadataResponse& response) {
    x_view.merge(response);
    if (x_verifications_open == 0) {
        verify_epochs(x_view.kept_against(response));
    }
}

// A lower epoch comes from a broker that is cut off, or from a cluster that was restored from a
// backup. Only after a restore do all brokers name one. Waiting would not tell the two apart, and
// neither would the controller, since a broker that is cut off may take itself for the controller.
void ClusterClient::verify_epochs(std::vector<ClusterView::KeptEpoch> kept) {
    x_doubted = std::move(kept);
    if (x_doubted.empty()) {
        return;
    }
    MetadataRequest request;
    request.allow_auto_topic_creation = false;
    auto& topics = request.topics.emplace();
    for (const ClusterView::KeptEpoch& doubted : x_doubted) {
        if (topics.empty() || topics.back().name != doubted.of.topic) {
            topics.emplace_back().name = doubted.of.topic;
        }
    }
    const auto take = [this,
                       alive = std::weak_ptr(x_alive)](const Result<MetadataResponse>& response) {
        if (!alive.expired()) {
            take_verification(response);
        }
    };
    x_verifications_open = x_view.brokers().size();
    for (const auto& [broker, endpoint] : x_view.brokers()) {
        client_to(endpoint).send<MetadataRequest>(MetadataRequest(request), kWithoutCreation, take);
    }
}

void ClusterClient::take_verification(const Result<MetadataResponse>& response) {
    ClusterView told;
    if (response) {
        told.merge(*response);
    }
    std::erase_if(x_doubted, [&told](const auto& doubted) { return !told.is_behind(doubted); });
    if (--x_verifications_open == 0) {
        for (const ClusterView::KeptEpoch& doubted : x_doubted) {
            x_view.give_up(doubted);
        }
    }
}

void ClusterClient::ask_coordinator(const CallPtr& call, const CoordinatorOf& wanted, Client& any) {
    FindCoordinatorRequest request;
    request.key = wanted.key;
    request.key_type = static_cast<std::int8_t>(wanted.type);
    constexpr VersionRange kVersions{kFindTyped, kFindOne};
    any.send<FindCoordinatorRequest>(std::move(request), kVersions,
                                     [this, alive = std::weak_ptr(x_alive), call, wanted,
                                      &any](const Result<FindCoordinatorResponse>& response) {
                                         if (!alive.expired()) {
                                             take_coordinator(call, wanted, any, response);
                                         }
                                     });
}

void ClusterClient::take_coordinator(const CallPtr& call, const CoordinatorOf& wanted, Client& from,
                                     const Result<FindCoordinatorResponse>& response) {
    if (!response) {
        take_failure(call, response.error());
        return;
    }
    const ErrorCode code = error_from_wire(response->error_code);
    if (is_retriable(code)) {
        check_informed(from);
        retry(call, peer_error(Errc::timed_out, code, std::string(name_of(code))));
        return;
    }
    if (code != ErrorCode::none) {
        call->give_up(
            peer_error(Errc::not_found, code,
                       fmt::format("no coordinator for {}: {}", wanted.key, message_of(code))));
        return;
    }
    if (x_coordinators.size() >= kCoordinatorsMax) {
        x_coordinators.clear();
    }
    x_coordinators[wanted] = {response->host, static_cast<std::uint16_t>(response->port)};
    try_on(call, client_to(x_coordinators[wanted]));
}

void ClusterClient::refresh(std::optional<std::vector<std::string>> topics,
                            std::move_only_function<void(Status)> then) {
    call<MetadataRequest>(
        AnyBroker{}, metadata_request(std::move(topics)),
        [this, then = std::move(then)](Result<MetadataResponse> response) mutable {
            if (!response) {
                then(fail(response.error()));
                return;
            }
            take_metadata(*response);
            then({});
        },
        {.versions = kWithoutCreation});
}

Client* ClusterClient::connection(BrokerId broker) {
    const auto endpoint = x_view.endpoint(broker);
    return endpoint ? &client_to(*endpoint) : nullptr;
}

Client* ClusterClient::connected_client() {
    for (const auto& [endpoint, client] : x_clients) {
        if (client->connected()) {
            return client.get();
        }
    }
    return nullptr;
}

// A broker that has not heard from the controller knows no brokers and no coordinators, and it may
// never hear from it. Without this connection, the next request goes to another address.
void ClusterClient::leave_if_uninformed(Client& asked, const Result<MetadataResponse>& response) {
    if (response && response->brokers.empty() && asked.pending() == 0) {
        asked.disconnect();
    }
}

// A retriable error alone does not show whether the broker that has sent it has metadata.
void ClusterClient::check_informed(Client& broker) {
    if (!broker.connected()) {
        return;
    }
    MetadataRequest request;
    request.topics.emplace();
    broker.send<MetadataRequest>(std::move(request), kWithoutCreation,
                                 [&broker](const Result<MetadataResponse>& response) {
                                     leave_if_uninformed(broker, response);
                                 });
}

Client& ClusterClient::client_to(const runtime::Endpoint& endpoint) {
    std::unique_ptr<Client>& client = x_clients[endpoint];
    if (client == nullptr) {
        client = std::make_unique<Client>(x_loop, x_network, endpoint, x_options.connection);
    }
    return *client;
}

// After an error: the next try looks afresh for the broker.
void ClusterClient::forget(const Target& target) {
    struct Visitor {
        ClusterClient& self;

        void operator()(const AnyBroker&) const {}
        void operator()(const TheController&) const { self.x_view.forget_controller(); }
        void operator()(const BrokerId&) const {}
        void operator()(const LeaderOf& of) const { self.x_view.forget_topic(of.partition.topic); }
        void operator()(const CoordinatorOf& of) const { self.x_coordinators.erase(of); }
    };
    std::visit(Visitor{*this}, target);
}

// Connections to addresses that no broker has any more.
void ClusterClient::drop_idle_clients() {
    std::erase_if(x_clients, [this](const auto& entry) {
        const auto& [endpoint, client] = entry;
        const bool known = std::ranges::any_of(
            x_view.brokers(), [&](const auto& broker) { return broker.second == endpoint; });
        return !known && !x_bootstrap.contains(endpoint) && client->pending() == 0;
    });
}

}  // namespace millrace::kafka
