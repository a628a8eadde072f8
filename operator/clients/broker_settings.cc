#include "operator/clients/broker_settings.h"

#include "lib/kafka/admin/cluster.h"
#include "lib/runtime/count_down.h"

namespace millrace::kube_operator::server {
namespace {

namespace admin = kafka::admin;
using reconcile::SettingLayers;

// The numbers are those of DescribeConfigs. Null for a source that brokers' settings do not have.
std::optional<std::string>* layer_of(SettingLayers& layers, std::int8_t source) {
    constexpr std::int8_t kForBroker = 2;
    constexpr std::int8_t kForAll = 3;
    constexpr std::int8_t kInFile = 4;
    constexpr std::int8_t kByDefault = 5;
    switch (source) {
        case kForBroker:
            return &layers.own;
        case kForAll:
            return &layers.for_all;
        case kInFile:
            return &layers.file;
        case kByDefault:
            return &layers.fallback;
        default:
            return nullptr;
    }
}

reconcile::BrokerSettings settings_in(const std::vector<admin::ConfigEntry>& entries) {
    reconcile::BrokerSettings settings;
    for (const auto& entry : entries) {
        SettingLayers& layers = settings[entry.name];
        layers.type = static_cast<reconcile::SettingType>(entry.config_type);
        layers.is_read_only = entry.read_only;
        for (const auto& synonym : entry.synonyms) {
            std::optional<std::string>* layer = layer_of(layers, synonym.source);
            if (layer != nullptr && synonym.name == entry.name) {
                *layer = synonym.value.value_or("");
            }
        }
    }
    return settings;
}

}  // namespace

void describe_brokers(runtime::Loop& loop, const std::shared_ptr<TopicLink>& link,
                      const reconcile::NodeIds& brokers,
                      std::move_only_function<void(SettingsByBroker)> then) {
    constexpr Duration kPatience = 2s;
    constexpr std::int16_t kTypesSince = 3;  // the version of DescribeConfigs
    const auto found = std::make_shared<SettingsByBroker>();
    runtime::CountDown open;
    for (const std::int64_t id : brokers) {
        auto take = [link, found, id, done = open.add()](Result<admin::Configs> configs) {
            if (const auto entries = admin::only(std::move(configs))) {
                (*found)[id] = settings_in(*entries);
            }
            done();
        };
        const admin::ConfigQuery query{{admin::ConfigType::broker, std::to_string(id)}};
        auto call = admin::describe_configs({query}, true).since(kTypesSince).retries(2);
        std::move(call).send_within(kPatience, loop, link->client(), std::move(take));
    }
    std::move(open).wait([found, then = std::move(then)]() mutable { then(std::move(*found)); });
}

}  // namespace millrace::kube_operator::server
