// Converts KafkaTopic and KafkaUser resources. The caller sets spec.clusterRef.
#pragma once

#include "operator/importer/strimzi/source.h"

namespace millrace::kube_operator::strimzi {

void import_topic(const Source& source, nlohmann::json& spec);
void import_user(const Source& source, nlohmann::json& spec);

// For a take-over. A topic or a user that Strimzi has not applied would now replace the settings, the
// password or the ACLs that are in effect. manager: the Kafka's topicOperator or userOperator.
void check_member_in_effect(const Source& member, const Source& kafka, const Source& manager,
                            nlohmann::json& spec);

}  // namespace millrace::kube_operator::strimzi
