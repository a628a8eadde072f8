#include "operator/clients/bucket_access.h"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "lib/base/collections.h"
#include "lib/base/text.h"
#include "operator/kube/json_text.h"
#include "operator/reconcile/cluster/backup_settings.h"
#include "operator/reconcile/cluster/bucket_settings.h"
#include "operator/reconcile/model/restore_wait.h"

namespace millrace::kube_operator::server {
namespace {

// A value in AWS's file of shared credentials. That format has quotes, but no escapes.
Result<std::string> quoted_key(const Secrets& secrets, const std::string& secret,
                               std::string_view entry) {
    const std::string stored = TRY(entry_in(secrets, secret, entry));
    const std::string_view key = trim_text(stored, " \t\r\n");
    const char quote = key.contains('"') ? '\'' : '"';
    if (key.empty() || key.contains(quote) ||
        !std::ranges::all_of(key, [](char c) { return c >= ' ' && c <= '~'; })) {
        return fail(Errc::malformed,
                    fmt::format("Secret {}: {} must be one line of printable ASCII characters, "
                                "with at most one kind of quotation mark",
                                secret, entry));
    }
    return fmt::format("{0}{1}{0}", quote, key);
}

Result<std::string> shared_credentials(const api::Bucket& bucket, const Secrets& secrets) {
    constexpr const char* kToken = "AWS_SESSION_TOKEN";
    const auto key = [&](const std::string& entry, std::string_view preset) {
        return quoted_key(secrets, bucket.keys_secret, entry.empty() ? preset : entry);
    };
    const std::string id = TRY(key(bucket.key_id_entry, "AWS_ACCESS_KEY_ID"));
    const std::string secret = TRY(key(bucket.secret_key_entry, "AWS_SECRET_ACCESS_KEY"));
    std::string file =
        fmt::format("[default]\naws_access_key_id = {}\naws_secret_access_key = {}\n", id, secret);
    if (!bucket.session_token_entry.empty() ||
        !trim_text(secrets.at(bucket.keys_secret).entry(kToken), " \t\r\n").empty()) {
        const std::string token = TRY(key(bucket.session_token_entry, kToken));
        file += fmt::format("aws_session_token = {}\n", token);
    }
    return file;
}

Result<std::string> line_in(const Secrets& secrets, const std::string& secret,
                            std::string_view entry) {
    const std::string stored = TRY(entry_in(secrets, secret, entry));
    const std::string_view line = trim_text(stored, "\r\n");
    if (line.empty() || line.contains('\n')) {
        return fail(Errc::malformed, fmt::format("Secret {}: {} must be one line", secret, entry));
    }
    return std::string(line);
}

// The entries that the copy is to have. It also sets the problem of the backup's key.
Result<SecretEntries> wanted_bucket_copy(const BucketNeeds& needs, const Secrets& secrets,
                                         const Secret& before, std::string& key_problem) {
    const std::string key_entry(resources::kBackupKeyEntry);
    SecretEntries entries = TRY(bucket_entries(needs.bucket, secrets));
    if (needs.key.is_set()) {
        if (const Result<std::string> key = backup_key_in(needs.key, secrets)) {
            entries[key_entry] = *key;
        } else {
            key_problem = "the key of the backup: " + key.error().message;
        }
    }
    const bool keeps_key = needs.key.is_set() || needs.may_use_former_key ||
                           std::ranges::any_of(needs.files, reconcile::needs_backup_key);
    for (const auto& entry : before.entries) {
        const auto reads = [&entry](const std::string& file) {
            return reconcile::reads_bucket_entry(file, entry.first);
        };
        if (entry.first == key_entry ? keeps_key : std::ranges::any_of(needs.files, reads)) {
            entries.insert(entry);
        }
    }
    if (needs.may_have_backup) {
        keep_replaced_keys(before, needs.now, entries);
    }
    return entries;
}

// Returns the entries that the copy has after the actions.
Result<SecretEntries> update_bucket_copy(const BucketNeeds& needs, const Secrets& secrets,
                                         BucketAccess& access) {
    const api::Metadata& own = needs.owner;
    const std::string name = resources::bucket_secret_name(own.name, needs.role);
    const std::string_view role = name_of(needs.role);
    const bool exists = secrets.contains(name);
    const Secret before = exists ? secrets.at(name) : Secret();
    if (exists && !before.is_own(own.name, role)) {
        return fail(Errc::invalid_argument,
                    fmt::format("the operator needs the name {} for its copy of the Secrets; give "
                                "the Secret that has it another name",
                                name));
    }
    if (!needs.forbidden_secret.empty() && secrets.contains(needs.forbidden_secret)) {
        return fail(Errc::invalid_argument,
                    fmt::format("Secret {} has the operator's key; name another Secret",
                                needs.forbidden_secret));
    }
    SecretEntries entries = TRY(wanted_bucket_copy(needs, secrets, before, access.key.problem));
    if (entries == before.entries) {
        return entries;
    }
    if (entries.empty()) {
        access.actions.emplace_back(reconcile::DeleteObject{"Secret", name, before.uid});
        return entries;
    }
    const char* kind =
        needs.role == resources::Role::broker ? "KafkaCluster" : "CoordinatorEnsemble";
    const WantedSecret wanted{{own.namespace_name, name},
                              secret_labels(own.name, role),
                              resources::Owner{kind, own.name, own.uid},
                              entries};
    access.actions.emplace_back(reconcile::ApplyObject{kube::to_text(secret_object(wanted))});
    return entries;
}

// cached: the copy as the nodes have it now.
Result<BucketAccess> bucket_access_of(const BucketNeeds& needs, const Result<Secrets>& secrets,
                                      const Secret& cached, const OwnKey& own_key) {
    BucketAccess access;
    const Result<SecretEntries> entries =
        secrets ? update_bucket_copy(needs, *secrets, access) : fail(secrets.error());
    if (!entries && kube::is_overload(entries.error())) {
        return fail(entries.error());
    }
    access.problem = entries ? "" : entries.error().message;
    const SecretEntries& copy = entries ? *entries : cached.entries;
    const std::string key = value_or(copy, std::string(resources::kBackupKeyEntry), "");
    const std::string replaced = value_or(copy, std::string(resources::kReplacedKeysEntry), "");
    access.key.changed_at = api::parse_time(replaced.substr(0, replaced.find(' ')));
    if (key.empty()) {
        if (needs.key.is_set() && !entries) {
            access.key.problem = "spec.bucket: " + access.problem;
        }
        return access;
    }
    if (!own_key.loaded()) {
        return fail(Errc::busy, "the operator's key has not been loaded yet");
    }
    // A plain digest would let anybody who reads a pod test keys.
    access.key.version = own_key.sign("backup " + key);
    return access;
}

template <class Input, class Resource>
BucketNeeds needs_of(const Input& input, const Resource& resource, resources::Role role) {
    const auto& status = resource.status;
    BucketNeeds needs{.owner = resource.metadata,
                      .role = role,
                      .bucket = resource.spec.bucket,
                      .key = reconcile::wanted_backup_key(
                          resource.spec.backup, resource.spec.restore_from, status.restore),
                      .may_use_former_key =
                          status.observed_generation != resource.metadata.generation ||
                          status.rollout.phase != "Idle" || reconcile::is_restoring(status.restore),
                      .may_have_backup = !reconcile::is_restore_pending(status.restore),
                      .now = input.environment.now};
    for (const auto& [node, file] : input.known.stored_settings) {
        needs.files.push_back(file);
    }
    if (resource.metadata.namespace_name == input.environment.operator_namespace) {
        needs.forbidden_secret = input.environment.key_secret;
    }
    return needs;
}

}  // namespace

Result<SecretEntries> bucket_entries(const api::Bucket& bucket, const Secrets& secrets) {
    SecretEntries entries;
    if (!bucket.trusted_secret.empty()) {
        entries[std::string(resources::kBucketCaEntry)] =
            TRY(trusted_in(secrets, bucket.trusted_secret, bucket.trusted_entry));
    }
    if (!bucket.keys_secret.empty() && bucket.is_azure()) {
        const std::string& named = bucket.account_key_entry;
        entries[std::string(resources::kBucketAccountKeyEntry)] =
            TRY(line_in(secrets, bucket.keys_secret, named.empty() ? "AZURE_STORAGE_KEY" : named));
    } else if (!bucket.keys_secret.empty()) {
        entries[std::string(resources::kBucketKeysEntry)] =
            TRY(shared_credentials(bucket, secrets));
    }
    if (!bucket.proxy_secret.empty()) {
        const std::string user = TRY(line_in(secrets, bucket.proxy_secret, "username"));
        const std::string password = TRY(line_in(secrets, bucket.proxy_secret, "password"));
        entries[std::string(resources::kBucketProxyEntry)] = user + ":" + password;
    }
    return entries;
}

void keep_replaced_keys(const Secret& before, WallTime now, SecretEntries& entries) {
    constexpr std::size_t kBytesMax = 65'536;
    const std::string former = before.entry(resources::kBackupKeyEntry);
    const std::string key = value_or(entries, std::string(resources::kBackupKeyEntry), "");
    std::string lines = before.entry(resources::kReplacedKeysEntry);
    if (!former.empty() && former != key) {
        lines = fmt::format("{} {}\n{}", to_iso8601(now), former, lines);
        lines.resize(lines.rfind('\n', kBytesMax) + 1);
    }
    if (!key.empty() && !lines.empty()) {
        entries[std::string(resources::kReplacedKeysEntry)] = lines;
    }
}

// Brokers read it from a variable, in which a backslash and "${" have a meaning.
Result<std::string> backup_key_in(const api::BackupKey& key, const Secrets& secrets) {
    constexpr std::size_t kLengthMin = 16;
    const std::string entry = key.entry.empty() ? "key" : key.entry;
    const std::string stored = TRY(entry_in(secrets, key.secret, entry));
    const std::string_view text = trim_text(stored, " \t\r\n");
    if (text.size() < kLengthMin || text.contains("${") ||
        !std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~' && c != '\\'; })) {
        return fail(Errc::malformed,
                    fmt::format("Secret {}: {} must be one line of at least 16 printable ASCII "
                                "characters, without a backslash and without \"${{\"",
                                key.secret, entry));
    }
    return std::string(text);
}

BucketNeeds bucket_needs(const reconcile::ClusterInput& input, const api::Bucket& bucket) {
    BucketNeeds needs = needs_of(input, input.cluster, resources::Role::broker);
    needs.bucket = bucket;
    return needs;
}

BucketNeeds bucket_needs(const reconcile::EnsembleInput& input) {
    return needs_of(input, input.ensemble, resources::Role::coordinator);
}

void load_bucket_access(PkiContext& context, const OwnKey& own_key, BucketNeeds needs,
                        std::move_only_function<void(Result<BucketAccess>)> then) {
    const kube::ObjectName copy{needs.owner.namespace_name,
                                resources::bucket_secret_name(needs.owner.name, needs.role)};
    const kube::JsonPtr object = context.caches.find("Secret", copy);
    if (!needs.bucket.needs_secrets() && !needs.key.is_set() && !object) {
        then(BucketAccess());
        return;
    }
    std::set<std::string> names{needs.bucket.keys_secret, needs.bucket.trusted_secret,
                                needs.bucket.proxy_secret, needs.key.secret, copy.name};
    names.erase("");
    read_secrets(context, copy.name_space, {names.begin(), names.end()},
                 [&own_key, object, needs = std::move(needs),
                  then = std::move(then)](const Result<Secrets>& secrets) mutable {
                     then(bucket_access_of(needs, secrets, object ? read_secret(*object) : Secret(),
                                           own_key));
                 });
}

}  // namespace millrace::kube_operator::server
