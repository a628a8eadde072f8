// The field bucket of a KafkaCluster or a CoordinatorEnsemble: the object store of its nodes. It
// names Secrets and holds no keys.
#pragma once

#include "operator/api/field_visitor.h"

namespace millrace::kube_operator::api {

// On a KafkaCluster: lets the brokers leave a bucket that is in use. The condition BucketRefused
// names the value, which fits only that one change.
inline constexpr std::string_view kAnnotationConfirmBucket = "millrace.dev/confirm-bucket";

// The cloud's own way to give a pod credentials.
struct BucketIdentity {
    std::string type{};
    std::string service_account{};
    std::string endpoint{};
    std::string tenant_id{};
    std::string client_id{};

    bool operator==(const BucketIdentity&) const = default;
};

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
    std::string session_token_entry{};
    std::string account_key_entry{};
    std::string azure_account{};
    BucketIdentity identity{};
    std::string kms_key_id{};
    std::string proxy{};
    std::string proxy_secret{};

    bool is_set() const { return !url.empty(); }
    bool is_azure() const { return url.starts_with("az:"); }
    bool needs_secrets() const {
        return !keys_secret.empty() || !trusted_secret.empty() || !proxy_secret.empty();
    }
    const std::string& pod_account() const {
        return service_account.empty() ? identity.service_account : service_account;
    }
    bool operator==(const Bucket&) const = default;
};

void describe_bucket_spec(FieldVisitor& visitor, Bucket& bucket, std::string_view doc);
void describe_bucket_status(FieldVisitor& visitor, Bucket& bucket);

}  // namespace millrace::kube_operator::api
