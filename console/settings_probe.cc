#include "console/settings_probe.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "console/settings.h"

namespace millrace::console {
namespace {

bool is_due(const Topic& topic, std::int32_t broker, Instant now) {
    const auto led = std::ranges::find_if_not(topic.partitions, &Partition::is_offline);
    const bool is_old =
        !topic.settings_read_at || now - *topic.settings_read_at > SettingsProbe::kFreshTime;
    return (is_old && led != topic.partitions.end() && led->leader == broker) ||
           std::ranges::any_of(topic.partitions, [broker](const Partition& one) {
               return one.leader == broker && one.may_refuse_writes();
           });
}

}  // namespace

void SettingsProbe::probe(std::int32_t broker, Instant now, const std::function<void()>& done) {
    if (!x_waiting.insert(broker).second) {
        return done();
    }
    using Names = std::vector<std::string>;
    std::vector<admin::ConfigQuery> queries;
    queries.push_back(
        {{SettingsOwner::broker, std::to_string(broker)}, Names{std::string(kRetentionHold)}});
    const std::string first = std::exchange(x_resume_at[broker], "");
    for (auto topic = x_state.topics.lower_bound(first); topic != x_state.topics.end(); ++topic) {
        if (queries.size() > kTopicsPerRequest) {
            x_resume_at[broker] = topic->first;
            break;
        }
        if (is_due(topic->second, broker, now)) {
            queries.push_back({{SettingsOwner::topic, topic->first},
                               Names{"min.insync.replicas", "cleanup.policy", "retention.ms",
                                     "retention.bytes", "errors.deadletterqueue.group.enable"}});
        }
    }
    x_link.ask(admin::describe_configs(queries), [=, this](const admin::Configs* response,
                                                           const Trouble& trouble) {
        x_waiting.erase(broker);
        if (const auto asked = x_state.brokers.find(broker); asked != x_state.brokers.end()) {
            asked->second.settings_trouble = trouble;
            if (response != nullptr) {
                x_state.take(broker, *response, now);
            }
        }
        done();
    });
}

}  // namespace millrace::console
