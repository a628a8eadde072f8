// The field bucket of a KafkaCluster or a CoordinatorEnsemble: the object store of its nodes. It
// names Secrets and holds no keys.
#pragma once

#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

// On a KafkaCluster: lets the brokers leave a bucket that is in use. The condition BucketRefused
// names the value, which fits only that one change.
inline constexpr std::string_view kAnnotationConfirmBucket = "millrace.dev/confirm-bucket";

// An empty text means the default.
struct Bucket {
    std::string url{};
    std::string endpoint{};
    std::string region{};
    bool is_path_style = true;
    std::string checksum{};
    std::string trusted_secret{};
    std::string trusted_entry{};
    std::string keys_secret{};
    std::string key_id_entry{};
    std::string secret_key_entry{};
    std::string service_account{};
    std::string role_arn{};
    std::string sts_endpoint{};

    bool is_set() const { return !url.empty(); }
    bool needs_secrets() const { return !keys_secret.empty() || !trusted_secret.empty(); }
    bool operator==(const Bucket&) const = default;
};

void describe_bucket_spec(FieldVisitor& visitor, Bucket& bucket, std::string_view doc);
void describe_bucket_status(FieldVisitor& visitor, Bucket& bucket);

}  // namespace millrace::kube_operator::api
