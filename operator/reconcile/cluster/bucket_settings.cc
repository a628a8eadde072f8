#include "operator/reconcile/cluster/bucket_settings.h"

#include <fmt/format.h>

#include <array>
#include <utility>

#include "lib/base/collections.h"
#include "lib/object_store/configuration.h"

namespace millrace::kube_operator::reconcile {
namespace {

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
    if (!bucket.keys_secret.empty()) {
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
                                                   {"", ""}});
    for (const auto& [setting, field] : kFields) {
        const std::string key = fmt::format("{}{}", object_store::kSettingPrefix, setting);
        for (std::size_t at = message.find(key); at != std::string::npos; at = message.find(key)) {
            message.replace(at, key.size(), fmt::format("spec.bucket.{}", field));
        }
    }
    return message;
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
    } else if (bucket.keys_secret.empty() == bucket.service_account.empty()) {
        return "spec.bucket needs exactly one of keys and webIdentity";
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
    node.mounts_bucket_secret = reads_bucket_entry(file, resources::kBucketKeysEntry) ||
                                reads_bucket_entry(file, resources::kBucketCaEntry) ||
                                reads_bucket_entry(file, resources::kBackupKeyEntry);
    node.mounts_bucket_token = file.contains(fmt::format("={}\n", bucket_token_path()));
    if (node.mounts_bucket_token && !service_account.empty()) {
        node.pod.spec["serviceAccountName"] = fmt::format("\"{}\"", service_account);
    }
}

}  // namespace millrace::kube_operator::reconcile
