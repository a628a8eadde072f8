#include "broker/backup/format/keyring.h"

#include <fmt/format.h>

#include <algorithm>

#include "lib/base/text.h"
#include "lib/sasl/crypto.h"
#include "lib/sasl/sealing.h"

namespace millrace::broker::archive {

std::string fingerprint_of(std::string_view key) {
    constexpr std::size_t kFingerprintBytes = 6;
    const std::string hash = sasl::hmac(sasl::Hash::sha256, key, "fingerprint");
    return to_hex(as_bytes(hash).first(kFingerprintBytes));
}

// A line may be one secret with commas, or a list.
Keyring::Keyring(std::string secret, std::string_view former_secrets)
    : x_secrets{std::move(secret)} {
    for (const char* separators : {"\r\n", ",\r\n"}) {
        for (const std::string& word : words_of(former_secrets, separators)) {
            if (std::ranges::count(x_secrets, trim_text(word)) == 0) {
                x_secrets.emplace_back(trim_text(word));
            }
        }
    }
}

Job<std::vector<std::string>> Keyring::keys_for(Backup backup) {
    using Derived = std::vector<std::string>;
    if (x_secrets.front().empty()) {
        co_return fail(Errc::invalid_argument,
                       "the brokers need the millrace.backup.secret of the backup");
    }
    if (!x_keys.contains(backup.cluster_id())) {
        auto deriving =
            backup.store().compute<Derived>([secrets = x_secrets, salt = backup.cluster_id()] {
                Derived keys = secrets;
                for (std::string& key : keys) {
                    key = sasl::derive_key(key, salt);
                }
                return Result<Derived>(std::move(keys));
            });
        Derived keys = CO_TRY(co_await deriving);
        x_keys[backup.cluster_id()] = std::move(keys);
    }
    co_return x_keys[backup.cluster_id()];
}

Job<Bytes> Keyring::decrypt(Backup backup, Bytes sealed) {
    const auto keys = CO_TRY(co_await keys_for(backup));
    for (const std::string& key : keys) {
        auto opening =
            backup.store().compute<Bytes>([key, sealed] { return sasl::unseal(key, sealed); });
        if (auto plain = co_await opening) {
            co_return plain;
        }
    }
    co_return fail(
        Errc::invalid_argument,
        fmt::format("the key is wrong: millrace.backup.secret (fingerprint {}) is not the "
                    "one that the cluster {} had at this cut. Correct it, or add that "
                    "secret to millrace.backup.former.secrets",
                    fingerprint_of(keys.front()), backup.cluster_id()));
}

std::string key_disagreement(const Fingerprints& brokers) {
    for (const auto& [id, keys] : brokers) {
        for (const auto& [other_id, others] : brokers) {
            if (!keys.empty() && !others.empty() && std::ranges::count(keys, others.front()) == 0 &&
                std::ranges::count(others, keys.front()) == 0) {
                return fmt::format(
                    "broker {} has the key {}, and broker {} has {}, so the key of a cut depends on "
                    "which is the controller. Give all brokers the same millrace.backup.secret",
                    id, keys.front(), other_id, others.front());
            }
        }
    }
    return "";
}

}  // namespace millrace::broker::archive
