// Matches the regular expressions of consumer groups against the names of all topics. A worker
// thread takes one expression and a slice of the names at a time. The group that has used the thread
// least comes next, so many or slow expressions delay neither the loop nor other groups.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "broker/drivers/offload.h"
#include "broker/group/consumer_group.h"
#include "broker/metadata/metadata_cache.h"
#include "lib/runtime/life.h"

namespace millrace::broker::api {

class GroupService;

class RegexResolver {
 public:
    using MayDescribe = std::function<bool(const std::string& topic)>;

    RegexResolver(runtime::Loop& loop, const controller::MetadataCache& metadata,
                  GroupService& groups)
        : x_loop(loop), x_metadata(metadata), x_groups(groups) {}

    // Reports to the group coordinator the topics that match and that the client may describe. The
    // job replaces an unfinished one of the same group.
    void resolve(Offload& threads, group::RegexJob job, MayDescribe may_describe);

 private:
    using Names = std::vector<std::string>;
    struct Job {
        std::vector<std::string> regexes;  // those that are not finished; the last is being matched
        MayDescribe may_describe;
        std::shared_ptr<const Names> names;
        Duration used{};  // the time of its turns so far, and any handicap
        std::size_t next_name = 0;
        bool is_dropped = false;  // the last expression is not in use any more
        group::RegexMatches matches = {};
        std::size_t match_count = 0;
    };

    void run_next(Offload& threads);
    void end_turn(const std::string& group_id, Job& job, Names topics);

    runtime::Loop& x_loop;
    const controller::MetadataCache& x_metadata;
    GroupService& x_groups;
    std::map<std::string, std::shared_ptr<Job>> x_jobs;  // by group id
    std::set<std::pair<Duration, std::string>>
        x_waiting;  // the groups of all jobs but the running one
    bool x_is_running = false;
    std::weak_ptr<const Names> x_names;  // of all topics at x_names_version; jobs share them
    std::uint64_t x_names_version = 0;
    runtime::Life x_life;
};

}  // namespace millrace::broker::api
