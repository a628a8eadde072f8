// Turns the settings of a link into what a client needs to reach the source.
#pragma once

#include <functional>

#include "broker/link/model/link_settings.h"
#include "broker/link/partition/link_feed.h"
#include "broker/settings/broker_config.h"
#include "lib/jobs/job.h"
#include "lib/object_store/iam_login.h"

namespace millrace::broker::link {

// Secrets are stored as the brokers' own passwords are. Both directions derive keys, so they run
// off the loop. Errors: invalid_argument.
Result<SettingMap> encrypt_secrets(const Config& config, SettingMap settings);

struct PlainSettings {
    SettingMap values;
    bool needs_old_secret = false;  // password.encoder.old.secret
};
Result<PlainSettings> decrypt_secrets(const Config& config, SettingMap stored);

// A broker has one, which it makes when it starts.
struct SourceAccess {
    runtime::Runtime runtime;
    const settings::BrokerConfig& config;
    runtime::ThreadGroup logins = runtime.disk.new_group("link-logins", 2);
    object_store::OpenedIdentity aws = object_store::open_aws_identity(runtime, config.in_force());

    jobs::Future<SettingMap> encrypt(const SettingMap& plain) const;
    jobs::Future<PlainSettings> decrypt(const SettingMap& stored) const;
    // It contacts nobody. An empty cluster id accepts any cluster.
    // Errors: invalid_argument, malformed, unsupported; no message holds a secret.
    jobs::Job<mirror::Source> open(SettingMap plain, std::string cluster_id) const;
};

}  // namespace millrace::broker::link
