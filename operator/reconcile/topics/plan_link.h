// One ClusterLink as a pure function: the next request to the brokers, and the status.
#pragma once

#include "operator/reconcile/model/plan.h"
#include "operator/reconcile/topics/link_report.h"

namespace millrace::kube_operator::reconcile {

inline constexpr std::string_view kLinkFinalizer = "millrace.dev/link";

using LinkSettings = std::map<std::string, std::string>;

// The settings that come from the spec alone. Those that hold credentials are added by the caller.
LinkSettings public_link_settings(const api::ClusterLinkSpec& spec);

// Whether the brokers have to store a secret for the link.
bool has_credentials(const api::ClusterLinkSpec& spec);

// The password.encoder.secret under which the brokers store the credentials of links.
struct PasswordEncoder {
    bool needs_secret = false;  // the operator has to generate it
    std::string identity{};     // changes with the secret; it may be the secret itself
    std::optional<api::Condition> obstacle{};  // why credentials cannot be stored now
};
// generated: as ClusterInput::encoder_version.
PasswordEncoder password_encoder(const api::KafkaCluster& cluster,
                                 std::span<const api::BrokerPool> pools,
                                 std::span<const PodView> pods, const std::string& generated);

struct LinkInput {
    api::ClusterLink link;
    std::optional<api::KafkaCluster> cluster;
    std::optional<api::Condition> unobserved;  // why the brokers have not described their links
    std::optional<ObservedLink> observed;      // none: they have no such link
    std::string settings_version;              // of the wanted settings; empty: they are unknown
    std::optional<api::Condition> settings_obstacle;  // why they cannot be sent now
    WallTime now;
    std::set<std::string> retained{};  // mirrors for which a KafkaTopic says Retain, or may say so
};

struct LinkRequest {
    kafka::LinkAction action{};
    std::string topics{};  // a pattern; empty: the whole link. With remove: a topic to delete.
    kafka::LinkRemedy remedy{};
    bool keeps_selection = false;  // an update of all but the choice of topics, which was refused

    bool operator==(const LinkRequest&) const = default;
};

struct LinkPlan {
    std::optional<bool> finalizer;       // whether it is to be present; then nothing else is done
    std::optional<LinkRequest> request;  // its outcome goes to take_link_answer
    api::ClusterLinkStatus status;
};
LinkPlan plan_link(const LinkInput& input);

void take_link_answer(const LinkInput& input, const Status& answer, LinkPlan& plan);

// The condition for a request about links that has failed.
api::Condition link_failure(const Error& error);

}  // namespace millrace::kube_operator::reconcile
