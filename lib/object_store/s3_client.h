// Signs requests to one bucket, sends them, and repeats them for a bounded time.
#pragma once

#include <functional>
#include <memory>

#include "lib/object_store/credential_source.h"
#include "lib/object_store/refusals.h"

namespace millrace::object_store {

struct S3Request {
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
};

struct S3Outcome {
    runtime::ReceivedResponse answer;  // the last one, with the status 0 if there was none
    std::optional<Refusal> refusal;
    int attempts = 0;

    bool has_cause(Cause cause) const { return refusal && refusal->cause == cause; }
    Status status() const { return refusal ? fail(refusal->error) : Status(); }
};

class S3Client {
 public:
    using Done = std::move_only_function<void(const S3Outcome&)>;

    // `secure` is null if no server has TLS.
    S3Client(runtime::Runtime runtime, std::unique_ptr<runtime::Network> secure,
             const S3Configuration& configuration);

    // `done` runs in a later turn, and may destroy the client.
    void call(S3Request request, Done done);

 private:
    struct Call;
    struct Lane {
        runtime::ConnectionPool pool;
        std::size_t calls = 0;
    };
    using CallPointer = std::shared_ptr<Call>;

    Lane& lane_of(const Call& call);
    void attempt(const CallPointer& call);
    void send(const CallPointer& call, const Credentials& credentials);
    std::optional<Refusal> judge(const Call& call, const runtime::ReceivedResponse& answer) const;
    void conclude(const CallPointer& call, std::optional<Refusal> refusal);
    void finish(const CallPointer& call);

    runtime::Loop& x_loop;
    const S3Configuration x_configuration;
    const std::unique_ptr<runtime::Network> x_secure;
    CredentialSource x_credentials;
    Lane x_reads;
    Lane x_writes;
    runtime::Life x_life;
};

}  // namespace millrace::object_store
