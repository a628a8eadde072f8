// The keys that encrypt the metadata of cuts. Each is derived from a secret and a cluster id.
#pragma once

#include "broker/backup/format/backup.h"

namespace millrace::broker::archive {

// It identifies a key, and may be shown.
std::string fingerprint_of(std::string_view key);

class Keyring {
 public:
    // The arguments are millrace.backup.secret and millrace.backup.former.secrets.
    Keyring(std::string secret, std::string_view former_secrets);

    // The key for new cuts is the first one. Errors: invalid_argument (there is no secret).
    Job<std::vector<std::string>> keys_for(Backup backup);
    // Returns an encoded CutMetadata. Errors: invalid_argument (no key fits).
    Job<Bytes> decrypt(Backup backup, Bytes sealed);

 private:
    std::vector<std::string> x_secrets;
    std::map<std::string, std::vector<std::string>> x_keys;  // by cluster id
};

// By broker: the fingerprint of its key, followed by those of its former keys.
using Fingerprints = std::map<std::int32_t, std::vector<std::string>>;
// Empty if the brokers agree, or are changing over to a key that has the other one as a former key.
std::string key_disagreement(const Fingerprints& brokers);

}  // namespace millrace::broker::archive
