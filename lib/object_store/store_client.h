// Signs requests to one bucket, sends them, and repeats them for a bounded time.
#pragma once

#include <functional>
#include <memory>

#include "lib/object_store/credential_source.h"
#include "lib/object_store/observer.h"
#include "lib/object_store/refusals.h"
#include "lib/object_store/routes.h"

namespace millrace::object_store {

struct StoreRequest {
    std::string method = "GET";
    std::string key;  // in the bucket, or empty for the bucket itself
    std::map<std::string, std::string> query;
    runtime::HttpHeaders headers;
    SharedBytes body;
    std::string_view right;  // a literal, for messages
    bool is_read = false;    // uses the connections for reads
    std::uint64_t answer_bytes_max = 1 << 20;
    Duration silence_max = runtime::kHttpSilenceMax;
    // Examines a success whose body is a document, and not an object. After an error from it, or
    // an error inside the document, the request is repeated.
    std::function<Status(const runtime::ReceivedResponse&)> read_document;
    // The checksum is wrong on purpose, so its refusal is not repeated.
    bool has_wrong_checksum = false;
    // The caller can do without the answer, so there is one attempt only.
    bool is_optional = false;
};

struct StoreOutcome {
    runtime::ReceivedResponse answer;  // the last one, with the status 0 if there was none
    std::optional<Refusal> refusal;
    int attempts = 0;

    bool has_cause(Cause cause) const { return refusal && refusal->cause == cause; }
    Status status() const { return refusal ? fail(refusal->error) : Status(); }
};

class StoreClient {
 public:
    using Done = std::move_only_function<void(const StoreOutcome&)>;

    // The configuration and the observer outlive the client.
    StoreClient(runtime::Runtime runtime, Routes routes, const HttpConfiguration& configuration,
                Observer& observer);

    // `done` runs in a later turn, and may destroy the client.
    void call(StoreRequest request, Done done);

 private:
    struct Call;
    struct Lane {
        runtime::ConnectionPool pool;
        std::size_t calls = 0;
    };
    using CallPointer = std::shared_ptr<Call>;

    Lane& lane_of(const Call& call);
    void attempt(const CallPointer& call);
    runtime::HttpRequest authorized(const StoreRequest& request,
                                    const Credentials& credentials) const;
    void send(const CallPointer& call, const Credentials& credentials);
    std::optional<Refusal> judge(const Call& call, const runtime::ReceivedResponse& answer) const;
    void conclude(const CallPointer& call, std::optional<Refusal> refusal);
    void finish(const CallPointer& call);

    runtime::Loop& x_loop;
    const HttpConfiguration& x_configuration;
    Observer& x_observer;
    const Routes x_routes;
    CredentialSource x_credentials;
    Lane x_reads;
    Lane x_writes;
    runtime::Life x_life;
};

}  // namespace millrace::object_store
