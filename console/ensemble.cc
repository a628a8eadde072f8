#include "console/ensemble.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "lib/base/java_values.h"
#include "lib/base/text.h"
#include "lib/base/unicode.h"

namespace millrace::console {
namespace {

constexpr Duration kPollFresh = 1s;
// Answers of this age are still shown while the next ones are awaited.
constexpr Duration kPollUsable = 5s;
constexpr Duration kPollTime = 2s;
constexpr std::size_t kPollBytesMax = 1 << 20;
constexpr Duration kVoterSilence = 10s;
constexpr const char* kEnsembleAdvice =
    "Start the servers that are down, and read the logs of the others.";

// A server that does not allow the word may well be serving.
bool refuses_word(const EnsemblePoll::Server& server) {
    return server.answer.contains("whitelist");
}

// Empty for a server that serves.
std::string why_not_serving(const EnsemblePoll::Server& server) {
    if (!server_figure(server.answer, "Mode").empty()) {
        return "";
    }
    return server.answer.empty() ? server.error
                                 : unicode::excerpt(trim_text(server.answer, " .\n"));
}

}  // namespace

std::string_view server_figure(std::string_view answer, std::string_view name) {
    for (const std::string_view line : split_text(answer, '\n')) {
        if (line.starts_with(name) && line.substr(name.size()).starts_with(": ")) {
            return line.substr(name.size() + 2);
        }
    }
    return {};
}

std::string_view client_of_session(std::string_view answer, std::int64_t session) {
    const std::string mark = fmt::format("sid=0x{:x},", static_cast<std::uint64_t>(session));
    for (const std::string_view line : split_text(answer, '\n')) {
        if (line.contains(mark)) {
            // The line begins with " /address:port[1](".
            return trim_text(line.substr(0, line.rfind('[', line.find('('))), " /");
        }
    }
    return {};
}

EnsemblePoll::EnsemblePoll(runtime::Loop& loop, runtime::Network& network,
                           const std::vector<runtime::Endpoint>& servers, const char* word)
    : x_loop(loop), x_network(network), x_word(word) {
    for (const runtime::Endpoint& address : servers) {
        x_servers.push_back({address, {}, {}});
    }
}

void EnsemblePoll::refresh(std::function<void()> then) {
    const Duration age = x_finished_at ? x_loop.now() - *x_finished_at : kPollUsable;
    if (age >= kPollFresh && x_queries.empty()) {
        start();
    }
    if (age < kPollUsable) {
        return then();
    }
    x_waiting.push_back(std::move(then));
}

void EnsemblePoll::start() {
    const auto finish_after = [this](Duration delay) {
        x_loop.cancel(x_timer);
        x_timer = x_loop.run_after(delay, x_life.guard([this] { finish(); }));
    };
    x_next = x_servers;
    x_open = x_next.size();
    finish_after(kPollTime);
    for (Server& server : x_next) {
        server.answer.clear();
        server.error = "it has not answered within 2 seconds";
        const auto take = [this, &server, finish_after](Result<std::string> answer) {
            server.error =
                answer ? "it has closed the connection without an answer" : answer.error().message;
            server.answer = std::move(answer).value_or("");
            if (--x_open == 0) {
                finish_after(0s);  // a query must not be destroyed in its own callback
            }
        };
        x_queries.push_back(std::make_unique<zk::FourLetterQuery>(x_network, server.address, x_word,
                                                                  take, kPollBytesMax));
    }
}

void EnsemblePoll::finish() {
    x_queries.clear();
    x_servers = std::move(x_next);
    x_finished_at = x_loop.now();
    for (const auto& waiting : std::exchange(x_waiting, {})) {
        waiting();
    }
}

void show_ensemble(Call& call, const std::vector<EnsemblePoll::Server>& servers) {
    nlohmann::json members = nlohmann::json::array();
    for (const EnsemblePoll::Server& server : servers) {
        const auto text = [](std::string_view value) {
            return value.empty() ? std::nullopt : std::optional(std::string(value));
        };
        const auto figure = [&server](const char* name) {
            return server_figure(server.answer, name);
        };
        members.push_back(
            object({{"address", server.address.to_string()},
                    {"mode", text(figure("Mode"))},
                    {"error", text(why_not_serving(server))},
                    {"refuses_word", refuses_word(server)},
                    {"zxid", text(figure("Zxid"))},
                    {"znodes", java::parse_int64(figure("Node count")).value_or(kUnknown)},
                    {"connections", java::parse_int64(figure("Connections")).value_or(kUnknown)},
                    {"version", text(split_text(figure("Zookeeper version"), ',')[0])}}));
    }
    call.answer({{"members", members}});
}

std::vector<Problem> ensemble_problems(const std::vector<EnsemblePoll::Server>& servers) {
    std::vector<Problem> found;
    for (const EnsemblePoll::Server& server : servers) {
        const std::string why = server_figure(server.answer, "Mode") == "read-only"
                                    ? "it has lost the quorum"
                                    : why_not_serving(server);
        if (!why.empty() && !refuses_word(server)) {
            found.push_back({false,
                             "ensemble",
                             fmt::format("The ZooKeeper server {} is not serving: {}.",
                                         server.address.to_string(), why),
                             {},
                             "",
                             kEnsembleAdvice});
        }
    }
    if (found.empty() || found.size() < servers.size()) {
        return found;
    }
    if (servers.size() > 1) {
        const auto running = std::ranges::count_if(
            servers, [](const EnsemblePoll::Server& one) { return !one.answer.empty(); });
        found.resize(1);
        found[0].message =
            running == 0
                ? fmt::format(
                      "None of the {} ZooKeeper servers answers. The ensemble has no quorum, or cannot be reached from here.",
                      servers.size())
                : fmt::format(
                      "The ensemble has no quorum: {} of its {} servers can be reached, and none has a leader. Until it is back, no partition can get a new leader.",
                      running, servers.size());
    }
    found[0].is_critical = true;
    return found;
}

std::vector<Problem> quorum_problems(
    const kafka::DescribeQuorumResponse::Topic::Partition& quorum) {
    std::int64_t newest = 0;
    for (const auto& voter : quorum.current_voters) {
        newest = std::max(newest, voter.last_fetch_timestamp);
    }
    std::vector<Problem> found;
    for (const auto& voter : quorum.current_voters) {
        const std::int64_t heard = voter.last_fetch_timestamp;
        if (voter.log_end_offset < 0 || (heard >= 0 && newest - heard > to_millis(kVoterSilence))) {
            found.push_back(
                {false,
                 "ensemble",
                 fmt::format(
                     "The server {} of the metadata quorum is not serving, or cannot be reached.",
                     voter.replica_id),
                 {},
                 "",
                 kEnsembleAdvice});
        }
    }
    return found;
}

}  // namespace millrace::console
