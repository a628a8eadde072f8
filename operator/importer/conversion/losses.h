// What a take-over would lose: records, or the access of clients.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "lib/base/result.h"

namespace millrace::kube_operator::conversion {

enum class LossKind {
    tiered_storage,  // records in remote storage cannot be read
    settings,        // a setting is unknown or not carried over, and may be about retention
    listeners,       // a listener is left out
    addresses,       // an address that clients connect to changes
    certificates,    // a certificate is no longer accepted
    authentication,  // a client can no longer authenticate as it did
    authorization,   // a client may lose its permissions
};

struct Loss {
    LossKind kind = LossKind::settings;
    std::string text;  // "Kind name: what is lost, and how to avoid it"
};

// lists: the values of --accept-loss, each with names that are separated by commas.
// Errors: invalid_argument for an unknown name.
Result<std::set<LossKind>> parse_loss_kinds(const std::vector<std::string>& lists);

struct Verdict {
    std::vector<std::string> notes;   // the losses that are accepted
    std::vector<std::string> errors;  // the other losses, each with the option that accepts it
    std::string option;               // the option that accepts all losses; empty without errors
};
Verdict judge_losses(const std::vector<Loss>& losses, const std::set<LossKind>& accepted);

}  // namespace millrace::kube_operator::conversion
