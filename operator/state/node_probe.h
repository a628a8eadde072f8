// Asks brokers and coordinators over their admin ports. Whoever does not answer in time is left out of the result.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "lib/http/url_client.h"
#include "operator/kube/client.h"

namespace millrace::kube_operator::server {

class NodeProbe {
 public:
    // By host; objects only.
    using Answers = std::map<std::string, kube::JsonPtr>;
    using Done = std::move_only_function<void(Answers)>;

    struct Question {
        std::string host;
        std::int64_t port = 0;
        std::string path;  // the same for all questions of a port
        std::map<std::string, std::string> query{};
        struct Stores {
            std::string key_store;  // PEM; empty: plain text
            std::string trusted;
            std::string server_name;  // that the certificate must have
        } stores{};
    };

    NodeProbe(runtime::Loop& loop, runtime::Network& network) : x_loop(loop), x_network(network) {}

    // Asks all at once. done may run before ask returns when every answer is fresh.
    void ask(const std::vector<Question>& questions, Done done);
    // Asks one node, whatever it said before. Errors: unsupported when it lacks the call; busy for all else.
    void ask_now(const Question& question, std::function<void(Result<kube::JsonPtr>)> then);
    // What was said so far may no longer be so: nodes are asked again.
    void outdate();

 private:
    struct Node {
        std::unique_ptr<runtime::UrlClient> http;
        kube::JsonPtr answer;
        Instant answered;
        Instant asked;
        std::string latest_body;
        kube::JsonPtr latest_parsed;

        // Returns null for anything but an object. A repeated response is not parsed again.
        kube::JsonPtr read(const Result<runtime::HttpResponse>& response);
    };
    struct Round {
        Answers answers;
        std::size_t open = 0;
        Done done;
    };

    Node& node_at(const Question& question);
    void forget_silent();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    std::map<std::string, Node> x_nodes;  // by URL and stores
    std::uint64_t x_outdated = 0;         // how often: answers to earlier questions are not kept
};

}  // namespace millrace::kube_operator::server
