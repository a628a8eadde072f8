// Asks the servers of a ZooKeeper ensemble about themselves, with four-letter words.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "console/verdict.h"
#include "lib/runtime/life.h"
#include "lib/runtime/loop.h"
#include "lib/zk/four_letter_query.h"

namespace millrace::console {

// The value of the line "Name: value" in the answer to `srvr`; empty if there is none.
std::string_view server_figure(std::string_view answer, std::string_view name);
// The address of a session's client in the answer to `cons`; empty if there is none.
std::string_view client_of_session(std::string_view answer, std::int64_t session);

// Sends one word to every server. Answers are reused for a second, and shared by all callers.
class EnsemblePoll {
 public:
    struct Server {
        runtime::Endpoint address;
        std::string answer;
        std::string error;  // why there is no answer
    };

    EnsemblePoll(runtime::Loop& loop, runtime::Network& network,
                 const std::vector<runtime::Endpoint>& servers, const char* word);

    // Runs `then` when servers() is recent enough.
    void refresh(std::function<void()> then);
    const std::vector<Server>& servers() const { return x_servers; }

 private:
    void start();
    void finish();

    runtime::Loop& x_loop;
    runtime::Network& x_network;
    const char* x_word;
    std::vector<Server> x_servers;
    std::vector<Server> x_next;
    std::vector<std::unique_ptr<zk::FourLetterQuery>> x_queries;
    std::vector<std::function<void()>> x_waiting;
    std::size_t x_open = 0;
    std::optional<Instant> x_finished_at;
    runtime::TimerId x_timer = runtime::TimerId::none;
    runtime::Life x_life;
};

// For the answers to `srvr`.
void show_ensemble(Call& call, const std::vector<EnsemblePoll::Server>& servers);
std::vector<Problem> ensemble_problems(const std::vector<EnsemblePoll::Server>& servers);
// For a broker's description of the ensemble, or of the controllers of a KRaft cluster.
std::vector<Problem> quorum_problems(const kafka::DescribeQuorumResponse::Topic::Partition& quorum);

}  // namespace millrace::console
