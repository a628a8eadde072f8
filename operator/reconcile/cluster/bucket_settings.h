// What spec.bucket means for the settings and the pod of a node.
#pragma once

#include "operator/api/bucket.h"
#include "operator/api/config_field.h"
#include "operator/resources/node.h"

namespace millrace::kube_operator::reconcile {

// Why brokers would refuse the bucket, in the words of its fields; empty: they would not.
std::string bucket_fault(const api::Bucket& bucket);

// Replaces the settings of a bucket with those of this one, if it is set.
void give_bucket_settings(const api::Bucket& bucket, api::ConfigEntries& settings);

// Whether the text of a node's settings names this entry of resources::bucket_secret_name().
bool reads_bucket_entry(std::string_view file, std::string_view entry);

// Mounts what the node's file names, which may be a file that it keeps from an earlier spec.
void give_bucket_mounts(const std::string& service_account, resources::Node& node);

}  // namespace millrace::kube_operator::reconcile
