#include "broker/backup/context/cluster_facts.h"

#include <algorithm>

#include "broker/settings/table.h"

namespace millrace::broker::backup {

std::vector<kafka::CutSetting> defaults_in(const Config& config) {
    constexpr std::string_view kOthers[] = {
        "allow.everyone.if.no.acl.found", "auto.create.topics.enable",
        "default.replication.factor",     "num.partitions",
        "offsets.retention.minutes",      "remote.log.storage.system.enable"};
    std::vector<kafka::CutSetting> defaults;
    for (const settings::Setting& setting : settings::all_settings()) {
        if (setting.name.empty() ||
            (setting.topic_name.empty() && std::ranges::count(kOthers, setting.name) == 0)) {
            continue;
        }
        if (const auto value = settings::value_in_force(setting, config)) {
            defaults.push_back({to_bytes(setting.name), to_bytes(*value)});
        }
    }
    return defaults;
}

void describe_cluster(const ControlContext& context, kafka::CutHeader& header) {
    constexpr std::size_t kNameBytesMax = 200;
    const Config& config = context.services.config.in_force();
    const kafka::RestoreOrder* restore = context.watch.last_whole();
    const bool is_restored = restore != nullptr && state_of(*restore) != RestoreState::failed;
    header.interval_ms = to_millis(context.broker.settings().interval);
    header.cluster_name = setting_of(config, "millrace.backup.name")
                              .value_or(setting_of(config, "zookeeper.connect").value_or(""))
                              .substr(0, kNameBytesMax);
    header.origin = is_restored ? restore->source : "";
    header.is_unconfirmed = is_restored && state_of(*restore) != RestoreState::done;
    header.defaults = defaults_in(config);
}

}  // namespace millrace::broker::backup
