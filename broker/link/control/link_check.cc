#include "broker/link/control/link_check.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "broker/quota/entity.h"

namespace millrace::broker::link {
namespace {

using FindingsPtr = std::shared_ptr<Findings>;
namespace state = kafka::link_state;

// A check names every user that is missing, unless there are very many.
constexpr std::size_t kNamedMax = 100;
constexpr std::size_t kNameBytesMax = 250;

void add_list(Findings& findings, const char* kind, std::string_view sentence,
              const std::vector<std::string>& names) {
    std::string list;
    for (std::size_t i = 0; i < std::min(names.size(), kNamedMax); ++i) {
        list += (i == 0 ? "" : ", ") + names[i].substr(0, kNameBytesMax);
    }
    if (names.size() > kNamedMax) {
        list += fmt::format(" and {} more", names.size() - kNamedMax);
    }
    if (!names.empty()) {
        findings.push_back({kind, false, fmt::format("{}: {}", sentence, list)});
    }
}

std::vector<std::string> missing_users(
    const api::Cluster& cluster, const kafka::DescribeUserScramCredentialsResponse& response) {
    constexpr std::int8_t kSha256 = 1;
    std::vector<std::string> missing;
    for (const auto& user : response.results) {
        const auto& own =
            cluster.config_of(quota::Entity{.user = quota::sanitize(user.user)}.path());
        for (const auto& credential : user.credential_infos) {
            const char* mechanism =
                credential.mechanism == kSha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
            if (!own.contains(mechanism)) {
                missing.push_back(fmt::format("{} ({})", user.user, mechanism));
            }
        }
    }
    return missing;
}

void check_users(LinkContext& link, const FindingsPtr& findings, const Done& then) {
    kafka::DescribeUserScramCredentialsRequest request;
    request.users.reset();
    link.source->call(
        kafka::AnyBroker{}, std::move(request), {0, 0},
        [&link, findings, then](const Result<kafka::DescribeUserScramCredentialsResponse>& got) {
            const Status listed =
                got ? check_code(got->error_code, got->error_message) : fail(got.error());
            if (listed) {
                add_list(
                    *findings, "users",
                    "passwords cannot be copied, and these users of the source do not exist here",
                    missing_users(link.controls.services.cluster, *got));
            } else {
                findings->push_back({"users", false,
                                     "the users of the source cannot be listed, so compare them "
                                     "yourself: " +
                                         listed.error().message});
            }
            then({});
        });
}

void check_groups(LinkContext& link, OffsetCopy& offsets, const FindingsPtr& findings,
                  const Done& then) {
    if (!link.settings.groups) {
        findings->push_back(
            {"groups", false,
             "the link has no pattern of groups, so consumers find no offsets here"});
    }
    offsets.run(false, [&offsets, findings, then](const Result<OffsetCopy::Found>& found) {
        if (!found) {
            findings->push_back({"groups", false, found.error().message});
        } else {
            add_list(*findings, "groups",
                     "these groups have members at the source, which read again what they do not "
                     "commit before the cut-over",
                     found->active_groups);
            add_list(*findings, "groups", "the state of these share groups is not copied",
                     found->share_groups);
        }
        const auto& occupied = offsets.groups_with_members_here();
        add_list(*findings, "groups", "these groups have members here, and take no offsets",
                 {occupied.begin(), occupied.end()});
        then({});
    });
}

void check_settings(SettingsCopy& settings, const std::vector<MirrorTopic>& topics,
                    const FindingsPtr& findings, const Done& then) {
    std::vector<std::string> names;
    names.reserve(topics.size());
    for (const MirrorTopic& topic : topics) {
        names.push_back(topic.name);
    }
    settings.read(names, [findings, then](const SettingsCopy::ByTopic& found, const Status& read) {
        std::map<std::string, std::vector<std::string>> topics_by_setting;
        for (const auto& [topic, copied] : found) {
            for (const std::string& setting : copied.left_out) {
                topics_by_setting[setting].push_back(topic);
            }
        }
        for (const auto& [setting, named] : topics_by_setting) {
            add_list(*findings, "settings", fmt::format("{} was left out of", setting), named);
        }
        if (!read) {
            findings->push_back({"settings", false, read.error().message});
        }
        then({});
    });
}

void check_transactions(LinkContext& link, const std::vector<MirrorTopic>& topics,
                        const FindingsPtr& findings, const Done& then) {
    const auto compare = [findings, then](const Ends& ends, const Result<Ends>& stable) {
        std::vector<std::string> open;
        for (const auto& [id, end] : ends) {
            if (stable && stable->contains(id) && stable->at(id) < end) {
                open.push_back(id.to_string());
            }
        }
        add_list(*findings, "transactions",
                 "a promotion waits for the open transactions at the source in", open);
        then({});
    };
    ask_source_ends(link, topics, mirror::SourceOffset::high_watermark,
                    [&link, topics, findings, compare, then](const Result<Ends>& ends) {
                        if (!ends) {
                            findings->push_back({"source", false, ends.error().message});
                            then({});
                            return;
                        }
                        ask_source_ends(link, topics, mirror::SourceOffset::last_stable,
                                        std::bind_front(compare, *ends));
                    });
}

}  // namespace

Findings findings_in(const LinkStatus& status) {
    Findings findings;
    if (status.state == state::kPaused) {
        findings.push_back(
            {"stopped", true,
             fmt::format("the link is paused; run `millrace link resume {}`", status.name)});
    }
    std::vector<std::string> behind;
    std::vector<std::string> late;
    for (const LinkStatus::Topic& topic : status.topics) {
        const auto stopped = std::ranges::find_if(
            topic.partitions, [](const auto& partition) { return partition.is_stopped; });
        if (stopped != topic.partitions.end()) {
            findings.push_back(
                {"stopped", true,
                 fmt::format("{}-{}: {}", topic.name, stopped->index, stopped->problem)});
        } else if (topic.lag_records != 0 && topic.state != state::kFailedOver) {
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
        if (problem.kind == "topics" || problem.kind == "acls" || problem.kind == "quotas") {
            findings.push_back(
                {problem.kind == "topics" ? "topics" : "users", false, problem.message});
        }
    }
    return findings;
}

void check_source(LinkContext& link, SourceWork& work, const std::function<void(Findings)>& then) {
    work.topics().read_metadata([&link, &work, then](const Status& read) {
        if (!read) {
            then({{"source", true, read.error().message}});
            return;
        }
        std::vector<MirrorTopic> topics = link.topics();
        std::erase_if(topics, [&](const MirrorTopic& topic) {
            return !topic.record->fetches() || link.at_source(topic) == nullptr;
        });
        const auto findings = std::make_shared<Findings>();
        if (const std::string missing = work.topics().missing(); !missing.empty()) {
            findings->push_back({"topics", false, "this cluster still lacks " + missing});
        }
        Steps checks;
        check_users(link, findings, checks.add());
        check_settings(work.settings(), topics, findings, checks.add());
        check_transactions(link, topics, findings, checks.add());
        if (!link.record.is_paused) {
            check_groups(link, work.offsets(), findings, checks.add());
        }
        std::move(checks).wait([findings, then](const Status&) { then(*findings); });
    });
}

}  // namespace millrace::broker::link
