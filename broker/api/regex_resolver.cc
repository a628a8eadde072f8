#include "broker/api/regex_resolver.h"

#include "broker/api/access.h"
#include "broker/api/group_service.h"
#include "lib/base/log.h"
#include "lib/kafka/re2_pattern.h"

namespace millrace::broker::api {
namespace {

// The sum of the topics that the expressions of one group may match.
constexpr std::size_t kRegexMatchesMax = 500'000;

std::vector<std::string> names_matching(const std::string& regex,
                                        const std::vector<std::string>& names) {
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
    x_jobs.insert_or_assign(
        std::move(job.group_id),
        Job{std::move(job.regexes), std::move(principal), std::move(client_host)});
    run_next(services);
}

void RegexResolver::run_next(Services& services) {
    if (x_jobs.empty()) {
        x_names.reset();
    }
    if (x_is_running || x_jobs.empty()) {
        return;
    }
    if (x_names == nullptr || x_names_version != services.metadata.topics_version()) {
        auto names = std::make_shared<Names>();
        for (const auto& [name, topic] : services.metadata.topics()) {
            names->push_back(name);
        }
        x_names = std::move(names);
        x_names_version = services.metadata.topics_version();
    }
    auto job = x_jobs.upper_bound(x_turn);
    job = job == x_jobs.end() ? x_jobs.begin() : job;
    x_turn = job->first;
    x_is_running = true;
    const std::string regex = job->second.remaining.back();
    const auto topics = std::make_shared<Names>();
    services.offload.run(
        [regex, topics, names = x_names] { *topics = names_matching(regex, *names); },
        x_life.guard([this, &services, regex, topics] {
            take_matches(services, regex, std::move(*topics));
            x_is_running = false;
            run_next(services);
        }));
}

void RegexResolver::take_matches(Services& services, const std::string& regex, Names topics) {
    Job& job = x_jobs.at(x_turn);
    if (job.remaining.back() != regex) {
        return;  // the job was replaced meanwhile
    }
    const Access access(services, job.principal, job.client_host,
                        static_cast<kafka::ApiKey>(kafka::ConsumerGroupHeartbeatRequest::kApiKey));
    std::erase_if(topics, [&](const std::string& name) {
        return !access.has(AclOperation::describe, ResourceType::topic, name);
    });
    if (job.match_count + topics.size() > kRegexMatchesMax) {
        log_warning("group",
                    "group {:.200}: its regular expressions match more than {} topics together, so "
                    "`{:.200}` is taken to match none",
                    x_turn, kRegexMatchesMax, regex);
        topics = {};
    }
    job.match_count += topics.size();
    job.matches.emplace(regex, std::move(topics));
    job.remaining.pop_back();
    if (job.remaining.empty()) {
        auto finished = x_jobs.extract(x_turn);
        GroupService& groups = services.groups;
        groups.perform(groups.core().regexes_resolved(
            finished.key(), std::move(finished.mapped().matches), groups.moment()));
    }
}

}  // namespace millrace::broker::api
