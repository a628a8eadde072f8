// An administrative request as a value that knows where it goes and how its response is read.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "lib/base/collections.h"
#include "lib/jobs/job.h"
#include "lib/kafka/client/cluster_client.h"
#include "lib/kafka/features.h"

namespace millrace::kafka::admin {

// Turns an error code other than 0 into a refusal: an invalid_argument error with the code as its
// peer_code. Its message is the broker's, or else the sentence that belongs to the code.
Status check_code(std::int16_t code, const std::optional<std::string>& message = std::nullopt);

// The code of a refusal. It is none for a success, and for an error of the client.
ErrorCode refusal_of(const Error& error);
template <class T>
ErrorCode refusal_of(const Result<T>& result) {
    return result ? ErrorCode::none : refusal_of(result.error());
}

// A value or a refusal for each item, in the order of the response. If the response has too few
// items, those that it leaves out follow as refusals.
template <class Key, class Value = void>
using Each = std::vector<std::pair<Key, Result<Value>>>;
Error missing_item();

// The first refusal among the items.
template <class Key, class Value>
Status check_all(const Each<Key, Value>& items) {
    for (const auto& [key, result] : items) {
        if (!result) {
            return fail(result.error());
        }
    }
    return {};
}

// The result of a call that has named one item.
template <class Key, class Value>
Result<Value> only(Result<Each<Key, Value>> items) {
    return std::move(TRY(std::move(items)).at(0).second);
}

template <class Key, class Value>
Result<Value> result_for(const Key& key, const Result<Each<Key, Value>>& items) {
    if (!items) {
        return fail(items.error());
    }
    const auto* const found = find_by(*items, key, &std::pair<Key, Result<Value>>::first);
    return found != nullptr ? found->second : fail(missing_item());
}

// Which refusals make the client send a request again. Each includes those above it.
enum class Repeat {
    never,
    moved,    // NOT_CONTROLLER, for the request or an item, if the target is TheController
    request,  // a retriable refusal of the whole request
    items,    // the first refusal of an item, if it is retriable
};

// The part of a call that does not depend on the type of its result.
struct Envelope {
    // It returns the refusal for which the request is to be repeated, or none.
    using Receiver = std::move_only_function<ErrorCode(const Envelope&, Result<RawAnswer>)>;

    ApiKey key{};
    Target target;
    VersionRange versions;
    std::function<void(wire::Writer&, std::int16_t version)> encode;
    Repeat repeat = Repeat::request;
    std::optional<std::int32_t> retries_most;  // absent: until the client's timeout
    std::optional<Feature> needs;              // a ClusterClient runs require_feature first

    bool repeats(ErrorCode refusal, bool is_of_item) const;
};
void dispatch(ClusterClient& client, Envelope envelope, Envelope::Receiver receiver);
// Sends it once on this connection, whatever its target is.
void dispatch(Client& client, Envelope envelope, Envelope::Receiver receiver);

// Errors of all calls: a refusal of the whole request, and those of the client.
template <class T = void>
struct [[nodiscard]] Call {
    using Then = std::move_only_function<void(Result<T>)>;

    Envelope envelope;
    std::function<Result<T>(RawAnswer&)> read;

    Call to(Target target) && { return with(envelope.target, std::move(target)); }
    Call versions(VersionRange range) && { return with(envelope.versions, range); }
    Call since(std::int16_t version) && { return with(envelope.versions.least, version); }
    Call retries(std::int32_t most) && { return with(envelope.retries_most, most); }
    Call repeating(Repeat which) && { return with(envelope.repeat, which); }

    // `then` never runs inside this function, nor after the client's destructor.
    void send(auto& client, Then then) && {
        auto receive = [reader = std::move(read), then = std::move(then)](
                           const Envelope& sent, Result<RawAnswer> answer) mutable {
            Result<T> result = answer ? reader(*answer) : fail(answer.error());
            ErrorCode refusal = refusal_of(result);
            if constexpr (requires { check_all(*result); }) {
                refusal = result ? refusal_of(check_all(*result)) : refusal;
            }
            if (answer && sent.repeats(refusal, result.has_value())) {
                return refusal;
            }
            then(std::move(result));
            return ErrorCode::none;
        };
        dispatch(client, std::move(envelope), std::move(receive));
    }

    // For a caller that cannot wait as long as the client does. Errors: also timed_out.
    void send_within(Duration patience, runtime::Loop& loop, ClusterClient& client, Then then) && {
        const auto waiting = std::make_shared<Then>(std::move(then));
        const auto timer = loop.run_after(patience, [weak = std::weak_ptr(waiting)] {
            if (const auto late = weak.lock()) {
                std::exchange(*late, [](const Result<T>&) {})(fail(Errc::timed_out, "no answer"));
            }
        });
        std::move(*this).send(client, [&loop, timer, waiting](Result<T> result) {
            loop.cancel(timer);
            (*waiting)(std::move(result));
        });
    }

 private:
    Call with(auto& field, auto value) {
        field = std::move(value);
        return std::move(*this);
    }
};

template <class T>
jobs::Future<T> ask(ClusterClient& client, Call<T> call) {
    return jobs::Future<T>([&](auto then) { std::move(call).send(client, std::move(then)); });
}

// For a request that has no typed call. What the response borrows is valid until the job waits
// again, if it waits for this at once.
template <class Request>
jobs::Future<ResponseOf<Request>> ask(ClusterClient& client, Target target, Request request,
                                      ClusterClient::Plan<Request> plan = {}) {
    return jobs::Future<ResponseOf<Request>>([&](auto then) {
        client.call(std::move(target), std::move(request), std::move(then), plan);
    });
}

}  // namespace millrace::kafka::admin
