#include "operator/clients/broker_settings.h"

#include "lib/kafka/configs.h"

namespace millrace::kube_operator::server {
namespace {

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

reconcile::BrokerSettings settings_in(const kafka::DescribeConfigsResponseResource& resource) {
    reconcile::BrokerSettings settings;
    for (const auto& entry : resource.configs) {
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

struct Descriptions {
    std::move_only_function<void(SettingsByBroker)> then;  // null once it has been called
    std::size_t open = 0;
    SettingsByBroker found{};
    runtime::TimerId timer = runtime::TimerId::none;

    void finish() {
        if (auto callback = std::exchange(then, nullptr)) {
            callback(std::move(found));
        }
    }
};

}  // namespace

void describe_brokers(runtime::Loop& loop, const std::shared_ptr<TopicLink>& link,
                      const reconcile::NodeIds& brokers,
                      std::move_only_function<void(SettingsByBroker)> then) {
    constexpr Duration kPatience = 2s;
    constexpr std::int8_t kBrokerType = 4;
    constexpr std::int16_t kTypesSince = 3;  // the version of DescribeConfigs
    const auto all = std::make_shared<Descriptions>(std::move(then), brokers.size());
    all->timer = loop.run_after(kPatience, [weak = std::weak_ptr(all)] {
        if (const auto waiting = weak.lock()) {
            waiting->finish();
        }
    });
    for (const std::int64_t id : brokers) {
        auto take = [&loop, link, all, id](const Result<kafka::DescribeConfigsResponse>& response) {
            if (!all->then) {
                return;
            }
            if (response && response->results.size() == 1 && response->results[0].error_code == 0) {
                all->found[id] = settings_in(response->results[0]);
            }
            if (--all->open == 0) {
                loop.cancel(all->timer);
                all->finish();
            }
        };
        link->client().call<kafka::DescribeConfigsRequest>(
            kafka::BrokerId(static_cast<std::int32_t>(id)),
            {.resources = {{.resource_type = kBrokerType,
                            .resource_name = std::to_string(id),
                            .configuration_keys = std::nullopt}},
             .include_synonyms = true},
            std::move(take),
            {.versions = {kTypesSince, kafka::DescribeConfigsRequest::kMaxVersion},
             .retries_most = 2});
    }
}

}  // namespace millrace::kube_operator::server
