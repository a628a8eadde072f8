// Matches the regular expressions of consumer groups against the names of all topics. A worker
// thread takes one expression and a slice of the names at a time, and the groups take turns, so
// many or slow expressions delay neither the loop nor other groups.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/group/consumer_group.h"
#include "lib/kafka/principal.h"
#include "lib/runtime/life.h"

namespace millrace::broker::api {

struct Services;

class RegexResolver {
 public:
    // Reports to the group coordinator the topics that match and that this client may describe.
    // The job replaces an unfinished one of the same group.
    void resolve(Services& services, group::RegexJob job, kafka::Principal principal,
                 std::string client_host);

 private:
    using Names = std::vector<std::string>;
    struct Job {
        std::vector<std::string> regexes;  // those that are not finished; the last is being matched
        kafka::Principal principal;
        std::string client_host;
        std::shared_ptr<const Names> names;
        std::size_t next_name = 0;
        group::RegexMatches matches = {};
        std::size_t match_count = 0;
    };

    void run_next(Services& services);
    void take_matches(Services& services, Job& job, Names topics);

    std::map<std::string, std::shared_ptr<Job>> x_jobs;  // by group id
    std::string x_turn;                                  // the group that was served last
    bool x_is_running = false;
    std::weak_ptr<const Names> x_names;  // of all topics at x_names_version; jobs share them
    std::uint64_t x_names_version = 0;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
