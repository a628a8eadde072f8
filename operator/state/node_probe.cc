#include "operator/state/node_probe.h"

#include <nlohmann/json.hpp>

#include "lib/base/ip_address.h"
#include "lib/tls/https.h"
#include "operator/kube/json_text.h"

namespace millrace::kube_operator::server {
namespace {

constexpr std::size_t kAnswerBytesMax = 64 << 10;
constexpr Duration kProbeTimeout = 1s;  // for the connection and for each silence
constexpr Duration kFreshFor = 900ms;   // an answer is reused for this long
constexpr Duration kForgetAfter = 60s;  // since the last question to a node
// The nodes of a settled cluster are asked in turn, and their admin ports close after 60 s.
constexpr Duration kProbeIdleMax = 55s;

// Null when it is no object.
kube::JsonPtr read_answer(const Result<runtime::HttpResponse>& response) {
    if (!response || !response->ok()) {
        return nullptr;
    }
    Result<nlohmann::json> body = kube::parse_json(response->body);
    return body && body->is_object() ? std::make_shared<const nlohmann::json>(std::move(*body))
                                     : nullptr;
}

std::string url_of(const NodeProbe::Question& question) {
    return (question.stores.key_store.empty() ? "http://" : "https://") +
           host_and_port(question.host, question.port);
}

// Other stores get another client. The former one may have questions under way, and is forgotten later.
std::string key_of(const NodeProbe::Question& question) {
    const auto& [key_store, trusted, name] = question.stores;
    return fmt::format("{} {} {}", url_of(question), name,
                       std::hash<std::string>()(key_store + trusted));
}

}  // namespace

kube::JsonPtr NodeProbe::Node::read(const Result<runtime::HttpResponse>& response) {
    if (!response || !response->ok()) {
        return nullptr;
    }
    if (response->body != latest_body) {
        latest_body = response->body;
        latest_parsed = read_answer(response);
    }
    return latest_parsed;
}

NodeProbe::Node& NodeProbe::node_at(const Question& question) {
    Node& node = x_nodes[key_of(question)];
    if (!node.http) {
        runtime::UrlClientOptions options{
            .base_url = url_of(question),
            .pool = {.connect_timeout = kProbeTimeout, .idle_max = kProbeIdleMax},
            .silence_max = kProbeTimeout,
            .response_bytes_max = kAnswerBytesMax,
            .requests_max = 4};
        if (const auto& [key_store, trusted, name] = question.stores; !key_store.empty()) {
            options.tls = tls::https_layer({.key_store = {.text = key_store},
                                            .trust_store = {.text = trusted},
                                            .server_name = name});
        }
        node.http = std::make_unique<runtime::UrlClient>(x_loop, x_network, std::move(options));
    }
    node.asked = x_loop.now();
    return node;
}

void NodeProbe::forget_silent() {
    std::erase_if(x_nodes, [&](const auto& entry) {
        return x_loop.now() - entry.second.asked > kForgetAfter;
    });
}

void NodeProbe::outdate() {
    ++x_outdated;
    for (auto& [url, node] : x_nodes) {
        node.answer = nullptr;
    }
}

void NodeProbe::ask_now(const Question& question, std::function<void(Result<kube::JsonPtr>)> then) {
    runtime::HttpRequest request{.path = question.path, .query = question.query};
    node_at(question).http->request(
        std::move(request),
        [then = std::move(then)](const Result<runtime::HttpResponse>& response) {
            constexpr int kNotFound = 404;
            if (const kube::JsonPtr answer = read_answer(response)) {
                then(answer);
            } else if (response && response->status == kNotFound) {
                then(fail(Errc::unsupported, "the node lacks the call"));
            } else {
                then(fail(Errc::busy, "the node gave no answer"));
            }
        });
}

void NodeProbe::ask(const std::vector<Question>& questions, Done done) {
    forget_silent();
    auto round = std::make_shared<Round>();
    round->done = std::move(done);
    round->open = 1;  // held by this function until all are asked
    const auto finish = [](const std::shared_ptr<Round>& of) {
        if (--of->open == 0) {
            of->done(std::move(of->answers));
        }
    };
    for (const Question& question : questions) {
        Node& node = node_at(question);
        if (node.answer && x_loop.now() - node.answered < kFreshFor) {
            round->answers[question.host] = node.answer;
            continue;
        }
        ++round->open;
        runtime::HttpRequest request{.path = question.path, .query = question.query};
        node.http->request(std::move(request),
                           [this, round, finish, host = question.host, key = key_of(question),
                            asked = x_outdated](const auto& response) {
                               Node& asked_node = x_nodes[key];
                               const kube::JsonPtr answer = asked_node.read(response);
                               if (answer) {
                                   round->answers[host] = answer;
                               }
                               if (answer && asked == x_outdated) {
                                   asked_node.answer = answer;
                                   asked_node.answered = x_loop.now();
                               }
                               finish(round);
                           });
    }
    finish(round);
}

}  // namespace millrace::kube_operator::server
