// The settings of a broker in layers, and which of them can change while it runs (KIP-226, as Kafka 3.9).
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "broker/group/group_config.h"
#include "broker/settings/topic_values.h"
#include "lib/base/config.h"

namespace millrace::broker::settings {

// Where a value stands, strongest first; the numbers are those of DescribeConfigs.
enum class ConfigLayer : std::int8_t {
    topic = 1,
    broker = 2,       // /config/brokers/ID
    all_brokers = 3,  // /config/brokers/<default>
    file = 4,         // server.properties, environment, command line
    fallback = 5,
    group = 8,  // /config/groups/NAME; as strong as a topic's own value
};

// Checks the layers of a broker's own configuration. An invalid value of a setting that earlier
// releases accepted and ignored is left out with a warning, so that their files still start. So is
// a value that Kafka's parser takes to mean "not set".
// Errors: invalid_argument, as Config::build().
Result<Config> read_config(std::vector<ConfigSource> sources);

// Refuses log.retention.ms=0, under any of its names: every record would be deleted at once, and Kafka does not start with it. A
// topic may have it. Errors: invalid_argument.
Status check_retention(const Config& config);

// Whether a broker takes these settings at run time. all_brokers: they are for all. The messages are those of Kafka.
// Errors: invalid_argument, unsupported.
Status check_dynamic(const ConfigMap& settings, bool all_brokers);

// "listener.name.internal." for INTERNAL: what stands before the settings of one listener.
std::string listener_prefix(std::string_view listener);
// The declaration of the setting that stands behind such a prefix; nullptr for any other name.
const ConfigKey* find_listener_key(std::string_view name);
// Whether a value in force comes from the coordinators.
bool is_dynamic(const ConfigValue& value);

struct LayeredValue {
    std::string name;  // the key, or an older spelling of it
    std::string value;
    ConfigLayer layer = ConfigLayer::fallback;
};

class BrokerConfig {
 public:
    explicit BrokerConfig(Config file);

    // All layers together, as the code reads them; the same object for life.
    const BrokerSettings& values() const { return x_values; }
    // The same as text.
    const Config& in_force() const { return x_in_force; }
    // What the coordinators hold for all brokers and for this one, with what is left out.
    const ConfigMap& for_all() const { return x_for_all; }
    const ConfigMap& own() const { return x_own; }

    // Takes what the coordinators hold. A setting that does not pass is left out; a line for each, and for each that has no
    // effect.
    std::vector<std::string> set_dynamic(ConfigMap for_all, ConfigMap own);

    // The file with these settings on top, even if together they would refuse every connection.
    Config layered(const ConfigMap& for_all, const ConfigMap& own) const;

    // The settings in force for consumer groups and share groups; the same object for life.
    const group::GroupConfigs& groups() const { return x_groups; }
    // What the coordinators hold, by group id, for the groups that have settings of their own.
    const std::map<std::string, ConfigMap>& group_overrides() const { return x_group_overrides; }
    // Takes what the coordinators hold for one group.
    void set_group(const std::string& group_id, const ConfigMap& own);

    // Every layer that sets the key or an older spelling of it, strongest first. Empty when its own spelling is set nowhere.
    std::vector<LayeredValue> layers_of(std::string_view key) const;

 private:
    Config layered(const ConfigMap& for_all, const ConfigMap& own,
                   std::vector<std::string>& remarks) const;
    void overlay(Config& config, const ConfigMap& settings, ConfigLayer layer,
                 std::vector<std::string>& remarks) const;

    Config x_file;
    Config x_in_force;
    BrokerSettings x_values;
    ConfigMap x_for_all;
    ConfigMap x_own;
    group::GroupConfigs x_groups;
    std::map<std::string, ConfigMap> x_group_overrides;
};

}  // namespace millrace::broker::settings
