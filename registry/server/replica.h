// Answers calls: from the state, by writing to the topic, or by forwarding them to the writer.
#pragma once

#include <memory>
#include <string>

#include "lib/http/http_client.h"
#include "lib/runtime/worker_threads.h"
#include "registry/api/decision.h"
#include "registry/server/election.h"
#include "registry/server/logins.h"
#include "registry/server/topic_writer.h"

namespace millrace::registry {

inline constexpr Duration kRequestTime = 25s;
inline constexpr unsigned kParsingThreads = 2;
inline constexpr std::size_t kExaminationsMax = 256;

class Replica {
 public:
    Replica(runtime::Loop& loop, runtime::Network& network, const Options& options,
            const Formats& formats);

    // Errors: why the cluster could not be used. All other failures are replies.
    runtime::Job<Reply> serve(runtime::HttpRequest http, std::string peer);
    runtime::Job<> leave() { return x_election.leave(); }

 private:
    struct Request {
        runtime::HttpRequest http;
        Call call;
        Logins::SessionPtr session;  // null without logins
        Instant deadline;
    };

    runtime::Job<Findings> examine(Examination work);
    runtime::Job<Decision> evaluate(const Request& request, bool may_write);
    // Writes nothing, and refuses only after it has caught up.
    runtime::Job<Decision> evaluate_current(const Request& request);
    runtime::Job<Reply> change(const Request& request);
    runtime::Job<Reply> write_in_turn(const Request& request);
    runtime::Job<Reply> write(const Request& request);
    runtime::Job<Reply> forward(const Request& request, std::string url);

    runtime::Loop& x_loop;
    const Options& x_options;
    Formats x_formats;
    TopicReader x_reader;
    TopicWriter x_writer;
    Election x_election;
    std::unique_ptr<Logins> x_logins;
    bool x_is_writing = false;
    Signal x_write_ended;
    Signal x_pause;
    std::string x_forward_url;
    std::shared_ptr<runtime::HttpClient> x_forwarder;
    runtime::WorkerThreads x_workers{kParsingThreads, kExaminationsMax};
};

}  // namespace millrace::registry
