// Copies the keys and the CA that spec.bucket names, and the key of the backup, into the Secret
// that the nodes use.
#pragma once

#include "operator/pki/own_key.h"
#include "operator/pki/secrets.h"
#include "operator/reconcile/model/plan.h"

namespace millrace::kube_operator::server {

// The entries of the copy. Errors name the Secret and never quote it: not_found, malformed.
Result<SecretEntries> bucket_entries(const api::Bucket& bucket, const Secrets& secrets);
// The key without the white space around it. The errors are the same.
Result<std::string> backup_key_in(const api::BackupKey& key, const Secrets& secrets);
// Sets resources::kReplacedKeysEntry. When a Secret is generated again, the copy may be the only
// place that has the key of the earlier cuts.
void keep_replaced_keys(const Secret& before, WallTime now, SecretEntries& entries);

struct BucketNeeds {
    api::Metadata owner{};
    resources::Role role = resources::Role::broker;
    api::Bucket bucket{};
    api::BackupKey key{};
    bool may_use_former_key = false;   // a pod may need it, although no stored file says so
    std::vector<std::string> files{};  // the stored settings of the nodes
    std::string forbidden_secret{};    // it has the operator's key; empty: none in this namespace
    bool may_have_backup = false;      // a key that is replaced may have encrypted something
    WallTime now{};
};
BucketNeeds bucket_needs(const reconcile::ClusterInput& input, const api::Bucket& bucket);
BucketNeeds bucket_needs(const reconcile::EnsembleInput& input);

struct BucketAccess {
    std::vector<reconcile::Action> actions{};  // they bring the copy up to date
    std::string problem{};                     // why the bucket's Secrets are of no use
    reconcile::BackupKeyView key{};
};

// The copy keeps what the nodes still use, also if a Secret of the user is gone. Errors: those of
// an API server that is overloaded, and busy while the operator's key is not loaded.
void load_bucket_access(PkiContext& context, const OwnKey& own_key, BucketNeeds needs,
                        std::move_only_function<void(Result<BucketAccess>)> then);

}  // namespace millrace::kube_operator::server
