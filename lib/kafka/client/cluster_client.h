// A whole cluster behind a list of addresses: finds the broker a request is for, connects, and tries
// again after losses and retriable errors until a deadline.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "lib/base/backoff.h"
#include "lib/kafka/client/bootstrap.h"
#include "lib/kafka/client/client.h"
#include "lib/kafka/client/cluster_view.h"
#include "lib/kafka/error_code.h"
#include "lib/kafka/ids.h"

namespace millrace::kafka {

enum class CoordinatorType : std::int8_t { group = 0, transaction = 1 };

// Whom a request is for.
struct AnyBroker {};
struct TheController {};
struct LeaderOf {
    TopicPartition partition;
};
struct CoordinatorOf {
    CoordinatorType type{};
    std::string key;  // group id or transactional id
    auto operator<=>(const CoordinatorOf&) const = default;
};
using Target = std::variant<AnyBroker, TheController, BrokerId, LeaderOf, CoordinatorOf>;

struct ClusterClientOptions {
    ClientOptions connection;
    Duration call_timeout = 60s;
    Duration retry_delay_least = 100ms;  // doubles with every retry of a call
    Duration retry_delay_most = 1s;
};

// The error a response carries at its top, none when it has no such field.
template <class Response>
ErrorCode top_error(const Response& response) {
    if constexpr (requires { response.error_code; }) {
        return error_from_wire(response.error_code);
    } else {
        return ErrorCode::none;
    }
}

// The error of a response, or of a part of one, whose `topics` hold one partition.
template <class Response>
ErrorCode partition_error(const Response& response) {
    return response.topics.empty() || response.topics[0].partitions.empty()
               ? ErrorCode::unknown_server_error
               : top_error(response.topics[0].partitions[0]);
}

// All on one loop. Callbacks never run inside call, and none runs after the destructor.
class ClusterClient {
 public:
    // At most so many coordinators are remembered; above, all are looked up again.
    static constexpr std::size_t kCoordinatorsMax = 4096;

    ClusterClient(runtime::Loop& loop, runtime::Network& network,
                  std::vector<runtime::Endpoint> bootstrap, ClusterClientOptions options);
    ~ClusterClient();
    ClusterClient(const ClusterClient&) = delete;
    ClusterClient& operator=(const ClusterClient&) = delete;

    template <class Request>
    struct Plan {
        VersionRange versions{Request::kMinVersion, kDefaultMaxVersion<Request>};
        // Finds the error that decides on a retry; a response with a retriable one is not delivered
        // but asked for again. Errors of single topics or partitions are the caller's to look for.
        ErrorCode (*error_of)(const ResponseOf<Request>&) = top_error<ResponseOf<Request>>;
        // How often the request is tried again; absent: until the call's time is over.
        std::optional<std::int32_t> retries_most;
    };

    // Calls `then` once with a Result<ResponseOf<Request>>. Errors: timed_out with the last reason,
    // and the errors of Client that a retry cannot fix.
    template <class Request, class Then>
    void call(Target target, Request request, Then then, Plan<Request> plan = {}) {
        start(std::unique_ptr<Call>(
                  new TypedCall<Request, Then>(std::move(request), std::move(then), plan)),
              std::move(target));
    }

    // Asks some broker for the topics (all when absent) and brings view() up to date.
    void refresh(std::optional<std::vector<std::string>> topics,
                 std::move_only_function<void(Status)> then);
    const ClusterView& view() const { return x_view; }

    // The connection to a broker that view() knows, made when needed. Null when it does not.
    Client* connection(BrokerId broker);

    // A request and the state of its retries. Only the virtual functions know the type of the
    // request, so that routing and retrying are compiled once.
    struct Call {
        Call(ApiKey api, VersionRange allowed, std::optional<std::int32_t> retries_most);
        virtual ~Call();
        virtual void encode(wire::Writer& writer, std::int16_t version) const = 0;
        // Passes the response to the caller and returns none, or returns its retriable error.
        virtual ErrorCode deliver(RawAnswer& answer, Client& from) = 0;
        virtual void give_up(Error why) = 0;

        ApiKey key;
        VersionRange versions;
        std::optional<std::int32_t> retries_left;
        Target target;
        Instant deadline;
        Backoff backoff;
    };
    void start(std::unique_ptr<Call> created, Target target);

 private:
    using CallPtr = std::shared_ptr<Call>;
    template <class Request, class Then>
    class TypedCall;

    void run(const CallPtr& call);
    void ask_any(const CallPtr& call, Client& any);
    void try_on(const CallPtr& call, Client& client);
    void take_answer(const CallPtr& call, Client& from, Result<RawAnswer> answer);
    void take_failure(const CallPtr& call, const Error& why);
    void retry(const CallPtr& call, const Error& why);
    Client* resolve(const Target& target);
    Client* connected_client();
    static void leave_if_uninformed(Client& asked, const Result<MetadataResponse>& response);
    static void check_informed(Client& broker);
    Client& client_to(const runtime::Endpoint& endpoint);
    void ask_metadata(const CallPtr& call, Client& any);
    void take_metadata(const MetadataResponse& response);
    void verify_epochs(std::vector<ClusterView::KeptEpoch> kept);
    void take_verification(const Result<MetadataResponse>& response);
    void ask_coordinator(const CallPtr& call, const CoordinatorOf& wanted, Client& any);
    void take_coordinator(const CallPtr& call, const CoordinatorOf& wanted, Client& from,
                          const Result<FindCoordinatorResponse>& response);
    void forget(const Target& target);
    void drop_idle_clients();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    Bootstrap x_bootstrap;
    ClusterClientOptions x_options;
    ClusterView x_view;
    std::vector<ClusterView::KeptEpoch> x_doubted;  // every broker so far has named a lower epoch
    std::size_t x_verifications_open = 0;
    std::map<CoordinatorOf, runtime::Endpoint> x_coordinators;
    std::map<runtime::Endpoint, std::unique_ptr<Client>> x_clients;
    std::shared_ptr<int> x_alive;
};

template <class Request, class Then>
class ClusterClient::TypedCall final : public Call {
 public:
    TypedCall(Request&& request, Then&& then, const Plan<Request>& plan)
        : Call(static_cast<ApiKey>(Request::kApiKey), plan.versions, plan.retries_most),
          x_request(std::move(request)),
          x_then(std::move(then)),
          x_error_of(plan.error_of) {}

    void encode(wire::Writer& writer, std::int16_t version) const override {
        x_request.encode(writer, version);
    }
    ErrorCode deliver(RawAnswer& answer, Client& from) override {
        Result<Response> response = Response::decode(answer.body, answer.version);
        if constexpr (std::is_same_v<Request, MetadataRequest>) {
            leave_if_uninformed(from, response);
        }
        const ErrorCode code = response ? x_error_of(*response) : ErrorCode::none;
        if (is_retriable(code)) {
            return code;
        }
        x_then(std::move(response));
        return ErrorCode::none;
    }
    void give_up(Error why) override { x_then(Result<Response>(fail(std::move(why)))); }

 private:
    using Response = ResponseOf<Request>;

    Request x_request;
    Then x_then;
    ErrorCode (*x_error_of)(const Response&);
};

}  // namespace millrace::kafka
