#include "broker/api/regex_resolver.h"

#include <span>

#include "broker/api/access.h"
#include "broker/api/group_service.h"
#include "lib/base/log.h"
#include "lib/kafka/re2_pattern.h"

namespace millrace::broker::api {
namespace {

// The sum of the topics that the expressions of one group may match.
constexpr std::size_t kRegexMatchesMax = 500'000;

// The most complex expression that is accepted needs well under a second for so many bytes.
constexpr std::size_t kNameBytesPerTurn = 2048;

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

void RegexResolver::resolve(Services& services, group::RegexJob job, kafka::Principal principal,
                            std::string client_host) {
    std::shared_ptr<const Names> names = x_names.lock();
    if (names == nullptr || x_names_version != services.metadata.topics_version()) {
        Names all;
        for (const auto& [name, topic] : services.metadata.topics()) {
            all.push_back(name);
        }
        x_names = names = std::make_shared<const Names>(std::move(all));
        x_names_version = services.metadata.topics_version();
    }
    x_jobs[job.group_id] = std::make_shared<Job>(Job{std::move(job.regexes), std::move(principal),
                                                     std::move(client_host), std::move(names)});
    run_next(services);
}

void RegexResolver::run_next(Services& services) {
    if (x_is_running || x_jobs.empty()) {
        return;
    }
    auto entry = x_jobs.upper_bound(x_turn);
    entry = entry == x_jobs.end() ? x_jobs.begin() : entry;
    x_turn = entry->first;
    x_is_running = true;
    const std::shared_ptr<Job> job = entry->second;
    const std::size_t first = job->next_name;
    for (std::size_t bytes = 0; bytes < kNameBytesPerTurn && job->next_name < job->names->size();) {
        bytes += (*job->names)[job->next_name++].size();
    }
    const auto topics = std::make_shared<Names>();
    services.offload.run(
        [regex = job->regexes.back(), topics, names = job->names, first, end = job->next_name] {
            *topics = names_matching(regex, std::span(*names).subspan(first, end - first));
        },
        x_life.guard([this, &services, job, topics] {
            if (x_jobs.at(x_turn) == job) {
                take_matches(services, *job, std::move(*topics));
            }
            x_is_running = false;
            run_next(services);
        }));
}

void RegexResolver::take_matches(Services& services, Job& job, Names topics) {
    const Access access(services, job.principal, job.client_host,
                        static_cast<kafka::ApiKey>(kafka::ConsumerGroupHeartbeatRequest::kApiKey));
    Names& matches = job.matches[job.regexes.back()];
    for (std::string& topic : topics) {
        if (access.has(AclOperation::describe, ResourceType::topic, topic) &&
            ++job.match_count <= kRegexMatchesMax) {
            matches.push_back(std::move(topic));
        }
    }
    if (job.next_name < job.names->size()) {
        return;
    }
    job.next_name = 0;
    job.regexes.pop_back();
    if (!job.regexes.empty()) {
        return;
    }
    if (job.match_count > kRegexMatchesMax) {
        log_warning("group",
                    "group {:.200}: its regular expressions have {} matches together, and only {} "
                    "are used; give its members fewer different expressions",
                    x_turn, job.match_count, kRegexMatchesMax);
    }
    x_jobs.erase(x_turn);
    GroupService& groups = services.groups;
    groups.perform(groups.core().regexes_resolved(x_turn, std::move(job.matches), groups.moment()));
}

}  // namespace millrace::broker::api
