#include "broker/drivers/regex_resolver.h"

#include <algorithm>
#include <span>

#include "broker/drivers/group_service.h"
#include "lib/base/collections.h"
#include "lib/base/log.h"
#include "lib/java/re2_pattern.h"

namespace millrace::broker::api {
namespace {

// The sum of the topics that the expressions of one group may match.
constexpr std::size_t kRegexMatchesMax = 500'000;

// The most complex expression that is accepted needs well under a second for so many bytes.
constexpr std::size_t kNameBytesPerTurn = 2048;
// A job with such an expression begins as if it had used the thread for this long. Otherwise the
// first turns of many slow jobs would all come before the second turn of an ordinary one.
constexpr Duration kComplexRegexHandicap = std::chrono::seconds(1);

std::vector<std::string> names_matching(const std::string& regex,
                                        std::span<const std::string> names) {
    std::vector<std::string> matching;
    // An expression from the log has not been checked here. One that is invalid matches nothing.
    if (const Result<kafka::Re2Pattern> pattern = kafka::Re2Pattern::compile(regex)) {
        for (const std::string& name : names) {
            if (pattern->matches(name)) {
                matching.push_back(name);
            }
        }
    }
    return matching;
}

}  // namespace

void RegexResolver::resolve(Offload& threads, group::RegexJob job, MayDescribe may_describe) {
    std::shared_ptr<const Names> names = x_names.lock();
    if (names == nullptr || x_names_version != x_metadata.topics_version()) {
        x_names = names = std::make_shared<const Names>(key_vector(x_metadata.topics()));
        x_names_version = x_metadata.topics_version();
    }
    std::shared_ptr<Job>& entry = x_jobs[job.group_id];
    if (entry != nullptr) {
        x_waiting.erase({entry->used, job.group_id});
    }
    const bool is_simple = std::ranges::all_of(job.regexes, kafka::Re2Pattern::is_simple);
    entry =
        std::make_shared<Job>(Job{std::move(job.regexes), std::move(may_describe), std::move(names),
                                  is_simple ? Duration() : kComplexRegexHandicap});
    x_waiting.emplace(entry->used, std::move(job.group_id));
    run_next(threads);
}

void RegexResolver::run_next(Offload& threads) {
    if (x_is_running || x_waiting.empty()) {
        return;
    }
    const std::string group_id = x_waiting.extract(x_waiting.begin()).value().second;
    x_is_running = true;
    const std::shared_ptr<Job> job = x_jobs.at(group_id);
    // An expression that no member uses any more gets an empty last turn, and has no result.
    if (!x_groups.uses_regex(group_id, job->regexes.back())) {
        job->next_name = job->names->size();
        job->is_dropped = true;
    }
    const std::size_t first = job->next_name;
    for (std::size_t bytes = 0; bytes < kNameBytesPerTurn && job->next_name < job->names->size();) {
        bytes += (*job->names)[job->next_name++].size();
    }
    const auto topics = std::make_shared<Names>();
    threads.run_resolution(
        [regex = job->is_dropped ? "" : job->regexes.back(), topics, names = job->names, first,
         end = job->next_name] {
            *topics = names_matching(regex, std::span(*names).subspan(first, end - first));
        },
        x_life.guard([this, &threads, group_id, job, topics, begun = x_loop.now()] {
            if (const auto entry = x_jobs.find(group_id);
                entry != x_jobs.end() && entry->second == job) {
                job->used += x_loop.now() - begun;
                end_turn(group_id, *job, std::move(*topics));
            }
            x_is_running = false;
            run_next(threads);
        }));
}

void RegexResolver::end_turn(const std::string& group_id, Job& job, Names topics) {
    Names& matches = job.matches[job.regexes.back()];
    for (std::string& topic : topics) {
        if (job.may_describe(topic) && ++job.match_count <= kRegexMatchesMax) {
            matches.push_back(std::move(topic));
        }
    }
    if (std::exchange(job.is_dropped, false)) {
        job.matches.erase(job.regexes.back());
    }
    if (job.next_name == job.names->size()) {
        job.next_name = 0;
        job.regexes.pop_back();
    }
    if (!job.regexes.empty()) {
        x_waiting.emplace(job.used, group_id);
        return;
    }
    if (job.match_count > kRegexMatchesMax) {
        log_warning("group",
                    "group {:.200}: its regular expressions have {} matches together, and only {} "
                    "are used; give its members fewer different expressions",
                    group_id, job.match_count, kRegexMatchesMax);
    }
    x_jobs.erase(group_id);
    x_groups.perform(
        x_groups.core().regexes_resolved(group_id, std::move(job.matches), x_groups.moment()));
}

}  // namespace millrace::broker::api
