// A CA in its two Secrets: making it, renewing its certificate, and replacing its key. A replacement has three steps with a pause between
// them: both keys are trusted, the next one issues, the former one is dropped. The Secret of the key records how far that has come.
#pragma once

#include "operator/api/certificates.h"
#include "operator/server/secrets.h"

namespace millrace::kube_operator::server {

// An entry of the Secrets that the operator makes for a role in a cluster.
struct HeldEntry {
    std::string_view role;
    std::string_view name;
};

struct WantedAuthority {
    kube::ObjectName cluster;  // or ensemble
    AuthorityNames names;
    api::AuthoritySpec spec;
    std::int64_t overlap_s = 0;
    HeldEntry
        trusted;  // where nodes find the certificates of the CA; its Secrets have this role too
    HeldEntry issued;  // where the certificates are that it has issued
};

// One write of one of the two Secrets.
struct AuthorityStep {
    std::string secret;
    SecretEntries entries;
    std::string news{};  // a sentence for an Event; may be empty
};

// What is to be written next; none: nothing now. Secrets of others are never changed. secrets: the two, and that of spec.secret, as far as
// they exist. holders: all Secrets of the operator in the namespace. Errors: what a person has to change.
Result<std::optional<AuthorityStep>> next_authority_step(const WantedAuthority& wanted,
                                                         const Secrets& secrets,
                                                         const std::vector<Secret>& holders,
                                                         WallTime now);

// Takes the steps that are due, with Events about the resource, and gives the CA as it is then; its key may be absent. Errors: as above,
// those of read_secrets and write_secret, and not_found or malformed when it has no certificate.
void keep_authority(World& world, kube::JsonPtr about, WantedAuthority wanted,
                    std::move_only_function<void(Result<Authority>)> then);

}  // namespace millrace::kube_operator::server
