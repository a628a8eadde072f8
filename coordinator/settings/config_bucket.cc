#include "coordinator/settings/config_bucket.h"

#include <fmt/format.h>

#include <array>

#include "coordinator/backup/snapshot_object.h"
#include "coordinator/settings/config_values.h"
#include "lib/base/iso8601.h"
#include "lib/base/text.h"
#include "lib/object_store/configuration.h"
#include "lib/runtime/sealed_file_system.h"

namespace millrace::coordinator {

namespace {

constexpr std::string_view kBackupSwitch = "millrace.backup.enable";
constexpr std::string_view kBackupName = "millrace.backup.name";
constexpr std::string_view kBackupInterval = "millrace.backup.interval.ms";
constexpr std::string_view kBackupRetention = "millrace.backup.retention.ms";
constexpr std::string_view kBackupSecret = "millrace.backup.secret";
constexpr std::string_view kBackupSecretFile = "millrace.backup.secret.file";
constexpr std::string_view kRestoreFrom = "millrace.restore.from";
constexpr std::string_view kRestoreTime = "millrace.restore.time";
constexpr std::size_t kSecretLengthMin = 16;
constexpr std::uint64_t kSecretFileBytesMax = 64 << 10;

const std::vector<std::string>& store_keys() {
    static const std::vector<std::string> keys = [] {
        std::vector<std::string> names;
        for (const std::string_view name : object_store::setting_names()) {
            names.push_back(fmt::format("{}{}", object_store::kSettingPrefix, name));
        }
        return names;
    }();
    return keys;
}

std::string text_or_empty(const Config& config, std::string_view key) {
    return config.has(key) ? config.text(key) : "";
}

Result<std::string> read_ensemble_name(const Config& config, std::string_view key) {
    std::string name = text_or_empty(config, key);
    if (!backup::is_ensemble_name(name)) {
        return refuse(config, key,
                      fmt::format("{}; allowed: up to 200 letters, digits, '.', '_' and '-' that "
                                  "do not begin with '.'",
                                  name.empty() ? "it is missing" : "it is not a name"));
    }
    return name;
}

Status read_uploads(const Config& config, server::ServerOptions& options) {
    server::BucketOptions& bucket = options.bucket;
    bucket.name = TRY(read_ensemble_name(config, kBackupName));
    bucket.interval = std::chrono::milliseconds(config.int64(kBackupInterval));
    bucket.retention_ms = config.int64(kBackupRetention);
    if (!options.zxid_in_snapshots) {
        return refuse(config, kBackupSwitch,
                      "a snapshot without its zxid cannot be restored; remove "
                      "serializeLastProcessedZxid.enabled=false");
    }
    if (bucket.name == bucket.origin) {
        return refuse(config, kBackupName,
                      "it is the same as millrace.restore.from, and each ensemble needs a name of "
                      "its own; allowed: an unused name");
    }
    return {};
}

Status read_origin(const Config& config, server::BucketOptions& bucket) {
    if (!text_or_empty(config, kRestoreFrom).empty()) {
        bucket.origin = TRY(read_ensemble_name(config, kRestoreFrom));
    }
    const std::string time = text_or_empty(config, kRestoreTime);
    if (time.empty()) {
        return {};
    }
    if (bucket.origin.empty()) {
        return refuse(config, kRestoreTime, "it needs millrace.restore.from");
    }
    bucket.origin_time = parse_iso8601(time);
    if (!bucket.origin_time) {
        return refuse(config, kRestoreTime,
                      "it is not a time with a zone; allowed: a time such as "
                      "2026-01-31T12:00:00Z or 2026-01-31T13:00:00.250+01:00");
    }
    return {};
}

Status check_secret(const Config& config, std::string_view key, std::string_view secret) {
    if (secret.size() >= kSecretLengthMin) {
        return {};
    }
    return refuse(config, key,
                  fmt::format("the secret that encrypts the snapshots is {}; allowed: at least {} "
                              "characters",
                              secret.empty() ? "missing" : "too short", kSecretLengthMin));
}

}  // namespace

void add_bucket_keys(std::vector<ConfigKey>& keys) {
    using T = KeyType;
    const std::array own{
        ConfigKey{
            kBackupSwitch, T::boolean, "false",
            "The leader uploads snapshots to millrace.bucket.url. Use the same on all servers."},
        ConfigKey{kBackupName, T::text, std::nullopt,
                  "The name of this ensemble in the bucket. No other ensemble may have used it."},
        ConfigKey{kBackupInterval, T::int64, "3600000",
                  "How often a snapshot is uploaded, if anything has changed.", 100, 1e12},
        ConfigKey{kBackupRetention, T::int64, "604800000",
                  "How far back a restore can go. The newest snapshot is kept in any case.", 1000},
        ConfigKey{kBackupSecret, T::password, std::nullopt,
                  "Encrypts the snapshots. It has at least 16 characters, and a restore needs it."},
        ConfigKey{kBackupSecretFile, T::text, std::nullopt,
                  "File that contains the secret, in place of millrace.backup.secret."},
        ConfigKey{
            kRestoreFrom, T::text, std::nullopt,
            "The name in the bucket that a new ensemble starts from. It has no effect once any "
            "voting member has data."},
        ConfigKey{kRestoreTime, T::text, std::nullopt,
                  "A new ensemble starts from the last snapshot up to this time, such as "
                  "2026-01-31T12:00:00Z, and not from the newest one."},
    };
    keys.insert(keys.end(), own.begin(), own.end());
    for (const std::string& name : store_keys()) {
        const bool is_secret = name.ends_with(".key") || name.ends_with(".token");
        keys.push_back(
            {.name = name,
             .type = is_secret ? T::password : T::text,
             .doc = "For the bucket of snapshots, as the broker's setting of this name."});
    }
}

Status read_bucket(Config& config, server::ServerOptions& options) {
    server::BucketOptions& bucket = options.bucket;
    TRY(read_origin(config, bucket));
    if (config.boolean(kBackupSwitch)) {
        TRY(read_uploads(config, options));
    } else if (bucket.origin.empty()) {
        const bool names_any =
            config.is_set(kBackupName) || !config.family(object_store::kSettingPrefix).empty();
        if (names_any && !config.is_set(kBackupSwitch)) {
            config.add_warning(
                "millrace.backup.enable is not set, so the settings of the bucket have no effect");
        }
        return {};
    }
    for (const std::string& key : store_keys()) {
        bucket.store.emplace(key, text_or_empty(config, key));
    }
    TRY(object_store::read_configuration(
        [&bucket](std::string_view name) { return bucket.store_setting(name); }));
    bucket.secret = text_or_empty(config, kBackupSecret);
    if (text_or_empty(config, kBackupSecretFile).empty()) {
        return check_secret(config, kBackupSecret, bucket.secret);
    }
    if (!bucket.secret.empty()) {
        return refuse(config, kBackupSecretFile,
                      "millrace.backup.secret is set too; allowed: one of the two");
    }
    return {};
}

Status read_secret_file(const Config& config, runtime::FileSystem& files,
                        server::BucketOptions& options) {
    if (options.store.empty() || !options.secret.empty()) {
        return {};
    }
    const Result<Bytes> bytes =
        files.read_file(config.text(kBackupSecretFile), kSecretFileBytesMax);
    if (!bytes) {
        return refuse(config, kBackupSecretFile, bytes.error().message,
                      runtime::refusal_code(bytes.error()));
    }
    options.secret = trim_text(as_text(*bytes), " \t\r\n");
    return check_secret(config, kBackupSecretFile, options.secret);
}

}  // namespace millrace::coordinator
