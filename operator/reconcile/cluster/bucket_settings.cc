#include "operator/reconcile/cluster/bucket_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "lib/base/collections.h"
#include "lib/object_store/configuration.h"

namespace millrace::kube_operator::reconcile {
namespace {

struct IdentityKind {
    std::string_view type;
    std::string_view credentials;
    std::string_view audience;  // empty: the pod needs no token
};
// The audience is no field: a token for the API server would give the rights of any service
// account in the namespace to whoever may edit the KafkaCluster.
constexpr auto kIdentityKinds =
    std::to_array<IdentityKind>({{"EKS", "container", "pods.eks.amazonaws.com"},
                                 {"EC2", "instance", ""},
                                 {"GKE", "google", ""},
                                 {"Azure", "azure-identity", "api://AzureADTokenExchange"}});

std::string bucket_entry_path(std::string_view entry) {
    return fmt::format("{}/{}", resources::kBucketSecretPath, entry);
}

std::string bucket_token_path() {
    return fmt::format("{}/{}", resources::kBucketTokenPath, resources::kBucketTokenFile);
}

api::ConfigEntries settings_of_bucket(const api::Bucket& bucket) {
    api::ConfigEntries settings{{api::kTierSwitchKey, "true"}};
    const auto set = [&settings](std::string_view name, const std::string& value) {
        if (!value.empty()) {
            settings[fmt::format("{}{}", object_store::kSettingPrefix, name)] = value;
        }
    };
    set("url", bucket.url);
    set("endpoint", bucket.endpoint);
    set("region", bucket.region);
    set("path.style", bucket.is_path_style ? "" : "false");
    set("checksum", bucket.checksum);
    if (!bucket.trusted_secret.empty()) {
        set("ssl.ca.location", bucket_entry_path(resources::kBucketCaEntry));
    }
    set("azure.account", bucket.azure_account);
    set("kms.key.id", bucket.kms_key_id);
    set("proxy", bucket.proxy);
    if (!bucket.proxy_secret.empty()) {
        set("proxy.credentials.file", bucket_entry_path(resources::kBucketProxyEntry));
    }
    if (const auto* kind = find_by(kIdentityKinds, bucket.identity.type, &IdentityKind::type)) {
        set("credentials", std::string(kind->credentials));
        set("credentials.endpoint", bucket.identity.endpoint);
        set("credentials.token.file", kind->audience.empty() ? "" : bucket_token_path());
        set("azure.tenant.id", bucket.identity.tenant_id);
        set("azure.client.id", bucket.identity.client_id);
    } else if (!bucket.keys_secret.empty() && bucket.is_azure()) {
        set("credentials", "azure-key");
        set("azure.account.key.file", bucket_entry_path(resources::kBucketAccountKeyEntry));
    } else if (!bucket.keys_secret.empty()) {
        set("credentials", "file");
        set("credentials.file", bucket_entry_path(resources::kBucketKeysEntry));
    } else if (!bucket.service_account.empty()) {
        set("credentials", "web-identity");
        set("role.arn", bucket.role_arn);
        set("web.identity.token.file", bucket_token_path());
        set("sts.endpoint", bucket.sts_endpoint);
    }
    return settings;
}

std::string with_field_names(std::string message) {
    using Names = std::pair<std::string_view, std::string_view>;
    // The last row covers the fields that are named as their settings are.
    constexpr auto kFields = std::to_array<Names>({{"path.style", "pathStyle"},
                                                   {"ssl.ca.location", "trustedCertificate"},
                                                   {"role.arn", "webIdentity.roleArn"},
                                                   {"sts.endpoint", "webIdentity.stsEndpoint"},
                                                   {"credentials.endpoint", "identity.endpoint"},
                                                   {"credentials", "identity"},
                                                   {"azure.tenant.id", "identity.tenantId"},
                                                   {"azure.client.id", "identity.clientId"},
                                                   {"azure.account", "azureAccount"},
                                                   {"kms.key.id", "kmsKeyId"},
                                                   {"", ""}});
    for (const auto& [setting, field] : kFields) {
        const std::string key = fmt::format("{}{}", object_store::kSettingPrefix, setting);
        for (std::size_t at = message.find(key); at != std::string::npos; at = message.find(key)) {
            message.replace(at, key.size(), fmt::format("spec.bucket.{}", field));
        }
    }
    return message;
}

std::string credentials_fault(const api::Bucket& bucket) {
    const api::BucketIdentity& identity = bucket.identity;
    const std::array ways{bucket.keys_secret, bucket.service_account, identity.type};
    if (std::ranges::count(ways, std::string()) != 2) {
        return "spec.bucket needs exactly one of keys, webIdentity and identity";
    }
    if (bucket.keys_secret.empty() && bucket.is_azure() != (identity.type == "Azure")) {
        return "spec.bucket.identity.type Azure needs an az:// url, which takes only that or keys";
    }
    if (!identity.type.empty() && identity.type != "EC2" && identity.service_account.empty()) {
        return "spec.bucket.identity needs serviceAccountName with the type " + identity.type;
    }
    const std::string misplaced =
        bucket.is_azure()
            ? bucket.key_id_entry + bucket.secret_key_entry + bucket.session_token_entry
            : bucket.account_key_entry;
    return misplaced.empty()
               ? ""
               : "spec.bucket.keys takes accountKey with an az:// url, and the others with s3://";
}

}  // namespace

std::string bucket_fault(const api::Bucket& bucket) {
    if (!bucket.is_set()) {
        return "";
    }
    if (bucket.url.starts_with("file:")) {
        if (bucket != api::Bucket{.url = bucket.url}) {
            return "spec.bucket names a directory, which takes only url; remove the other fields";
        }
    } else if (std::string fault = credentials_fault(bucket); !fault.empty()) {
        return fault;
    }
    const api::ConfigEntries settings = settings_of_bucket(bucket);
    for (const auto& [key, value] : settings) {
        // A config provider could put any file of the pod into a request.
        if (value.contains("${")) {
            return with_field_names(key) + " contains \"${\"; write the value itself";
        }
    }
    const auto read = object_store::read_configuration(
        [&settings](std::string_view key) { return optional_value(settings, std::string(key)); });
    return read ? "" : with_field_names(read.error().message);
}

void give_bucket_settings(const api::Bucket& bucket, api::ConfigEntries& settings) {
    if (bucket.is_set()) {
        std::erase_if(settings, [](const auto& entry) { return api::is_bucket_key(entry.first); });
        settings.merge(settings_of_bucket(bucket));
    }
}

bool reads_bucket_entry(std::string_view file, std::string_view entry) {
    return file.contains(fmt::format("={}\n", bucket_entry_path(entry)));
}

void give_bucket_mounts(const std::string& service_account, resources::Node& node) {
    const std::string& file =
        node.files.at(node.role == resources::Role::broker ? "server.properties" : "zoo.cfg");
    node.mounts_bucket_secret = std::ranges::any_of(
        std::array{resources::kBucketKeysEntry, resources::kBucketAccountKeyEntry,
                   resources::kBucketCaEntry, resources::kBucketProxyEntry,
                   resources::kBackupKeyEntry},
        [&file](std::string_view entry) { return reads_bucket_entry(file, entry); });
    const bool reads_token = file.contains(fmt::format("={}\n", bucket_token_path()));
    const auto kind = std::ranges::find_if(kIdentityKinds, [&file](const IdentityKind& one) {
        return file.contains(fmt::format("millrace.bucket.credentials={}\n", one.credentials));
    });
    const bool has_identity = kind != kIdentityKinds.end();
    if (reads_token) {
        node.bucket_token_audience = has_identity ? kind->audience : "sts.amazonaws.com";
    }
    if ((reads_token || has_identity) && !service_account.empty()) {
        node.pod.spec["serviceAccountName"] = fmt::format("\"{}\"", service_account);
    }
}

}  // namespace millrace::kube_operator::reconcile
