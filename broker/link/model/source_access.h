// Turns the settings of a link into what a client needs to reach the source.
#pragma once

#include <functional>

#include "broker/link/model/link_settings.h"
#include "broker/link/partition/link_feed.h"
#include "broker/settings/broker_config.h"

namespace millrace::broker::link {

// Secrets are stored as the brokers' own passwords are. Errors: invalid_argument.
Result<SettingMap> encrypt_secrets(const Config& config, SettingMap settings);

struct PlainSettings {
    SettingMap values;
    bool needs_old_secret = false;  // password.encoder.old.secret
};
Result<PlainSettings> decrypt_secrets(const Config& config, SettingMap stored);

// Calls `then` in a later turn. It contacts nobody. An empty cluster id accepts any cluster.
// Errors: invalid_argument, malformed, unsupported; no message holds a secret.
void open_source(const runtime::Runtime& runtime, const settings::BrokerConfig& config,
                 const SettingMap& plain, const std::string& cluster_id,
                 const std::function<void(Result<mirror::Source>)>& then);

}  // namespace millrace::broker::link
