#include "broker/cluster/stored_passwords.h"

#include "broker/metadata/zk_paths.h"
#include "broker/settings/password_encoder.h"
#include "lib/base/log.h"

namespace millrace::broker::server {

void renew_stored_passwords(const settings::BrokerConfig& config, std::int32_t broker_id,
                            api::Cluster& cluster) {
    api::ConfigChanges changes;
    for (const auto& [key, stored] : config.own()) {
        const auto decoded = settings::decode_password(config.in_force(), stored);
        if (decoded && decoded->by_old_secret) {
            changes[key] =
                settings::encode_password(config.in_force(), decoded->password).value_or(stored);
        }
    }
    if (!changes.empty()) {
        cluster.alter_config(
            controller::paths::broker_entity(broker_id), std::move(changes), false,
            [](kafka::ErrorCode error, const std::string& why) {
                if (error == kafka::ErrorCode::none) {
                    log_info(
                        "config",
                        "passwords are stored under password.encoder.secret now; the old secret can go");
                } else {
                    log_warning("config", "passwords still need password.encoder.old.secret: {}",
                                why);
                }
            });
    }
}

}  // namespace millrace::broker::server
