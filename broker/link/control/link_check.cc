#include "broker/link/control/link_check.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include <array>
#include "broker/quota/entity.h"
#include "lib/base/collections.h"
#include "lib/jobs/in_parallel.h"
#include "lib/jobs/signal.h"
#include "lib/kafka/admin/cluster.h"
#include "lib/kafka/admin/users.h"

namespace millrace::broker::link {
namespace {

using kafka::LinkState;

// A check names every user that is missing, unless there are very many.
constexpr std::size_t kNamedMax = 100;

void add_list(Findings& findings, const char* kind, std::string_view sentence,
              const std::vector<std::string>& names) {
    if (!names.empty()) {
        findings.push_back(
            {kind, false, fmt::format("{}: {}", sentence, summary_of(names, ", ", kNamedMax))});
    }
}

Job<> check_users(const LinkContext& link, Findings& findings) {
    constexpr std::int8_t kSha256 = 1;
    const auto users = co_await link.ask_source(admin::describe_credentials());
    if (!users) {
        findings.push_back({"users", false,
                            "the users of the source cannot be listed, so compare them yourself: " +
                                users.error().message});
        co_return {};
    }
    std::vector<std::string> missing;
    for (const auto& [name, described] : *users) {
        const auto& own = link.controls.services.cluster.config_of(
            quota::Entity{.user = quota::sanitize(name)}.path());
        const admin::ScramUser user = described.value_or(admin::ScramUser());
        for (const auto& credential : user.credential_infos) {
            const char* mechanism =
                credential.mechanism == kSha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
            if (!own.contains(mechanism)) {
                missing.push_back(fmt::format("{} ({})", name, mechanism));
            }
        }
    }
    add_list(findings, "users",
             "passwords cannot be copied, and these users of the source do not exist here",
             missing);
    co_return {};
}

Job<> check_groups(const LinkContext& link, OffsetCopy& offsets, Findings& findings) {
    if (link.record.is_paused) {
        co_return {};
    }
    if (!link.settings.groups) {
        findings.push_back(
            {"groups", false,
             "the link has no pattern of groups, so consumers find no offsets here"});
    }
    // A new cluster takes a moment to get its coordinators.
    runtime::Loop& loop = link.controls.runtime.loop;
    const Instant end = loop.now() + 5s;
    auto found = co_await offsets.run(false);
    while (!found && found.error().code == Errc::busy && loop.now() < end) {
        CO_TRY(co_await jobs::after(loop, 200ms));
        found = co_await offsets.run(false);
    }
    if (!found) {
        findings.push_back({"groups", true, found.error().message});
        co_return {};
    }
    add_list(findings, "copied", fmt::format("the positions of {} groups", found->copied.size()),
             found->copied);
    add_list(findings, "groups",
             "these groups have members at the source, which read again what they do not "
             "commit before the cut-over",
             found->active_groups);
    add_list(findings, "groups",
             "these groups use group.protocol=streams, and need group.protocol=classic here",
             found->streams_groups);
    add_list(
        findings, "groups",
        "no offset is copied, because the source has no such group or the link lacks Describe on it",
        found->unseen);
    add_list(findings, "groups", "these differ", found->differences);
    add_list(findings, "groups",
             "the source has dropped positions of these groups, which stay here", found->gone);
    if (offsets.misses_unstarted_groups()) {
        findings.push_back(
            {"groups", false,
             "the settings of queues that have not started are not copied, for which the link's user needs DescribeConfigs on the cluster"});
    }
    if (!found->conflicts.empty()) {
        findings.push_back({"groups", true, summary_of(found->conflicts)});
    }
    co_return {};
}

Job<> check_settings(SettingsCopy& settings, const std::vector<MirrorTopic>& topics,
                     Findings& findings) {
    const auto read =
        CO_TRY(co_await settings.read(to_vector<std::string>(topics, &MirrorTopic::name)));
    std::map<std::string, std::vector<std::string>> topics_by_setting;
    for (const auto& [topic, copied] : read.found) {
        for (const std::string& setting : copied.left_out) {
            topics_by_setting[setting].push_back(topic);
        }
    }
    for (const auto& [setting, named] : topics_by_setting) {
        add_list(findings, "settings", fmt::format("{} was left out of", setting), named);
    }
    if (!read.status) {
        findings.push_back({"settings", false, read.status.error().message});
    }
    co_return {};
}

Job<> check_grants(LinkContext& link, Findings& findings) {
    for (const auto& [kind, is_wanted, run] : kGrantCopies) {
        if (link.settings.*is_wanted && link.copies_grants()) {
            const Status copied = co_await run(link);
            findings.push_back(
                {copied ? "copied" : kind, false,
                 copied ? fmt::format("the {}",
                                      is_wanted == &LinkSettings::copies_acls ? "ACLs" : kind)
                        : copied.error().message});
        }
    }
    add_list(findings, "differences", "these stay as they are here", link.all_differences());
    if (!link.settings.copies_acls) {
        co_return {};
    }
    // Kafka lists this setting only if it is set, and then hides its value.
    const std::string name = "allow.everyone.if.no.acl.found";
    const std::string id = std::to_string(link.metadata->brokers.begin()->first);
    const admin::ConfigQuery query{{admin::ConfigType::broker, id}, std::vector{name}};
    const auto found = admin::only(co_await link.ask_source(admin::describe_configs({query})));
    const std::string theirs = !found ? "unknown without DescribeConfigs on the cluster"
                               : found->empty()
                                   ? "false"
                                   : found->front().value.value_or("set to a hidden value");
    const bool here = link.controls.services.config.values().allow_without_acl;
    if (theirs != fmt::to_string(here)) {
        findings.push_back(
            {"acls", false,
             fmt::format("{} is {} here; at the source it is {:.100}", name, here, theirs)});
    }
    co_return {};
}

Job<> check_transactions(const LinkContext& link, const std::vector<MirrorTopic>& topics,
                         Findings& findings) {
    const Result<Ends> ends = co_await ask_source_ends(link, topics, SourceEnd::high_watermark);
    if (!ends) {
        findings.push_back({"source", true, ends.error().message});
        co_return {};
    }
    const Result<Ends> stable = co_await ask_source_ends(link, topics, SourceEnd::last_stable);
    std::vector<std::string> open;
    for (const auto& [id, end] : *ends) {
        if (stable && stable->contains(id) && stable->at(id) < end) {
            open.push_back(id.to_string());
        }
    }
    add_list(findings, "transactions",
             "a promotion waits for the open transactions at the source in", open);
    co_return {};
}

// A promotion needs every leader to reach the source, and the source to stand still.
void check_partitions(const LinkContext& link, const std::vector<MirrorTopic>& topics,
                      Findings& findings) {
    std::vector<std::string> written;
    std::vector<std::string> stuck;
    for (const MirrorTopic& topic : topics) {
        const TopicFacts facts = link.facts_of(topic);
        if (std::ranges::any_of(facts.partitions, &PartitionFacts::is_written)) {
            written.push_back(topic.name);
        }
        for (const PartitionFacts& one : facts.partitions) {
            if (link.controls.services.metadata.partition(topic.name, one.index)->leader < 0) {
                stuck.push_back(fmt::format("{}-{} has no leader here", topic.name, one.index));
            } else if (one.report != nullptr && !one.report->is_done &&
                       !one.report->problem.empty()) {
                stuck.push_back(
                    fmt::format("{}-{}: {}", topic.name, one.index, one.report->problem));
            }
        }
    }
    add_list(findings, "source",
             "these topics were written in the last minute; if that goes on, stop their producers "
             "or detach them",
             written);
    if (!stuck.empty()) {
        findings.push_back({"brokers", true, summary_of(stuck)});
    }
}

// A source leaves out the topics that the link may not describe, and refuses them only by name.
Job<> check_hidden(const LinkContext& link, Findings& findings) {
    std::vector<std::string> hidden;
    for (const MirrorTopic& topic : link.unmatched_topics()) {
        if (!link.facts_of(topic).first_stop(*topic.record)) {
            hidden.push_back(topic.name);
        }
    }
    if (!hidden.empty()) {
        findings.push_back({"source", true,
                            "the source does not show these mirrors' topics; give the link Read "
                            "on them, or detach them: " +
                                summary_of(hidden)});
    }
    const std::string name(kafka::kSchemasTopic);
    if (!link.settings.takes_schemas(name) || link.record.detached.contains(name) ||
        link.metadata->topics.contains(name)) {
        co_return {};
    }
    const auto named = co_await Future<mirror::SourceMetadata>(
        [&](const auto& done) { link.source->ask_metadata(std::vector{name}, done); });
    if (named &&
        value_or(named->topics, name, {}).error == kafka::ErrorCode::topic_authorization_failed) {
        findings.push_back({"schemas", false,
                            "the link may not describe _schemas, so any schemas of the source are "
                            "not copied; it needs Read on that topic, or --no-schemas"});
    }
    co_return {};
}

// The mirrors, and the other topics that the source shows.
void list_topics(const LinkContext& link, const std::vector<MirrorTopic>& topics,
                 Findings& findings) {
    const auto names = to_vector<std::string>(topics, &MirrorTopic::name);
    add_list(findings, "copied", fmt::format("the records of {} topics", names.size()), names);
    std::vector<std::string> others = key_vector(link.metadata->topics);
    std::erase_if(others, [&](const std::string& name) {
        return link.metadata->topics.at(name).is_internal || name.starts_with("__millrace-") ||
               std::ranges::binary_search(names, name);
    });
    add_list(findings, "topics", "these topics of the source are not being copied", others);
}

}  // namespace

Findings findings_in(const LinkStatus& status, const LinkContext& link) {
    Findings findings;
    for (const std::string& obstacle :
         promotion_obstacles(link, with_schemas(link, link.topics()))) {
        findings.push_back({"stopped", true, obstacle});
    }
    std::vector<std::string> behind;
    std::vector<std::string> late;
    for (const LinkStatus::Topic& topic : status.topics) {
        if (topic.lag_records != 0 && kafka::link_state_of(topic.state) != LinkState::failed_over) {
            behind.push_back(topic.lag_records < 0
                                 ? topic.name + " (unknown)"
                                 : fmt::format("{} ({} records)", topic.name, topic.lag_records));
        }
        if (topic.late_records > 0) {
            late.push_back(fmt::format("{} ({} offsets)", topic.name, topic.late_records));
        }
    }
    add_list(findings, "lag", "these topics are behind", behind);
    add_list(findings, "source", "the source has records beyond the cut-over of", late);
    for (const LinkStatus::Problem& problem : status.problems) {
        if (problem.kind == "schemas" || problem.kind == "settings") {
            findings.push_back({problem.kind, false, problem.message});
        }
    }
    return findings;
}

Job<Findings> check_source(LinkContext& link, SourceWork& work) {
    CO_TRY(co_await work.topics().read_metadata());
    std::vector<MirrorTopic> topics = link.topics();
    std::erase_if(topics, [&](const MirrorTopic& topic) {
        return topic.record->phase >= mirror::Phase::stopping || link.at_source(topic) == nullptr;
    });
    Findings findings;
    if (const std::string missing = work.topics().missing(); !missing.empty()) {
        findings.push_back({"topics", false, "this cluster still lacks " + missing});
    }
    for (const LinkStatus::Problem& problem : work.problems()) {
        if (problem.kind == "topics") {
            findings.push_back({"topics", true, problem.message});
        }
    }
    list_topics(link, topics, findings);
    check_partitions(link, topics, findings);
    std::array checks{check_users(link, findings),
                      check_grants(link, findings),
                      check_settings(work.settings(), topics, findings),
                      check_transactions(link, topics, findings),
                      check_hidden(link, findings),
                      check_groups(link, work.offsets(), findings)};
    CO_TRY(co_await jobs::in_parallel(checks.size(), checks.size(),
                                      [&](std::size_t i) { return std::move(checks.at(i)); }));
    co_return findings;
}

}  // namespace millrace::broker::link
