#include "operator/reconcile/topics/plan_link.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "lib/kafka/link_terms.h"
#include "operator/reconcile/model/conditions.h"
#include "operator/reconcile/model/restore_wait.h"
#include "operator/reconcile/model/stop_state.h"

namespace millrace::kube_operator::reconcile {
namespace {

using kafka::LinkAction;
namespace link_setting = kafka::link_setting;

constexpr const char* kPartly = "-partly";  // ends a settingsVersion after keeps_selection

kafka::LinkState state_of_mirror(const ObservedMirror* topic) {
    return kafka::link_state_of(topic->state);
}

bool is_failing_over(kafka::LinkState state) {
    return state == kafka::LinkState::failing_over || is_cut_over(state);
}

// Whether no cut-over has begun.
bool is_following(kafka::LinkState state) {
    return state != kafka::LinkState::promoting && !is_failing_over(state);
}

bool wants_end(const api::ClusterLinkSpec& spec) {
    return spec.state == api::LinkGoal::promoted || spec.state == api::LinkGoal::failed_over;
}

Mirrors topics_of(const ObservedLink& link, const api::LinkCutOver& entry) {
    return topics_matching(link, entry.topics).value_or(Mirrors());
}

// Changes of credentials show only in the version, because the brokers do not return them.
bool has_other_settings(const LinkInput& input) {
    const LinkSettings wanted = public_link_settings(input.link.spec);
    const auto differs = [&](std::string_view name) {
        return setting_of(*input.observed, name) !=
               optional_value(wanted, std::string(name)).value_or("");
    };
    return input.settings_version != input.link.status.settings_version ||
           std::ranges::any_of(std::array{link_setting::kTopics, link_setting::kGroups,
                                          link_setting::kAcls, link_setting::kQuotas,
                                          link_setting::kRate, link_setting::kExcludedTopics},
                               differs);
}

kafka::LinkRemedy tail_remedy(bool sets_aside) {
    return sets_aside ? kafka::LinkRemedy::set_aside_tail : kafka::LinkRemedy::none;
}

// A refused choice of topics must not keep new credentials from the topics that are being copied.
api::Condition plan_update(const LinkInput& input, LinkPlan& plan) {
    if (input.settings_obstacle) {
        return *input.settings_obstacle;
    }
    const api::ClusterLink& link = input.link;
    const api::Condition* last = api::find_condition(link.status.conditions, "Ready");
    if (last != nullptr && last->reason == "LinkRefused" &&
        last->observed_generation == link.metadata.generation &&
        link.status.settings_version != input.settings_version + kPartly) {
        plan.request = {.action = LinkAction::update, .keeps_selection = true};
        return *last;
    }
    const bool is_new = setting_of(*input.observed, link_setting::kTopics) != link.spec.topics;
    plan.request = {LinkAction::update, "", tail_remedy(is_new && link.spec.sets_aside_tail)};
    return not_ready("Altering", "the link is being changed");
}

// Whether the spec wants these topics to be mirrors. Others may have the only copy of records.
bool wants_mirrors(const LinkInput& input, const std::string& pattern) {
    const Mirrors own = topics_of(*input.observed, {pattern});
    const auto overlaps = [&](const api::LinkCutOver& other) {
        return std::ranges::find_first_of(own, topics_of(*input.observed, other)) != own.end();
    };
    return input.link.spec.state == api::LinkGoal::mirroring &&
           std::ranges::none_of(input.link.spec.cut_overs, overlaps);
}

std::optional<LinkRequest> next_attachment(const LinkInput& input, bool only_schemas = false) {
    for (const auto& [topics, cuts] : input.link.spec.attachments) {
        if (std::ranges::count(input.link.status.attached, topics) == 0 &&
            (!only_schemas || topics == kafka::kSchemasTopic) && wants_mirrors(input, topics)) {
            return LinkRequest{LinkAction::attach, topics, tail_remedy(cuts)};
        }
    }
    return std::nullopt;
}

std::optional<LinkRequest> next_after_deletion(const LinkInput& input) {
    const std::string& policy = input.link.spec.on_source_deletion;
    const LinkAction action = policy == "Delete" ? LinkAction::remove : LinkAction::detach;
    for (const ObservedMirror& topic : input.observed->topics) {
        const bool deletes = policy == "Delete" && !input.retained.contains(topic.name) &&
                             input.cluster->spec.topic_deletion_policy != "Retain";
        if ((deletes || policy == "Detach") && !topic.source_change.empty() &&
            topic.name != kafka::kSchemasTopic && is_following(state_of_mirror(&topic)) &&
            wants_mirrors(input, topic.name)) {
            return LinkRequest{action, topic.name};
        }
    }
    return std::nullopt;
}

// An entry is carried out once. It must not fail over a later topic, of which nothing is copied.
std::optional<LinkRequest> next_failover(const LinkInput& input, api::ClusterLinkStatus& status) {
    if (input.link.spec.state == api::LinkGoal::failed_over) {
        return LinkRequest{LinkAction::failover};
    }
    for (const api::LinkCutOver& entry : input.link.spec.cut_overs) {
        if (entry.state != api::LinkGoal::failed_over ||
            std::ranges::count(status.failed_over, entry.topics) > 0) {
            continue;
        }
        if (!std::ranges::all_of(topics_of(*input.observed, entry), is_failing_over,
                                 state_of_mirror)) {
            return LinkRequest{LinkAction::failover, entry.topics};
        }
        status.failed_over.push_back(entry.topics);
    }
    return std::nullopt;
}

// Whether a topic is being promoted although the spec does not ask for that any more.
bool has_unwanted_promotion(const api::ClusterLinkSpec& spec, const ObservedLink& link) {
    if (spec.state == api::LinkGoal::promoted) {
        return false;
    }
    std::set<const ObservedMirror*> wanted;
    for (const api::LinkCutOver& entry : spec.cut_overs) {
        if (entry.state == api::LinkGoal::promoted) {
            std::ranges::copy(topics_of(link, entry), std::inserter(wanted, wanted.end()));
        }
    }
    // The brokers promote the schemas with the last mirror.
    if (!wanted.empty() && std::ranges::none_of(link.topics, [](const ObservedMirror& topic) {
            return is_following(state_of_mirror(&topic));
        })) {
        wanted.insert(find_by(link.topics, kafka::kSchemasTopic, &ObservedMirror::name));
    }
    return kafka::link_state_of(link.state) == kafka::LinkState::promoting ||
           std::ranges::any_of(link.topics, [&wanted](const ObservedMirror& topic) {
               return kafka::link_state_of(topic.state) == kafka::LinkState::promoting &&
                      !wanted.contains(&topic);
           });
}

std::optional<LinkRequest> next_pause_or_resume(const api::ClusterLinkSpec& spec,
                                                const ObservedLink& link) {
    const bool is_paused = kafka::link_state_of(link.state) == kafka::LinkState::paused;
    if (has_unwanted_promotion(spec, link) || (is_paused && spec.state != api::LinkGoal::paused)) {
        return LinkRequest{LinkAction::resume};
    }
    if (!is_paused && spec.state == api::LinkGoal::paused) {
        return LinkRequest{LinkAction::pause};
    }
    return std::nullopt;
}

std::optional<LinkRequest> next_promotion(const api::ClusterLinkSpec& spec,
                                          const ObservedLink& link) {
    if (spec.state == api::LinkGoal::promoted) {
        return is_following(kafka::link_state_of(link.state))
                   ? std::optional(LinkRequest{LinkAction::promote})
                   : std::nullopt;
    }
    for (const api::LinkCutOver& entry : spec.cut_overs) {
        if (entry.state == api::LinkGoal::promoted &&
            std::ranges::any_of(topics_of(link, entry), is_following, state_of_mirror)) {
            return LinkRequest{LinkAction::promote, entry.topics};
        }
    }
    return std::nullopt;
}

api::Condition ended_readiness(const api::ClusterLinkSpec& spec, const ObservedLink& link) {
    const std::string state = camel_case(link.state);
    const bool is_promoted = kafka::link_state_of(link.state) == kafka::LinkState::promoted;
    if (spec.state == api::link_goal_of(state) || spec.state == api::LinkGoal::failed_over) {
        return condition("Ready", true, is_promoted ? "Promoted" : "FailedOver",
                         fmt::format("{} topics accept writes", link.topics.size()));
    }
    return not_ready(
        "LinkEnded",
        fmt::format("the link is {}; set spec.state to {}, or use spec.attach", link.state, state));
}

std::optional<api::Condition> cut_over_progress(const ObservedLink& link) {
    for (const ObservedMirror& topic : link.topics) {
        const kafka::LinkState state = state_of_mirror(&topic);
        if (!is_following(state) && !is_cut_over(state)) {
            return not_ready(state == kafka::LinkState::promoting ? "Promoting" : "FailingOver",
                             fmt::format("topic {} is {}{}{:.1000}", topic.name, topic.state,
                                         topic.waiting_for.empty() ? "" : ": ", topic.waiting_for));
        }
    }
    return std::nullopt;
}

std::optional<api::Condition> unmatched_cut_over(const api::ClusterLinkSpec& spec,
                                                 const ObservedLink& link) {
    for (const api::LinkCutOver& entry : spec.cut_overs) {
        const auto topics = topics_matching(link, entry.topics);
        if (!topics || topics->empty()) {
            return not_ready("LinkRefused",
                             fmt::format("spec.cutOvers: the pattern {:.300} {:.1000}; correct or "
                                         "remove the entry",
                                         entry.topics,
                                         topics ? "matches no topic of the link"
                                                : "is invalid: " + topics.error().message));
        }
    }
    return std::nullopt;
}

// For a link that needs no request.
api::Condition link_readiness(const api::ClusterLinkSpec& spec, const ObservedLink& link,
                              const api::LinkFigures& figures) {
    if (const auto unmatched = unmatched_cut_over(spec, link)) {
        return *unmatched;
    }
    if (!figures.stopped.empty()) {
        const api::StoppedPartition& first = figures.stopped.front();
        return not_ready(
            "PartitionsStopped",
            fmt::format("{} partitions have stopped; {}-{}: {}", figures.stopped_count.value_or(0),
                        first.topic, first.partition, first.message));
    }
    if (const auto progress = cut_over_progress(link)) {
        return *progress;
    }
    if (wants_end(spec)) {
        return not_ready("Altering", "the link is " + link.state);
    }
    if (kafka::link_state_of(link.state) == kafka::LinkState::paused) {
        return condition("Ready", true, "LinkPaused", "the link copies nothing, as asked");
    }
    for (const auto& one : link.problems) {
        // Differences are what was changed here on purpose.
        if (one.kind != "differences") {
            return not_ready("LinkProblem", fmt::format("{}: {:.1000}", one.kind, one.message));
        }
    }
    if (link.topics.empty()) {
        return not_ready("NoTopics", "no topic of the source that matches spec.topics is here yet");
    }
    const std::int64_t writable = figures.writable_topics.value_or(0);
    return condition(
        "Ready", true, "Mirroring",
        fmt::format("{} topics are mirrored{}", std::ssize(link.topics) - writable,
                    writable == 0 ? "" : fmt::format(", and {} accept writes", writable)));
}

api::Condition plan_absent_link(const LinkInput& input, LinkPlan& plan) {
    const api::ClusterLinkSpec& spec = input.link.spec;
    plan.status.failed_over.clear();
    // Clients would get empty topics.
    if (wants_end(spec) || !spec.cut_overs.empty()) {
        return not_ready(
            "LinkMissing",
            "the brokers have no such link, so there is nothing to cut over; to create "
            "it, set spec.state to Mirroring and remove spec.cutOvers");
    }
    if (input.cluster->spec.features == api::kFeaturesNone) {
        return not_ready("NotAllowed",
                         fmt::format("a link raises a feature level, and KafkaCluster {} has "
                                     "spec.features: None; unset that field, or set it to All",
                                     spec.cluster));
    }
    if (input.settings_obstacle) {
        return *input.settings_obstacle;
    }
    plan.request = {LinkAction::create, "", tail_remedy(spec.sets_aside_tail)};
    return not_ready("Creating", "the link is being created");
}

// A failover and a pause come first, because they need neither the source nor any Secret.
api::Condition plan_present_link(const LinkInput& input, LinkPlan& plan) {
    const api::ClusterLinkSpec& spec = input.link.spec;
    const ObservedLink& link = *input.observed;
    if (is_cut_over(kafka::link_state_of(link.state)) && !next_attachment(input)) {
        return ended_readiness(spec, link);
    }
    if (kafka::link_state_of(link.state) == kafka::LinkState::failing_over) {
        return cut_over_progress(link).value_or(
            not_ready("FailingOver", "the link is failing over"));
    }
    plan.request =
        next_failover(input, plan.status).or_else([&] { return next_pause_or_resume(spec, link); });
    if (!plan.request && has_other_settings(input)) {
        return plan_update(input, plan);
    }
    // A promotion may be refused until the schemas are attached.
    plan.request = plan.request.or_else([&] { return next_after_deletion(input); })
                       .or_else([&] { return next_attachment(input, true); })
                       .or_else([&] { return next_promotion(spec, link); })
                       .or_else([&] { return next_attachment(input); });
    return plan.request ? not_ready("Altering", "the link is being changed")
                        : link_readiness(spec, link, plan.status.figures);
}

// The spec of a resource that is being deleted can still change, and is still carried out.
api::Condition plan_link_removal(const LinkInput& input, LinkPlan& plan) {
    const auto mirrors =
        std::ssize(input.observed->topics) - plan.status.figures.writable_topics.value_or(0);
    if (mirrors == 0) {
        plan.request = {LinkAction::remove};
        return not_ready("Altering", "the link is being removed");
    }
    api::Condition ready = plan_present_link(input, plan);
    if (plan.request || wants_end(input.link.spec)) {
        return ready;
    }
    return not_ready(
        "DeletionBlocked",
        fmt::format("the link still has {} mirror topics; set spec.state to Promoted or FailedOver "
                    "to make them writable, or spec.deletionPolicy to Retain to leave the link in "
                    "the brokers",
                    mirrors));
}

std::optional<api::Condition> link_blocker(const LinkInput& input) {
    const std::string& cluster = input.link.spec.cluster;
    if (!input.cluster || input.cluster->metadata.deleting()) {
        return not_ready("ClusterMissing", "there is no KafkaCluster " + cluster);
    }
    if (input.cluster->spec.paused) {
        return not_ready("Paused", fmt::format("KafkaCluster {} is paused", cluster));
    }
    if (std::optional<api::Condition> wait = stop_wait(*input.cluster)) {
        return wait;
    }
    // The restored links stay paused until then, whatever their resources say.
    if (input.cluster->status.restore.phase == api::RestorePhase::unconfirmed) {
        return not_ready(
            kWaitingForRestore,
            fmt::format("the restore of KafkaCluster {} is not confirmed yet", cluster));
    }
    return restore_wait(*input.cluster).or_else([&input] { return input.unobserved; });
}

api::Condition plan_observed_link(const LinkInput& input, LinkPlan& plan) {
    if (!input.observed) {
        plan.status.state = plan.status.source_cluster_id = plan.status.settings_version = "";
        return plan_absent_link(input, plan);
    }
    constexpr std::size_t kClusterIdMax = 253;
    plan.status.state = camel_case(input.observed->state);
    plan.status.source_cluster_id = input.observed->source_cluster_id.substr(0, kClusterIdMax);
    plan.status.figures = figures_of(*input.observed);
    std::erase_if(plan.status.failed_over, [&input](const std::string& pattern) {
        return find_by(input.link.spec.cut_overs, pattern, &api::LinkCutOver::topics) == nullptr;
    });
    // If the status was lost, an entry may have been carried out long ago, and must not cut again.
    const api::ClusterLinkStatus& before = input.link.status;
    const bool is_adopted = before.state.empty() && before.settings_version.empty();
    plan.status.attached.clear();
    for (const auto& [topics, cuts] : input.link.spec.attachments) {
        if ((is_adopted && cuts) || std::ranges::count(before.attached, topics) > 0) {
            plan.status.attached.push_back(topics);
        }
    }
    return input.link.metadata.deleting() ? plan_link_removal(input, plan)
                                          : plan_present_link(input, plan);
}

}  // namespace

LinkSettings public_link_settings(const api::ClusterLinkSpec& spec) {
    const api::LinkSource& source = spec.source;
    LinkSettings settings;
    const auto set = [&settings](std::string_view name, const auto& value) {
        settings[std::string(name)] = fmt::format("{}", value);
    };
    set(link_setting::kSource, source.bootstrap);
    set(link_setting::kTopics, spec.topics);
    // Defaults are left out, because older brokers refuse the settings that they do not know.
    set(link_setting::kGroups, spec.groups);
    set(link_setting::kExcludedTopics, spec.excluded_topics);
    set(link_setting::kSchemas, spec.copies_schemas ? "" : "false");
    set(link_setting::kSkipLost, spec.skips_lost ? "true" : "");
    std::erase_if(settings, [](const auto& setting) { return setting.second.empty(); });
    set(link_setting::kAcls, spec.copies_acls);
    set(link_setting::kQuotas, spec.copies_quotas);
    set(link_setting::kFollowLogStart, spec.follows_log_start);
    set(link_setting::kReverse, spec.is_reverse);
    for (const auto& [name, value] : {std::pair(link_setting::kRate, spec.rate),
                                      {link_setting::kConnections, spec.connections},
                                      {link_setting::kReplicationFactor, spec.replicas},
                                      {link_setting::kQuietTime, spec.quiet_ms}}) {
        if (value) {
            set(name, *value);
        }
    }
    const std::string& login = source.login.type;
    set("security.protocol",
        fmt::format("{}{}", login.empty() ? "" : "SASL_", source.has_tls ? "SSL" : "PLAINTEXT"));
    if (!source.verifies_host_name) {
        set("ssl.endpoint.identification.algorithm", "");
    }
    if (login == "oauth") {
        set("sasl.mechanism", "OAUTHBEARER");
        set("sasl.oauthbearer.token.endpoint.url", source.login.token_url);
        set("sasl.login.callback.handler.class",
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler");
    } else if (!login.empty()) {
        set("sasl.mechanism", login == "aws-msk-iam" ? "AWS_MSK_IAM" : upper_case(login));
    }
    return settings;
}

bool has_credentials(const api::ClusterLinkSpec& spec) {
    return !spec.source.login.type.empty() || !spec.source.certificate.secret.empty();
}

PasswordEncoder password_encoder(const api::KafkaCluster& cluster,
                                 std::span<const api::BrokerPool> pools,
                                 std::span<const PodView> pods, const std::string& generated) {
    std::set<std::optional<std::string>> own;
    bool is_rolling = cluster.status.observed_generation != cluster.metadata.generation ||
                      cluster.status.rollout.phase != "Idle";
    const auto of_cluster = optional_value(cluster.spec.config, std::string(kEncoderKey));
    for (const api::BrokerPool& pool : pools) {
        const auto of_pool = optional_value(pool.spec.config, std::string(kEncoderKey));
        own.insert(of_pool ? of_pool : of_cluster);
        is_rolling |= pool.status.observed_generation != pool.metadata.generation;
    }
    if (own.size() > 1) {
        return {.obstacle = not_ready("NotAllowed",
                                      "the BrokerPools differ in password.encoder.secret, but the "
                                      "credentials of a link need the same one on all brokers")};
    }
    const std::optional<std::string> chosen = own.empty() ? of_cluster : *own.begin();
    PasswordEncoder encoder{.needs_secret = !chosen && generated.empty(),
                            .identity = chosen.value_or(generated)};
    const auto has_it = [&generated](const PodView& pod) {
        return pod.encoder_version == generated;
    };
    if (chosen ? is_rolling : generated.empty() || !std::ranges::all_of(pods, has_it)) {
        encoder.obstacle = not_ready(
            "WaitingForRollout",
            fmt::format("the credentials can be stored once the rollout of KafkaCluster {} has "
                        "given all brokers the same password.encoder.secret",
                        cluster.metadata.name));
    }
    return encoder;
}

LinkPlan plan_link(const LinkInput& input) {
    const api::Metadata& metadata = input.link.metadata;
    LinkPlan plan{.status = input.link.status};
    plan.status.observed_generation = metadata.generation;
    plan.status.figures = {};
    const std::optional<api::Condition> blocker = link_blocker(input);
    const bool is_held = std::ranges::count(metadata.finalizers, kLinkFinalizer) > 0;
    const bool is_gone =
        blocker ? blocker->reason == "ClusterMissing" || blocker->reason == kWaitingForRestore
                : !input.observed;
    if (metadata.deleting() &&
        (!is_held || is_gone || input.link.spec.deletion_policy == "Retain")) {
        plan.finalizer = false;
        return plan;
    }
    api::Condition ready = blocker ? *blocker : plan_observed_link(input, plan);
    stamp(plan.status.conditions, std::move(ready), metadata.generation, input.now);
    if (!is_held && !blocker && (plan.request || input.observed)) {
        plan.finalizer = true;
        plan.request.reset();
    }
    return plan;
}

void take_link_answer(const LinkInput& input, const Status& answer, LinkPlan& plan) {
    const LinkRequest request = plan.request.value_or(LinkRequest());
    if (!answer) {
        api::Condition ready = link_failure(answer.error());
        if (request.action == LinkAction::attach || input.link.spec.is_reverse) {
            ready.message += " (in a ClusterLink, --set-aside-tail is the field setAsideTail)";
        }
        stamp(plan.status.conditions, ready, input.link.metadata.generation, input.now);
    } else if (request.action == LinkAction::create || request.action == LinkAction::update) {
        plan.status.settings_version =
            input.settings_version + (request.keeps_selection ? kPartly : "");
    } else if (request.action == LinkAction::attach) {
        plan.status.attached.push_back(request.topics);
    } else if (request.action == LinkAction::failover && !request.topics.empty()) {
        plan.status.failed_over.push_back(request.topics);
    }
}

api::Condition link_failure(const Error& error) {
    if (error.code == Errc::unsupported) {
        return not_ready("LinksUnsupported",
                         "the image of the controller has no cluster links; set a newer spec.image "
                         "in the KafkaCluster");
    }
    return not_ready(error.code == Errc::invalid_argument ? "LinkRefused" : "NoAnswer",
                     fmt::format("{:.2000}", error.message));
}

}  // namespace millrace::kube_operator::reconcile
